package amqp

import (
	"context"
	"fmt"
	mathrand "math/rand/v2"
	"sync"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const (
	// DefaultWindow is how many messages may be unconfirmed on a channel. The broker stops reading from a connection if
	// one of its channels has used up its flow-control credit. The credit is 400 messages at first and is topped up
	// after every 200, so 200 are always left. Within that limit, a queue without a leader blocks only its own channels
	// (measured on 3.10 and 4.3; with 256 it can block the connection).
	DefaultWindow = 200
	// confirmTimeout is how long a confirm may take, and how long a message waits to be written while no message of its
	// lane is confirmed. A lane writes the messages for one exchange or routing key.
	confirmTimeout = 10 * time.Second
	// quickConfirmDivisor defines a quick confirm: it arrives within the timeout divided by this number. If a whole
	// window is confirmed quickly, several windows fit into the timeout.
	quickConfirmDivisor = 10
	// minBytesPerSecond is the lowest assumed network speed, in bytes a second. It extends the timeout of a large
	// message and of the messages behind it.
	minBytesPerSecond = 100 << 10
	// initialBackoff and maxBackoff bound the backoff after a failed attempt to connect. It doubles, and jitter
	// shortens it to half at most, so that publishers do not reconnect all at once.
	initialBackoff = 100 * time.Millisecond
	maxBackoff     = 5 * time.Second
	// openTimeout bounds the opening of a channel.
	openTimeout = 5 * time.Second
)

// Options say how a [Publisher] publishes.
type Options struct {
	// Dial opens the publisher's connection, which must not consume: a broker that blocks publishers blocks everything on
	// their connections.
	Dial func(ctx context.Context) (*Conn, error)
	// BlamesNode, if set, reports whether a message's error may be the node's fault. The publisher then dials again,
	// unless the node has accepted another message within the confirm timeout.
	BlamesNode func(error) bool
	// Window bounds the messages that are unconfirmed on one channel.
	//
	// Defaults to DefaultWindow.
	Window int
	// Channels is the most channels for one exchange or, with PerKey, for one routing key. Extra channels open only if
	// messages arrive faster than one window is confirmed. Messages on different channels can overtake each other.
	//
	// Defaults to 1.
	Channels int
	// PerKey gives every routing key a channel of its own, so that a queue that does not confirm holds up no other. It is
	// for a few keys that are known. Without it every exchange has one channel, and its messages are written in the order
	// in which they were published.
	PerKey bool
	// OnBlocked, if set, is called when the broker blocks publishers, with its reason, and when it unblocks them. It
	// must return quickly.
	OnBlocked func(reason string, blocked bool)
	// OutlastsAlarms suspends the timeouts while the broker blocks publishers.
	OutlastsAlarms bool
	// DirectReplies omits the mandatory flag for direct reply-to. RabbitMQ 3 would deliver and also return the message.
	DirectReplies bool
}

// Publisher publishes messages, mandatory and persistent, and reports the result of each. Many can be in flight at
// once. It connects when it is first used, and again after the connection was lost.
type Publisher struct {
	opts       Options
	timeout    time.Duration // confirmTimeout, except in tests
	ctx        context.Context
	cancel     context.CancelFunc // called by Close
	goroutines sync.WaitGroup

	dialMu sync.Mutex // one lane connects, the others wait for it

	mu               sync.Mutex
	isClosed         bool
	lanes            map[[2]string]*lane
	maxChannels      int    // limit per lane: Options.Channels, or 1 after hitting the broker's channel limit
	conn             *Conn  // nil before the first message; it may have been lost
	isBlocked        bool   // the broker takes no messages on conn
	blockReason      string // the broker's reason for blocking
	dialFailures     int    // consecutive failures to connect
	dialErr          error  // the error of the last failure to connect
	backoffEnd       time.Time
	suspendedAt      time.Time // when an alarm last suspended the timeouts
	isCheckScheduled bool      // a call of checkTimeouts is due
	trustedAt        time.Time // when the node last accepted a message, or the publisher last left a node
	isLeaving        bool      // the next channel needs a new connection, even if conn is open
}

// NewPublisher makes a publisher.
func NewPublisher(o Options) *Publisher {
	if o.Window <= 0 {
		o.Window = DefaultWindow
	}
	p := &Publisher{opts: o, timeout: confirmTimeout, maxChannels: max(1, o.Channels), lanes: make(map[[2]string]*lane)}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p
}

// Publish publishes a message and calls done once, on another goroutine: with nil when the broker confirmed it and a
// queue took it. It never blocks. The body and headers of msg must not change until then. The callback must return
// quickly, since the messages of the same lane wait for it, and may be called concurrently.
func (p *Publisher) Publish(exchange, key string, msg amqp091.Publishing, done func(error)) {
	laneKey := [2]string{exchange}
	if p.opts.PerKey {
		laneKey[1] = key
	}
	p.publish(laneKey, exchange, key, msg, done)
}

// PublishAnyKey is Publish for routing keys that are not known in advance. They share their channels even with PerKey.
func (p *Publisher) PublishAnyKey(exchange, key string, msg amqp091.Publishing, done func(error)) {
	p.publish([2]string{exchange}, exchange, key, msg, done)
}

func (p *Publisher) publish(laneKey [2]string, exchange, key string, msg amqp091.Publishing, done func(error)) {
	msg.DeliveryMode = amqp091.Persistent
	size, err := headerSize(exchange, key, &msg)
	if err != nil {
		go done(fmt.Errorf("%w: %w", ErrUnsendable, err))
		return
	}
	o := &pendingMessage{key: key, msg: msg, size: size, done: done, waitStart: time.Now()}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.isClosed {
		go done(ErrClosed)
		return
	}
	l := p.lanes[laneKey]
	if l == nil {
		l = newLane(p, exchange)
		p.lanes[laneKey] = l
		p.goroutines.Add(1)
		go l.run()
	}
	l.queue.push(o)
	l.wake.Signal()
	p.scheduleTimeoutCheck()
}

// Connect connects now instead of at the first message.
func (p *Publisher) Connect(ctx context.Context) error {
	_, err := p.connection(ctx)
	return err
}

// Blocked says whether the broker takes no messages for the moment, and why.
func (p *Publisher) Blocked() (reason string, blocked bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.blockReason, p.isBlocked
}

// Close fails unconfirmed messages with ErrClosed, and closes the channels and the connection. It returns at the latest
// when ctx ends.
func (p *Publisher) Close(ctx context.Context) error {
	p.cancel()
	p.mu.Lock()
	if p.isClosed {
		p.mu.Unlock()
		return nil
	}
	p.isClosed = true
	var results []publishResult
	for _, l := range p.lanes {
		results = l.failAll(results, ErrClosed)
		l.wake.Broadcast()
	}
	conn, blocked := p.conn, p.isBlocked
	p.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, CloseTimeout)
	defer cancel()
	done := make(chan struct{})
	go func() {
		defer close(done)
		reportResults(results)
		// Do not wait for the lanes during a resource alarm. On a shared connection, their channels close only when the
		// alarm ends.
		if !blocked {
			p.goroutines.Wait()
		}
	}()
	var err error
	switch {
	case conn == nil:
	case blocked: // the broker would not answer connection.close
		conn.closeAbruptly()
	default:
		err = conn.Close(ctx)
	}
	select {
	case <-done:
	case <-ctx.Done():
	}
	return err
}

