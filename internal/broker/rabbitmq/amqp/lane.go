package amqp

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// pendingMessage is a message that is being published. It is in lane.queue until it is written to an AMQP channel (a
// link), and then in link.inFlight. If the publisher gives up on it, it stays in link.inFlight until the broker
// answers. Its fields are guarded by the publisher's lock unless they never change.
type pendingMessage struct {
	next *pendingMessage

	key       string
	msg       amqp091.Publishing
	size      int         // of its header frame
	done      func(error) // the result callback; nil once the message has a result
	waitStart time.Time   // when it was published, then when it was written
	// confirm is set after the message is written, without holding the lock.
	confirm   atomic.Pointer[amqp091.DeferredConfirmation]
	returnErr error // why the broker returned it
}

// publishResult is a publish result whose callback has not been called yet.
type publishResult struct {
	done      func(error)
	err       error
	waitStart time.Time // from pendingMessage.waitStart
}

// finish appends the message's result to results. Only the first call has an effect.
func (pending *pendingMessage) finish(results []publishResult, err error) []publishResult {
	if pending.done == nil {
		return results
	}
	results = append(results, publishResult{pending.done, err, pending.waitStart})
	pending.done = nil
	return results
}

// reportResults calls each result's callback. The publisher's lock is not held.
func reportResults(results []publishResult) {
	for _, f := range results {
		f.done(f.err)
	}
}

// messageList is a list in order of publication.
type messageList struct {
	head, tail *pendingMessage
	n          int
}

func (l *messageList) push(pending *pendingMessage) {
	if l.tail == nil {
		l.head = pending
	} else {
		l.tail.next = pending
	}
	l.tail = pending
	l.n++
}

func (l *messageList) pop() *pendingMessage {
	pending := l.head
	l.head, pending.next = pending.next, nil
	if l.head == nil {
		l.tail = nil
	}
	l.n--
	return pending
}

// removeIf removes and returns messages, scanning from the front. The callback decide reports whether to remove a
// message, and whether to continue the scan.
func (l *messageList) removeIf(decide func(*pendingMessage) (take, keepScanning bool)) (removedMessages messageList) {
	var previous *pendingMessage
	for pending, keepScanning := l.head, true; pending != nil && keepScanning; {
		next := pending.next
		var take bool
		take, keepScanning = decide(pending)
		if take {
			if previous == nil {
				l.head = next
			} else {
				previous.next = next
			}
			if next == nil {
				l.tail = previous
			}
			l.n--
			pending.next = nil
			removedMessages.push(pending)
		} else {
			previous = pending
		}
		pending = next
	}
	return removedMessages
}

// failAll removes every message, and appends a result with err for each.
func (l *messageList) failAll(results []publishResult, err error) []publishResult {
	for l.n > 0 {
		results = l.pop().finish(results, err)
	}
	return results
}

// lane has the pending messages for one exchange, or for one of its routing keys, and a goroutine that writes them. It
// writes them on links, which are channels in confirm mode. Lanes share no channels, because a publish to a missing or
// forbidden exchange closes the channel.
type lane struct {
	p        *Publisher
	exchange string
	wake     *sync.Cond // on the publisher's lock: there may be something to write

	queue messageList // not written yet
	// links are the lane's channels; the first is in use. The slice is empty before the first message and after the
	// channels have closed. It has several links only under load: see openExtraLink.
	links         []*link
	isOpeningLink bool            // another link is being opened
	retiredLinks  []*link         // links that get no new messages, but may still get confirms
	heldResults   []publishResult // results that wait for an older message on another link
	window        int             // the limit of messages in flight on a link
	quickConfirms int             // consecutive quick confirms or nacks since the last openExtraLink
	lastConfirmAt time.Time       // when the broker last confirmed or nacked a message
	lastTimeoutAt time.Time       // when a confirm last timed out
	// safeSize is the largest body that the broker is known to take: see mustWait.
	safeSize int
}

// assumedSafeSize is a body size that every broker is assumed to accept, until the broker refuses such a message.
const assumedSafeSize = 64 << 10

func newLane(p *Publisher, exchange string) *lane {
	return &lane{p: p, exchange: exchange, wake: sync.NewCond(&p.mu), window: p.opts.Window, safeSize: assumedSafeSize}
}

