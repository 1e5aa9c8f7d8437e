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

// outgoing is a message on its way. It is in the queue of its lane or in the
// flight of a link, and stays in the flight after it was given up, until the
// broker says something about it. Its fields are guarded by the publisher's lock
// unless they never change.
type outgoing struct {
	next *outgoing

	key   string
	msg   amqp091.Publishing
	size  int         // of its header frame
	done  func(error) // nil once it was told
	since time.Time   // when it was published, then when it was written
	// confirm is set when it has been written, without the lock.
	confirm  atomic.Pointer[amqp091.DeferredConfirmation]
	returned error // why it came back
}

// finished is a message whose fate is known, which is still to be told.
type finished struct {
	done  func(error)
	err   error
	since time.Time // the message's
}

// finish takes what is to be told about a message, once.
func (o *outgoing) finish(list []finished, err error) []finished {
	if o.done == nil {
		return list
	}
	list = append(list, finished{o.done, err, o.since})
	o.done = nil
	return list
}

// tell tells what became of messages. The publisher's lock is not held.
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

// take takes messages out, from the front. want says of each whether to take
// it, and whether to look at the one behind it.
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

// giveUp empties a list.
func (l *outgoings) giveUp(list []finished, err error) []finished {
	for l.n > 0 {
		list = l.pop().finish(list, err)
	}
	return list
}

// lane is the messages on their way to one exchange, or with one routing key of
// it, and the goroutine that writes them. Its channels carry no others, since an
// exchange that is not there, or may not be written to, closes the channel.
type lane struct {
	p        *Publisher
	exchange string
	wake     *sync.Cond // on the publisher's lock: there may be something to write

	queue outgoings // not written yet
	// links are where they are written, the one in use first. There is none before the first message and after the channels
	// have ended, and more than one only under load: see widen.
	links    []*link
	widening bool       // another one is being opened
	retired  []*link    // links that are written to no more, while messages may still be confirmed on them
	ahead    []finished // decided before an older message of another link: see inOrder
	room     int        // how many may be in flight on a link
	prompt   int        // how many messages in a row were decided promptly, since the last widening
	heard    time.Time  // when the broker last confirmed or refused one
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

// next waits for a message that can be written, and puts it in flight before it
// is: its return may be here before the write has come back. Without a channel
// to write on, or after Close, it returns none.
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

// free is a link with room for a message, nil where there is none. It keeps to one
// until that is full: a broker takes messages that change channels one by one no
// faster than those of one channel (measured, 3.10). The publisher's lock is held.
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

// hear notes that the broker has decided on messages. Where that took long, the
// queue or the network is slow, and more in flight would only wait for their
// timeout. The publisher's lock is held.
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

// mayWiden says whether messages that find all windows full get another channel.
// Each is earned by a window of prompt confirms, the last of them while they waited:
// what is sent to a queue that is stuck is sent again later, and may then be there
// twice. Half of channel_max is left to lanes that are yet to come. The publisher's
// lock is held.
func (l *lane) mayWiden(channelMax int) bool {
	return !l.widening && len(l.links) < l.p.channels && len(l.p.lanes)*l.p.channels <= channelMax/2 &&
		l.prompt >= l.p.opts.Window && l.heard.After(l.queue.head.since)
}

// widen opens another channel, if it may. Nothing waits for that. The publisher's
// lock is held.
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
		case l.p.closed, l.room < l.p.opts.Window: // or a message was not confirmed in time meanwhile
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

// narrow retires all links but so many. The publisher's lock is held.
func (l *lane) narrow(keep int) {
	if len(l.links) > keep {
		l.retired = append(l.retired, l.links[keep:]...)
		l.links = slices.Delete(l.links, keep, len(l.links))
	}
}

// inOrder takes messages that the broker has decided on and returns those that are
// to be told now: with several links, none before an older one that is in flight.
// The broker confirms each channel by itself, and a consumer that learns of its
// copies out of order has to acknowledge them one by one. That saves work and
// promises nothing: each link tells on its own goroutine, and nothing is kept beyond
// the next call of expire or the end of a link. The publisher's lock is held.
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

// giveUp ends all messages. What is in flight stays there. The publisher's lock
// is held.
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

// idle: nobody waits for anything. The publisher's lock is held.
func (l *lane) idle() bool {
	return l.queue.n == 0 && len(l.retired) == 0 && !l.widening && !slices.ContainsFunc(l.links, (*link).waits)
}

// expire ends what has waited too long, and closes the channels that a lane took
// under load when it is idle. The publisher's lock is held.
//
// Where a message was not confirmed in time every channel is closed, as soon as
// nothing else waits on it: RabbitMQ 3.10 then gives up what a queue without a
// leader has not taken, so that it does not come on top of what is published in
// its place; 4.3 keeps it. On the next channel messages go one at a time until one
// is confirmed, or refused.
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
		go k.ch.Close() // it may be as slow as its messages; the connection's end ends it too
		return true
	})
	if now.Sub(l.heard) < l.p.timeout || slices.ContainsFunc(l.links, (*link).testsSize) {
		return list // it moves, or waits for a large message, which has its own timeout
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
