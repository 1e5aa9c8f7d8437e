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
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const (
	// answerTimeout bounds the wait for the broker's answer. A queue without a leader gives none.
	answerTimeout = 15 * time.Second
	// A quorum queue keeps the order of at most 32 messages that are requeued together (measured on 3.10). While the
	// queue has 32 commands pending, the channel merges further nacks into one command. So requeueHeld polls the queue
	// until the messages are back, for up to requeueTimeout. It polls after the first nack, because earlier acks may
	// still be pending, and then after every 16 nacks.
	nackBatch      = 32
	nacksPerPoll   = 16
	requeueTimeout = 5 * time.Second
	requeuePoll    = 5 * time.Millisecond
	// expiringRequeueTimeout replaces requeueTimeout in a hold queue. The last wait is longer, because it keeps no retry
	// back.
	expiringRequeueTimeout     = 100 * time.Millisecond
	lastExpiringRequeueTimeout = time.Second
	// maxStableCountPolls limits how often awaitStableCount polls a queue whose count keeps changing.
	maxStableCountPolls = 10
)

// source is the queue that a run (one move, scan or purge) reads. All deliveries use one channel, so that they can be
// requeued together. A message that stays in the queue is held: it remains unacked until the run ends. Held messages
// use up a consumer's prefetch, so the run uses a series of consumers.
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

	// With [Poll], a consumer is only imitated, and polled is the sending end of deliveries.
	reading       Reading
	polled        chan *amqp091.Delivery
	lastPollCount int

	// deliveries belongs to the current consumer. It is nil if there is no consumer.
	deliveries    <-chan *amqp091.Delivery
	runID         string
	consumerCount int // how many were started
	// isDraining means that acks are deferred, so that the broker sends no further messages. The consumer is cancelled
	// once its outstanding deliveries arrive. isCancelled means that this has happened.
	isDraining, isCancelled bool
	// prefetch is the current consumer's prefetch. The other fields count its deliveries: all, acked, and held until
	// the end.
	prefetch, receivedCount, ackedCount, heldCount int
	// earlierCount is how many messages earlier consumers were sent, and earlierLastTag the latest delivery tag among
	// them.
	earlierCount   int
	earlierLastTag uint64
	lastTag        uint64
	// wasRedelivered is the flag of the latest delivery.
	wasRedelivered bool
	// heldTags are the tags of the deliveries to requeue at the end.
	heldTags []uint64
	// expectedReady is how many messages should be ready after they were requeued.
	expectedReady int
	// hasAcked says that the run has sent an ack, whose arrival no count shows.
	hasAcked bool
}

