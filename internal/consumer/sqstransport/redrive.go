package sqstransport

import (
	"cmp"
	"container/list"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

const (
	// maxPendingRedrives bounds how many messages are remembered, and pendingRedriveTTL how long each is, after it was seen last.
	maxPendingRedrives = 10_000
	pendingRedriveTTL  = time.Hour
	// noRedriveDelay is the wait between the receives of a failed message that no redrive policy moves.
	noRedriveDelay = 5 * time.Minute
)

// pendingRedrives remembers messages that failed permanently, until the redrive policy has moved them: SQS moves a
// message only when its receive count exceeds maxReceiveCount. Until then the session receives the message and releases
// it (makes it visible) repeatedly, without calling the handler.
//
// On a FIFO queue, each of those receives would also deliver the group's later messages and raise their receive counts.
// So the session releases a failed message only when it has no other message of the group. Messages that arrive with it
// are then handled on their first receive.
type pendingRedrives struct {
	mu    sync.Mutex
	ids   map[string]*list.Element
	order list.List // of *pendingRedrive, least recently seen first
}

type pendingRedrive struct {
	id       string
	receives int64
	seenAt   time.Time
}

func newPendingRedrives() *pendingRedrives {
	return &pendingRedrives{ids: make(map[string]*list.Element)}
}

// add remembers a message and its receive count.
func (b *pendingRedrives) add(id string, receives int64, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.forget(id)
	b.ids[id] = b.order.PushBack(&pendingRedrive{id, receives, now})
	for first := b.order.Front(); first != nil; first = b.order.Front() {
		entry := first.Value.(*pendingRedrive)
		if b.order.Len() <= maxPendingRedrives && now.Sub(entry.seenAt) < pendingRedriveTTL {
			return
		}
		b.forget(entry.id)
	}
}

// refresh reports whether a message is remembered, and updates its entry. If its receive count has not grown since it
// was last seen, the message was moved and replayed, so it is forgotten and must be handled again.
func (b *pendingRedrives) refresh(id string, receives int64, now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.ids[id]
	if e == nil {
		return false
	}
	entry := e.Value.(*pendingRedrive)
	if receives <= entry.receives || now.Sub(entry.seenAt) >= pendingRedriveTTL {
		b.forget(id)
		return false
	}
	entry.receives, entry.seenAt = receives, now
	b.order.MoveToBack(e)
	return true
}

// redrive releases a permanently failed message, for the redrive policy to move. s.mu is held.
func (s *session) redrive(l *lease, now time.Time) {
	s.b.redrives.add(l.id(), l.receiveCount, now)
	l.awaitsRedrive = true
	s.releaseFailed(l.group, l)
}

// releaseFailed releases a group's failed messages if the session has no other messages of the group. It releases them
// in reverse order, like Close. On a standard queue it releases the message in the parameter single at once. s.mu is
// held.
func (s *session) releaseFailed(group string, single *lease) {
	failedLeases := []*lease{single}
	if s.b.fifo {
		failedLeases = failedLeases[:0]
		for _, l := range s.leases {
			if l.group != group {
				continue
			}
			if !l.awaitsRedrive {
				return
			}
			failedLeases = append(failedLeases, l)
		}
		slices.SortFunc(failedLeases, func(a, b *lease) int { return cmp.Compare(b.tag, a.tag) })
	}
	now := time.Now()
	for _, l := range failedLeases {
		s.drop(l)
		s.b.redrives.add(l.id(), l.receiveCount, now) // refresh the entry, which may have expired meanwhile
		s.queueChange(&settlement{lease: l, after: s.b.redriveDelay(l, now)}, s.b.fifo)
	}
}

// redriveDelay returns how long a failed message stays hidden. The queue may allow more receives than the manifest
// says, and a consumer may lack the permission to read the queue's redrive policy. Only a count above every possible
// limit proves that the queue has no policy.
func (b *Broker) redriveDelay(l *lease, now time.Time) (pause time.Duration) {
	limit := b.maxReceives.Load()
	if limit == 0 || l.receiveCount <= limit {
		return 0
	}
	finding := "allows more receives than the manifest's %d, so failed messages reach the dead-letter queue late; " +
		"deploy the consumer with the current manifest"
	if l.receiveCount > sqstopology.MaxReceives {
		pause = noRedriveDelay
		finding = "lacks the redrive policy in the manifest (maxReceiveCount %d), so failed messages stay in it; " +
			"deploy the current manifest or, if the consumer has it, apply the topic"
	}
	b.healthMu.Lock()
	defer b.healthMu.Unlock()
	until := now.Add(pause + reportFailuresFor)
	if until.Before(b.redriveWarningUntil) { // keep the more serious warning
		return pause
	}
	finding = fmt.Sprintf("queue %q "+finding, b.cfg.Queue.Name, limit)
	if finding != b.redriveWarning || now.After(b.redriveWarningUntil) {
		b.cfg.Log.Error("a failed message is not in the dead-letter queue yet: "+finding,
			"message_id", l.id(), "receives", l.receiveCount, "max_receive_count", limit)
	}
	b.redriveWarning, b.redriveWarningUntil = finding, until
	return pause
}

// forget removes a message. b.mu is held.
func (b *pendingRedrives) forget(id string) {
	if e := b.ids[id]; e != nil {
		b.order.Remove(e)
		delete(b.ids, id)
	}
}
