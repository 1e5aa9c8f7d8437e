package natstransport

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/leases"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// session is one subscription. It survives a lost connection while its leases (unsettled deliveries) are within
// ack_wait. It sends under its lock, so no heartbeat follows a message's nak: that would replace the delay with
// ack_wait.
type session struct {
	b *Broker
	// outage is why the session has no connection; nil if it has one.
	outage atomic.Pointer[error]
	// hasBacklog is true if more than a window of messages followed the last delivery.
	hasBacklog atomic.Bool
	// lifetime ends with the session, and its cause says why.
	lifetime    context.Context //nolint:containedctx // it is the session's lifetime
	endLifetime context.CancelCauseFunc
	// missingSince is when the server began to say that the queue is missing. Only the goroutine of watch uses it.
	missingSince time.Time
	// headersOnlyCheck runs once, because all messages of a stream may have been published without their bodies.
	headersOnlyCheck sync.Once

	// The lock of the leases table also guards the fields below. Its condition variable also tells Close when the last
	// settlement is confirmed.
	leases *leases.Table[int64, delivery]
	// Only the method attach changes conn, inbox and pullSub.
	conn    *natsapi.Share
	inbox   string
	pullSub *nats.Subscription
	pullState
	// newestReceipt is the delivery with the highest sequence.
	newestReceipt receipt
	// unconfirmed are the settlements that the server has not answered, by their reply subjects. freeReplies are
	// subjects that await no answer, and replyCount counts all reply subjects. unsentAcks counts the acks that were
	// never answered.
	unconfirmed map[string]settlement
	freeReplies []string
	replyCount  int
	unsentAcks  atomic.Int64
	group       confirmGroup
	// stopped is true once no more pull requests are sent. drained is true once no more messages can arrive.
	stopped, drained bool
}

var (
	_ consumer.Session           = (*session)(nil)
	_ consumer.Buffer            = (*session)(nil)
	_ consumer.BacklogReporter   = (*session)(nil)
	_ consumer.Leaser            = (*session)(nil)
	_ consumer.AckBatcher        = (*session)(nil)
	_ consumer.RetentionReporter = (*session)(nil)
)

// The reply subjects of a session's requests consist of its inbox, one of these kinds, and a number.
const (
	kindPull      = ".p."
	kindSettle    = ".c.s"
	kindHeartbeat = ".c.h"
)

func openSession(b *Broker, conn *natsapi.Share, prefetch int) (*session, error) {
	s := &session{b: b, leases: leases.New[int64, delivery](prefetch), unconfirmed: map[string]settlement{}}
	s.lifetime, s.endLifetime = context.WithCancelCause(context.Background())
	s.leases.Lock()
	defer s.leases.Unlock()
	if err := s.attach(conn); err != nil {
		s.endLifetime(err)
		return nil, err
	}
	s.sendUnsentNaks()
	b.session.Store(s)
	go s.maintain()
	go s.watch()
	return s, nil
}

// change changes the session's state and wakes the goroutines that wait for it.
func (s *session) change(update func()) {
	s.leases.Lock()
	defer s.leases.Unlock()
	update()
	s.leases.Changed.Broadcast()
}

// await waits until a condition holds, or the session or ctx has ended. s.leases is locked.
func (s *session) await(ctx context.Context, condition func() bool) {
	defer context.AfterFunc(ctx, func() { s.change(func() {}) })()
	for !condition() && s.lifetime.Err() == nil && ctx.Err() == nil {
		s.leases.Changed.Wait()
	}
}

// maintain does the session's periodic work, and cleans up at its end.
func (s *session) maintain() {
	for {
		select {
		case <-time.After(max(time.Millisecond, min(time.Second, s.ackWait()/6))):
			s.change(func() {
				now := time.Now()
				s.renew(now)
				s.resend(now)
				s.pullAgain(now)
				s.conn.Expect(s.pendingMsgs * s.largestSize)
			})
		case <-s.lifetime.Done():
			s.change(s.abandon)
			// s.conn needs no lock here, because an ended session attaches no other connection.
			s.conn.Close()
			return
		}
	}
}

