package redistransport

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/leases"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// session is one consumer of the group, under a name that is never used again. It survives failed requests while its
// leases are valid. A lease is an unsettled delivery, which other consumers may claim if it is not renewed in time.
type session struct {
	b     *Broker
	owner string
	// lifetime ends with the session, and its cause says why. loopDone is closed when the loop has returned.
	lifetime    context.Context //nolint:containedctx // it is the session's lifetime
	endLifetime context.CancelCauseFunc
	loopDone    chan struct{}
	// wake tells the loop to plan again. idle tells the watcher that the group has no unread entry.
	wake, idle chan struct{}
	unsentAcks atomic.Int64
	// hasBacklog is true if the last read returned all that it asked for.
	hasBacklog atomic.Bool
	// outage is why the last turn (an iteration of the loop) failed; nil if it did not.
	outage atomic.Pointer[error]
	// answeredAt is when the last turn succeeded. Even a resting session has a turn every [peekInterval].
	answeredAt atomic.Pointer[time.Time]
	// otherGroups names groups that have existed beside this session's. namedAt is when its own group got its name, or
	// nil until that is read. Only Receive uses them.
	otherGroups []string
	namedAt     *time.Time

	// The lock of the leases table also guards the fields below.
	leases *leases.Table[string, entry]
	schedule
	// bytes is the size of all unsettled entries. largestSize is the size of the largest recent entry. Until an entry
	// is measured, entries count as large.
	bytes, largestSize int
	hasMeasured        bool
	// queue has the settlements that were not sent yet.
	queue []settlement
	// stopped is true once nothing more is fetched. inTransit is how many entries the unanswered fetches may return.
	stopped   bool
	inTransit int
}

var (
	_ consumer.Session         = (*session)(nil)
	_ consumer.Buffer          = (*session)(nil)
	_ consumer.BacklogReporter = (*session)(nil)
	_ consumer.Leaser          = (*session)(nil)
	_ consumer.AckBatcher      = (*session)(nil)
)

func openSession(ctx context.Context, b *Broker, prefetch int) (*session, error) {
	// The consumer's name ends with its lease duration in milliseconds, which claim.lua reads.
	owner := fmt.Sprintf("%s%s-%d", redistopology.ConsumerPrefix, rand.Text(), b.leaseDuration().Milliseconds())
	s := &session{
		b: b, owner: owner, loopDone: make(chan struct{}), wake: make(chan struct{}, 1), idle: make(chan struct{}, 1),
		leases: leases.New[string, entry](prefetch), schedule: schedule{mayHaveUnread: true}, largestSize: fetchBytes,
	}
	// The first turn fetches nothing. It fails on a replica, and it finds out the queue's health.
	s.startSweep(time.Now())
	if err := s.runTurn(ctx, turn{sweep: true, claim: true}); err != nil {
		return nil, err
	}
	s.lifetime, s.endLifetime = context.WithCancelCause(context.Background())
	context.AfterFunc(s.lifetime, func() {
		s.leases.Lock()
		defer s.leases.Unlock()
		for l := range s.leases.All() {
			l.Interrupt()
		}
		s.leases.Changed.Broadcast()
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
	l, err := s.leases.Next(s.lifetime, func() bool { return s.stopped && s.inTransit == 0 })
	if err != nil {
		return err
	}
	*d = consumer.Delivery{
		Message: convertMessage(l.Key, l.Data.decode(s.b.queue.Redis.BodyField)), Count: l.Data.count - 1, Tag: l.Tag,
		Receipt: l.Key, Received: l.ReceivedAt, Entry: l,
	}
	d.Message.Redelivered = d.Count > 0
	if mark, isMarked := d.TakeReplayMark(); isMarked {
		d.IsForOthers = s.isSkippedBy(mark, &l.Data)
	}
	return nil
}

// HasBuffered implements consumer.Buffer.
func (s *session) HasBuffered() bool { return s.leases.HasBuffered() }

// MessageOf converts an entry to a handler's message.
func MessageOf[T redistopology.Field](entryID, bodyField string, fields []T) redeliver.Message {
	return convertMessage(entryID, redistopology.Decode(entryID, bodyField, fields))
}

func convertMessage(entryID string, m redistopology.Message) redeliver.Message {
	return redeliver.Message{ID: m.ID, Body: m.Body, Headers: m.Headers, Timestamp: redistopology.AddedAt(entryID)}
}

// Resize implements consumer.Session.
func (s *session) Resize(w consumer.Window) {
	s.leases.Lock()
	defer s.leases.Unlock()
	s.leases.Resize(w)
	signal(s.wake)
}

// Stop implements consumer.Session.
func (s *session) Stop(context.Context) error {
	s.leases.Lock()
	defer s.leases.Unlock()
	s.stopped = true
	s.leases.Changed.Broadcast()
	return nil
}

var errClosed = errors.New("the session is closed")

// Close implements consumer.Session. It sends the last settlements and releases the other entries. If that fails, the next
// session tries again.
func (s *session) Close(ctx context.Context) error {
	s.endLifetime(errClosed)
	done := make(chan error, 1)
	// Wait for the loop in a goroutine, because a request in transit ignores its context and could outlast ctx.
	go func() {
		<-s.loopDone
		r := s.takeLeftovers()
		s.unsentAcks.Store(r.countAcks())
		err := s.b.release(ctx, r)
		s.unsentAcks.Store(r.countAcks())
		if err != nil {
			s.b.releaseLater(r)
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

// Unsent implements consumer.AckBatcher.
func (s *session) Unsent() int { return int(s.unsentAcks.Load()) }
