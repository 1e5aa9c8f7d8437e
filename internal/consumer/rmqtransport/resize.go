package rmqtransport

import (
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
)

const (
	// fillWait is how long acks are held back so that the broker fills the window, and fillPause how often that is checked.
	fillWait  = 50 * time.Millisecond
	fillPause = 500 * time.Microsecond
	// fillAgainAfter is the pause before the next attempt to fill the window, if the broker had too few messages.
	fillAgainAfter = time.Second
	// quietAfter is how long a queue must have delivered nothing to count as quiet.
	quietAfter = 900 * time.Millisecond
	// crowded is how many messages wait on a channel before the next consumer gets a new one.
	crowded = 64
	// maxPrefetch is the largest prefetch count that AMQP can encode.
	maxPrefetch = 65535
)

// Resize implements consumer.Session. An AMQP consumer keeps its prefetch, so a new one replaces it. The new one gets a
// new channel if many messages wait on the old one: RabbitMQ searches a channel's unacked messages for every ack. The
// old consumer is cancelled. Otherwise a lost connection would deliver one channel's messages to the next, and count
// each time.
//
// A quorum queue requeues, and counts, what is on its way to a cancelled consumer. So a consumer is replaced only while
// its window is full and nothing can be on its way. [session.mayReplace] has the exception.
func (s *session) Resize(w consumer.Window) {
	s.window.Store(&w)
	s.review(time.Now().UnixNano() >= s.fillAgain.Load())
}

// wantedPrefetch returns the prefetch of the consumer that should replace the present one, or 0.
func (s *session) wantedPrefetch() int {
	w := s.window.Load()
	if w == nil {
		return 0
	}
	prefetch, own := s.active.Load().acks.usage()
	waiting, earlier := w.Held, s.unsettled()-own // earlier consumers' deliveries use none of this prefetch
	places := prefetch - (waiting - earlier)
	switch {
	case w.Exact && places >= w.Places && min(places, prefetch) <= w.Places+w.Slack:
		return 0
	case w.Exact: // only the free places: the consumer is replaced again once the others are free
		return max(1, min(w.Places, w.Places+waiting-earlier-own)+w.Slack)
	case places >= w.Places && min(places, prefetch) <= 2*(w.Places+w.Slack):
		return 0
	case waiting == 0:
		return w.Places
	default:
		return min(w.Places+w.Slack, maxPrefetch)
	}
}

func (s *session) unsettled() int { return int(s.delivered.Load() - s.settled.Load()) } //nolint:gosec // at most the window

// review starts to replace the consumer, if that is wanted and its window is full. With fill, it holds back acks to fill
// the window.
func (s *session) review(fill bool) {
	prefetch := s.wantedPrefetch()
	if s.misfit.Store(prefetch > 0); prefetch == 0 || s.stopped.Load() || s.over.Load() {
		return
	}
	if c := s.active.Load(); !s.replacing.Load() && (fill || s.mayReplace(c)) && !s.replacing.Swap(true) {
		c = s.active.Load()
		c.acks.sending.Lock() // before the caller can settle anything
		go s.replace(c)
	}
}

// mayReplace reports whether the consumer can be cancelled now. A window that is too wide for slow handlers may never
// fill, so it also shrinks while the queue is quiet, or if the queue does not count the deliveries in transit.
func (s *session) mayReplace(c *channel) bool {
	if c.acks.full() {
		return true
	}
	w := s.window.Load()
	prefetch, own := c.acks.usage()
	isQuiet := time.Since(time.Unix(0, s.lastDelivered.Load())) >= quietAfter
	return w.Exact && prefetch-min(own, w.Held) > w.Places+w.Slack && (isQuiet || !s.broker.cfg.Quorum || s.quorum43)
}

// replace cancels the consumer and starts the next one, if the window fills in time. It releases acks.sending. Receive
// ends the replacement when it gets to the next consumer.
func (s *session) replace(c *channel) {
	for begun := time.Now(); !s.mayReplace(c) && time.Since(begun) < fillWait; {
		time.Sleep(fillPause)
	}
	prefetch := s.wantedPrefetch()
	if !s.mayReplace(c) || prefetch == 0 {
		c.acks.sending.Unlock()
		if prefetch > 0 {
			s.fillAgain.Store(time.Now().Add(fillAgainAfter).UnixNano())
		}
		s.replacing.Store(false)
		s.review(false) // it may have filled just now
		return
	}
	s.consuming.Lock()
	defer s.consuming.Unlock()
	if s.stopped.Load() {
		c.acks.sending.Unlock()
		return
	}
	defer time.AfterFunc(subscribeTimeout, s.abandon).Stop() // a queue without a leader never answers
	// On the loss of a channel, a quorum queue takes back the deliveries of its consumers in the order of their tags.
	tag := fmt.Sprintf("%s%05d", consumerTag, s.successors.Add(1))
	next := successor{channel: c, prefetch: prefetch, err: s.cancel()}
	c.acks.sending.Unlock()
	if w := s.window.Load(); w.Held-(s.unsettled()-c.acks.len()) >= crowded {
		if spare := s.spareChannel(prefetch); spare != nil {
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
func (a *acks) len() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.unsettled
}

// usage returns the present consumer's prefetch, and counts its unsettled deliveries.
func (a *acks) usage() (prefetch, own int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.prefetch, a.own
}

// full reports whether the broker may send the present consumer no more.
func (a *acks) full() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	n := a.own
	for _, tags := range [][]uint64{a.fresh, a.aged} {
		for _, tag := range tags {
			if tag > a.before {
				n++
			}
		}
	}
	return n >= a.prefetch
}

// follow notes that the deliveries after a tag are those of a new consumer.
func (a *acks) follow(before uint64, prefetch int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.before, a.prefetch, a.own, a.held = before, prefetch, 0, 0
}
