package rmqtransport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/shared"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

var (
	_ consumer.Transport      = (*Broker)(nil)
	_ consumer.Session        = (*session)(nil)
	_ consumer.Shedder        = (*session)(nil)
	_ consumer.RequeueCounter = (*session)(nil)

	_ consumer.MigrationWatcher = (*session)(nil)
)

const (
	// consumerTag names the first consumer of a session. It is short because every delivery carries it.
	consumerTag = "redeliver"
	// subscribeTimeout bounds a request of a running session, which a queue without a leader never answers.
	subscribeTimeout = 30 * time.Second
	// diagnoseTimeout bounds the connection that asks why a session ended.
	diagnoseTimeout = 3 * time.Second
)

// session is one subscription with channels of its own.
type session struct {
	broker     *Broker
	queue      string
	sharedConn *sharedConn
	release    shared.Release
	// tagSuffix makes the consumer tags unique on the shared connection.
	tagSuffix string
	// acksEach is true if acks are not batched.
	acksEach bool
	// quorum43 is true if the queue is a quorum queue of RabbitMQ 4.3 or later. It cancels a consumer that exceeds the
	// consumer timeout, and keeps separate counts of all deliveries and of failed deliveries.
	quorum43 bool

	// lifetime ends when all waits for the broker must end. Its cause says why, if that is known.
	lifetime    context.Context //nolint:containedctx // it is the session's lifetime
	endLifetime context.CancelCauseFunc
	// hasEnded is true once the broker has requeued the session's deliveries, whether or not the channel still takes
	// settlements. stopped is true once Stop was called.
	hasEnded, stopped atomic.Bool
	// active is the channel that deliveries come from.
	active atomic.Pointer[channel]

	// deliveries is the subscription that Receive reads. When a resize has cancelled it, Receive sends to drained, and
	// gets its successor from next.
	deliveries *amqp.Subscription
	drained    chan struct{}
	next       chan *amqp.Subscription

	// consumerMu is held during a request on a consuming channel. newest is the newest consumer, and cancel cancels it.
	// replacements counts the consumers after the first.
	consumerMu   sync.Mutex
	newest       *amqp.Subscription
	cancel       func() error
	replacements int

	// The tally's lock also guards the fields up to cancelTime.
	tally
	// channels lists the channels that may have unsettled deliveries, and openChannels lists all open channels. Both
	// begin with the oldest.
	channels, openChannels []*channel
	// window is the prefetch window that the engine wants. Acks are not held back to fill it before nextFillAt.
	window     *consumer.Window
	nextFillAt time.Time
	phase      resizePhase
	// isBoosted is true if the present consumer's prefetch includes a boost.
	isBoosted bool
	// cancelTime is how long the broker took to answer Stop.
	cancelTime time.Duration

	// watchesMigration is true if the RabbitMQ user may read the queue's consumer count. A migration, which recreates
	// the queue, varies that count to ask consumers to requeue their waiting messages. migrationDetector recognizes
	// this signal.
	watchesMigration  bool
	migrationDetector rmqtopology.PulseDetector

	// renewer is nil unless the queue is a dead-letter queue.
	renewer *renewer

	backlog backlog
	// roundTrip is the duration of the latest basic.qos, in nanoseconds.
	roundTrip atomic.Int64
}