// connection returns the connection, dialling if there is none. For a while after a failed attempt it returns that
// attempt's error.
func (p *Publisher) connection(ctx context.Context) (*Conn, error) {
	p.dialMu.Lock()
	defer p.dialMu.Unlock()
	p.mu.Lock()
	old, dialErr, backoff, isLeaving := p.conn, p.dialErr, time.Until(p.backoffEnd), p.isLeaving
	p.isLeaving = false
	p.mu.Unlock()
	isOpen := old != nil && !old.IsClosed()
	switch {
	case isOpen && !isLeaving:
		return old, nil
	case isOpen:
	case backoff > 0:
		return nil, dialErr
	case old != nil:
		old.releaseShare()
	}
	conn, err := p.opts.Dial(ctx)
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.isClosed:
		if err == nil {
			conn.closeAbruptly()
		}
		return nil, ErrClosed
	case isOpen && err != nil:
		return old, nil
	case isOpen:
		// The messages in flight on the old connection may still be confirmed.
		p.goroutines.Go(func() {
			_ = sleep.For(p.ctx, p.timeout)
			_ = old.Close(context.WithoutCancel(ctx))
		})
	case err != nil:
		err = fmt.Errorf("%w: %w", ErrNotConnected, err)
		if ctx.Err() != nil {
			return nil, err
		}
		return nil, p.startBackoff(err)
	}
	p.conn, p.isLeaving = conn, false
	p.goroutines.Go(func() { p.watchBlocked(conn) })
	return conn, nil
}

