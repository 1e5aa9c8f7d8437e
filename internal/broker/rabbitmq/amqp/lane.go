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

// outgoing is a message that is being published. It is in lane.queue or in link.flight. If the publisher gives up on
// it, it stays in link.flight until the broker answers. Its fields are guarded by the publisher's lock unless they
// never change.
type outgoing struct {
	next *outgoing

	key   string
	msg   amqp091.Publishing
	size  int         // of its header frame
	done  func(error) // nil once finish has taken it
	since time.Time   // when it was published, then when it was written
	// confirm is set after the message is written, without holding the lock.
	confirm  atomic.Pointer[amqp091.DeferredConfirmation]
	returned error // why the broker returned it
}

// finished is a publish result whose callback has not been called yet.
type finished struct {
	done  func(error)
	err   error
	since time.Time // from outgoing.since
}

// finish appends the message's result to list. Only the first call has an effect.
func (o *outgoing) finish(list []finished, err error) []finished {
	if o.done == nil {
		return list
	}
	list = append(list, finished{o.done, err, o.since})
	o.done = nil
	return list
}

// tell calls each result's callback. The publisher's lock is not held.
func tell(list []finished) {
	for _, f := range list {
		f.done(f.err)
	}
}

// outgoings is a list in order of publication.
type outgoings struct {
	head, tail *outgoing
	n          int
}

func (l *outgoings) push(o *outgoing) {
	if l.tail == nil {
		l.head = o
	} else {
		l.tail.next = o
	}
	l.tail = o
	l.n++
}

func (l *outgoings) pop() *outgoing {
	o := l.head
	l.head, o.next = o.next, nil
	if l.head == nil {
		l.tail = nil
	}
	l.n--
	return o
}

// take removes and returns messages, scanning from the front. want reports whether to remove a message, and whether to
// continue the scan.
func (l *outgoings) take(want func(*outgoing) (take, goOn bool)) (taken outgoings) {
	var before *outgoing
	for o, goOn := l.head, true; o != nil && goOn; {
		next := o.next
		var take bool
		if take, goOn = want(o); take {
			if before == nil {
				l.head = next
			} else {
				before.next = next
			}
			if next == nil {
				l.tail = before
			}
			l.n--
			o.next = nil
			taken.push(o)
		} else {
			before = o
		}
		o = next
	}
	return taken
}

// giveUp removes every message, and appends a result with err to list for each.
func (l *outgoings) giveUp(list []finished, err error) []finished {
	for l.n > 0 {
		list = l.pop().finish(list, err)
	}
	return list
}

// lane has the pending messages for one exchange, or for one of its routing keys, and a goroutine that writes them.
// Lanes share no channels, because a publish to a missing or forbidden exchange closes the channel.
type lane struct {
	p        *Publisher
	exchange string
	wake     *sync.Cond // on the publisher's lock: there may be something to write

	queue outgoings // not written yet
	// links are the lane's channels, the one in use first. There is none before the first message and after the
	// channels have ended, and more than one only under load: see widen.
	links    []*link
	widening bool       // another link is being opened
	retired  []*link    // links that get no new messages, but may still get confirms
	ahead    []finished // results that wait for an older message on another link: see inOrder
	room     int        // the limit of messages in flight on a link
	prompt   int        // consecutive prompt confirms or nacks since the last widen
	heard    time.Time  // when the broker last confirmed or nacked a message
	timedOut time.Time  // when a confirm last timed out
	// safeSize is the largest body that the broker is known to take: see mustWait.
	safeSize int
}

// assumedSafeSize is a body size that every broker is taken to accept, until one refuses it.
const assumedSafeSize = 64 << 10

func newLane(p *Publisher, exchange string) *lane {
	return &lane{p: p, exchange: exchange, wake: sync.NewCond(&p.mu), room: p.opts.Window, safeSize: assumedSafeSize}
}

// run writes messages until the publisher is closed. Writing may block for as
// long as the network does, and so happens here and nowhere else.
func (l *lane) run() {
	defer l.p.running.Done()
	defer l.closeLinks()
	for {
		k, o := l.next()
		switch {
		case o != nil:
			k.write(o)
		case !l.open():
			return
		}
	}
}

// closeLinks follows the last write, because a frame on a closed channel would end the connection.
func (l *lane) closeLinks() {
	l.p.mu.Lock()
	defer l.p.mu.Unlock()
	for _, k := range slices.Concat(l.retired, l.links) {
		go k.ch.Close() // collect waits for it
	}
	l.retired, l.links = nil, nil
}

