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
	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

var (
	_ consumer.Transport      = (*Broker)(nil)
	_ consumer.Session        = (*session)(nil)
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
	// abandoned is closed when all waits for the broker must end.
	abandoned     <-chan struct{}
	markAbandoned func()

	// active is the channel that deliveries come from. channels lists the channels that may have unsettled deliveries,
	// and openChannels lists all open channels. Both begin with the oldest.
	active       atomic.Pointer[channel]
	mu           sync.Mutex
	channels     []*channel
	openChannels []*channel
	// retiredErr is why the broker closed a retired channel, which is a channel that is no longer the active channel.
	retiredErr atomic.Pointer[amqp091.Error]

	// deliveries is the subscription of the consumer that Receive reads.
	deliveries *amqp.Subscription
	// newest is the newest consumer, and cancel cancels it. consumerMu is held while it is replaced: see Resize.
	newest     *amqp.Subscription
	cancel     func() error
	consumerMu sync.Mutex
	// successors counts the replacement consumers, and switchCount counts how many of them Receive has switched to. The
	// channel next passes the remaining consumers to Receive.
	successors  atomic.Int64
	switchCount int64
	next        chan successor
	// window is the prefetch window that the engine wants, and needsResize is true if the consumer should be replaced
	// for it. isReplacing is true during the replacement. Acks are not held back to fill the window before the time
	// nextFillAt, in nanoseconds since 1970.
	window      atomic.Pointer[consumer.Window]
	needsResize atomic.Bool
	isReplacing atomic.Bool
	nextFillAt  atomic.Int64
	// lastDeliveredAt is the time of the last delivery, in the same unit.
	lastDeliveredAt atomic.Int64
	// acksEach is true if acks are not batched.
	acksEach bool
	// hasEnded is true once the broker has requeued the session's deliveries, whether or not the channel still takes
	// settlements.
	hasEnded atomic.Bool
	// stopped is true once Stop was called.
	stopped atomic.Bool
	// lastSettledAt is the time of the last settlement, in nanoseconds since 1970; grace is how long Close waits after
	// that.
	lastSettledAt atomic.Int64
	grace         atomic.Int64
	// unsent is how many acknowledgements were accepted by Settle but did not reach the broker; it is complete after
	// Close.
	unsent atomic.Int64
	// quorum43 is true if the queue is a quorum queue of RabbitMQ 4.3 or later. It cancels a consumer that exceeds the
	// consumer timeout, and keeps separate counts of all deliveries and of failed deliveries.
	quorum43 bool

	// lastTag is the tag of the last delivery, and settledCount is how many deliveries were settled.
	lastTag, settledCount atomic.Uint64
	// boundaryTag is the last delivery tag of the earlier consumers.
	boundaryTag atomic.Uint64
	// watchErr is why [session.watch] has ended the session.
	watchErr atomic.Pointer[consumer.LostError]

	// watchesMigration is true if the RabbitMQ user may read the queue's consumer count. A migration, which recreates
	// the queue, varies that count to ask consumers to requeue their waiting messages. migrationDetector recognizes
	// this signal.
	watchesMigration  bool
	migrationDetector rmqtopology.PulseDetector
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

// Receive implements consumer.Session. If the broker cancels the consumer, Receive discards the buffered deliveries,
// because the broker has requeued them. The client library reports the cancel before it ends the deliveries.
func (s *session) Receive(d *consumer.Delivery) error {
	delivery := s.deliveries.Next()
	for delivery == nil && s.switchCount < s.successors.Load() {
		s.switchCount++
		next := successor{err: errSessionEnded}
		select {
		case next = <-s.next:
		case <-s.abandoned:
		}
		if next.err != nil {
			s.end()
			if lost := s.watchErr.Load(); lost != nil {
				return lost
			}
			return lostError(cmp.Or(s.closeError(), replyOf(next.err)))
		}
		s.boundaryTag.Store(s.lastTag.Load())
		if next.channel != s.active.Load() {
			s.activate(next.channel)
		}
		next.channel.acks.switchConsumer(s.lastTag.Load(), next.prefetch)
		s.deliveries = next.deliveries
		s.isReplacing.Store(false)
		s.replaceIfNeeded(false)
		delivery = s.deliveries.Next()
	}
	c := s.active.Load()
	switch {
	case s.watchErr.Load() != nil:
		s.end()
		return s.watchErr.Load()
	case len(c.cancels) > 0:
		return s.endError(true)
	case delivery == nil:
		return s.endError(false)
	}
	fillDelivery(d, delivery, time.Now(), s.quorum43)
	d.Tag += c.tagOffset
	if s.lastTag.Swap(d.Tag) == 0 {
		s.broker.nodeLostAt.Store(0)
	}
	s.lastDeliveredAt.Store(d.Received.UnixNano())
	c.acks.deliver(d)
	if s.needsResize.Load() {
		s.replaceIfNeeded(false)
	}
	return nil
}

// RequeueUsesRetry implements consumer.RequeueCounter.
func (s *session) RequeueUsesRetry() bool { return !s.quorum43 }

// Hold implements consumer.Holder.
func (s *session) Hold(d *consumer.Delivery) { s.channelOf(d.Tag).acks.markHeld(d) }

// closeError is the error that closed a channel, if there was one.
func (s *session) closeError() *amqp091.Error {
	if closeError := s.retiredErr.Load(); closeError != nil {
		return closeError
	}
	select {
	case closeError := <-s.active.Load().closes:
		return closeError
	default:
		return nil
	}
}

func replyOf(err error) *amqp091.Error {
	reply, _ := errors.AsType[*amqp091.Error](err)
	return reply
}

// endError returns the error with which Receive ends. cancelled is true if the broker
// cancelled the consumer.
func (s *session) endError(cancelled bool) error {
	if cancelled {
		s.end()
		return &consumer.LostError{Reason: consumer.LostCancelled}
	}
	reply := s.closeError()
	if reply == nil && s.stopped.Load() {
		return io.EOF
	}
	s.end()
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
		s.settledCount.Add(1)
		if tag <= s.boundaryTag.Load() {
			// The delivery came from an earlier consumer, so the broker sends no new delivery in its place. Check
			// whether the window must be resized for that.
			s.closeIfDone(c)
			s.replaceIfNeeded(false)
		}
	}()
	if verb == consumer.VerbAck && !s.acksEach {
		return c.acks.ack(d)
	}
	s.lastSettledAt.Store(time.Now().UnixNano())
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
func (s *session) Unsent() int { return int(s.unsent.Load()) }

// Stop implements consumer.Session. After it, Receive returns what was on its
// way and then io.EOF.
func (s *session) Stop(ctx context.Context) error {
	s.stopped.Store(true)
	startedAt := time.Now()
	return runUntilDone(ctx, func() error {
		s.consumerMu.Lock()
		defer s.consumerMu.Unlock()
		err := s.cancel()
		// Extend the grace period if the cancel was slow. A quorum queue commits a cancel to its log like a settlement,
		// so the settlements may take as long.
		if grace := s.grace.Load(); grace > 0 {
			s.grace.Store(max(grace, 4*int64(time.Since(startedAt))))
		}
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
	s.unsent.Add(int64(s.closeAcks(false)))
	if wasAlive {
		s.awaitSettleGrace(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, amqp.CloseTimeout)
	defer cancel()
	return runUntilDone(ctx, func() error {
		if s.release() {
			return s.sharedConn.close(ctx)
		}
		s.closeChannels()
		return nil
	})
}

// awaitSettleGrace waits until the last settlements have had amqp.SettleGrace to be committed, but for at most half of
// ctx's remaining time.
func (s *session) awaitSettleGrace(ctx context.Context) {
	wait := time.Until(time.Unix(0, s.lastSettledAt.Load()).Add(time.Duration(s.grace.Load())))
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2)
	}
	_ = sleep.For(ctx, wait)
}