func (s *session) ackWait() time.Duration { return s.b.state.Load().ackWait }

// Retention implements consumer.RetentionReporter.
func (s *session) Retention(d *consumer.Delivery) time.Duration {
	stream := s.b.state.Load()
	if !stream.allowsTTL {
		return stream.maxAge
	}
	ttl := d.Message.Headers[natstopology.HeaderTTL]
	if repeated, ok := ttl.([]any); ok {
		ttl = repeated[0]
	}
	return natstopology.Lifetime(topology.HeaderText(ttl), stream.maxAge)
}

// Receive implements consumer.Session.
func (s *session) Receive(d *consumer.Delivery) error {
	l, err := s.leases.Next(s.lifetime, func() bool { return s.drained })
	if err != nil {
		return err
	}
	m := l.Data.msg
	*d = consumer.Delivery{
		Message: MessageOf(m.Subject, m.Header, m.Data, time.Unix(0, l.Data.storedAt)), Count: l.Data.deliveries - 1,
		Tag: l.Tag, Receipt: m.Reply, Received: l.ReceivedAt, Entry: l,
	}
	d.Message.Redelivered = d.Count > 0
	if mark, isMarked := d.TakeReplayMark(); isMarked {
		d.IsForOthers = s.isSkippedBy(mark, l.Data)
	}
	return nil
}

// isSkippedBy reports whether a message was replayed for another consumer. A consumer that is younger than the mark's
// list may be the failed one under a new name.
func (s *session) isSkippedBy(mark topology.ReplayMark, d delivery) bool {
	seal := natstopology.SealOf(s.b.queue.JetStream.Stream, d.msg.Header, d.msg.Data)
	wasListed := s.b.state.Load().createdAt.Before(mark.ListedAt)
	return wasListed && mark.Skips(s.b.queue, seal)
}

// CopyID implements consumer.CopyNamer.
func (*session) CopyID(ackSubject string) string {
	r, _ := parseReceipt(ackSubject) // it was parsed on arrival
	return r.copyID()
}

// HasBuffered implements consumer.Buffer.
func (s *session) HasBuffered() bool { return s.leases.HasBuffered() }

// Stop implements consumer.Session.
func (s *session) Stop(ctx context.Context) error {
	return runUntilDone(ctx, func() {
		s.leases.Lock()
		defer s.leases.Unlock()
		s.stop(ctx)
	})
}

// stop ends the pulling and waits for the deliveries in transit. s.leases is locked.
func (s *session) stop(ctx context.Context) {
	if !s.stopped {
		s.stopped = true
		s.drained = s.endPulls(ctx) != nil
		s.leases.Changed.Broadcast()
	}
	s.await(ctx, func() bool { return s.drained })
}

var errClosed = errors.New("the session is closed")

// Close implements consumer.Session. It releases the unsettled messages and waits for the confirmations, but not for a
// new connection.
func (s *session) Close(ctx context.Context) error {
	defer s.endLifetime(errClosed)
	return runUntilDone(ctx, func() {
		s.leases.Lock()
		defer s.leases.Unlock()
		s.stop(ctx)
		if s.lifetime.Err() == nil {
			for l := range s.leases.All() {
				l.Interrupt()
				s.settle(l, consumer.VerbHandBack, 0)
			}
		}
		s.await(ctx, func() bool { return len(s.unconfirmed) == 0 || !s.isConnected() })
		s.endLifetime(errClosed)
		s.abandon()
		s.conn.Close()
	})
}

// runUntilDone runs do and waits for it until ctx is done. A write to a connection that hangs blocks for a minute.
func runUntilDone(ctx context.Context, do func()) error {
	done := make(chan struct{})
	go func() {
		defer close(done)
		do()
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
	return ctx.Err()
}
