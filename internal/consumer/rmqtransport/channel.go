package rmqtransport

import (
	"cmp"
	"slices"
	"time"

	"github.com/rabbitmq/amqp091-go"
	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
)

// closeRetiredAfter is how long an empty channel stays open. A quorum queue loses acks if their channel closes at once.
const closeRetiredAfter = time.Second

// channel is one of a session's AMQP channels. The newest has the consumer. The older, retired channels only have
// unacked messages.
type channel struct {
	conn *amqp.Conn
	// extraConn is nil on the session's first connection.
	extraConn *extraConn
	ch        *amqp091.Channel
	closes    <-chan *amqp091.Error
	cancels   <-chan string
	// tagOffset is added to the broker's delivery tags, so that tags are unique in the session.
	tagOffset uint64
	// acks tracks the unsettled deliveries, and coalesces acks.
	acks *ackBatcher
}

// Ack implements acknowledger.
func (c *channel) Ack(tag uint64, multiple bool) error { return c.ch.Ack(tag-c.tagOffset, multiple) }

func (s *session) newChannel(conn *amqp.Conn, ch *amqp091.Channel) *channel {
	c := &channel{
		conn: conn, ch: ch, closes: ch.NotifyClose(make(chan *amqp091.Error, 1)),
		cancels: ch.NotifyCancel(make(chan string, 2)), // the consumer, and a probe
	}
	c.acks = newAcks(c, conn.Flush, &s.tally)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.openChannels = append(s.openChannels, c)
	return c
}

// channelOf returns the channel of an unsettled delivery.
func (s *session) channelOf(tag uint64) *channel {
	if c := s.active.Load(); tag > c.tagOffset {
		return c
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	next, _ := slices.BinarySearchFunc(s.channels, tag, func(c *channel, tag uint64) int {
		return cmp.Compare(c.tagOffset, tag)
	})
	return s.channels[max(0, next-1)]
}

// activate makes next the channel that deliveries come from, and retires the previous channel.
func (s *session) activate(next *channel) {
	s.mu.Lock()
	next.tagOffset = s.lastTag
	s.channels = append(s.channels, next)
	s.mu.Unlock()
	old := s.active.Swap(next)
	if old == nil {
		return
	}
	// End the session if the broker closes the retired channel while it has unacked messages, because the broker
	// requeues them.
	go func() {
		if reply := <-old.closes; reply != nil && old.acks.hasUnsettled() {
			s.endLifetime(lostError(reply))
			s.abandon()
		}
	}()
	s.closeIfDone(old)
}

// closeIfDone closes a retired channel whose deliveries are all settled.
func (s *session) closeIfDone(c *channel) {
	if c != s.active.Load() && !c.acks.hasUnsettled() && s.unlist(&s.channels, c) {
		c.acks.close(true)
		time.AfterFunc(closeRetiredAfter, func() { s.closeChannel(c) })
	}
}

// closeChannel closes a channel once. It first waits for other writers and requests: the broker ends the connection
// over a frame that follows channel.close, and the library cannot match the replies of two concurrent requests on a
// channel.
func (s *session) closeChannel(c *channel) {
	c.acks.sendMu.Lock()
	defer c.acks.sendMu.Unlock()
	s.consumerMu.Lock()
	defer s.consumerMu.Unlock()
	if s.unlist(&s.openChannels, c) {
		s.sharedConn.closeChannel(c)
	}
}

// unlist removes a channel from one of the session's lists, and reports whether it was there.
func (s *session) unlist(list *[]*channel, c *channel) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := len(*list)
	*list = slices.DeleteFunc(*list, func(other *channel) bool { return other == c })
	return len(*list) < before
}

// awaitChannels waits until the broker has read what was sent on each open channel.
func (s *session) awaitChannels() error {
	s.consumerMu.Lock()
	defer s.consumerMu.Unlock()
	s.mu.Lock()
	channels := slices.Clone(s.openChannels)
	s.mu.Unlock()

	// Any request will do, because a channel answers in order.
	var requests errgroup.Group
	for _, c := range channels {
		requests.Go(func() error { return c.ch.Qos(1, 0, false) })
	}
	return requests.Wait()
}

// closeChannels closes all channels, the newest first. The newest has the consumer, which would otherwise receive the
// messages that closing the other channels requeues.
func (s *session) closeChannels() {
	for {
		s.consumerMu.Lock() // a consumer that is starting may add a channel
		s.mu.Lock()
		channels := slices.Clone(s.openChannels)
		s.mu.Unlock()
		s.consumerMu.Unlock()
		if len(channels) == 0 {
			return
		}
		s.closeChannel(channels[len(channels)-1])
	}
}

// abandon ends the session at once. On a shared connection, its channels close when the broker answers.
func (s *session) abandon() {
	s.hasEnded.Store(true)
	s.endLifetime(nil)
	if !s.release() {
		go s.closeChannels()
		return
	}
	for _, conn := range s.sharedConn.beginClose() {
		conn.Abandon()
	}
}

// closeAcks ends the coalescing on all channels.
func (s *session) closeAcks(flush bool) {
	s.mu.Lock()
	channels := slices.Clone(s.channels)
	s.mu.Unlock()
	for _, c := range channels {
		c.acks.close(flush)
	}
}
