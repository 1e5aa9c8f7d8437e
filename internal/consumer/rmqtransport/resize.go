package rmqtransport

import (
	"cmp"
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
)

const (
	// fillWait is how long acks are held back so that the broker fills the prefetch window (see Resize). The round
	// trip is added, up to maxFillWait. fillCheckInterval is how often the window is checked.
	maxFillWait       = 500 * time.Millisecond
	fillWait          = 50 * time.Millisecond
	fillCheckInterval = 500 * time.Microsecond
	// fillRetryDelay is the pause before the next attempt to fill the window, if the broker had too few messages.
	fillRetryDelay = time.Second
	// quietAfter is how long a queue must have delivered nothing to count as quiet.
	quietAfter = 900 * time.Millisecond
	// maxWaitingPerChannel is how many messages may wait unacked on a channel, as for a retry delay, before the next
	// AMQP consumer gets a new channel. A channel may also have 1/channelDivisor of all that wait, so that the channels
	// last for 100,000 messages.
	maxWaitingPerChannel = 64
	channelDivisor       = 16
	// minHealthyRun is how many acks in a row make it worth leaving a channel on which many messages wait.
	minHealthyRun = 500
	// minSlack is how many further messages may begin to wait before the consumer is replaced again.
	minSlack = 8
	// maxPrefetch is the largest prefetch count that AMQP can encode.
	maxPrefetch = 65535
)

// resizePhase is the progress of a resize. Once a resize has begun, only its goroutine changes the phase.
type resizePhase uint8

const (
	phaseIdle resizePhase = iota
	// phaseFilling: acks are held back, so that the window fills.
	phaseFilling
	// phaseReplacing: the consumer is cancelled, and Receive waits for its successor.
	phaseReplacing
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
	now := time.Now()
	s.mu.Lock()
	s.window = &w
	s.unlockAndResize(!now.Before(s.nextFillAt))
}

// wantedPrefetch returns the prefetch of the consumer that should replace the present one, or 0. s.mu is held.
func (s *session) wantedPrefetch() int {
	w := s.window
	if w == nil {
		return 0
	}
	// capacity is the present prefetch, less the messages that wait for a delay. The deliveries of earlier consumers
	// use none of this prefetch, so they are added back.
	prefetch, waiting, earlierCount, currentCount := s.prefetch, w.Held, s.earlierCount, s.currentCount
	capacity := prefetch - (waiting - earlierCount)
	switch {
	case w.Exact && capacity >= w.Capacity && min(capacity, prefetch) <= w.Capacity+w.Slack:
		return 0
	case w.Exact:
		// Ask only for the capacity that is unused now. The consumer is replaced again when more workers are idle.
		return max(1, min(w.Capacity, w.Capacity+waiting-earlierCount-currentCount)+w.Slack)
	case s.isSlowedByChannel():
		return w.Capacity + min(w.Slack, minSlack)
	case capacity >= w.Capacity && min(capacity, prefetch) <= 2*(w.Capacity+w.Slack) && !s.hasOutlivedBoost():
		return 0
	case capacity >= w.Capacity && waiting == 0:
		// The window shrinks, and its deliveries stay. Ask only for what they leave, or shrinking would bring more.
		return max(1, w.Capacity-earlierCount-currentCount)
	case waiting == 0:
		return w.Capacity
	default:
		// Leave room for about as many failures as wait now. A few failures then add only a little to the prefetch.
		slack := min(w.Slack, max(waiting, minSlack))
		return min(w.Capacity+slack, maxPrefetch)
	}
}

// waitingOnChannel estimates how many messages wait on the active channel. s.mu is held.
func (s *session) waitingOnChannel() int {
	return s.window.Held - (s.earlierCount + s.currentCount - s.active.Load().acks.unsettled)
}

// isSlowedByChannel reports whether the failures have ended, and left many messages on the channel that now acks. s.mu
// is held.
func (s *session) isSlowedByChannel() bool {
	return s.acksInARow >= minHealthyRun && s.waitingOnChannel() >= maxWaitingPerChannel
}

// hasOutlivedBoost reports whether the prefetch includes a boost that the engine has ended. s.mu is held.
func (s *session) hasOutlivedBoost() bool { return s.isBoosted && s.window.Boost == 0 }

// unlockAndResize releases s.mu. It starts a resize if one is wanted and the consumer may be replaced. If shouldFill is
// true, it also starts one that must fill the window first.
func (s *session) unlockAndResize(shouldFill bool) {
	if s.phase != phaseIdle || s.wantedPrefetch() == 0 || s.stopped.Load() || s.hasEnded.Load() ||
		!shouldFill && !s.mayReplace() {
		s.mu.Unlock()
		return
	}
	s.phase = phaseFilling
	s.mu.Unlock()
	acksPaused := make(chan struct{})
	go s.resize(s.active.Load(), acksPaused)
	<-acksPaused // the caller's next settlement would make room in the window
}

// mayReplace reports whether the consumer can be cancelled now. A window that is too wide may never fill, so it also
// shrinks while the queue is quiet. For slow handlers it shrinks at once, if the queue does not count the deliveries in
// transit. s.mu is held.
func (s *session) mayReplace() bool {
	if s.isWindowFull() {
		return true
	}

	w := s.window
	isQuiet := time.Since(s.lastDeliveredAt) >= quietAfter
	if w.Exact && s.prefetch-min(s.currentCount, w.Held) > w.Capacity+w.Slack {
		return isQuiet || !s.countsTransit()
	}
	return isQuiet && s.hasOutlivedBoost()
}