// run writes messages until the publisher is closed. Writing may block for as
// long as the network does, and so happens here and nowhere else.
func (l *lane) run() {
	defer l.p.goroutines.Done()
	defer l.closeLinks()
	for {
		lnk, pending := l.next()
		switch {
		case pending != nil:
			lnk.write(pending)
		case !l.open():
			return
		}
	}
}

// closeLinks closes the lane's channels. It must run after the last write, because a frame on a closed channel would
// end the connection.
func (l *lane) closeLinks() {
	l.p.mu.Lock()
	defer l.p.mu.Unlock()
	for _, lnk := range slices.Concat(l.retiredLinks, l.links) {
		go lnk.ch.Close() // link.collect runs until the channel has closed
	}
	l.retiredLinks, l.links = nil, nil
}

// next waits for a message that can be written. It adds the message to link.inFlight first, because basic.return may
// arrive before the write returns. It returns nil if the lane has no channel, or after Close.
func (l *lane) next() (*link, *pendingMessage) {
	l.p.mu.Lock()
	defer l.p.mu.Unlock()
	for {
		lnk := l.availableLink()
		switch {
		case l.p.isClosed:
			return nil, nil
		case l.queue.n == 0, l.p.isBlocked:
			l.wake.Wait()
		case len(l.links) == 0:
			return nil, nil
		case lnk == nil:
			l.openExtraLink()
			l.wake.Wait()
		case l.mustWait(lnk):
			l.wake.Wait()
		default:
			pending := l.queue.pop()
			limit := lnk.conn.Config.FrameSize
			if limit > 0 && pending.size > limit && topology.DropDetails(pending.msg.Headers) {
				// Measure again without the dropped headers. This cannot fail, because Publish has validated the
				// message.
				pending.size, _ = headerSize(l.exchange, pending.key, &pending.msg)
			}
			if limit > 0 && pending.size > limit {
				results := pending.finish(nil, &TooLargeError{msg: &pending.msg, Size: pending.size, Max: limit})
				l.p.mu.Unlock()
				reportResults(results)
				l.p.mu.Lock()
				continue
			}
			pending.waitStart = time.Now()
			lnk.inFlight.push(pending)
			return lnk, pending
		}
	}
}

// mustWait reports whether the next message has to wait until a link is empty. RabbitMQ does not announce its
// max_message_size, and closes the channel of a message that exceeds it. So a body that is larger than any before it
// is alone on its channel. The publisher's lock is held.
func (l *lane) mustWait(lnk *link) bool {
	return lnk.inFlight.n > 0 && len(l.queue.head.msg.Body) > l.safeSize || lnk.hasUntestedSize()
}

// availableLink returns a link with capacity for a message, or nil. It stays on one link until that is full, because
// alternating channels for each message is no faster than one channel (measured on 3.10). The publisher's lock is held.
func (l *lane) availableLink() *link {
	l.links = slices.DeleteFunc(l.links, func(lnk *link) bool { return lnk.ch.IsClosed() })
	if len(l.links) > 1 && l.links[0].inFlight.n >= l.window {
		slices.SortFunc(l.links, func(a, b *link) int { return a.inFlight.n - b.inFlight.n })
	}
	if len(l.links) == 0 || l.links[0].inFlight.n >= l.window {
		return nil
	}
	return l.links[0]
}

// recordConfirms records that the broker has confirmed or nacked messages. If that took long, the lane shrinks to one
// link: the queue or the network is slow, and more messages in flight would only time out. The publisher's lock is
// held.
func (l *lane) recordConfirms(answeredMessages messageList, now time.Time) {
	l.lastConfirmAt = now
	l.safeSize = max(l.safeSize, len(answeredMessages.head.msg.Body))
	l.window = min(2*l.window, l.p.opts.Window)
	l.quickConfirms += answeredMessages.n
	if now.Sub(answeredMessages.head.waitStart) > l.p.timeout/quickConfirmDivisor {
		l.quickConfirms = 0
		l.retireLinks(1)
	}
	l.wake.Signal()
}

