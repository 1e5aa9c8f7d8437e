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
	_ consumer.Transport = (*Broker)(nil)
	_ consumer.Session   = (*session)(nil)
	_ consumer.Counter   = (*session)(nil)

	_ consumer.MigrationWatcher = (*session)(nil)
)

const (
	// consumerTag names the first consumer of a session. It is short because every delivery carries it.
	consumerTag = "redeliver"
	// subscribeTimeout bounds a subscription. A queue that has no leader lets a consumer wait for ever, with a connection
	// that is in good health.
	subscribeTimeout = 30 * time.Second
	// diagnoseTimeout bounds the connection that asks why a session ended.
	diagnoseTimeout = 3 * time.Second
)

// session is one subscription with channels of its own.
type session struct {
	broker  *Broker
	queue   string
	trunk   *trunk
	release shared.Release
	// tagSuffix makes the consumer tags unique on the trunk.
	tagSuffix string
	// abandoned is closed when all waits for the broker must end.
	abandoned     <-chan struct{}
	markAbandoned func()

	// active is the channel that deliveries come from. channels lists the channels that may have unsettled deliveries,
	// and opened lists all open channels. Both begin with the oldest.
	active   atomic.Pointer[channel]
	mu       sync.Mutex
	channels []*channel
	opened   []*channel
	// retiredLost is why the broker closed a retired channel.
	retiredLost atomic.Pointer[amqp091.Error]

	// deliveries are those of the consumer that Receive reads.
	deliveries *amqp.Subscription
	// cancel cancels the newest consumer. consuming is held while that consumer is replaced: see Resize.
	cancel    func() error
	consuming sync.Mutex
	// successors counts the replacement consumers, and received counts how many of them Receive has switched to. next
	// passes the others to Receive.
	successors atomic.Int64
	received   int64
	next       chan successor
	// window is what the engine wants, and misfit is true if the consumer should be replaced for it. replacing is true
	// during the replacement. Acks are not held back to fill the window before the time fillAgain, in nanoseconds since
	// 1970.
	window    atomic.Pointer[consumer.Window]
	misfit    atomic.Bool
	replacing atomic.Bool
	fillAgain atomic.Int64
	// lastDelivered is the time of the last delivery, in the same unit.
	lastDelivered atomic.Int64
	// each: every ack is sent by itself.
	each bool
	// over is true once the broker has requeued the session's deliveries, whether or not the channel still takes
	// settlements.
	over atomic.Bool
	// stopped: the consumer was cancelled by us.
	stopped atomic.Bool
	// lastSettled is when something was settled last, in nanoseconds since 1970; grace is how long Close waits after that.
	lastSettled atomic.Int64
	grace       atomic.Int64
	// unsent is how many acknowledgements were taken and did not reach the broker; it is complete after Close.
	unsent atomic.Int64
	// quorum43: the queue is a quorum queue of RabbitMQ 4.3 or later. It cancels a consumer that exceeds the consumer
	// timeout, and keeps separate counts of all deliveries and of failed deliveries.
	quorum43 bool

	// delivered is the tag of the last delivery, and settled how many deliveries were settled: see watch.
	delivered, settled atomic.Uint64
	// before is the last delivery of the consumers before the present one.
	before atomic.Uint64
	// detached: watch has ended the session.
	detached atomic.Bool

	// releases is true if the user may read the consumer count, in which pulse recognizes a migration.
	releases bool
	pulse    rmqtopology.PulseDetector
}