// next waits for a message that can be written. It adds the message to link.flight first, because basic.return may
// arrive before the write returns. It returns nil if the lane has no channel, or after Close.
func (l *lane) next() (*link, *outgoing) {
	l.p.mu.Lock()
	defer l.p.mu.Unlock()
	for {
		k := l.free()
		switch {
		case l.p.closed:
			return nil, nil
		case l.queue.n == 0, l.p.blocked:
			l.wake.Wait()
		case len(l.links) == 0:
			return nil, nil
		case k == nil:
			l.widen()
			l.wake.Wait()
		case l.mustWait(k):
			l.wake.Wait()
		default:
			o := l.queue.pop()
			limit := k.conn.Config.FrameSize
			if limit > 0 && o.size > limit && topology.DropDetails(o.msg.Headers) {
				o.size, _ = headerSize(l.exchange, o.key, &o.msg) // Publish has checked the rest
			}
			if limit > 0 && o.size > limit {
				refused := o.finish(nil, &TooLargeError{msg: &o.msg, Size: o.size, Max: limit})
				l.p.mu.Unlock()
				tell(refused)
				l.p.mu.Lock()
				continue
			}
			o.since = time.Now()
			k.flight.push(o)
			return k, o
		}
	}
}

// mustWait reports whether the next message has to wait until a link is empty. RabbitMQ does not announce its
// max_message_size, and closes the channel of a message that exceeds it. So a body that is larger than any before it
// is alone on its channel. The publisher's lock is held.
func (l *lane) mustWait(k *link) bool {
	return k.flight.n > 0 && len(l.queue.head.msg.Body) > l.safeSize || k.testsSize()
}

// free returns a link with capacity for a message, or nil. It stays on one link until that is full, because alternating
// channels for each message is no faster than one channel (measured on 3.10). The publisher's lock is held.
func (l *lane) free() *link {
	l.links = slices.DeleteFunc(l.links, func(k *link) bool { return k.ch.IsClosed() })
	if len(l.links) > 1 && l.links[0].flight.n >= l.room {
		slices.SortFunc(l.links, func(a, b *link) int { return a.flight.n - b.flight.n })
	}
	if len(l.links) == 0 || l.links[0].flight.n >= l.room {
		return nil
	}
	return l.links[0]
}

// hear records that the broker has confirmed or nacked messages. If that took long, the lane shrinks to one link: the
// queue or the network is slow, and more messages in flight would only time out. The publisher's lock is held.
func (l *lane) hear(decided outgoings, now time.Time) {
	l.heard = now
	l.safeSize = max(l.safeSize, len(decided.head.msg.Body))
	l.room = min(2*l.room, l.p.opts.Window)
	l.prompt += decided.n
	if now.Sub(decided.head.since) > l.p.timeout/promptPart {
		l.prompt = 0
		l.narrow(1)
	}
	l.wake.Signal()
}

// mayWiden reports whether a lane whose windows are all full may open another channel. Each new channel requires a full
// window of prompt confirms, the last of them after the oldest waiting message was queued. This limits duplicates,
// because messages sent to a stuck queue are resent later. Half of channel_max is reserved for future lanes. The
// publisher's lock is held.
func (l *lane) mayWiden(channelMax int) bool {
	return !l.widening && len(l.links) < l.p.channels && len(l.p.lanes)*l.p.channels <= channelMax/2 &&
		l.prompt >= l.p.opts.Window && l.heard.After(l.queue.head.since)
}

// widen opens another channel in the background, if mayWiden allows it. The publisher's lock is held.
func (l *lane) widen() {
	conn := l.links[0].conn
	if !l.mayWiden(int(conn.Config.ChannelMax)) {
		return
	}
	l.widening, l.prompt = true, 0
	l.p.running.Go(func() {
		ch, err := l.p.openChannel(conn)
		l.p.mu.Lock()
		defer l.p.mu.Unlock()
		l.widening = false
		switch {
		case err != nil:
		case l.p.closed, l.room < l.p.opts.Window: // a smaller window means that a confirm timed out meanwhile
			go ch.Close()
		default:
			l.add(conn, ch)
		}
	})
}

// add puts a channel to use. The publisher's lock is held.
func (l *lane) add(conn *Conn, ch *amqp091.Channel) {
	k := newLink(l, conn, ch)
	l.links = append(l.links, k)
	l.p.running.Go(k.collect)
	l.wake.Signal()
}

// narrow retires all but the first keep links. The publisher's lock is held.
func (l *lane) narrow(keep int) {
	if len(l.links) > keep {
		l.retired = append(l.retired, l.links[keep:]...)
		l.links = slices.Delete(l.links, keep, len(l.links))
	}
}

// inOrder takes new results and returns the results to report now. With several links, it holds a result back while an
// older message is in flight. The broker confirms each channel separately, and a consumer whose copies are confirmed
// out of order must ack the originals one by one. The order is an optimization, not a guarantee: each link reports on
// its own goroutine, and held results are released by the next expire or when a link closes. The publisher's lock is
// held.
func (l *lane) inOrder(list []finished) []finished {
	if l.p.closed || len(l.links) < 2 && len(l.ahead) == 0 {
		return list
	}
	l.ahead = append(l.ahead, list...)
	slices.SortStableFunc(l.ahead, func(a, b finished) int { return a.since.Compare(b.since) })
	n := len(l.ahead)
	for _, k := range l.links {
		for k.flight.n > 0 && n > 0 && l.ahead[n-1].since.After(k.flight.head.since) {
			n--
		}
	}
	return l.takeAhead(list[:0], n)
}