// mayOpenExtraLink reports whether a lane whose windows are all full may open another channel. Each new channel
// requires a full window of quick confirms (see quickConfirmDivisor), the last of them after the oldest waiting message
// was queued. This limits duplicates, because messages sent to a stuck queue are resent later. Half of channel_max is
// reserved for future lanes. The publisher's lock is held.
func (l *lane) mayOpenExtraLink(channelMax int) bool {
	return !l.isOpeningLink && len(l.links) < l.p.maxChannels && len(l.p.lanes)*l.p.maxChannels <= channelMax/2 &&
		l.quickConfirms >= l.p.opts.Window && l.lastConfirmAt.After(l.queue.head.waitStart)
}

// openExtraLink opens another channel in the background, if mayOpenExtraLink allows it. The publisher's lock is held.
func (l *lane) openExtraLink() {
	conn := l.links[0].conn
	if !l.mayOpenExtraLink(int(conn.Config.ChannelMax)) {
		return
	}
	l.isOpeningLink, l.quickConfirms = true, 0
	l.p.goroutines.Go(func() {
		ch, err := l.p.openChannel(conn, confirmMode)
		l.p.mu.Lock()
		defer l.p.mu.Unlock()
		l.isOpeningLink = false
		switch {
		case err != nil:
		case l.p.isClosed, l.window < l.p.opts.Window:
			// Discard the channel. A window below the configured size means that a confirm timed out meanwhile.
			go ch.Close()
		default:
			l.addLink(conn, ch)
		}
	})
}

// addLink creates a link for ch and starts collecting its confirms. The publisher's lock is held.
func (l *lane) addLink(conn *Conn, ch *amqp091.Channel) {
	lnk := newLink(l, conn, ch)
	l.links = append(l.links, lnk)
	l.p.goroutines.Go(lnk.collect)
	l.wake.Signal()
}

// retireLinks stops writing to the links from index keep on. The method expire closes them later. The publisher's lock
// is held.
func (l *lane) retireLinks(keep int) {
	if len(l.links) > keep {
		l.retiredLinks = append(l.retiredLinks, l.links[keep:]...)
		l.links = slices.Delete(l.links, keep, len(l.links))
	}
}

// orderResults takes new results and returns the results to report now. With several links, it holds a result back
// while an older message is in flight. The broker confirms each channel separately, and a consumer that republishes its
// deliveries must ack them one by one if the confirms come out of order. The order is an optimization, not a guarantee:
// each link reports on its own goroutine, and held results are released by the next call of lane.expire or when a link
// closes. The publisher's lock is held.
func (l *lane) orderResults(results []publishResult) []publishResult {
	if l.p.isClosed || len(l.links) < 2 && len(l.heldResults) == 0 {
		return results
	}
	l.heldResults = append(l.heldResults, results...)
	slices.SortStableFunc(l.heldResults, func(a, b publishResult) int { return a.waitStart.Compare(b.waitStart) })
	n := len(l.heldResults)
	for _, lnk := range l.links {
		for lnk.inFlight.n > 0 && n > 0 && l.heldResults[n-1].waitStart.After(lnk.inFlight.head.waitStart) {
			n--
		}
	}
	return l.releaseHeldResults(results[:0], n)
}

// releaseHeldResults moves the first n of l.heldResults to results. The publisher's lock is held.
func (l *lane) releaseHeldResults(results []publishResult, n int) []publishResult {
	results = append(results, l.heldResults[:n]...)
	l.heldResults = slices.Delete(l.heldResults, 0, n)
	return results
}

// open opens the first channel. If that fails, the queued messages normally fail too. If the cause is that an existing
// connection has just closed, they stay queued for a new connection. But if the broker closed it for exceeding the
// channel limit, they do fail, because the next connection would be closed too. The result is false if the publisher
// was closed.
func (l *lane) open() bool {
	l.p.mu.Lock()
	oldConn := l.p.conn
	l.p.mu.Unlock()
	conn, err := l.p.connection(l.p.ctx)
	var ch *amqp091.Channel
	var openErr error
	if err == nil && !conn.isBlocked() {
		ch, openErr = l.p.openChannelWithTimeout(conn, confirmMode)
	}
	l.p.mu.Lock()
	if l.p.isClosed {
		l.p.mu.Unlock()
		if ch != nil {
			go ch.Close()
		}
		return false
	}
	var results []publishResult
	switch {
	case err != nil:
		results = l.queue.failAll(nil, err)
	case openErr != nil && conn == oldConn && conn.IsClosed() && ReplyCode(openErr) != amqp091.NotAllowed:
		// The next call dials.
	case openErr != nil:
		results = l.queue.failAll(nil, l.p.startBackoff(openErr))
	case ch == nil:
		// A resource alarm blocks the connection, so no channel was opened. lane.next waits until it ends.
	default:
		l.p.dialFailures = 0
		l.addLink(conn, ch)
	}
	l.p.mu.Unlock()
	reportResults(results)
	return true
}

