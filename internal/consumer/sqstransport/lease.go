package sqstransport

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// A lease is extended when 1/renewPart of it has passed. Leases are checked once a beat, which is 1/beatPart of the
	// visibility timeout. A lease counts as lost one beat before SQS ends it, so that the handler is cancelled in time.
	renewPart, beatPart = 2, 20
	// totalSlack is subtracted from the 12 hours that a message can be invisible, because the service counts from a
	// moment before its response arrives.
	totalSlack = 10 * time.Second
	// leaseTries is how many request timeouts fit into the rest of a lease.
	leaseTries = 3
)

// lease is a message that this session has: its handle, and until when that may be used. session.mu guards its fields.
type lease struct {
	tag      uint64
	message  *types.Message
	group    string
	receives int64
	received time.Time
	// expires is when the lease is lost here, and renew when it is extended.
	expires, renew time.Time
	// renewing is true while a request to extend the lease is in flight. next is a visibility change that waits for
	// that request, which could otherwise overtake and undo the change.
	renewing bool
	next     *change
	// redriving is true if the message failed permanently. It is released once the session has no other message of its
	// group.
	redriving bool
	// cancel cancels the context of its handler; nil while no handler has the message.
	cancel context.CancelCauseFunc
}

// extend records that the message is invisible until from plus d.
func (s *session) extend(l *lease, from time.Time, d time.Duration) {
	l.expires = from.Add(d - s.beat())
	l.renew = from.Add(d / renewPart)
}

func (s *session) beat() time.Duration { return s.b.visibility / beatPart }

// usable says whether a lease's handle may be used.
func (l *lease) usable(now time.Time) bool { return now.Before(l.expires) }

// Lease implements consumer.Leaser.
func (s *session) Lease(ctx context.Context, d *consumer.Delivery) (leased context.Context, release func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.leases[d.Tag]
	if l == nil {
		cancel(redeliver.ErrLeaseLost)
		return ctx, func() {}
	}
	l.cancel = cancel
	return ctx, func() {
		s.mu.Lock()
		l.cancel = nil
		s.mu.Unlock()
		cancel(nil)
	}
}

// Lost implements consumer.Leaser.
func (s *session) Lost(d *consumer.Delivery) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.leases[d.Tag] == nil
}

// lose marks a lease as lost. On a FIFO queue it also releases the group's later messages, because SQS may have
// delivered the lost message to another consumer. s.mu is held.
func (s *session) lose(l *lease) {
	lost := []*lease{l}
	if s.b.fifo {
		for _, other := range s.leases {
			if other.group == l.group && other.tag > l.tag {
				lost = append(lost, other)
			}
		}
		slices.SortFunc(lost, func(a, b *lease) int { return cmp.Compare(b.tag, a.tag) }) // last first: see Close
	}
	for _, l := range lost {
		if s.leases[l.tag] == nil {
			continue // take released it in an earlier iteration
		}
		s.take(l)
		s.b.lost.Add(1)
		if l.cancel != nil {
			l.cancel(redeliver.ErrLeaseLost)
		}
		if l.usable(time.Now()) {
			s.change(&change{lease: l}, false)
		}
	}
}

// take removes a lease from the session, and releases the failed messages of its group that waited for it. s.mu is
// held.
func (s *session) take(l *lease) {
	s.drop(l)
	if s.b.fifo {
		s.dig(l.group, nil)
	}
}

func (s *session) drop(l *lease) {
	delete(s.leases, l.tag)
	s.b.inHand.Add(-1)
	s.room.Broadcast()
}

// keep extends leases until the session is closed.
func (s *session) keep() {
	ticker := time.NewTicker(s.beat())
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-s.kept.Done():
			return
		}
		for batch := range slices.Chunk(s.due(time.Now()), sqsapi.BatchMax) {
			go s.renew(batch)
		}
	}
}

