package natstransport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// pullExpires is how long a pull request waits on the server. A request that is not answered within twice that time is
// lost.
const pullExpires = 5 * time.Second

// pullBytes bounds one pull request. The server has no flow control for pulls, and drops a client that lags by 64 MiB.
// Several topics share that limit.
const pullBytes = 4 << 20

// Large messages come in several requests at once, up to transitBytesPerWorker for each worker. A session's second
// request is sent only while all sessions of the connection expect less than connTransitBytes.
const (
	transitBytesPerWorker = 256 << 10
	connTransitBytes      = 20 << 20
)

// transitTime is how long a cluster may take to replicate a delivery and send it.
const transitTime = time.Second

// pullState is the state of the pull requests.
type pullState struct {
	// pendingMsgs is how many messages the open pull requests may still deliver, and lastPullAt is when the last one
	// was sent. exactAt is when pendingMsgs was last 0, and therefore known to be exact.
	pendingMsgs         int
	lastPullAt, exactAt time.Time
	// largestSize is the size of the largest recent message.
	largestSize int
	// isBackingOff is true if the server refused a pull request. The next request then waits for pullAgain.
	isBackingOff bool
	// isEnding is true if the connection gets no more pull requests.
	isEnding       bool
	lastDeliveryAt time.Time
}

// pull requests messages to fill the prefetch window, which has a slot for each worker and a buffer. It waits until the
// free slots amount to half of the buffer, or less of a boost, which must cover the round trip. A request asks for at
// least half as many messages as are pending, because the server limits the number of open requests (max_waiting).
// s.leases is locked.
func (s *session) pull() {
	free := s.leases.FreeCapacity() - s.pendingMsgs
	buffer := s.leases.Capacity() - s.b.workers
	minBatch := max(1, min(max(buffer/2-s.leases.Boost()/3, s.pendingMsgs/2), pullBytes/max(1, s.largestSize)))
	if s.stopped || s.isEnding || s.isBackingOff || free < minBatch || len(s.unconfirmed) >= maxUnconfirmed {
		return
	}
	// With large messages, a request that cannot be filled would make the pending ones seem more than they are.
	isLarge := (s.pendingMsgs+free)*s.largestSize > pullBytes
	if isLarge {
		free = min(free, max(1, pullBytes/s.largestSize))
	}

	now := time.Now()
	if s.pendingMsgs == 0 {
		s.exactAt = now
	} else if isLarge && !s.mayExpect(free*s.largestSize) {
		return
	} else if now.Sub(s.exactAt) > 2*pullExpires {
		// Let the open requests end first, so that pendingMsgs is exact again. A lost request would otherwise shrink
		// the window permanently.
		return
	}
	limits := s.b.state.Load()
	bytes := max(pullBytes, 2*s.conn.MaxPayload())
	expires := min(pullExpires, cmp.Or(limits.maxExpires, pullExpires))
	batch := min(free, cmp.Or(limits.maxBatch, free))
	s.pendingMsgs, s.lastPullAt = s.pendingMsgs+batch, now
	s.conn.Expect(s.pendingMsgs * s.largestSize)
	s.send(s.b.pullSubject(), s.inbox+kindPull+strconv.Itoa(batch),
		fmt.Appendf(nil, `{"batch":%d,"expires":%d,"max_bytes":%d}`, batch, expires, min(bytes, cmp.Or(limits.maxBytes, bytes))))
}

// mayExpect reports whether the session and its connection can take more bytes in transit. s.leases is locked.
func (s *session) mayExpect(bytes int) bool {
	own := s.pendingMsgs * s.largestSize
	return own+bytes <= s.b.workers*transitBytesPerWorker && s.conn.Expect(own)+bytes <= connTransitBytes
}

// pullAgain replaces pull requests that were refused or lost. s.leases is locked.
func (s *session) pullAgain(now time.Time) {
	if now.Sub(s.lastPullAt) > 2*pullExpires {
		s.pendingMsgs = 0
	}
	s.isBackingOff = false
	s.pull()
}

// endPulls unsubscribes, which drops the open pull requests. On a cluster that would strand the deliveries in transit
// until ack_wait, so it first lets busy requests finish. That takes at most an eighth of ctx's time, because their
// messages must still be handled. s.leases is locked.
func (s *session) endPulls(ctx context.Context) error {
	s.isEnding = true
	maxWait := pullExpires
	if deadline, ok := ctx.Deadline(); ok {
		maxWait = min(maxWait, time.Until(deadline)/8)
	}
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	for isBusy := s.conn.HasPeers(); isBusy; {
		pending, idleFor := s.pendingMsgs, min(time.Since(s.lastPullAt), time.Since(s.lastDeliveryAt))
		transit, cancel := context.WithTimeout(ctx, transitTime-idleFor)
		s.await(transit, func() bool { return s.pendingMsgs < pending || pending == 0 })
		cancel()
		isBusy = s.pendingMsgs < pending
	}
	return s.pullSub.Drain()
}

// onPulled takes a delivery, or the status with which a pull request ended.
func (s *session) onPulled(m *nats.Msg) {
	if lacksBody(m) {
		s.headersOnlyCheck.Do(s.refuseHeadersOnly)
	}

	s.leases.Lock()
	defer s.leases.Unlock()
	if s.lifetime.Err() != nil {
		return
	}
	if s.b.pullRefusal.Load() != nil {
		s.b.pullRefusal.Store(nil)
	}
	if r, ok := parseReceipt(m.Reply); ok {
		s.pendingMsgs, s.largestSize = max(0, s.pendingMsgs-1), max(s.largestSize/2, len(m.Data))
		s.admit(m, r)
		s.hasBacklog.Store(r.pending > int64(s.leases.Capacity()))
		s.conn.NoteProgress()
		if s.pendingMsgs == 0 || s.leases.Capacity()*s.largestSize > pullBytes {
			s.pull()
		}
		s.leases.Changed.Broadcast()
		return
	}
	status, description := m.Header.Get(natstopology.HeaderStatus), m.Header.Get(natstopology.HeaderDescription)
	undeliveredCount, _ := strconv.Atoi(cmp.Or(m.Header.Get(natstopology.HeaderPendingMessages),
		strings.TrimPrefix(m.Subject, s.inbox+kindPull)))
	s.pendingMsgs = max(0, s.pendingMsgs-undeliveredCount)
	switch {
	case status == "408", description == "Batch Completed",
		description == "Message Size Exceeds MaxBytes" && s.b.state.Load().maxBytes == 0:
		s.pull()
	case description == "Consumer Deleted":
		s.endLifetime(&consumer.LostError{
			Reason: consumer.LostQueueDeleted, Err: errors.New("the durable consumer was deleted"),
		})
	default: // such as a leader change, or no leader
		s.isBackingOff = true
		s.b.requestsFailed.Add(1)
		s.b.pullRefusal.Store(new(status + " " + cmp.Or(description, "No Responders")))
	}
}

// Resize implements consumer.Session.
func (s *session) Resize(w consumer.Window) {
	s.leases.Lock()
	defer s.leases.Unlock()
	s.leases.Resize(w)
	s.pull()
}

// HasBacklog implements consumer.BacklogReporter.
func (s *session) HasBacklog() bool { return s.hasBacklog.Load() }
