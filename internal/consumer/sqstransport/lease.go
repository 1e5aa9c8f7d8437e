package sqstransport

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// A lease is the time for which a received message stays invisible. It is extended when 1/renewDivisor of it has
	// passed. Leases are checked at an interval of 1/checkDivisor of the visibility timeout. A lease counts as lost one
	// such interval before SQS ends it, so that the handler is cancelled in time.
	renewDivisor, checkDivisor = 2, 20
	// maxVisibilityMargin is subtracted from the 12 hours that a message can be invisible, because the service counts
	// from a moment before its response arrives.
	maxVisibilityMargin = 10 * time.Second
	// leaseTries is how many request timeouts fit into the rest of a lease.
	leaseTries = 3
)

// lease is a message that this session has: its receipt handle, and until when that may be used. session.mu guards its
// fields.
type lease struct {
	tag          uint64
	message      *types.Message
	group        string
	receiveCount int64
	receivedAt   time.Time
	// expiresAt is when the lease is lost here, and renewAt is when it is extended.
	expiresAt, renewAt time.Time
	// isRenewing is true while a request to extend the lease is in flight. deferredChange is a visibility change that
	// waits for that request, which could otherwise overtake and undo the change.
	isRenewing     bool
	deferredChange *settlement
	// awaitsRedrive is true if the message failed permanently. It is released (made visible again), for the redrive
	// policy to move, once the session has no other message of its group.
	awaitsRedrive bool
	// cancel cancels the context of its handler; nil while no handler has the message.
	cancel context.CancelCauseFunc
}

// extend records that the message is invisible for the duration d, starting at the given time.
func (s *session) extend(l *lease, from time.Time, d time.Duration) {
	l.expiresAt = from.Add(d - s.checkInterval())
	l.renewAt = from.Add(d / renewDivisor)
}

func (s *session) checkInterval() time.Duration { return s.b.visibility / checkDivisor }

// isUsable says whether a lease's handle may be used.
func (l *lease) isUsable(now time.Time) bool { return now.Before(l.expiresAt) }

// Lease implements consumer.Leaser.
func (s *session) Lease(ctx context.Context, d *consumer.Delivery) (leaseCtx context.Context, release func()) {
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
	// After a freeze, a worker may run before the regular check of leases.
	if l := s.leases[d.Tag]; l != nil && !l.isUsable(time.Now()) {
		s.lose(l)
	}
	return s.leases[d.Tag] == nil
}

// lose marks a lease as lost. On a FIFO queue it also releases the group's later messages, because SQS may have
// delivered the lost message to another consumer. s.mu is held.
func (s *session) lose(l *lease) {
	lostLeases := []*lease{l}
	if s.b.fifo {
		for _, other := range s.leases {
			if other.group == l.group && other.tag > l.tag {
				lostLeases = append(lostLeases, other)
			}
		}
		// Release the newest message first, so that SQS delivers no message before the first of its group.
		slices.SortFunc(lostLeases, func(a, b *lease) int { return cmp.Compare(b.tag, a.tag) })
	}
	for _, l := range lostLeases {
		if s.leases[l.tag] == nil {
			continue // s.take released it in an earlier iteration
		}
		s.take(l)
		s.b.leasesLost.Add(1)
		if l.cancel != nil {
			l.cancel(redeliver.ErrLeaseLost)
		}
		if l.isUsable(time.Now()) {
			s.queueChange(&settlement{lease: l}, false)
		}
	}
}

// take removes a lease from the session, and releases the failed messages of its group that waited for it. s.mu is
// held.
func (s *session) take(l *lease) {
	s.drop(l)
	if s.b.fifo {
		s.releaseFailed(l.group, nil)
	}
}

func (s *session) drop(l *lease) {
	delete(s.leases, l.tag)
	s.b.leaseCount.Add(-1)
	s.stateChanged.Broadcast()
}

// extendLeases extends leases until the session is closed.
func (s *session) extendLeases() {
	ticker := time.NewTicker(s.checkInterval())
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-s.extendCtx.Done():
			return
		}
		for batch := range slices.Chunk(s.claimDueLeases(time.Now()), sqsapi.BatchMax) {
			go s.renew(batch)
		}
	}
}