// countsTransit reports whether a cancel raises the delivery count of the messages in transit.
func (s *session) countsTransit() bool { return s.broker.cfg.Quorum && !s.quorum43 }

// isWindowFull reports whether the broker may send the present consumer no more. s.mu is held.
func (s *session) isWindowFull() bool {
	a, n := s.active.Load().acks, s.currentCount
	for _, tags := range [][]uint64{a.freshTags, a.agedTags} {
		for _, tag := range tags {
			if tag > s.boundaryTag {
				n++
			}
		}
	}
	return n >= s.prefetch
}

// resize is the goroutine that owns a resize from its beginning to its end. It closes acksPaused once it holds back
// acks. It switches to the next consumer while Receive waits, so each delivery is counted for its own consumer.
func (s *session) resize(c *channel, acksPaused chan<- struct{}) {
	c.acks.sendMu.Lock()
	close(acksPaused)
	prefetch := s.awaitFullWindow()
	if prefetch == 0 {
		c.acks.sendMu.Unlock()
		s.endResize()
		return
	}
	next, deliveries, err := s.replaceConsumer(c, prefetch)
	c.acks.sendMu.Unlock()
	if err != nil {
		s.endLifetime(err)
	}
	if deliveries == nil {
		return
	}
	select {
	case <-s.drained:
	case <-s.lifetime.Done():
		return
	}
	s.mu.Lock()
	s.noteCancelled()
	s.boundaryTag, s.earlierCount = s.lastTag, s.earlierCount+s.currentCount
	s.prefetch, s.currentCount, s.heldCount = prefetch, 0, 0
	s.mu.Unlock()
	if next != c {
		s.activate(next)
	}
	s.endResize()
	s.next <- deliveries
}

// endResize starts the next resize if the window has changed or filled meanwhile.
func (s *session) endResize() {
	s.mu.Lock()
	s.phase = phaseIdle
	s.unlockAndResize(false)
}

// awaitFullWindow returns the next consumer's prefetch. It returns 0 if none is wanted, or the window did not fill.
func (s *session) awaitFullWindow() int {
	s.mu.Lock()
	defer s.mu.Unlock()

	wait := min(fillWait+time.Duration(s.roundTrip.Load()), maxFillWait)
	tagBefore := s.lastTag
	s.fillFor(wait)

	// A crowded channel delivers too slowly to fill a wide window in that time. Wait longer if its pace will do.
	expected := (s.lastTag - tagBefore) * uint64(maxFillWait/wait) //nolint:gosec // positive
	if s.isSlowedByChannel() && expected >= uint64(s.prefetch) {   //nolint:gosec // positive
		s.fillFor(maxFillWait - wait)
	}

	// After a backlog, light traffic of healthy messages would neither fill the window nor leave the queue quiet.
	endsBoost := s.hasOutlivedBoost() && s.window.Held == 0 && !s.countsTransit()
	if s.wantedPrefetch() > 0 && !s.mayReplace() && !endsBoost {
		s.nextFillAt = time.Now().Add(fillRetryDelay)
		return 0
	}

	prefetch := s.wantedPrefetch()
	if prefetch > 0 {
		s.isBoosted = s.window.Boost > 0
	}
	return prefetch
}

// fillFor waits until the consumer may be replaced, for at most the given time. s.mu is held, and released meanwhile.
func (s *session) fillFor(wait time.Duration) {
	for startedAt := time.Now(); !s.mayReplace() && time.Since(startedAt) < wait; {
		s.mu.Unlock()
		time.Sleep(fillCheckInterval)
		s.mu.Lock()
	}
}

// replaceConsumer starts the next consumer, and then cancels the present one. In the other order, RabbitMQ would delete
// an auto-delete queue with its backlog. It returns no subscription if the session was stopped.
func (s *session) replaceConsumer(c *channel, prefetch int) (*channel, *amqp.Subscription, error) {
	s.consumerMu.Lock()
	defer s.consumerMu.Unlock()
	if s.stopped.Load() {
		return nil, nil, nil
	}
	// Abandon the session after a timeout, because a queue without a leader never answers.
	defer time.AfterFunc(subscribeTimeout, s.abandon).Stop()
	s.mu.Lock()
	s.phase = phaseReplacing
	isCrowded := s.waitingOnChannel() >= max(maxWaitingPerChannel, s.window.Held/channelDivisor)
	needsChannel := isCrowded || s.isSlowedByChannel()
	s.acksInARow = 0
	s.mu.Unlock()
	if needsChannel {
		c = cmp.Or(s.takeSpareChannel(), c)
	}
	// Pad the number so that the consumer tags sort by age. On the loss of a channel, a quorum queue requeues the
	// deliveries of its consumers in the order of their consumer tags.
	s.replacements++
	cancelPrevious := s.cancel
	deliveries, err := s.consume(c, fmt.Sprintf("%s%05d", consumerTag, s.replacements), prefetch)
	if err != nil {
		return nil, nil, err
	}

	if err := cancelPrevious(); err != nil {
		return nil, nil, err
	}
	return c, deliveries, nil
}

// awaitSuccessor moves Receive to the next consumer, if a resize has ended the present one. It reports whether it did.
func (s *session) awaitSuccessor() bool {
	if s.currentPhase() != phaseReplacing {
		return false
	}
	select {
	case s.drained <- struct{}{}:
		s.deliveries = <-s.next
		return true
	case <-s.lifetime.Done():
		return false
	}
}

func (s *session) currentPhase() resizePhase {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.phase
}
