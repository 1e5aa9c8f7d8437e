package rmqtransfer

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

const (
	// answerTimeout bounds the wait for the broker's answer. A queue without a leader gives none.
	answerTimeout = 15 * time.Second
	// A quorum queue keeps the order of at most 32 messages that are requeued together (measured on 3.10). While the
	// queue has 32 commands pending, the channel merges further nacks into one command. So requeueHeld polls the queue
	// until the messages are back, for up to requeueTimeout. It does so after the first message, which follows the last
	// acks, and then after every 16 nacks.
	nackBatch      = 32
	nacksPerPoll   = 16
	requeueTimeout = 5 * time.Second
	requeuePoll    = 5 * time.Millisecond
	// lingerPolls limits how often linger polls a queue whose count keeps changing.
	lingerPolls = 10
)

// source is the queue that a run reads. All deliveries use one channel, so that they can be requeued together. Held
// messages use up a consumer's prefetch, so the run uses a series of consumers.
type source struct {
	queue string
	conn  *amqp.Conn
	ch    *amqp091.Channel
	// args are the consumer's arguments.
	args amqp091.Table
	// queryCh is a separate channel for passive declares, because a refusal closes the channel.
	queryCh *amqp091.Channel
	closes  <-chan *amqp091.Error
	cancels <-chan string

	// deliveries belongs to the current consumer. It is nil if there is no consumer.
	deliveries <-chan *amqp091.Delivery
	name       string
	consumers  int // how many were started
	// ending means that the consumer gets no more credit, and is cancelled once its outstanding deliveries arrive.
	// cancelled means that this has happened.
	ending, cancelled bool
	// allotted is the current consumer's prefetch. The other fields count its deliveries: all, acked, and held until
	// the end.
	allotted, received, acked, holding int
	// before is how many messages earlier consumers were sent, and old the latest delivery tag among them.
	before int
	old    uint64
	last   uint64
	// held are the tags of the deliveries to requeue at the end.
	held []uint64
	// expected is how many messages should be ready after they were requeued.
	expected int
}

func openSource(ctx context.Context, o Options) (*source, error) {
	conn, err := o.Dial(ctx, " (transfer)")
	if err != nil {
		return nil, err
	}
	s := &source{queue: o.Source, conn: conn, name: "transfer-" + rand.Text()}
	if o.Follow {
		s.args = amqp091.Table{rmqtopology.ArgConsumerPriority: int32(math.MaxInt32), rmqtopology.ArgReleases: true}
	}
	err = s.withTimeout(func() error {
		s.ch, err = conn.Channel()
		if err != nil {
			return err
		}
		s.queryCh, err = conn.Channel()
		return err
	})
	if err != nil {
		s.close(ctx)
		return nil, fmt.Errorf("opening a channel at %s: %w", conn.Address, err)
	}
	s.closes = s.ch.NotifyClose(make(chan *amqp091.Error, 1))
	s.cancels = s.ch.NotifyCancel(make(chan string, 1))
	return s, nil
}

// withTimeout runs a request, and abandons the connection if the broker does not answer in time.
func (s *source) withTimeout(request func() error) error {
	timer := time.AfterFunc(answerTimeout, s.conn.Abandon)
	defer timer.Stop()
	return amqp.Said(request())
}

// ready is how many messages are ready in the queue.
func (s *source) ready() (int, error) {
	q, err := s.inspect()
	return q.Messages, err
}

// inspect declares the source queue passively.
func (s *source) inspect() (q amqp091.Queue, err error) {
	err = s.withTimeout(func() error {
		q, err = s.queryCh.QueueDeclarePassive(s.queue, true, false, false, false, nil)
		return err
	})
	if err != nil {
		return amqp091.Queue{}, fmt.Errorf("checking queue %q: %w", s.queue, err)
	}
	return q, nil
}

// lacks reports whether a queue is known not to exist. It returns false if the broker refuses the check.
func (s *source) lacks(queue string) bool {
	_, err := s.find(queue)
	return amqp.ReplyCode(err) == amqp091.NotFound
}

// find declares another queue passively.
func (s *source) find(queue string) (found amqp091.Queue, err error) {
	err = s.withTimeout(func() (err error) {
		found, err = s.conn.FindQueue(queue)
		return err
	})
	return found, err
}

// hasExchange reports whether an exchange is known to exist. A refusal closes the channel, so it uses a new one.
func (s *source) hasExchange(name string) bool {
	return s.withTimeout(func() error {
		ch, err := s.conn.Channel()
		if err != nil {
			return err
		}
		defer ch.Close()
		return ch.ExchangeDeclarePassive(name, amqp091.ExchangeFanout, true, false, false, false, nil)
	}) == nil
}