func openSource(ctx context.Context, o Options) (*source, error) {
	conn, err := o.Dial(ctx, " (transfer)")
	if err != nil {
		return nil, err
	}
	s := &source{queue: o.Source, conn: conn, reading: o.Reading, runID: "transfer-" + rand.Text()}
	if o.Reading == FromStart {
		s.args = amqp091.Table{rmqtopology.ArgStreamOffset: "first"}
	} else if o.Follow {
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
	err := amqp.FormatReply(request())
	if !timer.Stop() && err != nil {
		s.conn.Avoid()
		return fmt.Errorf("no answer through %s within %s; check that most nodes run and reach each other (%w)",
			s.conn.Address, answerTimeout, err)
	}
	return err
}

// countReady is how many messages are ready in the queue.
func (s *source) countReady() (int, error) {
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

// isQueueMissing reports whether a queue is known not to exist. It returns false if the broker refuses the check.
func (s *source) isQueueMissing(queue string) bool {
	_, err := s.findQueue(queue)
	return amqp.ReplyCode(err) == amqp091.NotFound
}

// findQueue declares another queue passively.
func (s *source) findQueue(queue string) (info amqp091.Queue, err error) {
	err = s.withTimeout(func() (err error) {
		info, err = s.conn.FindQueue(queue)
		return err
	})
	return info, err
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

// consume starts the next consumer, with the given prefetch. Consumer tags sort in the order of creation, because a
// channel requeues its consumers' messages in the order of their tags.
func (s *source) consume(prefetch int) error {
	s.consumerCount++
	s.earlierCount, s.earlierLastTag = s.earlierCount+s.receivedCount, s.lastTag
	s.prefetch, s.receivedCount, s.ackedCount, s.heldCount = prefetch, 0, 0, 0
	s.isDraining, s.isCancelled = false, false
	if s.reading == Poll {
		s.polled = make(chan *amqp091.Delivery, prefetch)
		s.deliveries = s.polled
		return nil
	}

	err := s.withTimeout(func() error {
		if err := s.ch.Qos(prefetch, 0, false); err != nil {
			return err
		}
		subscription, err := s.conn.ConsumeWith(s.ch, s.queue, s.consumerTag(), s.args)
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

func (s *source) consumerTag() string { return fmt.Sprintf("%s-%09d", s.runID, s.consumerCount) }

// countDelivery counts a delivery and records its tag.
func (s *source) countDelivery(d *amqp091.Delivery) {
	s.receivedCount++
	s.lastTag, s.wasRedelivered = d.DeliveryTag, d.Redelivered
}

// hold keeps a delivery unacked until the run ends.
func (s *source) hold(tag uint64) {
	s.heldTags = append(s.heldTags, tag)
	if tag > s.earlierLastTag {
		s.heldCount++
	}
}

// removeHeld stops holding deliveries, which the caller then settles.
func (s *source) removeHeld(deliveries []*amqp091.Delivery) {
	if len(deliveries) == 0 {
		return
	}
	tags := map[uint64]bool{}
	for _, d := range deliveries {
		tags[d.DeliveryTag] = true
	}
	s.heldTags = slices.DeleteFunc(s.heldTags, func(tag uint64) bool { return tags[tag] })
}

// totalReceived returns how many messages all of the run's consumers have received.
func (s *source) totalReceived() int { return s.earlierCount + s.receivedCount }

// receivedAll reports whether the consumer has received every delivery that its prefetch and acks allow. If it is
// cancelled earlier, the broker requeues the deliveries in flight, in any order.
func (s *source) receivedAll() bool { return s.receivedCount >= s.prefetch+s.ackedCount }

// cancel cancels the consumer. deliveries is closed after its remaining messages have been received.
func (s *source) cancel() error {
	s.isDraining, s.isCancelled = true, true
	if s.reading == Poll {
		close(s.polled)
		return nil
	}

	if err := s.withTimeout(func() error { return s.ch.Cancel(s.consumerTag(), false) }); err != nil {
		return fmt.Errorf("cancelling the consumer of queue %q: %w", s.queue, err)
	}
	return nil
}

// mayAck reports whether a delivery can be acked now without the run receiving more than limit messages. Each ack makes
// the broker send another message.
func (s *source) mayAck(tag uint64, limit int) bool {
	return s.isCancelled || tag <= s.earlierLastTag || !s.isDraining && s.earlierCount+s.prefetch+s.ackedCount < limit
}

func (s *source) ack(tag uint64) error {
	s.countAck(tag)
	return s.ch.Ack(tag, false)
}

func (s *source) countAck(tag uint64) {
	if tag > s.earlierLastTag {
		s.ackedCount++
	}
	s.hasAcked = true
}

// ackAll acks the last deliveries of a run or a batch, and returns how many acks were sent. Every other delivery is
// settled or held, or has a later tag. A channel that closes drops the acks that it has buffered for a slow quorum
// queue, and it buffers from the 33rd on. So a single multiple-ack covers all tags before the first held delivery.
// Later tags are acked one by one, and at the end of a run [source.requeueHeld] waits until the queue has caught up.
// The tags must be sorted.
func (s *source) ackAll(tags []uint64) int {
	for _, tag := range tags {
		s.countAck(tag)
	}

	beforeHeldCount := len(tags)
	if len(s.heldTags) > 0 {
		beforeHeldCount, _ = slices.BinarySearch(tags, slices.Min(s.heldTags))
	}
	for i := max(0, beforeHeldCount-1); i < len(tags); i++ {
		if multiple := i < beforeHeldCount; s.ch.Ack(tags[i], multiple) != nil {
			if multiple {
				return 0
			}
			return i
		}
	}
	return len(tags)
}

// consumerLostError returns why the deliveries ended unexpectedly.
func (s *source) consumerLostError() error {
	select {
	case _, ok := <-s.cancels:
		if ok {
			return s.cancellationError()
		}
	default:
	}
	reply := <-s.closes
	if reply == nil {
		return fmt.Errorf("the connection that consumes queue %q was closed", s.queue)
	}
	return fmt.Errorf("the connection that consumes queue %q was lost: %w", s.queue, amqp.FormatReply(reply))
}

func (s *source) cancellationError() error {
	if err := s.conn.CheckQueueAfterCancel(s.queue); err != nil {
		return fmt.Errorf("the broker cancelled the consumer of queue %q: %w", s.queue, err)
	}
	return fmt.Errorf("the broker cancelled the consumer of queue %q, which still exists: a message "+
		"may have been unacked for longer than the consumer timeout", s.queue)
}

// requeueHeld requeues the held messages in order. Every other delivery has been acked. If mayExpire is set, some
// never reappear and the others are due soon, so it waits only briefly between batches.
func (s *source) requeueHeld(mayExpire bool) error {
	slices.Sort(s.heldTags)
	want, err := s.countReady()
	for n, remainingTags := 0, s.heldTags; len(remainingTags) > 0; n++ {
		batch := remainingTags[:min(nackBatch, len(remainingTags))]
		if n == 0 {
			batch = remainingTags[:1]
		}
		if nackErr := s.ch.Nack(batch[len(batch)-1], true, true); nackErr != nil {
			return fmt.Errorf("requeueing messages to queue %q: %w", s.queue, nackErr)
		}
		want, remainingTags = want+len(batch), remainingTags[len(batch):]
		switch {
		case err != nil || n%nacksPerPoll != 0:
		case mayExpire:
			_ = s.awaitReady(want, expiringRequeueTimeout)
		default:
			err = s.awaitReady(want, requeueTimeout)
		}
	}
	s.expectedReady = want
	if err == nil && len(s.heldTags) > 0 && mayExpire {
		_ = s.awaitReady(want, lastExpiringRequeueTimeout)
	} else if err == nil && len(s.heldTags) > 1 {
		// Ignore a failed wait, because the report gets the queue's final ready count in any case.
		_ = s.awaitReady(want, requeueTimeout)
	}
	return nil
}

// awaitReady waits until want messages are ready. After an error, waiting again is pointless: other consumers are
// taking messages too.
func (s *source) awaitReady(want int, timeout time.Duration) error {
	for start := time.Now(); time.Since(start) < timeout; time.Sleep(requeuePoll) {
		n, err := s.countReady()
		if err != nil || n >= want {
			return err
		}
	}
	return errors.New("the requeued messages have not reappeared in the queue")
}

// close closes the connection within ctx. It returns the queue's final ready count, or -1 if that is unknown.
func (s *source) close(ctx context.Context) int {
	readyCount := -1
	if s.ch != nil && s.queryCh != nil {
		readyCount = s.awaitStableCount(ctx)
	}
	_ = s.conn.Close(ctx) // closed either way
	return readyCount
}

// awaitStableCount gives the queue time to process the last acks and nacks. It waits until the ready count stops
// changing, or for a limited time if other clients keep publishing. A run without acks need not wait, if the count
// shows that all its requeues have arrived.
func (s *source) awaitStableCount(ctx context.Context) int {
	for polls, previousCount := 0, -1; ; polls++ {
		readyCount, err := s.countReady()
		if err != nil {
			return -1
		}
		isSettled := !s.hasAcked && readyCount == s.expectedReady
		if isSettled || readyCount == previousCount || polls == maxStableCountPolls {
			return readyCount
		}
		previousCount = readyCount
		if sleep.For(ctx, amqp.SettleGrace) != nil {
			return readyCount
		}
	}
}

// errStarved ends a run whose queue has messages but delivers none.
var errStarved = errors.New("the queue has messages but delivers none to this consumer: check that it has a " +
	"leader, and that no other client is its single active consumer")
