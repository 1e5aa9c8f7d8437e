package natstransport

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// pullExpires is how long a pull request waits on the server. One that is not answered within twice that time is lost.
const pullExpires = 5 * time.Second

// pullBytes bounds one pull request. The server has no flow control for pulls, and drops a client that lags by 64 MiB.
// Several topics share that limit.
const pullBytes = 4 << 20

// pulling is the state of the pull requests.
type pulling struct {
	// asked is how many messages the open pull requests may still deliver, and pulled is when the last one was sent.
	// counted is when asked was last known to be exact, which is at 0.
	asked           int
	pulled, counted time.Time
	// size is that of the largest recent message.
	size int
	// paused: the server refused a pull request, so the next one waits for the session's clock.
	paused bool
}

// pull asks for the free places, once half of those that no worker needs are free. A request adds at least half to
// the open ones, because the server limits their number (max_waiting). s.leases is locked.
func (s *session) pull() {
	free, least := s.leases.Free()-s.asked, max(1, (s.leases.Places()-s.b.workers)/2, s.asked/2)
	if s.stopped || s.paused || free < least || len(s.unconfirmed) >= maxUnconfirmed {
		return
	}
	now := time.Now()
	if s.asked == 0 {
		s.counted = now
	} else if (s.asked+free)*s.size > pullBytes {
		return // large messages come one request at a time
	} else if now.Sub(s.counted) > 2*pullExpires {
		return // the open requests end first, so that a lost one does not shrink the window for good
	}
	limits := s.b.live.Load()
	bytes := max(pullBytes, 2*s.conn.MaxPayload())
	expires := min(pullExpires, cmp.Or(limits.maxExpires, pullExpires))
	batch := min(free, cmp.Or(limits.maxBatch, free))
	s.asked, s.pulled = s.asked+batch, now
	s.send(s.b.pullSubject(), s.inbox+kindPull+strconv.Itoa(batch),
		fmt.Appendf(nil, `{"batch":%d,"expires":%d,"max_bytes":%d}`, batch, expires, min(bytes, cmp.Or(limits.maxBytes, bytes))))
}

// pullAgain replaces pull requests that were refused or lost. s.leases is locked.
func (s *session) pullAgain(now time.Time) {
	if now.Sub(s.pulled) > 2*pullExpires {
		s.asked = 0
	}
	s.paused = false
	s.pull()
}

// onPulled takes a delivery, or the status with which a pull request ended.
func (s *session) onPulled(m *nats.Msg) {
	s.leases.Lock()
	defer s.leases.Unlock()
	if s.alive.Err() != nil {
		return
	}
	if s.b.refusal.Load() != nil {
		s.b.refusal.Store(nil)
	}
	if r, ok := parseReceipt(m.Reply); ok {
		s.asked, s.size = max(0, s.asked-1), max(s.size/2, len(m.Data))
		s.admit(m, r)
		if s.asked == 0 {
			s.pull()
		}
		s.leases.Changed.Broadcast()
		return
	}
	status, description := m.Header.Get(natstopology.HeaderStatus), m.Header.Get(natstopology.HeaderDescription)
	unserved, _ := strconv.Atoi(cmp.Or(m.Header.Get(natstopology.HeaderPendingMessages), strings.TrimPrefix(m.Subject, s.inbox+kindPull)))
	s.asked = max(0, s.asked-unserved)
	switch {
	case status == "408", description == "Batch Completed", description == "Message Size Exceeds MaxBytes" && s.b.live.Load().maxBytes == 0:
		s.pull()
	case description == "Consumer Deleted":
		s.kill(&consumer.LostError{Reason: consumer.LostQueueDeleted, Err: errors.New("the durable consumer was deleted")})
	default: // such as a leader change, or no leader
		s.paused = true
		s.b.failed.Add(1)
		s.b.refusal.Store(new(status + " " + cmp.Or(description, "No Responders")))
	}
}

// Resize implements consumer.Session.
func (s *session) Resize(w consumer.Window) {
	s.leases.Lock()
	defer s.leases.Unlock()
	s.leases.Resize(w)
	s.pull()
}
