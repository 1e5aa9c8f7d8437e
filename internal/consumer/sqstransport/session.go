package sqstransport

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// session is one subscription, with the leases of its received messages.
type session struct {
	b *Broker
	// prefetch is how many messages it may have, and batch how many it asks for at a time.
	prefetch, batch int

	deletes *batcher[*lease]
	changes *batcher[*change]
	// unsent counts the settlements that did not get through.
	unsent atomic.Int64

	// pausing is cancelled when the subscription starts to stop, polling after the last poll, kept when leases are no
	// longer extended, and settles when settlements are no longer sent.
	pausing, polling, kept, settles              context.Context //nolint:containedctx // they end with the session
	stopPausing, stopPolling, stopKept, stopSent context.CancelFunc

	inbox   chan *lease // closed when nothing more comes
	ended   chan struct{}
	endOnce sync.Once

	mu     sync.Mutex
	room   sync.Cond
	leases map[uint64]*lease
	// settled has the leases of acked messages. They are extended until the messages are deleted.
	settled map[uint64]*lease
	tags    uint64
	// reserved is how many messages polls have asked for.
	reserved int
	pollers  int
	// renewals counts the leases whose extension is in flight.
	renewals int
	stopped  bool
	paused   bool
	closed   bool
	lost     error
}

var (
	_ consumer.Session = (*session)(nil)
	_ consumer.Leaser  = (*session)(nil)
)

// maxWindow bounds a window that has grown.
const maxWindow = 1 << 14

// Resize implements consumer.Session.
func (s *session) Resize(w consumer.Window) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.prefetch, s.batch = min(w.Places+w.Held, cap(s.inbox)), min(w.Places, sqsapi.BatchMax)
	s.paused = w.Paused
	s.room.Broadcast()
}

func newSession(b *Broker, prefetch int) *session {
	s := &session{
		b: b, prefetch: prefetch, batch: min(prefetch, sqsapi.BatchMax),
		inbox: make(chan *lease, max(prefetch, maxWindow)), ended: make(chan struct{}),
		leases: make(map[uint64]*lease), settled: make(map[uint64]*lease),
	}
	s.room.L = &s.mu
	s.pausing, s.stopPausing = context.WithCancel(context.Background())
	s.polling, s.stopPolling = context.WithCancel(context.Background())
	s.kept, s.stopKept = context.WithCancel(context.Background())
	s.settles, s.stopSent = context.WithCancel(context.Background())
	after := flushAfter
	if b.fifo {
		after = flushGroupAfter
	}
	if b.cfg.AckEach {
		after = 0
	}
	s.deletes, s.changes = newBatcher(after, s.remove), newBatcher(after, s.release)
	return s
}

// Receive implements consumer.Session.
func (s *session) Receive(d *consumer.Delivery) error {
	for {
		select {
		case <-s.ended:
			return s.why()
		default:
		}
		select {
		case <-s.ended:
			return s.why()
		case l, more := <-s.inbox:
			if !more {
				return io.EOF
			}
			*d = consumer.Delivery{Message: MessageOf(l.message), Count: l.receives - 1, Tag: l.tag, Received: l.received}
			if !s.Lost(d) {
				return nil
			}
			s.wake() // skipping the lost message freed capacity
		}
	}
}

func (s *session) why() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lost
}

// end ends the subscription because of an error.
func (s *session) end(why error) {
	s.endOnce.Do(func() {
		s.mu.Lock()
		s.lost = why
		s.mu.Unlock()
		close(s.ended)
		s.cease()
	})
}

// errOver is returned for settlements after Close.
var errOver = errors.New("the session is closed")

// Settle implements consumer.Session.
func (s *session) Settle(d *consumer.Delivery, verb consumer.Verb, after time.Duration) error {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.leases[d.Tag]
	switch {
	case s.closed:
		return errOver
	case l == nil:
		return redeliver.ErrLeaseLost
	case !l.usable(now):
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
	alone := s.b.fifo && len(s.leases) == 0
	switch verb {
	case consumer.VerbAck:
		s.settled[l.tag] = l
		s.deletes.add(l, alone)
	default:
		s.change(&change{lease: l, after: after}, alone)
	}
	if alone {
		s.deletes.flush()
		s.changes.flush()
	}
	return nil
}

// Unsent implements consumer.Batcher.
func (s *session) Unsent() int { return int(s.unsent.Load()) }

// Stop implements consumer.Session. It waits for the open polls. It cancels a poll that hangs while there is still time
// to release the messages.
func (s *session) Stop(ctx context.Context) error {
	s.cease()
	if deadline, ok := ctx.Deadline(); ok {
		defer time.AfterFunc(time.Until(deadline)/3*2, s.stopPolling).Stop()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	defer context.AfterFunc(ctx, s.wake)()
	for s.pollers > 0 && ctx.Err() == nil {
		s.room.Wait()
	}
	return ctx.Err()
}

// Close implements consumer.Session. It releases unsettled messages in reverse order, so that a FIFO queue delivers no
// message before the first of its group.
func (s *session) Close(ctx context.Context) error {
	err := s.Stop(ctx)
	s.mu.Lock()
	back := make([]*lease, 0, len(s.leases))
	if !s.closed {
		s.closed = true
		for _, l := range s.leases {
			back = append(back, l)
		}
	}
	defer context.AfterFunc(ctx, s.wake)()
	for s.renewals > 0 && ctx.Err() == nil { // a renewal in flight would undo the releases below
		s.room.Wait()
	}
	slices.SortFunc(back, func(a, b *lease) int { return cmp.Compare(b.tag, a.tag) })
	for _, l := range back {
		s.drop(l)
		s.change(&change{lease: l}, false)
		if l.cancel != nil {
			l.cancel(redeliver.ErrLeaseLost)
		}
	}
	s.mu.Unlock()
	defer context.AfterFunc(ctx, s.stopSent)()
	s.deletes.drain(ctx)
	s.changes.drain(ctx)
	s.stopPolling()
	s.stopKept()
	s.stopSent()
	return err
}

func (s *session) wake() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.room.Broadcast()
}