// Subscribe implements consumer.Transport. It asks whether the queue is there
// and consumes it.
func (b *Broker) Subscribe(ctx context.Context, prefetch int) (consumer.Session, error) {
	key := b.cfg.Key
	if b.alone.Swap(false) {
		key = nil
	}
	t, release, err := b.join(ctx, key)
	if err != nil {
		return nil, err
	}
	abandoned := make(chan struct{})
	s := &session{
		broker: b, queue: b.cfg.Queue, trunk: t, release: release, tagSuffix: fmt.Sprint(".", t.sessions.Add(1)),
		abandoned: abandoned, markAbandoned: sync.OnceFunc(func() { close(abandoned) }),
		next: make(chan successor, 1), each: b.cfg.AckEach,
	}
	version, _ := t.conn.Properties["version"].(string)
	if b.cfg.Check != nil {
		if err := b.cfg.Check(version); err != nil {
			s.abandon()
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, subscribeTimeout)
	defer cancel()
	s.consuming.Lock()
	err = within(ctx, func() error {
		defer s.consuming.Unlock()
		return s.subscribe(version, prefetch)
	})
	if err != nil {
		s.abandon()
		b.alone.Store(endangers(err))
		return nil, b.subscribeError(t.conn.Address, err)
	}
	return s, nil
}

// within runs do, and waits for it until ctx is done.
func within(ctx context.Context, do func() error) error {
	answer := make(chan error, 1)
	go func() { answer <- do() }()
	select {
	case err := <-answer:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *session) subscribe(version string, prefetch int) error {
	b, conn := s.broker, s.trunk.conn
	// The passive declare tells a missing queue from a missing permission. A 403 here proves nothing, so basic.consume
	// decides.
	_, findErr := conn.FindQueue(b.cfg.Queue)
	if findErr != nil && amqp.ReplyCode(findErr) != amqp091.AccessRefused {
		return findErr
	}
	if b.cfg.LoopQueue != "" { // without it the broker would drop every retry
		if _, err := conn.FindQueue(b.cfg.LoopQueue); amqp.ReplyCode(err) == amqp091.NotFound {
			return err // the broker's reply names the queue
		}
	}
	since43 := rmqtopology.AtLeast(version, "4.3")
	s.quorum43 = b.cfg.Quorum && since43
	s.releases = findErr == nil
	if b.cfg.Quorum {
		s.grace.Store(int64(amqp.SettleGrace))
	}
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	c := s.newChannel(conn, ch, prefetch)
	s.activate(c)
	if s.deliveries, err = s.consume(c, consumerTag, prefetch); err != nil {
		return err
	}
	if b.cfg.Quorum && !since43 && !b.cfg.SingleActive {
		go s.watch()
	}
	return nil
}

// consume starts a consumer.
func (s *session) consume(c *channel, tag string, prefetch int) (*amqp.Subscription, error) {
	if err := c.ch.Qos(prefetch, 0, false); err != nil {
		return nil, err
	}
	if s.over.Load() {
		return nil, errOver
	}
	tag += s.tagSuffix
	s.cancel = func() error { return c.ch.Cancel(tag, false) }
	deliveries, err := c.conn.ConsumeWith(c.ch, s.queue, tag, amqp091.Table{rmqtopology.ArgReleases: s.releases})
	if err == nil {
		deliveries.Abandoned = s.abandoned
	}
	return deliveries, err
}

// Receive implements consumer.Session. A cancelled consumer's buffered
// deliveries are void, because the broker has them again; the client library
// tells of the cancel before it ends the deliveries.
func (s *session) Receive(d *consumer.Delivery) error {
	delivery := s.deliveries.Next()
	for delivery == nil && s.received < s.successors.Load() {
		s.received++
		next := successor{err: errOver}
		select {
		case next = <-s.next:
		case <-s.abandoned:
		}
		if next.err != nil {
			s.end()
			return lostError(cmp.Or(s.reply(), replyOf(next.err)))
		}
		s.before.Store(s.delivered.Load())
		if next.channel != s.active.Load() {
			s.activate(next.channel)
		}
		next.channel.acks.follow(s.delivered.Load(), next.prefetch)
		s.deliveries = next.deliveries
		s.replacing.Store(false)
		s.review(false)
		delivery = s.deliveries.Next()
	}
	c := s.active.Load()
	switch {
	case s.detached.Load():
		s.end()
		return &consumer.LostError{Reason: consumer.LostDetached}
	case len(c.cancels) > 0:
		return s.ended(true)
	case delivery == nil:
		return s.ended(false)
	}
	fillDelivery(d, delivery, time.Now(), s.quorum43)
	d.Tag += c.base
	s.delivered.Store(d.Tag)
	s.lastDelivered.Store(d.Received.UnixNano())
	c.acks.deliver(d)
	if s.misfit.Load() {
		s.review(false)
	}
	return nil
}

// CountsHandBack implements consumer.Counter.
func (s *session) CountsHandBack() bool { return !s.quorum43 }

// Hold implements consumer.Holder.
func (s *session) Hold(d *consumer.Delivery) { s.channelOf(d.Tag).acks.hold(d) }

// reply is the error that closed a channel, if there was one.
func (s *session) reply() *amqp091.Error {
	if reply := s.retiredLost.Load(); reply != nil {
		return reply
	}
	select {
	case reply := <-s.active.Load().closes:
		return reply
	default:
		return nil
	}
}

func replyOf(err error) *amqp091.Error {
	reply, _ := errors.AsType[*amqp091.Error](err)
	return reply
}

// ended says why nothing more is received. cancelled says that the broker
// cancelled the consumer.
func (s *session) ended(cancelled bool) error {
	if cancelled {
		s.end()
		return &consumer.LostError{Reason: consumer.LostCancelled}
	}
	reply := s.reply()
	if reply == nil && s.stopped.Load() {
		return io.EOF
	}
	s.end()
	return lostError(reply)
}

// end records that the broker has requeued the session's deliveries. It drops unsent acks, which would have no effect.
func (s *session) end() {
	s.over.Store(true)
	s.closeAcks(false)
}

// Diagnose implements consumer.Diagnoser.
func (s *session) Diagnose(err error) error {
	var lost *consumer.LostError
	if errors.As(err, &lost) && lost.Reason == consumer.LostCancelled {
		return s.whyCancelled()
	}
	code := amqp.ReplyCode(err)
	s.broker.alone.Store(code == amqp091.NotAllowed) // the next topic that exceeds the channel limit would end it again
	// If a quorum queue is deleted while its consumer is replaced, the broker fails or answers out of turn.
	if (code == amqp091.InternalError || code == amqp091.CommandInvalid) && !s.stopped.Load() {
		if missing := s.findQueueAnew(); amqp.ReplyCode(missing) == amqp091.NotFound {
			return &consumer.LostError{Reason: consumer.LostQueueDeleted, Err: missing}
		} else if lost != nil && s.trunk.sessions.Load() > 1 { // it was another topic's queue
			lost.Reason = consumer.LostConnection
		}
	}
	return err
}

// findQueueAnew asks on an open connection whether the queue is still there.
func (s *session) findQueueAnew() error {
	ctx, cancel := context.WithTimeout(context.Background(), diagnoseTimeout)
	defer cancel()
	t, release, err := s.broker.join(ctx, s.broker.cfg.Key)
	if err != nil {
		return err
	}
	err = t.conn.AfterCancel(s.queue)
	if release() {
		_ = t.close(ctx)
	}
	return err
}

// whyCancelled asks whether the queue is still there.
func (s *session) whyCancelled() error {
	switch err := s.active.Load().conn.AfterCancel(s.queue); {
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

// errOver is returned for settlements after the session has ended.
var errOver = errors.New("the broker has requeued this session's deliveries")

// Settle implements consumer.Session.
func (s *session) Settle(d *consumer.Delivery, verb consumer.Verb, _ time.Duration) error {
	if s.over.Load() {
		return errOver
	}
	c, tag := s.channelOf(d.Tag), d.Tag
	defer func() {
		if s.settled.Add(1); tag <= s.before.Load() { // from an earlier consumer, so no new delivery replaces it
			s.closeIfDone(c)
			s.review(false)
		}
	}()
	if verb == consumer.VerbAck && !s.each {
		return c.acks.ack(d)
	}
	s.lastSettled.Store(time.Now().UnixNano())
	return c.acks.settle(d, func() error { return send(c.ch, d.Tag-c.base, verb) })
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

// Unsent implements consumer.Batcher.
func (s *session) Unsent() int { return int(s.unsent.Load()) }

// Stop implements consumer.Session. After it, Receive returns what was on its
// way and then io.EOF.
func (s *session) Stop(ctx context.Context) error {
	s.stopped.Store(true)
	begun := time.Now()
	return within(ctx, func() error {
		s.consuming.Lock()
		defer s.consuming.Unlock()
		err := s.cancel()
		// A quorum queue commits the cancel, and its settlements may take as long.
		if grace := s.grace.Load(); grace > 0 {
			s.grace.Store(max(grace, 4*int64(time.Since(begun))))
		}
		return err
	})
}

// Close implements consumer.Session.
func (s *session) Close(ctx context.Context) error {
	defer s.abandon()
	alive := !s.over.Swap(true)
	_ = within(ctx, func() error { // a broken network may not take the acks
		s.closeAcks(alive)
		return nil
	})
	s.unsent.Add(int64(s.closeAcks(false)))
	if alive {
		s.linger(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, amqp.CloseTimeout)
	defer cancel()
	return within(ctx, func() error {
		if s.release() {
			return s.trunk.close(ctx)
		}
		s.closeChannels()
		return nil
	})
}

// linger waits until the last settlements have had amqp.SettleGrace to be committed, but for at most half of ctx's
// remaining time.
func (s *session) linger(ctx context.Context) {
	wait := time.Until(time.Unix(0, s.lastSettled.Load()).Add(time.Duration(s.grace.Load())))
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2)
	}
	_ = sleep.For(ctx, wait)
}
