package rabbitmq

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

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/amqp"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
)

var (
	_ consumer.Transport = (*Broker)(nil)
	_ consumer.Session   = (*session)(nil)
	_ consumer.Counter   = (*session)(nil)

	_ consumer.MigrationWatcher = (*session)(nil)
)

const (
	// consumerTag names the first consumer of a session's connection. It is short because every delivery carries it.
	consumerTag = "redeliver"
	// subscribeTimeout bounds a subscription. A queue that has no leader lets a consumer wait for ever, with a connection
	// that is in good health.
	subscribeTimeout = 30 * time.Second
	// diagnoseTimeout bounds the connection that asks why a session ended.
	diagnoseTimeout = 3 * time.Second
)

// session is one subscription with a connection of its own.
type session struct {
	broker *Broker
	conn   *amqp.Conn
	queue  string

	// active is the channel that deliveries come from. channels are all that are open, oldest first.
	active   atomic.Pointer[channel]
	mu       sync.Mutex
	channels []*channel
	// annexes are the session's further connections. The next one is not opened before annexAt.
	annexes []*annex
	annexAt time.Time
	// retiredLost is why the broker closed a retired channel.
	retiredLost atomic.Pointer[amqp091.Error]

	// deliveries are those of the consumer that Receive reads.
	deliveries *amqp.Subscription
	// cancel cancels the newest consumer. consuming is held to replace that: see Resize.
	cancel    func() error
	consuming sync.Mutex
	// successors counts the consumers that followed on another, and received those that Receive knows. next has the others.
	successors atomic.Int64
	received   int64
	next       chan successor
	// window is what the engine wants, and misfit is true if the consumer should be replaced for it. replacing is true
	// while it is. Acks are not held back for that before fillAgain, in nanoseconds since 1970.
	window    atomic.Pointer[consumer.Window]
	misfit    atomic.Bool
	replacing atomic.Bool
	fillAgain atomic.Int64
	// lastDelivered is the time of the last delivery, in the same unit.
	lastDelivered atomic.Int64
	// each: every ack is sent by itself.
	each bool
	// over: the broker has taken back what it delivered, whether or not the channel still takes settlements.
	over atomic.Bool
	// stopped: the consumer was cancelled by us.
	stopped atomic.Bool
	// lastSettled is when something was settled last, in nanoseconds since 1970; grace is how long Close waits after that.
	lastSettled atomic.Int64
	grace       atomic.Int64
	// unsent is how many acknowledgements were taken and did not reach the broker; it is complete after Close.
	unsent atomic.Int64
	// quorum43: the queue is a quorum queue of RabbitMQ 4.3 or later. It cancels a consumer that exceeds the consumer
	// timeout, and counts all deliveries beside the failed ones.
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
	conn, err := b.Dial(ctx, "")
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, subscribeTimeout)
	defer cancel()
	if version, _ := conn.Properties["version"].(string); b.cfg.Check != nil {
		if err := b.cfg.Check(version); err != nil {
			conn.Abandon()
			return nil, err
		}
	}
	stop := context.AfterFunc(ctx, conn.Abandon)
	s, err := b.subscribe(conn, prefetch)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		conn.Abandon()
		return nil, b.subscribeError(conn.Address, err)
	}
	return s, nil
}

func (b *Broker) subscribe(conn *amqp.Conn, prefetch int) (*session, error) {
	// This tells a missing queue from a missing permission; a refusal to say means nothing: consuming will tell.
	_, findErr := conn.FindQueue(b.cfg.Queue)
	if findErr != nil && amqp.ReplyCode(findErr) != amqp091.AccessRefused {
		return nil, findErr
	}
	if b.cfg.LoopQueue != "" { // without it the broker would drop every retry
		if _, err := conn.FindQueue(b.cfg.LoopQueue); amqp.ReplyCode(err) == amqp091.NotFound {
			return nil, err // the broker's reply names the queue
		}
	}
	version, _ := conn.Properties["version"].(string)
	since43 := rmqtopology.AtLeast(version, "4.3")
	s := &session{broker: b, conn: conn, queue: b.cfg.Queue, next: make(chan successor, 1), each: b.cfg.AckEach, quorum43: b.cfg.Quorum && since43}
	s.releases = findErr == nil
	if b.cfg.Quorum {
		s.grace.Store(int64(amqp.SettleGrace))
	}
	ch, err := conn.Channel()
	if err != nil {
		return nil, err
	}
	c := s.newChannel(conn, ch, prefetch)
	s.activate(c)
	if s.deliveries, err = s.consume(c, consumerTag, prefetch); err != nil {
		return nil, err
	}
	if b.cfg.Quorum && !since43 && !b.cfg.SingleActive {
		go s.watch()
	}
	return s, nil
}

