package amqp

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const (
	// initialScanInterval and maxScanInterval bound the pause between two scans for messages that were confirmed before
	// an older one. It doubles while the scans find none.
	initialScanInterval = 5 * time.Millisecond
	maxScanInterval     = 100 * time.Millisecond
)

// link is a channel in confirm mode with the messages in flight on it. Its lane (the writer for one exchange or routing
// key) publishes them, and the method collect reads the results.
type link struct {
	lane        *lane
	conn        *Conn
	ch          *amqp091.Channel
	returns     <-chan amqp091.Return
	closes      <-chan *amqp091.Error
	writeSignal chan struct{} // the first message in flight may have been written

	inFlight messageList // in the order in which they were written; guarded by the publisher's lock
}

func newLink(l *lane, conn *Conn, ch *amqp091.Channel) *link {
	return &link{
		lane: l, conn: conn, ch: ch, writeSignal: make(chan struct{}, 1),
		// amqp091-go drops a return that is not received in time, and the message would then count as delivered. The
		// buffer holds one return for each message in flight. That is enough, because returns are drained whenever
		// messages leave link.inFlight.
		returns: ch.NotifyReturn(make(chan amqp091.Return, l.p.opts.Window)),
		closes:  ch.NotifyClose(make(chan *amqp091.Error, 1)),
	}
}

// write writes a message that is in flight.
func (lnk *link) write(pending *pendingMessage) {
	l := lnk.lane
	isReply := l.p.opts.DirectReplies && l.exchange == "" && strings.HasPrefix(pending.key, "amq.rabbitmq.reply-to.")
	confirm, err := lnk.ch.PublishWithDeferredConfirm(l.exchange, pending.key, !isReply, false, pending.msg)
	if err != nil {
		return // the channel has closed, and collect will fail the message
	}
	pending.confirm.Store(confirm)
	select {
	case lnk.writeSignal <- struct{}{}:
	default:
	}
}

// collect reports the results of the messages in flight, until the channel closes.
func (lnk *link) collect() {
	timer := time.NewTimer(maxScanInterval)
	defer timer.Stop()
	pause := initialScanInterval
	var results []publishResult
	for {
		oldestConfirm := lnk.oldestConfirm()
		if oldestConfirm == nil {
			select {
			case <-lnk.writeSignal:
				continue
			case reply := <-lnk.closes:
				lnk.handleClose(reply)
				return
			}
		}
		scanAll := false
		if !isDone(oldestConfirm) {
			timer.Reset(pause)
			select {
			case <-oldestConfirm.Done():
			case <-timer.C:
				scanAll = true
			}
		}
		results = lnk.takeResults(results[:0], scanAll)
		reportResults(results)
		switch {
		case len(results) > 0:
			pause = initialScanInterval
			clear(results)
		case lnk.ch.IsClosed():
			lnk.handleClose(<-lnk.closes)
			return
		case scanAll:
			pause = sleep.Backoff{Initial: initialScanInterval, Max: maxScanInterval}.After(pause)
		}
	}
}

// oldestConfirm returns the confirm of the first message in flight. It returns nil if there is no message, or if the
// message has not been written yet.
func (lnk *link) oldestConfirm() *amqp091.DeferredConfirmation {
	lnk.lane.p.mu.Lock()
	defer lnk.lane.p.mu.Unlock()
	if lnk.inFlight.head == nil {
		return nil
	}
	return lnk.inFlight.head.confirm.Load()
}

func isDone(confirm *amqp091.DeferredConfirmation) bool {
	select {
	case <-confirm.Done():
		return true
	default:
		return false
	}
}

// takeResults removes confirmed and nacked messages from inFlight, and returns their results. It stops at the first
// message that the broker has not answered, unless scanAll is set.
func (lnk *link) takeResults(results []publishResult, scanAll bool) []publishResult {
	l := lnk.lane
	l.p.mu.Lock()
	defer l.p.mu.Unlock()
	answeredMessages := lnk.inFlight.removeIf(func(pending *pendingMessage) (take, keepScanning bool) {
		confirm := pending.confirm.Load()
		if confirm == nil {
			return false, false
		}
		// When a channel closes, amqp091-go reports all its unconfirmed messages as nacked.
		take = isDone(confirm) && (confirm.Acked() || !lnk.ch.IsClosed())
		return take, take || scanAll
	})
	if answeredMessages.n == 0 {
		return results
	}
	lnk.markReturned(answeredMessages)
	now := time.Now()
	l.recordConfirms(answeredMessages, now)
	for pending := answeredMessages.head; pending != nil; pending = pending.next {
		err := pending.brokerResult()
		l.p.noteResult(lnk.conn, err, now)
		results = pending.finish(results, err)
	}
	return l.orderResults(results)
}