// runUntilDone runs do, and waits for it until ctx is done.
func runUntilDone(ctx context.Context, do func() error) error {
	answer := make(chan error, 1)
	go func() { answer <- do() }()
	select {
	case err := <-answer:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Receive implements consumer.Session.
func (s *session) Receive(d *consumer.Delivery) error {
	for {
		delivery, err := s.receive(d)
		if err != nil || s.renewer == nil || !s.renewer.renew(s.lifetime, delivery, d) {
			return err
		}

		_ = s.Settle(d, consumer.VerbAck, 0) // the next delivery reports a lost session
		*d = consumer.Delivery{}
	}
}

// receive takes the next delivery. If the broker cancels the consumer, it discards the buffered deliveries, because the
// broker has requeued them. The client library reports the cancel before it ends the deliveries.
func (s *session) receive(d *consumer.Delivery) (*amqp091.Delivery, error) {
	delivery := s.deliveries.Next()
	for delivery == nil && s.awaitSuccessor() {
		delivery = s.deliveries.Next()
	}
	c := s.active.Load()
	if delivery == nil || len(c.cancels) > 0 {
		err := c.endError(context.Cause(s.lifetime), s.stopped.Load())
		if _, isLost := errors.AsType[*consumer.LostError](err); isLost {
			s.end()
		}
		return nil, err
	}
	if s.renewer != nil {
		amqp.RestoreOriginal(delivery)
	}
	fillDelivery(d, delivery, time.Now(), s.quorum43)
	d.Tag += c.tagOffset
	s.mu.Lock()
	if s.lastTag == 0 {
		s.broker.nodeLostAt.Store(0)
	}
	c.acks.deliver(d)

	// Steady traffic changes no window, and a crowded channel is too slow to fill one by itself.
	mustLeaveChannel := s.window != nil && s.isSlowedByChannel() && !d.Received.Before(s.nextFillAt)
	s.unlockAndResize(mustLeaveChannel)
	return delivery, nil
}

// lastDelivery returns the time of the last delivery.
func (s *session) lastDelivery() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastDeliveredAt
}

// RequeueUsesRetry implements consumer.RequeueCounter.
func (s *session) RequeueUsesRetry() bool { return !s.quorum43 }

// Hold implements consumer.Holder.
func (s *session) Hold(d *consumer.Delivery) { s.channelOf(d.Tag).acks.markHeld(d) }

// Shed implements consumer.Shedder.
func (s *session) Shed(d *consumer.Delivery, _ time.Time) bool {
	acks := s.channelOf(d.Tag).acks
	acks.markHeld(d)
	acks.shed(d)
	return true
}

// endError returns why the consumer of a channel has ended. cause is the cause of the session's lifetime.
func (c *channel) endError(cause error, isStopped bool) error {
	if lost, ok := errors.AsType[*consumer.LostError](cause); ok {
		return lost
	}
	reply, _ := errors.AsType[*amqp091.Error](cause)
	if reply == nil && len(c.cancels) > 0 {
		return &consumer.LostError{Reason: consumer.LostCancelled}
	}
	select {
	case closeError := <-c.closes:
		reply = cmp.Or(closeError, reply)
	default:
	}
	if reply == nil && isStopped {
		return io.EOF
	}
	return lostError(reply)
}

// end records that the broker has requeued the session's deliveries. It drops unsent acks, which would have no effect.
func (s *session) end() {
	s.hasEnded.Store(true)
	s.closeAcks(false)
}

// Diagnose implements consumer.Diagnoser.
func (s *session) Diagnose(err error) error {
	lost, isLost := errors.AsType[*consumer.LostError](err)
	if isLost {
		if lost.Reason == consumer.LostCancelled {
			return s.diagnoseCancel()
		}
		s.broker.noteLoss(lost)
	}
	code := amqp.ReplyCode(err)
	// If a channel limit closed the shared connection, give the next session its own connection. Otherwise the next
	// topic that exceeds the limit would end that session too.
	s.broker.needsOwnConn.Store(code == amqp091.NotAllowed)
	// If a quorum queue is deleted while its consumer is replaced, the broker fails or sends an unexpected reply.
	if (code == amqp091.InternalError || code == amqp091.CommandInvalid) && !s.stopped.Load() {
		if findErr := s.recheckQueue(); amqp.ReplyCode(findErr) == amqp091.NotFound {
			return &consumer.LostError{Reason: consumer.LostQueueDeleted, Err: findErr}
		} else if lost != nil && s.sharedConn.sessions.Load() > 1 {
			// Our queue was not found missing, so assume that another topic's queue made the broker close the shared
			// connection.
			lost.Reason = consumer.LostConnection
		}
	}
	return err
}

// recheckQueue asks on an open connection whether the queue is still there.
func (s *session) recheckQueue() error {
	ctx, cancel := context.WithTimeout(context.Background(), diagnoseTimeout)
	defer cancel()
	t, release, err := s.broker.acquireConn(ctx, s.broker.cfg.Key)
	if err != nil {
		return err
	}
	err = t.conn.CheckQueueAfterCancel(s.queue)
	if release() {
		_ = t.close(ctx)
	}
	return err
}

// diagnoseCancel asks whether the queue is still there.
func (s *session) diagnoseCancel() error {
	switch err := s.active.Load().conn.CheckQueueAfterCancel(s.queue); {
	case amqp.ReplyCode(err) == amqp091.NotFound:
		return &consumer.LostError{Reason: consumer.LostQueueDeleted, Err: err}
	case err == nil && s.quorum43:
		return &consumer.LostError{
			Reason: consumer.LostConsumerTimeout,
			Err: errors.New("the consumer was cancelled but its queue still exists: " +
				"a message stayed unacknowledged past the consumer timeout"),
		}
	default:
		return &consumer.LostError{Reason: consumer.LostCancelled, Err: err}
	}
}

// errSessionEnded is returned for settlements after the session has ended.
var errSessionEnded = errors.New("the broker has requeued this session's deliveries")

// Settle implements consumer.Session.
func (s *session) Settle(d *consumer.Delivery, verb consumer.Verb, _ time.Duration) error {
	if s.hasEnded.Load() {
		return errSessionEnded
	}
	c, tag := s.channelOf(d.Tag), d.Tag
	defer func() {
		s.mu.Lock()
		if tag > s.boundaryTag {
			s.mu.Unlock()
			return
		}
		// The delivery came from an earlier consumer, so the broker sends no new delivery in its place. Check whether
		// the window must be resized for that.
		s.unlockAndResize(false)
		s.closeIfDone(c)
	}()
	if verb == consumer.VerbAck && !s.acksEach {
		return c.acks.ack(d)
	}
	return c.acks.settle(d, func() error { return send(c.ch, d.Tag-c.tagOffset, verb) })
}

func send(ch *amqp091.Channel, tag uint64, verb consumer.Verb) error {
	switch verb {
	case consumer.VerbAck:
		return ch.Ack(tag, false)
	case consumer.VerbRequeue:
		return ch.Reject(tag, true)
	case consumer.VerbHandBack:
		return ch.Nack(tag, false, true)
	case consumer.VerbDeadLetter:
		return ch.Reject(tag, false)
	default:
		return fmt.Errorf("a delivery cannot be settled with %s", verb)
	}
}

// Unsent implements consumer.AckBatcher.
func (s *session) Unsent() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unsent
}