// consume starts a consumer.
func (s *session) consume(c *channel, tag string, prefetch int) (*amqp.Subscription, error) {
	if err := c.ch.Qos(prefetch, 0, false); err != nil {
		return nil, err
	}
	s.cancel = func() error { return c.ch.Cancel(tag, false) }
	return c.conn.ConsumeWith(c.ch, s.queue, tag, amqp091.Table{rmqtopology.ArgReleases: s.releases})
}

// Receive implements consumer.Session. A cancelled consumer's buffered
// deliveries are void, because the broker has them again; the client library
// tells of the cancel before it ends the deliveries.
func (s *session) Receive(d *consumer.Delivery) error {
	delivery := s.deliveries.Next()
	for delivery == nil && s.received < s.successors.Load() {
		s.received++
		next := <-s.next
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

// end notes that the broker has taken back what it delivered. Acknowledgements
// that were not sent would reach nothing.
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
	// If a quorum queue is deleted while its consumer is replaced, the broker fails or answers out of turn.
	code := amqp.ReplyCode(err)
	if (code == amqp091.InternalError || code == amqp091.CommandInvalid) && !s.stopped.Load() {
		if missing := s.findQueueAnew(); amqp.ReplyCode(missing) == amqp091.NotFound {
			return &consumer.LostError{Reason: consumer.LostQueueDeleted, Err: missing}
		}
	}
	return err
}

// findQueueAnew asks on a new connection whether the queue is still there.
func (s *session) findQueueAnew() error {
	ctx, cancel := context.WithTimeout(context.Background(), diagnoseTimeout)
	defer cancel()
	conn, err := s.broker.Dial(ctx, "")
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(ctx) }()
	return conn.AfterCancel(s.queue)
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

// errOver is returned for settlements that would reach nothing.
var errOver = errors.New("the broker has requeued this session's deliveries")

// Settle implements consumer.Session.
func (s *session) Settle(d *consumer.Delivery, verb consumer.Verb, _ time.Duration) error {
	if s.over.Load() {
		return errOver
	}
	c, tag := s.channelOf(d.Tag), d.Tag
	defer func() {
		if s.settled.Add(1); tag <= s.before.Load() { // its place is not filled again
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
	answer := make(chan error, 1)
	go func() {
		s.consuming.Lock()
		defer s.consuming.Unlock()
		answer <- s.cancel()
	}()
	select {
	case err := <-answer:
		if grace := s.grace.Load(); grace > 0 { // a quorum queue commits the cancel: that long its settlements may take too
			s.grace.Store(max(grace, 4*int64(time.Since(begun))))
		}
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Close implements consumer.Session.
func (s *session) Close(ctx context.Context) error {
	// A write that the network does not take must not outlast ctx.
	defer context.AfterFunc(ctx, s.abandon)()
	alive := !s.over.Swap(true)
	s.unsent.Add(int64(s.closeAcks(alive)))
	if alive {
		s.linger(ctx)
	}
	var err error
	for _, conn := range s.connections() {
		err = errors.Join(err, conn.Close(ctx))
	}
	return err
}

// linger waits until the last settlements have had amqp.SettleGrace to be
// committed, and half the time left to ctx at most.
func (s *session) linger(ctx context.Context) {
	wait := time.Until(time.Unix(0, s.lastSettled.Load()).Add(time.Duration(s.grace.Load())))
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2)
	}
	if wait <= 0 {
		return
	}
	lost := s.conn.NotifyClose(make(chan *amqp091.Error, 1))
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-lost: //nolint:errcheck // why does not matter any more
	case <-ctx.Done():
	}
}