// brokerResult returns the error for a returned or nacked message, and nil if a queue has accepted the message.
func (pending *pendingMessage) brokerResult() error {
	switch {
	case pending.returnErr != nil:
		return pending.returnErr
	case pending.confirm.Load().Acked():
		return nil
	default:
		return ErrNacked
	}
}

// markReturned marks the returned messages in answeredMessages and in inFlight. A return arrives before its message's
// confirm, and the socket reader (wire) strips the returned message down to its id.
//
// A return does not identify its publish, and the publisher adds no marker to messages. So a return marks every message
// with the same routing key and message id. If a queue did accept one of them, that message was most likely lost: the
// queue was deleted before the returned message arrived. At worst, a message is published twice.
func (lnk *link) markReturned(answeredMessages messageList) {
	for {
		select {
		case r, ok := <-lnk.returns:
			if !ok {
				return
			}
			err := fmt.Errorf("%w: returned: %d %s", ErrUnroutable, r.ReplyCode, r.ReplyText)
			answeredMessages.markReturned(&r, err)
			lnk.inFlight.markReturned(&r, err)
		default:
			return
		}
	}
}

func (l *messageList) markReturned(r *amqp091.Return, err error) {
	for pending := l.head; pending != nil; pending = pending.next {
		if pending.key == r.RoutingKey && pending.msg.MessageId == r.MessageId {
			pending.returnErr = err
		}
	}
}

// handleClose finishes the messages in flight after the channel has closed.
func (lnk *link) handleClose(reply *amqp091.Error) {
	l := lnk.lane
	l.p.mu.Lock()
	lnk.markReturned(messageList{})
	err := closeReason(reply)
	limit, isOversized := sizeLimit(reply)
	if isOversized {
		l.safeSize, l.lastConfirmAt = min(l.safeSize, limit), time.Now()
		err = fmt.Errorf("%w: an oversized message closed the channel", ErrUnconfirmed)
	}
	results := l.releaseHeldResults(nil, len(l.heldResults))
	for lnk.inFlight.n > 0 {
		pending := lnk.inFlight.pop()
		switch confirm := pending.confirm.Load(); {
		case confirm != nil && confirm.Acked():
			results = pending.finish(results, pending.brokerResult())
		case isOversized && len(pending.msg.Body) > limit:
			results = pending.finish(results, fmt.Errorf("%w: its body has %d bytes and the broker's max_message_size is %d; "+
				"make it smaller, or raise max_message_size", ErrUnsendable, len(pending.msg.Body), limit))
		default:
			results = pending.finish(results, err)
		}
	}
	l.links = slices.DeleteFunc(l.links, func(other *link) bool { return other == lnk })
	l.wake.Signal()
	l.p.mu.Unlock()
	reportResults(results)
}

// expire fails the messages that were not confirmed in time. The publisher's lock is held.
func (lnk *link) expire(results []publishResult, now time.Time) []publishResult {
	p := lnk.lane.p
	limit := p.timeout
	for pending := lnk.inFlight.head; pending != nil; pending = pending.next {
		limit += time.Duration(len(pending.msg.Body)) * time.Second / minBytesPerSecond
		if now.Sub(pending.waitStart) < limit {
			break
		}
		confirm := pending.confirm.Load()
		switch {
		case confirm == nil && !p.isBlocked:
			lnk.conn.Abandon() // even the write buffer is blocked, so the network is broken
		case confirm != nil && isDone(confirm):
			continue // collect is about to report the result
		}
		results = pending.finish(results, fmt.Errorf("%w (waited %s)", ErrUnconfirmed, limit.Round(time.Second)))
	}
	return results
}

// hasUntestedSize reports whether the message in flight may be too large for the broker. The publisher's lock is held.
func (lnk *link) hasUntestedSize() bool {
	return lnk.inFlight.n > 0 && len(lnk.inFlight.head.msg.Body) > lnk.lane.safeSize
}

// hasWaitingCaller reports whether a caller still waits for a message in flight. The publisher's lock is held.
func (lnk *link) hasWaitingCaller() bool {
	for pending := lnk.inFlight.head; pending != nil; pending = pending.next {
		if pending.done != nil {
			return true
		}
	}
	return false
}