// claimDueLeases drops expired leases. It marks the leases that are due for an extension as renewing, and returns them.
// It fills the last batch with leases that are due soon.
func (s *session) claimDueLeases(now time.Time) []*lease {
	s.mu.Lock()
	defer s.mu.Unlock()
	var due, dueSoon []*lease
	classify := func(l *lease) {
		switch {
		case !l.isUsable(now):
			// Skip the expired lease of an acked message: it has no handler to cancel, although its delete comes too
			// late.
			if s.leases[l.tag] != nil {
				s.lose(l)
			}
		case l.isRenewing || s.extension(l, now) <= l.expiresAt.Sub(now)+s.checkInterval():
			// The lease is already being extended, or has reached SQS's maximum of 12 hours.
		case !now.Before(l.renewAt):
			due = append(due, l)
		case l.renewAt.Sub(now) < s.b.visibility/(2*renewDivisor):
			dueSoon = append(dueSoon, l)
		}
	}
	if !s.closed {
		for _, l := range s.leases {
			classify(l)
		}
	}
	for _, l := range s.ackedLeases {
		classify(l)
	}
	if len(due) == 0 {
		return nil
	}
	byRenew := func(a, b *lease) int { return a.renewAt.Compare(b.renewAt) }
	slices.SortFunc(dueSoon, byRenew)
	if remainder := len(due) % sqsapi.BatchMax; remainder > 0 {
		due = append(due, dueSoon[:min(len(dueSoon), sqsapi.BatchMax-remainder)]...)
	}
	for _, l := range due {
		l.isRenewing = true
	}
	s.renewals += len(due)
	return due
}

// extension is how long a message can be invisible from now on.
func (s *session) extension(l *lease, now time.Time) time.Duration {
	return min(s.b.visibility, l.receivedAt.Add(sqstopology.MaxVisibility-maxVisibilityMargin).Sub(now)).
		Truncate(time.Second)
}

// renew extends leases. A failed extension is tried again at the next check, as long as the lease lasts.
func (s *session) renew(leases []*lease) {
	now := time.Now()
	s.mu.Lock()
	leases = slices.DeleteFunc(leases, func(l *lease) bool { // skip leases released or lost meanwhile
		if s.shouldExtend(l) {
			return false
		}
		s.endRenewal(l)
		return true
	})
	extensions := make([]*settlement, len(leases))
	timeLeft := sqstopology.MaxVisibility
	for i, l := range leases {
		timeLeft = min(timeLeft, l.expiresAt.Sub(now))
		extensions[i] = &settlement{lease: l, after: s.extension(l, now)}
	}
	s.mu.Unlock()
	if len(leases) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(s.extendCtx, requestTimeout(timeLeft))
	defer cancel()
	failed, err := s.b.requestVisibility(ctx, extensions)
	if err != nil && s.extendCtx.Err() == nil {
		s.b.recordFailure(&s.b.settleFailures, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	failures := make(map[int]types.BatchResultErrorEntry)
	for _, f := range failed {
		failures[entryIndex(f.Id)] = f
	}
	for i, l := range leases {
		s.endRenewal(l)
		if !s.shouldExtend(l) || err != nil {
			continue
		}
		if f, hasFailed := failures[i]; !hasFailed {
			s.extend(l, now, extensions[i].after)
		} else if err := sqsapi.EntryError(f); sqsapi.IsRetryableEntry(f) {
			s.b.recordFailure(&s.b.settleFailures, err)
		} else if s.ackedLeases[l.tag] == nil {
			// The failure is permanent, so the lease is lost. It is ignored for an acked message, which may be deleted
			// by now.
			s.b.cfg.Log.Warn("could not extend a message's visibility timeout", "message_id", l.id(), "error", err)
			// Expire the lease first, so that s.lose does not use its invalid receipt handle.
			l.expiresAt = time.Time{}
			s.lose(l)
		}
	}
}

// shouldExtend reports whether a lease is still needed. s.mu is held.
func (s *session) shouldExtend(l *lease) bool {
	return s.leases[l.tag] != nil || s.ackedLeases[l.tag] != nil
}

// requestTimeout returns the request timeout for leases that expire in timeLeft. A request that hangs leaves time for
// retries.
func requestTimeout(timeLeft time.Duration) time.Duration {
	return min(sqsapi.Timeout, timeLeft/leaseTries)
}

// endRenewal ends a lease's renewal, and queues any visibility change that waited for it. s.mu is held.
func (s *session) endRenewal(l *lease) {
	l.isRenewing = false
	s.renewals--
	s.stateChanged.Broadcast()
	if l.deferredChange != nil {
		s.changes.add(l.deferredChange, false)
		l.deferredChange = nil
	}
}

// queueChange queues a visibility change, or defers it until the lease's renewal has ended. s.mu is held.
func (s *session) queueChange(c *settlement, flushNow bool) {
	if c.isRenewing {
		c.deferredChange = c
		return
	}
	s.changes.add(c, flushNow)
}

func (l *lease) id() string { return aws.ToString(l.message.MessageId) }