// Stop implements consumer.Session. After it, Receive returns what was on its
// way and then io.EOF.
func (s *session) Stop(ctx context.Context) error {
	s.stopped.Store(true)
	startedAt := time.Now()
	return runUntilDone(ctx, func() error {
		if s.renewer != nil {
			defer s.pauseDeliveries(ctx)()
			startedAt = time.Now()
		}

		s.consumerMu.Lock()
		defer s.consumerMu.Unlock()
		err := s.cancel()
		s.mu.Lock()
		defer s.mu.Unlock()
		s.cancelTime = max(s.cancelTime, time.Since(startedAt))
		return err
	})
}

// Close implements consumer.Session.
func (s *session) Close(ctx context.Context) error {
	defer s.abandon()
	wasAlive := !s.hasEnded.Swap(true)
	_ = runUntilDone(ctx, func() error { // a broken network may not take the acks
		s.closeAcks(wasAlive)
		return nil
	})
	s.closeAcks(false)
	if wasAlive && s.broker.cfg.Quorum {
		s.awaitSettleGrace(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, amqp.CloseTimeout)
	defer cancel()
	if s.renewer != nil {
		_ = s.renewer.out.Close(ctx) // closed either way
	}
	return runUntilDone(ctx, func() error {
		if s.release() {
			return s.sharedConn.close(ctx)
		}
		s.closeChannels()
		return nil
	})
}

// awaitSettleGrace waits until the last settlements have had amqp.SettleGrace to be committed, but for at most half of
// ctx's remaining time. It waits longer if the cancel was slow, which a quorum queue commits like a settlement.
func (s *session) awaitSettleGrace(ctx context.Context) {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}

	s.mu.Lock()
	settledAt := s.lastSettledAt
	grace := max(amqp.SettleGrace, 4*s.cancelTime)
	hasHadManyWaiting := len(s.openChannels) > 1
	s.mu.Unlock()

	// The broker may be far behind after thousands of requeues. The grace begins when it has read them.
	if hasHadManyWaiting {
		startedAt := time.Now()
		_ = runUntilDone(ctx, s.awaitChannels) // a lost connection needs no grace
		settledAt = time.Now()
		grace = max(grace, settledAt.Sub(startedAt))
	}
	_ = sleep.For(ctx, time.Until(settledAt.Add(grace)))
}