// failAll fails all messages that have no result yet with err. Messages in flight stay in link.inFlight. The
// publisher's lock is held.
func (l *lane) failAll(results []publishResult, err error) []publishResult {
	results = l.releaseHeldResults(results, len(l.heldResults))
	results = l.queue.failAll(results, err)
	for _, lnk := range slices.Concat(l.retiredLinks, l.links) {
		for pending := lnk.inFlight.head; pending != nil; pending = pending.next {
			results = pending.finish(results, err)
		}
	}
	return results
}

// isIdle reports whether the lane has no pending messages, and no channel that is opening or retired. The publisher's
// lock is held.
func (l *lane) isIdle() bool {
	return l.queue.n == 0 && len(l.retiredLinks) == 0 && !l.isOpeningLink &&
		!slices.ContainsFunc(l.links, (*link).hasWaitingCaller)
}

// expire fails messages that have timed out, and closes the extra channels of an idle lane. The publisher's lock is
// held.
//
// If a confirm times out, each of the lane's channels is closed as soon as no other message waits on it. RabbitMQ 3.10
// then discards the messages that a leaderless queue has not accepted, so resending does not duplicate them; 4.3 keeps
// them. The next channel sends one message at a time until the broker confirms or nacks one.
func (l *lane) expire(results []publishResult, now time.Time) []publishResult {
	results = l.releaseHeldResults(results, len(l.heldResults))
	initialCount := len(results)
	for _, lnk := range l.links {
		results = lnk.expire(results, now)
	}
	switch {
	case len(results) > initialCount:
		l.p.noteResult(l.links[0].conn, ErrUnconfirmed, now)
		l.retireLinks(0)
		l.window, l.quickConfirms, l.lastTimeoutAt = 1, 0, now
		l.wake.Signal()
	case l.isIdle():
		l.retireLinks(1)
	default:
		l.retireLinks(l.p.maxChannels)
	}
	l.retiredLinks = slices.DeleteFunc(l.retiredLinks, func(lnk *link) bool {
		results = lnk.expire(results, now)
		if lnk.hasWaitingCaller() {
			return false
		}
		go lnk.ch.Close() // may be as slow as the confirms; returns at the latest when the connection closes
		return true
	})
	if now.Sub(l.lastConfirmAt) < l.p.timeout || slices.ContainsFunc(l.links, (*link).hasUntestedSize) {
		// Do not time out queued messages while confirms arrive, or while they wait behind a large message, which has
		// its own timeout.
		return results
	}
	for l.queue.n > 0 && now.Sub(l.queue.head.waitStart) >= l.p.timeout {
		pending := l.queue.pop()
		results = pending.finish(results, l.notSentError(pending))
	}
	return results
}

// notSentError returns the error for a message that timed out before it was written. If the connection closed after a
// confirm timed out, the error blames the missing confirm instead of the connection.
func (l *lane) notSentError(pending *pendingMessage) error {
	switch {
	case l.p.isBlocked:
		return fmt.Errorf("%w: not sent within %s, because an alarm blocks publishers: %s",
			ErrNotConnected, l.p.timeout, l.p.blockReason)
	case l.p.conn == nil || l.p.conn.IsClosed() && pending.waitStart.After(l.lastTimeoutAt):
		return fmt.Errorf("%w within %s", ErrNotConnected, l.p.timeout)
	default:
		return fmt.Errorf("not sent within %s: earlier messages are %w", l.p.timeout, ErrUnconfirmed)
	}
}
