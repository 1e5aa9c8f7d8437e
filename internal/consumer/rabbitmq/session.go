package rabbitmq

import (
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
	_ consumer.Widener   = (*Broker)(nil)
)

const (
	// consumerTag names the first consumer of a session's connection. It is short because every delivery carries it.
	consumerTag = "redeliver"
	// subscribeTimeout bounds a subscription. A queue that has no leader lets a consumer wait for ever, with a connection
	// that is in good health.
	subscribeTimeout = 30 * time.Second
)

// session is one subscription with a connection and a channel of its own.
type session struct {
	conn    *amqp.Conn
	ch      *amqp091.Channel
	queue   string
	closes  <-chan *amqp091.Error
	cancels <-chan string

	// deliveries are those of the present consumer, with this tag. consuming is held to change it: see Widen.
	deliveries *amqp.Subscription
	tag        string
	consuming  sync.Mutex
	// successors counts the consumers that followed on another, and received those that Receive knows. next has the others.
	successors atomic.Int64
	received   int64
	next       chan successor
	// wanted is the wider window that waits for its turn, and widening says that a consumer is being replaced. Acks are
	// not held back for it before fillAgain, in nanoseconds since 1970.
	wanted    atomic.Pointer[width]
	widening  atomic.Bool
	fillAgain atomic.Int64
	// acks knows what is not settled. It coalesces acknowledgements, unless each is to be sent by itself.
	acks *acks
	each bool
	// over: the broker has taken back what it delivered, whether or not the channel still takes settlements.
	over atomic.Bool
	// stopped: the consumer was cancelled by us.
	stopped atomic.Bool
	// lastSettled is when something was settled last, in nanoseconds since 1970; grace is how long Close waits after that.
	lastSettled atomic.Int64
	grace       atomic.Int64
	// unsent is how many acknowledgements were taken and did not reach the broker; Close sets it.
	unsent atomic.Int64
	// timesOut says that a cancelled consumer whose queue is still there had exceeded the consumer timeout.
	timesOut bool

	// delivered is the tag of the last delivery, and settled how many deliveries were settled: see watch.
	delivered, settled atomic.Uint64
	// detached: watch has ended the session.
	detached atomic.Bool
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
	if _, err := conn.FindQueue(b.cfg.Queue); err != nil && amqp.ReplyCode(err) != amqp091.AccessRefused {
		return nil, err
	}
	ch, err := conn.Channel()
	if err != nil {
		return nil, err
	}
	if err := ch.Qos(prefetch, 0, false); err != nil {
		return nil, err
	}
	version, _ := conn.Properties["version"].(string)
	since43 := rmqtopology.AtLeast(version, "4.3")
	s := &session{
		conn: conn, ch: ch, queue: b.cfg.Queue, tag: consumerTag, next: make(chan successor, 1), each: b.cfg.AckEach,
		closes: ch.NotifyClose(make(chan *amqp091.Error, 1)), cancels: ch.NotifyCancel(make(chan string, 1)),
		// Since 4.3 a quorum queue cancels a consumer that exceeds the consumer timeout, instead of closing its channel.
		timesOut: b.cfg.Quorum && since43,
	}
	if b.cfg.Quorum {
		s.grace.Store(int64(amqp.SettleGrace))
	}
	s.acks = newAcks(ch, conn.Flush, prefetch, &s.lastSettled)
	if s.deliveries, err = conn.Consume(ch, b.cfg.Queue, s.tag); err != nil {
		return nil, err
	}
	if b.cfg.Quorum && !since43 && !b.cfg.SingleActive {
		go s.watch()
	}
	return s, nil
}

// Receive implements consumer.Session. A cancelled consumer's buffered
// deliveries are void, because the broker has them again; the client library
// tells of the cancel before it ends the deliveries.
func (s *session) Receive(d *consumer.Delivery) error {
	delivery := s.deliveries.Next()
	for delivery == nil && s.received < s.successors.Load() {
		s.received++
		next := <-s.next
		if next.deliveries == nil {
			break
		}
		s.acks.follow(s.delivered.Load(), next.prefetch)
		s.widening.Store(false)
		s.deliveries = next.deliveries
		delivery = s.deliveries.Next()
	}
	switch {
	case s.detached.Load():
		s.end()
		return &consumer.LostError{Reason: consumer.LostDetached}
	case len(s.cancels) > 0:
		return s.ended(true)
	case delivery == nil:
		return s.ended(false)
	}
	fillDelivery(d, delivery, time.Now())
	s.delivered.Store(d.Tag)
	s.acks.deliver(d)
	s.widen(false)
	return nil
}

// Hold implements consumer.Session.
func (s *session) Hold(d *consumer.Delivery) { s.acks.hold(d) }

// ended says why nothing more is received. cancelled says that the broker
// cancelled the consumer.
func (s *session) ended(cancelled bool) error {
	if cancelled {
		s.end()
		return &consumer.LostError{Reason: consumer.LostCancelled}
	}
	select {
	case reply := <-s.closes:
		s.end()
		return lostError(reply)
	default:
	}
	if s.stopped.Load() {
		return io.EOF
	}
	s.end()
	return lostError(nil)
}

// end notes that the broker has taken back what it delivered. Acknowledgements
// that were not sent would reach nothing.
func (s *session) end() {
	s.over.Store(true)
	s.acks.close(false)
}

// Diagnose implements consumer.Session.
func (s *session) Diagnose(err error) error {
	var lost *consumer.LostError
	if errors.As(err, &lost) && lost.Reason == consumer.LostCancelled {
		return s.whyCancelled()
	}
	return err
}

// whyCancelled asks whether the queue is still there.
func (s *session) whyCancelled() error {
	switch err := s.conn.AfterCancel(s.queue); {
	case amqp.ReplyCode(err) == amqp091.NotFound:
		return &consumer.LostError{Reason: consumer.LostQueueDeleted, Err: err}
	case err == nil && s.timesOut:
		return &consumer.LostError{
			Reason: consumer.LostConsumerTimeout,
			Err:    errors.New("the consumer was cancelled and its queue is still there: a message was held longer than the consumer timeout"),
		}
	default:
		return &consumer.LostError{Reason: consumer.LostCancelled, Err: err}
	}
}

// errOver is returned for settlements that would reach nothing.
var errOver = errors.New("the broker has taken back what this session was sent")

// Settle implements consumer.Session.
func (s *session) Settle(d *consumer.Delivery, verb consumer.Verb, _ time.Duration) error {
	if s.over.Load() {
		return errOver
	}
	s.settled.Add(1)
	if verb == consumer.VerbAck && !s.each {
		return s.acks.ack(d)
	}
	s.lastSettled.Store(time.Now().UnixNano())
	return s.acks.settle(d, func() error { return s.send(d.Tag, verb) })
}

func (s *session) send(tag uint64, verb consumer.Verb) error {
	switch verb {
	case consumer.VerbAck:
		return s.ch.Ack(tag, false)
	case consumer.VerbRequeue:
		return s.ch.Reject(tag, true)
	case consumer.VerbHandBack:
		return s.ch.Nack(tag, false, true)
	case consumer.VerbDeadLetter:
		return s.ch.Reject(tag, false)
	default:
		return fmt.Errorf("a delivery cannot be settled with %s", verb)
	}
}

// Unsent implements consumer.Session.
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
		answer <- s.ch.Cancel(s.tag, false)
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
	defer context.AfterFunc(ctx, s.conn.Abandon)()
	alive := !s.over.Swap(true)
	s.unsent.Store(int64(s.acks.close(alive)))
	if alive {
		s.linger(ctx)
	}
	return s.conn.Close(ctx)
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