// startBackoff records a failure to connect, and starts the backoff. p.mu is held.
func (p *Publisher) startBackoff(err error) error {
	pause := sleep.Backoff{Initial: initialBackoff, Max: maxBackoff}.At(p.dialFailures)
	p.dialFailures++
	p.dialErr = err
	p.backoffEnd = time.Now().Add(pause/2 + mathrand.N(pause/2))
	return p.dialErr
}

// watchBlocked tracks whether the broker blocks conn, until conn or the publisher is closed.
func (p *Publisher) watchBlocked(conn *Conn) {
	for {
		state := conn.state.Load()
		p.updateBlocked()
		if state.changeSignal == nil {
			return
		}
		select {
		case <-state.changeSignal:
		case <-p.ctx.Done():
			return
		}
	}
}

func (p *Publisher) updateBlocked() {
	p.mu.Lock()
	b := p.conn.state.Load().blocking
	changed := p.isBlocked != b.Active
	p.isBlocked, p.blockReason = b.Active, b.Reason
	if changed {
		for _, l := range p.lanes {
			l.wake.Signal()
		}
	}
	p.mu.Unlock()
	if changed && p.opts.OnBlocked != nil {
		p.opts.OnBlocked(b.Reason, b.Active)
	}
}

// scheduleTimeoutCheck schedules a call of checkTimeouts, unless one is pending. p.mu is held.
func (p *Publisher) scheduleTimeoutCheck() {
	if !p.isCheckScheduled {
		p.isCheckScheduled = true
		time.AfterFunc(p.timeout/20, p.checkTimeouts)
	}
}

// checkTimeouts fails messages that have timed out, and reschedules itself while any lane is busy.
func (p *Publisher) checkTimeouts() {
	p.mu.Lock()
	now := time.Now()
	var results []publishResult
	isBusy := false
	if p.isBlocked && p.opts.OutlastsAlarms {
		p.suspendedAt = now
	}
	for _, l := range p.lanes {
		if now.Sub(p.suspendedAt) >= p.timeout {
			results = l.expire(results, now)
		}
		isBusy = isBusy || !l.isIdle() || len(l.links) > 1
	}
	p.isCheckScheduled = false
	if isBusy && !p.isClosed {
		p.scheduleTimeoutCheck()
	}
	p.mu.Unlock()
	reportResults(results)
}

// openChannelWithTimeout is openChannel with a timeout, for callers that wait. On a timeout it abandons the connection
// as unusable.
func (p *Publisher) openChannelWithTimeout(conn *Conn, mode channelMode) (*amqp091.Channel, error) {
	timer := time.AfterFunc(openTimeout, func() {
		conn.Avoid()
		conn.Abandon()
	})
	defer timer.Stop()
	return p.openChannel(conn, mode)
}

// channelMode prepares a new channel.
type channelMode func(*amqp091.Channel) error

func confirmMode(ch *amqp091.Channel) error { return ch.Confirm(false) }

// openChannel opens a channel. At the user's or the node's channel limit, the broker closes the connection, which fails
// all messages in flight. Extra channels only add speed, so each lane uses one channel from then on.
func (p *Publisher) openChannel(conn *Conn, mode channelMode) (*amqp091.Channel, error) {
	ch, err := conn.Channel()
	if err == nil {
		err = mode(ch)
	}
	if ReplyCode(err) == amqp091.NotAllowed {
		p.mu.Lock()
		p.maxChannels = 1
		p.mu.Unlock()
	}
	if err != nil {
		return nil, fmt.Errorf("%w: opening a channel at %s: %w", ErrNotConnected, conn.Address, FormatReply(err))
	}
	return ch, nil
}
