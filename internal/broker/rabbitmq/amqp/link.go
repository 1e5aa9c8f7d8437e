package amqp

import (
	"fmt"
	"slices"
	"time"

	"github.com/rabbitmq/amqp091-go"
)

const (
	// sweepFirst and sweepMax bound the pause between two scans for messages that were confirmed before an older one.
	// It doubles while the scans find none.
	sweepFirst = 5 * time.Millisecond
	sweepMax   = 100 * time.Millisecond
)

// link is a channel in confirm mode with the messages in flight on it. The lane writes; collect reads the results.
type link struct {
	lane    *lane
	conn    *Conn
	ch      *amqp091.Channel
	returns <-chan amqp091.Return
	closes  <-chan *amqp091.Error
	written chan struct{} // the first message in flight may have been written

	flight outgoings // in the order in which they were written; guarded by the publisher's lock
}

func newLink(l *lane, conn *Conn, ch *amqp091.Channel) *link {
	return &link{
		lane: l, conn: conn, ch: ch, written: make(chan struct{}, 1),
		// amqp091-go drops a return that is not received in time, and the message would then count as delivered. The
		// buffer holds one return for each message in flight. That is enough, because returns are drained whenever
		// messages leave link.flight.
		returns: ch.NotifyReturn(make(chan amqp091.Return, l.p.opts.Window)),
		closes:  ch.NotifyClose(make(chan *amqp091.Error, 1)),
	}
}

// write writes a message that is in flight.
func (k *link) write(o *outgoing) {
	confirm, err := k.ch.PublishWithDeferredConfirm(k.lane.exchange, o.key, true, false, o.msg)
	if err != nil {
		return // the channel has ended, which collect learns by itself
	}
	o.confirm.Store(confirm)
	select {
	case k.written <- struct{}{}:
	default:
	}
}

// collect reports the results of the messages in flight, until the channel closes.
func (k *link) collect() {
	timer := time.NewTimer(sweepMax)
	defer timer.Stop()
	pause := sweepFirst
	var list []finished
	for {
		oldest := k.oldest()
		if oldest == nil {
			select {
			case <-k.written:
				continue
			case reply := <-k.closes:
				k.lose(reply)
				return
			}
		}
		sweep := false
		if !isDone(oldest) {
			timer.Reset(pause)
			select {
			case <-oldest.Done():
			case <-timer.C:
				sweep = true
			}
		}
		list = k.gather(list[:0], sweep)
		tell(list)
		switch {
		case len(list) > 0:
			pause = sweepFirst
			clear(list)
		case k.ch.IsClosed():
			k.lose(<-k.closes)
			return
		case sweep:
			pause = min(2*pause, sweepMax)
		}
	}
}

// oldest returns the confirm of the first message in flight. It returns nil if there is no message, or if the message
// has not been written yet.
func (k *link) oldest() *amqp091.DeferredConfirmation {
	k.lane.p.mu.Lock()
	defer k.lane.p.mu.Unlock()
	if k.flight.head == nil {
		return nil
	}
	return k.flight.head.confirm.Load()
}

func isDone(confirm *amqp091.DeferredConfirmation) bool {
	select {
	case <-confirm.Done():
		return true
	default:
		return false
	}
}

// gather removes confirmed and nacked messages from k.flight, and returns their results. It stops at the first
// undecided message, unless sweep is set.
func (k *link) gather(list []finished, sweep bool) []finished {
	l := k.lane
	l.p.mu.Lock()
	defer l.p.mu.Unlock()
	decided := k.flight.take(func(o *outgoing) (take, goOn bool) {
		confirm := o.confirm.Load()
		if confirm == nil {
			return false, false
		}
		// When a channel closes, amqp091-go reports all its unconfirmed messages as nacked.
		take = isDone(confirm) && (confirm.Acked() || !k.ch.IsClosed())
		return take, take || sweep
	})
	if decided.n == 0 {
		return list
	}
	k.markReturned(decided)
	l.hear(decided, time.Now())
	for o := decided.head; o != nil; o = o.next {
		list = o.finish(list, o.verdict())
	}
	return l.inOrder(list)
}