// takeAhead takes the first n of the messages that inOrder kept. The publisher's lock is held.
func (l *lane) takeAhead(list []finished, n int) []finished {
	list = append(list, l.ahead[:n]...)
	l.ahead = slices.Delete(l.ahead, 0, n)
	return list
}

// open opens the first channel. If that fails, so do the messages that wait for it, unless an old connection has just
// ended. A channel limit fails them too, because it would cut the next connection. It returns false when the publisher
// was closed.
func (l *lane) open() bool {
	l.p.mu.Lock()
	old := l.p.conn
	l.p.mu.Unlock()
	conn, err := l.p.connection(l.p.ctx)
	var ch *amqp091.Channel
	var opening error
	if err == nil && !conn.blocked() {
		ch, opening = l.p.openChannelInTime(conn)
	}
	l.p.mu.Lock()
	if l.p.closed {
		l.p.mu.Unlock()
		if ch != nil {
			go ch.Close()
		}
		return false
	}
	var lost []finished
	switch {
	case err != nil:
		lost = l.queue.giveUp(nil, err)
	case opening != nil && conn == old && conn.IsClosed() && ReplyCode(opening) != amqp091.NotAllowed:
		// The next call dials.
	case opening != nil:
		lost = l.queue.giveUp(nil, l.p.rest(opening))
	case ch == nil: // next waits for the end of the alarm
	default:
		l.p.failures = 0
		l.add(conn, ch)
	}
	l.p.mu.Unlock()
	tell(lost)
	return true
}

// giveUp fails all undecided messages with err. Messages in flight stay in link.flight. The publisher's lock is held.
func (l *lane) giveUp(list []finished, err error) []finished {
	list = l.takeAhead(list, len(l.ahead))
	list = l.queue.giveUp(list, err)
	for _, k := range slices.Concat(l.retired, l.links) {
		for o := k.flight.head; o != nil; o = o.next {
			list = o.finish(list, err)
		}
	}
	return list
}

// idle reports whether the lane has no pending messages, and no channel that is opening or retired. The publisher's
// lock is held.
func (l *lane) idle() bool {
	return l.queue.n == 0 && len(l.retired) == 0 && !l.widening && !slices.ContainsFunc(l.links, (*link).waits)
}

// expire fails messages that have timed out, and closes the extra channels of an idle lane. The publisher's lock is
// held.
//
// If a confirm times out, each of the lane's channels is closed as soon as no other message waits on it. RabbitMQ 3.10
// then discards the messages that a leaderless queue has not accepted, so resending does not duplicate them; 4.3 keeps
// them. The next channel sends one message at a time until the broker confirms or nacks one.
func (l *lane) expire(list []finished, now time.Time) []finished {
	list = l.takeAhead(list, len(l.ahead))
	before := len(list)
	for _, k := range l.links {
		list = k.expire(list, now)
	}
	switch {
	case len(list) > before:
		l.narrow(0)
		l.room, l.prompt, l.timedOut = 1, 0, now
		l.wake.Signal()
	case l.idle():
		l.narrow(1)
	default:
		l.narrow(l.p.channels)
	}
	l.retired = slices.DeleteFunc(l.retired, func(k *link) bool {
		list = k.expire(list, now)
		if k.waits() {
			return false
		}
		go k.ch.Close() // may be as slow as the confirms; returns at the latest when the connection closes
		return true
	})
	if now.Sub(l.heard) < l.p.timeout || slices.ContainsFunc(l.links, (*link).testsSize) {
		return list // the lane makes progress, or waits for a large message, which has its own timeout
	}
	for l.queue.n > 0 && now.Sub(l.queue.head.since) >= l.p.timeout {
		o := l.queue.pop()
		list = o.finish(list, l.stalled(o))
	}
	return list
}

// stalled is why a message was not written. The redial that follows a missing confirm is not the cause.
func (l *lane) stalled(o *outgoing) error {
	switch {
	case l.p.blocked:
		return fmt.Errorf("%w: not sent within %s, because an alarm blocks publishers: %s", ErrNotConnected, l.p.timeout, l.p.reason)
	case l.p.conn == nil || l.p.conn.IsClosed() && o.since.After(l.timedOut):
		return fmt.Errorf("%w within %s", ErrNotConnected, l.p.timeout)
	default:
		return fmt.Errorf("not sent within %s: earlier messages are %w", l.p.timeout, ErrUnconfirmed)
	}
}