// consume starts the next consumer, with a prefetch of allot. Consumer tags sort in the order of creation, because a
// channel requeues its consumers' messages in the order of their tags.
func (s *source) consume(allot int) error {
	s.consumers++
	s.before, s.old = s.before+s.received, s.last
	s.allotted, s.received, s.acked, s.holding = allot, 0, 0, 0
	s.ending, s.cancelled = false, false
	err := s.withTimeout(func() error {
		if err := s.ch.Qos(allot, 0, false); err != nil {
			return err
		}
		subscription, err := s.conn.ConsumeWith(s.ch, s.queue, s.tag(), s.args)
		if err == nil {
			s.deliveries = subscription.Chan()
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("consuming queue %q: %w", s.queue, err)
	}
	return nil
}

func (s *source) tag() string { return fmt.Sprintf("%s-%09d", s.name, s.consumers) }

// take notes a delivery.
func (s *source) take(d *amqp091.Delivery) {
	s.received++
	s.last = d.DeliveryTag
}

// hold keeps a delivery until the end.
func (s *source) hold(tag uint64) {
	s.held = append(s.held, tag)
	if tag > s.old {
		s.holding++
	}
}

// release stops holding deliveries, which the caller then settles.
func (s *source) release(deliveries []*amqp091.Delivery) {
	if len(deliveries) == 0 {
		return
	}
	tags := map[uint64]bool{}
	for _, d := range deliveries {
		tags[d.DeliveryTag] = true
	}
	s.held = slices.DeleteFunc(s.held, func(tag uint64) bool { return tags[tag] })
}

// total is how many messages were taken.
func (s *source) total() int { return s.before + s.received }

// receivedAll reports whether the consumer has received every delivery that its prefetch and acks allow. If it is
// cancelled earlier, the broker requeues the deliveries in flight, in any order.
func (s *source) receivedAll() bool { return s.received >= s.allotted+s.acked }

// cancel cancels the consumer. deliveries is closed after its remaining messages have been received.
func (s *source) cancel() error {
	s.ending, s.cancelled = true, true
	if err := s.withTimeout(func() error { return s.ch.Cancel(s.tag(), false) }); err != nil {
		return fmt.Errorf("cancelling the consumer of queue %q: %w", s.queue, err)
	}
	return nil
}

// mayAck reports whether a delivery can be acked now without the run receiving more than limit messages. Each ack makes
// the broker send another message.
func (s *source) mayAck(tag uint64, limit int) bool {
	return s.cancelled || tag <= s.old || !s.ending && s.before+s.allotted+s.acked < limit
}

func (s *source) ack(tag uint64) error {
	if tag > s.old {
		s.acked++
	}
	return s.ch.Ack(tag, false)
}

// ackLast acks the last deliveries of a run and returns how many acks were sent. Every other delivery is settled or held,
// or has a later tag. A channel that closes drops the acks that it has buffered for a slow quorum queue, and it buffers
// from the 33rd on. So one ack covers everything before the first held delivery; [source.requeueHeld] waits for the rest.
// The tags must be sorted.
func (s *source) ackLast(tags []uint64) int {
	first := len(tags)
	if len(s.held) > 0 {
		first, _ = slices.BinarySearch(tags, slices.Min(s.held))
	}
	for i := max(0, first-1); i < len(tags); i++ {
		if multiple := i < first; s.ch.Ack(tags[i], multiple) != nil {
			if multiple {
				return 0
			}
			return i
		}
	}
	return len(tags)
}

// lost returns why the deliveries ended unexpectedly.
func (s *source) lost() error {
	select {
	case _, ok := <-s.cancels:
		if ok {
			return s.whyCancelled()
		}
	default:
	}
	reply := <-s.closes
	if reply == nil {
		return fmt.Errorf("the connection that consumes queue %q was closed", s.queue)
	}
	return fmt.Errorf("the connection that consumes queue %q was lost: %w", s.queue, amqp.Said(reply))
}

func (s *source) whyCancelled() error {
	if err := s.conn.AfterCancel(s.queue); err != nil {
		return fmt.Errorf("the broker cancelled the consumer of queue %q: %w", s.queue, err)
	}
	return fmt.Errorf("the broker cancelled the consumer of queue %q, which still exists: a message "+
		"may have been unacked for longer than the consumer timeout", s.queue)
}

// requeueHeld requeues the held messages in order. Every other delivery has been acked.
func (s *source) requeueHeld() error {
	slices.Sort(s.held)
	want, err := s.ready()
	for n, left := 0, s.held; len(left) > 0; n++ {
		some := left[:min(nackBatch, len(left))]
		if n == 0 {
			some = left[:1]
		}
		if nackErr := s.ch.Nack(some[len(some)-1], true, true); nackErr != nil {
			return fmt.Errorf("requeueing messages to queue %q: %w", s.queue, nackErr)
		}
		want, left = want+len(some), left[len(some):]
		if err == nil && n%nacksPerPoll == 0 {
			err = s.await(want)
		}
	}
	s.expected = want
	if err == nil && len(s.held) > 1 {
		_ = s.await(want) // the report has the count either way
	}
	return nil
}

// await waits until want messages are ready. After an error, waiting again is pointless: other consumers are taking
// messages too.
func (s *source) await(want int) error {
	for begun := time.Now(); time.Since(begun) < requeueTimeout; time.Sleep(requeuePoll) {
		n, err := s.ready()
		if err != nil || n >= want {
			return err
		}
	}
	return errors.New("the requeued messages have not reappeared in the queue")
}

// close closes the connection within ctx. It returns the queue's final ready count, or -1 if that is unknown.
func (s *source) close(ctx context.Context) int {
	left := -1
	if s.ch != nil && s.queryCh != nil {
		left = s.linger(ctx)
	}
	_ = s.conn.Close(ctx) // closed either way
	return left
}

// linger gives the queue time to process the last acks and nacks. It waits until the ready count stops changing, or for
// a limited time if other clients keep publishing.
func (s *source) linger(ctx context.Context) int {
	for polls, before := 0, -1; ; polls++ {
		left, err := s.ready()
		if err != nil {
			return -1
		}
		if left == before || polls == lingerPolls {
			return left
		}
		before = left
		if sleep.For(ctx, amqp.SettleGrace) != nil {
			return left
		}
	}
}

// errStarved ends a run whose queue has messages but delivers none.
var errStarved = errors.New("the queue has messages but delivers none to this consumer: check that it has a " +
	"leader, and that no other client is its single active consumer")
