package rmqtransport

import (
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
)

const (
	// fillWait is how long acks are held back so that the broker fills the prefetch window (see Resize), and
	// fillCheckInterval is how often that is checked.
	fillWait          = 50 * time.Millisecond
	fillCheckInterval = 500 * time.Microsecond
	// fillRetryDelay is the pause before the next attempt to fill the window, if the broker had too few messages.
	fillRetryDelay = time.Second
	// quietAfter is how long a queue must have delivered nothing to count as quiet.
	quietAfter = 900 * time.Millisecond
	// maxWaitingPerChannel is how many messages may wait unacked on a channel, as for a retry delay, before the next
	// AMQP consumer gets a new channel.
	maxWaitingPerChannel = 64
	// maxPrefetch is the largest prefetch count that AMQP can encode.
	maxPrefetch = 65535
)

// Resize implements consumer.Session. An AMQP consumer's prefetch cannot change, so a new consumer replaces it. The new
// consumer gets a new channel if many messages wait on the old channel: RabbitMQ searches a channel's unacked messages
// for every ack. The old consumer is cancelled. Otherwise, when the connection is lost, the broker would redeliver each
// closing channel's messages to the next channel, and raise their delivery count each time.
//
// A quorum queue requeues the deliveries in transit to a cancelled consumer, and raises their delivery count. So a
// consumer is replaced only while its window is full and nothing can be on its way. [session.mayReplace] has the
// exception.
func (s *session) Resize(w consumer.Window) {
	s.window.Store(&w)
	s.replaceIfNeeded(time.Now().UnixNano() >= s.nextFillAt.Load())
}

// wantedPrefetch returns the prefetch of the consumer that should replace the present one, or 0.
func (s *session) wantedPrefetch() int {
	w := s.window.Load()
	if w == nil {
		return 0
	}
	prefetch, currentCount := s.active.Load().acks.usage()
	// capacity is the present prefetch, less the messages that wait for a delay. The deliveries of earlier consumers
	// use none of this prefetch, so they are added back.
	waiting, earlierCount := w.Held, s.unsettled()-currentCount
	capacity := prefetch - (waiting - earlierCount)
	switch {
	case w.Exact && capacity >= w.Capacity && min(capacity, prefetch) <= w.Capacity+w.Slack:
		return 0
	case w.Exact:
		// Ask only for the capacity that is unused now. The consumer is replaced again when more workers are idle.
		return max(1, min(w.Capacity, w.Capacity+waiting-earlierCount-currentCount)+w.Slack)
	case capacity >= w.Capacity && min(capacity, prefetch) <= 2*(w.Capacity+w.Slack):
		return 0
	case capacity >= w.Capacity && waiting == 0:
		// The window shrinks, and its deliveries stay. Ask only for what they leave, or shrinking would bring more.
		return max(1, w.Capacity-earlierCount-currentCount)
	case waiting == 0:
		return w.Capacity
	default:
		return min(w.Capacity+w.Slack, maxPrefetch)
	}
}

func (s *session) unsettled() int {
	return int(s.lastTag.Load() - s.settledCount.Load()) //nolint:gosec // at most the window
}

// replaceIfNeeded starts to replace the consumer, if that is wanted and its window is full. If shouldFill is true, it
// holds back acks to fill the window.
func (s *session) replaceIfNeeded(shouldFill bool) {
	prefetch := s.wantedPrefetch()
	s.needsResize.Store(prefetch > 0)
	if prefetch == 0 || s.stopped.Load() || s.hasEnded.Load() {
		return
	}
	if c := s.active.Load(); !s.isReplacing.Load() && (shouldFill || s.mayReplace(c)) && !s.isReplacing.Swap(true) {
		acksPaused := make(chan struct{})
		go s.replace(s.active.Load(), acksPaused)
		<-acksPaused // the caller's next settlement would make room in the window
	}
}

// mayReplace reports whether the consumer can be cancelled now. A window that is too wide for slow handlers may never
// fill, so it also shrinks while the queue is quiet, or if the queue does not count the deliveries in transit.
func (s *session) mayReplace(c *channel) bool {
	if c.acks.isWindowFull() {
		return true
	}
	w := s.window.Load()
	prefetch, currentCount := c.acks.usage()
	isQuiet := time.Since(time.Unix(0, s.lastDeliveredAt.Load())) >= quietAfter
	return w.Exact && prefetch-min(currentCount, w.Held) > w.Capacity+w.Slack &&
		(isQuiet || !s.broker.cfg.Quorum || s.quorum43)
}

// replace cancels the consumer and starts the next one, if the window fills in time. Its goroutine owns the resize,
// and closes acksPaused once it holds back acks. Receive ends the replacement when it gets to the next consumer.
func (s *session) replace(c *channel, acksPaused chan<- struct{}) {
	c.acks.sendMu.Lock()
	close(acksPaused)
	for startedAt := time.Now(); !s.mayReplace(c) && time.Since(startedAt) < fillWait; {
		time.Sleep(fillCheckInterval)
	}
	prefetch := s.wantedPrefetch()
	if !s.mayReplace(c) || prefetch == 0 {
		c.acks.sendMu.Unlock()
		if prefetch > 0 {
			s.nextFillAt.Store(time.Now().Add(fillRetryDelay).UnixNano())
		}
		s.isReplacing.Store(false)
		s.replaceIfNeeded(false) // it may have filled just now
		return
	}
	s.consumerMu.Lock()
	defer s.consumerMu.Unlock()
	if s.stopped.Load() {
		c.acks.sendMu.Unlock()
		return
	}
	// Abandon the session after a timeout, because a queue without a leader never answers.
	defer time.AfterFunc(subscribeTimeout, s.abandon).Stop()
	// Pad the number so that the consumer tags sort by age. On the loss of a channel, a quorum queue requeues the
	// deliveries of its consumers in the order of their consumer tags.
	tag := fmt.Sprintf("%s%05d", consumerTag, s.successors.Add(1))
	next := successor{channel: c, prefetch: prefetch, err: s.cancel()}
	c.acks.sendMu.Unlock()
	if w := s.window.Load(); w.Held-(s.unsettled()-c.acks.len()) >= maxWaitingPerChannel {
		if spare := s.takeSpareChannel(prefetch); spare != nil {
			next.channel = spare
		}
	}
	if next.err == nil {
		next.deliveries, next.err = s.consume(next.channel, tag, prefetch)
	}
	s.next <- next
}

// successor is a consumer that replaces another one, or the error from starting it.
type successor struct {
	channel    *channel
	deliveries *amqp.Subscription
	prefetch   int
	err        error
}

// len counts the channel's unsettled deliveries.
func (a *ackBatcher) len() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.unsettled
}

// usage returns the present consumer's prefetch, and counts its unsettled deliveries.
func (a *ackBatcher) usage() (prefetch, currentCount int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.prefetch, a.currentCount
}

// isWindowFull reports whether the broker may send the present consumer no more.
func (a *ackBatcher) isWindowFull() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	n := a.currentCount
	for _, tags := range [][]uint64{a.freshTags, a.agedTags} {
		for _, tag := range tags {
			if tag > a.boundaryTag {
				n++
			}
		}
	}
	return n >= a.prefetch
}

// switchConsumer notes that the deliveries after a tag are those of a new consumer.
func (a *ackBatcher) switchConsumer(boundaryTag uint64, prefetch int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.boundaryTag, a.prefetch, a.currentCount, a.heldCount = boundaryTag, prefetch, 0, 0
}