// due drops expired leases, and returns the leases that are due for an extension. It fills the last batch with leases
// that are due soon.
func (s *session) due(now time.Time) []*lease {
	s.mu.Lock()
	defer s.mu.Unlock()
	var due, soon []*lease
	look := func(l *lease) {
		switch {
		case !l.usable(now):
			if s.leases[l.tag] != nil { // else it was settled, and its deletion comes too late
				s.lose(l)
			}
		case l.renewing || s.extension(l, now) <= l.expires.Sub(now)+s.beat(): // being extended, or at its maximum
		case !now.Before(l.renew):
			due = append(due, l)
		case l.renew.Sub(now) < s.b.visibility/(2*renewPart):
			soon = append(soon, l)
		}
	}
	if !s.closed {
		for _, l := range s.leases {
			look(l)
		}
	}
	for _, l := range s.settled {
		look(l)
	}
	if len(due) == 0 {
		return nil
	}
	byRenew := func(a, b *lease) int { return a.renew.Compare(b.renew) }
	slices.SortFunc(soon, byRenew)
	if odd := len(due) % sqsapi.BatchMax; odd > 0 {
		due = append(due, soon[:min(len(soon), sqsapi.BatchMax-odd)]...)
	}
	for _, l := range due {
		l.renewing = true
	}
	s.renewals += len(due)
	return due
}

// extension is how long a message can be invisible from now on.
func (s *session) extension(l *lease, now time.Time) time.Duration {
	return min(s.b.visibility, l.received.Add(sqstopology.MaxVisibility-totalSlack).Sub(now)).Truncate(time.Second)
}

// renew extends leases. Those for which that fails are tried again at the next
// beat, as long as they last.
func (s *session) renew(leases []*lease) {
	now := time.Now()
	s.mu.Lock()
	leases = slices.DeleteFunc(leases, func(l *lease) bool { // skip leases released or lost meanwhile
		if s.keeps(l) {
			return false
		}
		s.renewed(l)
		return true
	})
	entries := make([]types.ChangeMessageVisibilityBatchRequestEntry, len(leases))
	extensions := make([]time.Duration, len(leases))
	rest := sqstopology.MaxVisibility
	for i, l := range leases {
		rest = min(rest, l.expires.Sub(now))
		extensions[i] = s.extension(l, now)
		entries[i] = types.ChangeMessageVisibilityBatchRequestEntry{Id: entryID(i), ReceiptHandle: l.message.ReceiptHandle, VisibilityTimeout: sqsapi.Seconds(extensions[i])}
	}
	s.mu.Unlock()
	if len(leases) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(s.kept, within(rest))
	defer cancel()
	out, err := s.b.cfg.Client.ChangeMessageVisibilityBatch(ctx, &sqs.ChangeMessageVisibilityBatchInput{QueueUrl: &s.b.cfg.Queue.URL, Entries: entries}, sqsapi.Once)
	if err != nil && s.kept.Err() == nil {
		s.b.note(&s.b.settling, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	failed := make(map[int]types.BatchResultErrorEntry)
	if err == nil {
		for _, f := range out.Failed {
			failed[entryIndex(f.Id)] = f
		}
	}
	for i, l := range leases {
		s.renewed(l)
		if !s.keeps(l) || err != nil {
			continue
		}
		if f, bad := failed[i]; !bad {
			s.extend(l, now, extensions[i])
		} else if err := sqsapi.EntryError(f); sqsapi.Again(f) {
			s.b.note(&s.b.settling, err)
		} else if s.settled[l.tag] == nil { // else it may be deleted by now
			s.b.cfg.Log.Warn("could not extend a message's visibility timeout", "message_id", l.id(), "error", err)
			l.expires = time.Time{} // its handle is of no use
			s.lose(l)
		}
	}
}

// keeps says that a lease is to be extended. s.mu is held.
func (s *session) keeps(l *lease) bool { return s.leases[l.tag] != nil || s.settled[l.tag] != nil }

// within returns the request timeout for leases that expire in rest. A request that hangs leaves time for retries.
func within(rest time.Duration) time.Duration { return min(sqsapi.Timeout, rest/leaseTries) }

// renewed ends a lease's renewal, and queues any visibility change that waited for it. s.mu is held.
func (s *session) renewed(l *lease) {
	l.renewing = false
	s.renewals--
	s.room.Broadcast()
	if l.next != nil {
		s.changes.add(l.next, false)
		l.next = nil
	}
}

// change queues a visibility change, or defers it until the lease's renewal has ended. s.mu is held.
func (s *session) change(c *change, now bool) {
	if c.renewing {
		c.next = c
		return
	}
	s.changes.add(c, now)
}

func (l *lease) id() string {
	if l.message.MessageId == nil {
		return ""
	}
	return *l.message.MessageId
}