// verdict is what the broker decided.
func (o *outgoing) verdict() error {
	switch {
	case o.returned != nil:
		return o.returned
	case o.confirm.Load().Acked():
		return nil
	default:
		return ErrNacked
	}
}

// markReturned marks the returned messages in decided and in k.flight. A return arrives before its message's confirm,
// and wire strips the returned message down to its id.
//
// A return does not identify its publish, and the publisher adds no marker to messages. So a return marks every message
// with the same routing key and message id. If a queue did accept one of them, that message was most likely lost: the
// queue was deleted before the returned message arrived. At worst, a message is published twice.
func (k *link) markReturned(decided outgoings) {
	for {
		select {
		case r, ok := <-k.returns:
			if !ok {
				return
			}
			err := fmt.Errorf("%w: returned: %d %s", ErrUnroutable, r.ReplyCode, r.ReplyText)
			decided.mark(&r, err)
			k.flight.mark(&r, err)
		default:
			return
		}
	}
}

func (l *outgoings) mark(r *amqp091.Return, err error) {
	for o := l.head; o != nil; o = o.next {
		if o.key == r.RoutingKey && o.msg.MessageId == r.MessageId {
			o.returned = err
		}
	}
}

// lose finishes the messages in flight after the channel has closed.
func (k *link) lose(reply *amqp091.Error) {
	l := k.lane
	l.p.mu.Lock()
	k.markReturned(outgoings{})
	err := closeReason(reply)
	limit, oversized := sizeLimit(reply)
	if oversized {
		l.safeSize, l.heard = min(l.safeSize, limit), time.Now()
		err = fmt.Errorf("%w: an oversized message closed the channel", ErrUnconfirmed)
	}
	list := l.takeAhead(nil, len(l.ahead))
	for k.flight.n > 0 {
		o := k.flight.pop()
		switch confirm := o.confirm.Load(); {
		case confirm != nil && confirm.Acked():
			list = o.finish(list, o.verdict())
		case oversized && len(o.msg.Body) > limit:
			list = o.finish(list, fmt.Errorf("%w: its body has %d bytes and the broker's max_message_size is %d; "+
				"make it smaller, or raise max_message_size", ErrUnsendable, len(o.msg.Body), limit))
		default:
			list = o.finish(list, err)
		}
	}
	l.links = slices.DeleteFunc(l.links, func(other *link) bool { return other == k })
	l.wake.Signal()
	l.p.mu.Unlock()
	tell(list)
}

// expire fails the messages that were not confirmed in time. The publisher's lock is held.
func (k *link) expire(list []finished, now time.Time) []finished {
	p := k.lane.p
	limit := p.timeout
	for o := k.flight.head; o != nil; o = o.next {
		limit += time.Duration(len(o.msg.Body)) * time.Second / slowest
		if now.Sub(o.since) < limit {
			break
		}
		confirm := o.confirm.Load()
		switch {
		case confirm == nil && !p.blocked:
			k.conn.Abandon() // even the write buffer is blocked, so the network is broken
		case confirm != nil && isDone(confirm):
			continue // collect is about to report the result
		}
		list = o.finish(list, fmt.Errorf("%w within %s", ErrUnconfirmed, limit.Round(time.Second)))
	}
	return list
}

// testsSize reports whether the message in flight may be too large for the broker. The publisher's lock is held.
func (k *link) testsSize() bool {
	return k.flight.n > 0 && len(k.flight.head.msg.Body) > k.lane.safeSize
}

// waits reports whether a caller still waits for a message in flight. The publisher's lock is held.
func (k *link) waits() bool {
	for o := k.flight.head; o != nil; o = o.next {
		if o.done != nil {
			return true
		}
	}
	return false
}
