package sqstransport

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// session is one subscription, with the leases of its received messages. A lease tracks a message's receipt handle and
// visibility timeout.
type session struct {
	b *Broker
	// prefetch is how many messages it may have, and batchSize is how many it asks for at a time.
	prefetch, batchSize int
	// boost is the part of prefetch that is meant for a backlog. hasBacklog is true if the last response was full.
	boost      int
	hasBacklog atomic.Bool

	deletes *batcher[*settlement]
	changes *batcher[*settlement]
	// unsent counts the settlements that did not get through.
	unsent atomic.Int64

	// backoffCtx is cancelled when the subscription starts to stop, pollCtx after the last poll, extendCtx when leases
	// are no longer extended, and settleCtx when settlements are no longer sent.
	backoffCtx, pollCtx, extendCtx, settleCtx             context.Context //nolint:containedctx // session lifetimes
	stopBackoff, stopPolling, stopExtending, stopSettling context.CancelFunc

	inbox chan *lease // closed when nothing more comes
	// endCtx is cancelled by the error that ends the subscription.
	endCtx  context.Context //nolint:containedctx // a session lifetime
	endWith context.CancelCauseFunc

	mu           sync.Mutex
	stateChanged sync.Cond
	leases       map[uint64]*lease
	// ackedLeases has the leases of acked messages. They are extended until the messages are deleted.
	ackedLeases map[uint64]*lease
	lastTag     uint64
	// reserved is how many messages polls have asked for.
	reserved int
	pollers  int
	// renewals counts the leases whose extension is in flight.
	renewals int
	stopped  bool
	paused   bool
	closed   bool
}

var (
	_ consumer.Session         = (*session)(nil)
	_ consumer.BacklogReporter = (*session)(nil)
	_ consumer.Flusher         = (*session)(nil)
	_ consumer.Leaser          = (*session)(nil)
)

// maxWindow bounds how far Resize can raise the prefetch.
const maxWindow = 1 << 14

// Resize implements consumer.Session.
func (s *session) Resize(w consumer.Window) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.prefetch, s.batchSize = min(w.Capacity+w.Held, cap(s.inbox)), min(w.Capacity, sqsapi.BatchMax)
	s.boost = w.Boost
	s.paused = w.Paused
	s.stateChanged.Broadcast()
}

func newSession(b *Broker, prefetch int) *session {
	s := &session{
		b: b, prefetch: prefetch, batchSize: min(prefetch, sqsapi.BatchMax),
		inbox:  make(chan *lease, max(prefetch, maxWindow)),
		leases: make(map[uint64]*lease), ackedLeases: make(map[uint64]*lease),
	}
	s.stateChanged.L = &s.mu
	s.backoffCtx, s.stopBackoff = context.WithCancel(context.Background())
	s.pollCtx, s.stopPolling = context.WithCancel(context.Background())
	s.extendCtx, s.stopExtending = context.WithCancel(context.Background())
	s.settleCtx, s.stopSettling = context.WithCancel(context.Background())
	s.endCtx, s.endWith = context.WithCancelCause(context.Background())
	maxWait := flushAfter
	if b.fifo {
		maxWait = flushGroupAfter
	}
	if b.cfg.AckEach {
		maxWait = 0
	}
	s.deletes, s.changes = newBatcher(maxWait, s.deleteMessages), newBatcher(maxWait, s.release)
	return s
}

// Receive implements consumer.Session.
func (s *session) Receive(d *consumer.Delivery) error {
	for s.endCtx.Err() == nil {
		select {
		case <-s.endCtx.Done():
		case l, more := <-s.inbox:
			if !more {
				return cmp.Or(context.Cause(s.endCtx), io.EOF) // an error closes the inbox too
			}
			*d = consumer.Delivery{Message: MessageOf(l.message), Count: l.receiveCount - 1, Tag: l.tag, Received: l.receivedAt}
			d.Receipt = *l.message.ReceiptHandle
			l.message.Body = nil // the delivery has a copy, and a lease can last long
			if !s.Lost(d) {
				return nil
			}
			s.wake() // skipping the lost message freed capacity
		}
	}
	return context.Cause(s.endCtx)
}

// end ends the subscription because of an error.
func (s *session) end(reason error) {
	s.endWith(reason)
	s.stopNewPolls()
}

// errClosed is returned for settlements after Close.
var errClosed = errors.New("the session is closed")

// Settle implements consumer.Session.
func (s *session) Settle(d *consumer.Delivery, verb consumer.Verb, after time.Duration) error {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.leases[d.Tag]
	switch {
	case s.closed:
		return errClosed
	case l == nil:
		return redeliver.ErrLeaseLost
	case !l.isUsable(now):
		s.lose(l)
		return redeliver.ErrLeaseLost
	}
	if verb == consumer.VerbDeadLetter {
		s.redrive(l, now)
		return nil
	}
	s.take(l)
	// In a FIFO queue the next messages of a group wait for this one. If the session has no other message, the batch
	// cannot fill, so send it at once.
	flushNow := s.b.fifo && len(s.leases) == 0
	switch verb {
	case consumer.VerbAck:
		s.ackedLeases[l.tag] = l
		s.deletes.add(&settlement{lease: l}, flushNow)
	default:
		s.queueChange(&settlement{lease: l, after: after}, flushNow)
	}
	if flushNow {
		s.deletes.flush()
		s.changes.flush()
	}
	return nil
}

// Flush implements consumer.Flusher.
func (s *session) Flush(ctx context.Context) { flushAll(ctx, s.deletes, s.changes) }

// Unsent implements consumer.AckBatcher.
func (s *session) Unsent() int { return int(s.unsent.Load()) }

// Stop implements consumer.Session. It waits for the open polls. It cancels them after two thirds of ctx's remaining
// time, which leaves time to release the messages.
func (s *session) Stop(ctx context.Context) error {
	s.stopNewPolls()
	if deadline, ok := ctx.Deadline(); ok {
		defer time.AfterFunc(time.Until(deadline)/3*2, s.stopPolling).Stop()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	defer context.AfterFunc(ctx, s.wake)()
	for s.pollers > 0 && ctx.Err() == nil {
		s.stateChanged.Wait()
	}
	return ctx.Err()
}

// Close implements consumer.Session. It releases unsettled messages in reverse order, so that a FIFO queue delivers no
// message before the first of its group.
func (s *session) Close(ctx context.Context) error {
	err := s.Stop(ctx)
	s.mu.Lock()
	var unsettled []*lease
	if !s.closed {
		s.closed = true
		unsettled = slices.Collect(maps.Values(s.leases))
	}
	defer context.AfterFunc(ctx, s.wake)()
	for s.renewals > 0 && ctx.Err() == nil { // a renewal in flight would undo the releases below
		s.stateChanged.Wait()
	}
	slices.SortFunc(unsettled, func(a, b *lease) int { return cmp.Compare(b.tag, a.tag) })
	for _, l := range unsettled {
		s.drop(l)
		s.queueChange(&settlement{lease: l}, false)
		if l.cancel != nil {
			l.cancel(redeliver.ErrLeaseLost)
		}
	}
	s.mu.Unlock()
	defer context.AfterFunc(ctx, s.stopSettling)()
	s.deletes.drain(ctx)
	s.changes.drain(ctx)
	s.stopPolling()
	s.stopExtending()
	s.stopSettling()
	return err
}

func (s *session) wake() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stateChanged.Broadcast()
}
