package redis

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	redistopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/redis"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// session is one consumer of the group, under a name that is never used again. It ends at its first failed request.
type session struct {
	b     *Broker
	owner string
	// alive ends with the session, and its cause says why. ended is closed when the loop has returned.
	alive context.Context //nolint:containedctx // it is the session's lifetime
	kill  context.CancelCauseFunc
	ended chan struct{}
	// wake tells the loop to plan again. idle tells the watcher that the group has no unread entry.
	wake, idle chan struct{}
	unsent     atomic.Int64

	mu sync.Mutex
	// changed tells Receive of a delivery and of the end.
	changed sync.Cond
	window
	schedule
	// arrived are the leases that Receive has not returned yet.
	arrived []*lease
	// leases are the unsettled deliveries by entry id.
	leases map[string]*lease
	tags   uint64
	// queue are the settlements that were not sent yet.
	queue []settlement
	// stopped: no more is fetched. fetching: entries may be in transit.
	stopped, fetching bool
}

// window bounds the unsettled deliveries.
type window struct {
	size int
	// before is the last tag that does not count, because the window was widened after it. used counts the unsettled
	// deliveries after it, and held those of them that wait in the engine.
	before     uint64
	used, held int
	// bytes is the size of all unsettled entries, and largest that of the largest recent one.
	bytes, largest int
}

var (
	_ consumer.Session = (*session)(nil)
	_ consumer.Leaser  = (*session)(nil)
	_ consumer.Holder  = (*session)(nil)
	_ consumer.Batcher = (*session)(nil)
)

func openSession(ctx context.Context, b *Broker, prefetch int) (*session, error) {
	s := &session{
		b: b, owner: redistopology.ConsumerPrefix + rand.Text(), ended: make(chan struct{}), wake: make(chan struct{}, 1), idle: make(chan struct{}, 1),
		window: window{size: prefetch, largest: fetchBytes}, schedule: schedule{unread: true}, leases: map[string]*lease{},
	}
	s.changed.L = &s.mu
	// The first turn fetches nothing. It fails on a replica, and it finds out the queue's health.
	s.startSweep(time.Now())
	if err := s.take(ctx, turn{sweep: true, claim: true}); err != nil {
		return nil, err
	}
	s.alive, s.kill = context.WithCancelCause(context.Background())
	context.AfterFunc(s.alive, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, l := range s.leases {
			l.interrupt()
		}
		s.changed.Broadcast()
	})
	b.session.Store(s)
	go s.run()   //nolint:contextcheck // the session outlives the context
	go s.watch() //nolint:contextcheck // the same
	return s, nil
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Receive implements consumer.Session.
func (s *session) Receive(d *consumer.Delivery) error {
	s.mu.Lock()
	for len(s.arrived) == 0 && (!s.stopped || s.fetching) && s.alive.Err() == nil {
		s.changed.Wait()
	}
	if s.alive.Err() != nil || len(s.arrived) == 0 {
		s.mu.Unlock()
		return cmp.Or(context.Cause(s.alive), io.EOF)
	}
	l := s.arrived[0]
	s.arrived[0], s.arrived = nil, s.arrived[1:]
	s.mu.Unlock()
	*d = consumer.Delivery{Message: MessageOf(l.id, s.b.queue.Redis.BodyField, l.fields), Count: l.count - 1, Tag: l.tag, Receipt: l.id, Received: l.received}
	d.Message.Redelivered = d.Count > 0
	return nil
}

// MessageOf is an entry as a handler gets it.
func MessageOf(entryID, bodyField string, fields []string) redeliver.Message {
	m := redistopology.Decode(entryID, bodyField, fields)
	return redeliver.Message{ID: m.ID, Body: m.Body, Headers: m.Headers, Timestamp: redistopology.AddedAt(entryID)}
}

// Hold implements consumer.Holder.
func (s *session) Hold(d *consumer.Delivery) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.leaseOf(d); l != nil && !l.held && l.tag > s.before {
		l.held = true
		s.held++
	}
}

// widen opens a new window of the size prefetch, unless the current one has least places beside the held messages.
func (s *session) widen(least, prefetch int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.size-s.held < least {
		s.size, s.before, s.used, s.held = prefetch, s.tags, 0, 0
		signal(s.wake)
	}
}

func (s *session) inFlight() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.leases)
}

// Stop implements consumer.Session.
func (s *session) Stop(context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = true
	s.changed.Broadcast()
	return nil
}

var errClosed = errors.New("the session is closed")

// Close implements consumer.Session. It sends the last settlements and releases the other entries. If that fails, the next
// session tries again.
func (s *session) Close(ctx context.Context) error {
	s.kill(errClosed)
	done := make(chan error, 1)
	go func() { // a request in transit ignores its context
		<-s.ended
		r := s.remains()
		s.unsent.Store(r.acks())
		err := s.b.release(ctx, r)
		s.unsent.Store(r.acks())
		if err != nil {
			s.b.orphan(r)
		}
		done <- err
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Unsent implements consumer.Batcher.
func (s *session) Unsent() int { return int(s.unsent.Load()) }
