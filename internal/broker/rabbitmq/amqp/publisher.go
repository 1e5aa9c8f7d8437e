package amqp

import (
	"context"
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"sync"
	"time"

	"github.com/rabbitmq/amqp091-go"
)

const (
	// DefaultWindow is how many messages may be unconfirmed on a channel. A broker stops reading a connection one of
	// whose channels has used up its credit, which is 400 messages at first and is topped up after every 200: so 200
	// are always left. Within that limit, a queue without a leader blocks only its own channels (measured on 3.10 and
	// 4.3; with 256 it can block the connection).
	DefaultWindow = 200
	// confirmTimeout is how long a confirm may take, and how long a message waits to be written while nothing of its lane
	// is confirmed.
	confirmTimeout = 10 * time.Second
	// promptPart defines a prompt confirm: it arrives within 1/promptPart of the timeout. If a whole window is
	// confirmed promptly, several windows fit into the timeout.
	promptPart = 10
	// slowest is the lowest assumed network speed, in bytes a second. It extends the timeout of a large message and of
	// the messages behind it.
	slowest = 100 << 10
	// restFirst and restMax bound the backoff after a failed attempt to connect. It doubles, and jitter shortens it to
	// half at most, so that publishers do not come back to a broker all at once.
	restFirst = 100 * time.Millisecond
	restMax   = 5 * time.Second
	// openTimeout bounds the opening of a channel.
	openTimeout = 5 * time.Second
)

// Options say how a [Publisher] publishes.
type Options struct {
	// Dial opens the publisher's connection, which must not consume: a broker that blocks publishers blocks everything on
	// their connections.
	Dial func(ctx context.Context) (*Conn, error)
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
}

// Publisher publishes messages, mandatory and persistent, and reports the result of each. Many can be in flight at
// once. It connects when it is first used, and again after the connection was lost.
type Publisher struct {
	opts    Options
	timeout time.Duration // confirmTimeout, except in tests
	ctx     context.Context
	cancel  context.CancelFunc // called by Close
	running sync.WaitGroup

	dialing sync.Mutex // one lane connects, the others wait for it

	mu       sync.Mutex
	closed   bool
	lanes    map[[2]string]*lane
	channels int    // limit per lane: Options.Channels, or 1 after hitting the broker's channel limit
	conn     *Conn  // nil before the first message; it may have been lost
	blocked  bool   // the broker takes no messages on conn
	reason   string // the broker's reason for blocking
	failures int    // consecutive failures to connect
	failed   error  // the last of them
	restEnds time.Time
	watching bool // a call of watch is due
}

// NewPublisher makes a publisher.
func NewPublisher(o Options) *Publisher {
	if o.Window <= 0 {
		o.Window = DefaultWindow
	}
	p := &Publisher{opts: o, timeout: confirmTimeout, channels: max(1, o.Channels), lanes: make(map[[2]string]*lane)}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p
}

// Publish publishes a message and calls done once, on another goroutine: with nil when the broker confirmed it and a
// queue took it. It never blocks. The body and headers of msg must not change until then. done must return quickly,
// since the messages of the same lane wait for it, and may be called concurrently.
func (p *Publisher) Publish(exchange, key string, msg amqp091.Publishing, done func(error)) {
	name := [2]string{exchange}
	if p.opts.PerKey {
		name[1] = key
	}
	p.publish(name, exchange, key, msg, done)
}

// PublishAnyKey is Publish for routing keys that are not known in advance. They share their channels even with PerKey.
func (p *Publisher) PublishAnyKey(exchange, key string, msg amqp091.Publishing, done func(error)) {
	p.publish([2]string{exchange}, exchange, key, msg, done)
}

func (p *Publisher) publish(name [2]string, exchange, key string, msg amqp091.Publishing, done func(error)) {
	msg.DeliveryMode = amqp091.Persistent
	size, err := headerSize(exchange, key, &msg)
	if err != nil {
		go done(fmt.Errorf("%w: %w", ErrUnsendable, err))
		return
	}
	o := &outgoing{key: key, msg: msg, size: size, done: done, since: time.Now()}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		go done(ErrClosed)
		return
	}
	l := p.lanes[name]
	if l == nil {
		l = newLane(p, exchange)
		p.lanes[name] = l
		p.running.Add(1)
		go l.run()
	}
	l.queue.push(o)
	l.wake.Signal()
	p.watchSoon()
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
	return p.reason, p.blocked
}

// Probe checks that messages can be published to an exchange, as far as possible without delivering one. It publishes
// an empty message with an unbound routing key, which the broker returns or refuses. If a binding matches every key
// after all, the message expires at once.
func (p *Publisher) Probe(ctx context.Context, exchange string) error {
	return p.probe(ctx, exchange, amqp091.Publishing{Expiration: "0"})
}

// ProbeAny is Probe for an exchange that may route every key to a queue. The message has a user id that is not the
// connection's. The broker refuses it, and logs that, after checking the exchange and the permission but before
// routing. If the user has the tag impersonator, the broker accepts the id and routes the message, which expires at
// once.
func (p *Publisher) ProbeAny(ctx context.Context, exchange string) error {
	err := p.probe(ctx, exchange, amqp091.Publishing{Expiration: "0", UserId: "redeliver-probe"})
	if ReplyCode(err) == amqp091.PreconditionFailed {
		return nil
	}
	return err
}

func (p *Publisher) probe(ctx context.Context, exchange string, msg amqp091.Publishing) error {
	conn, err := p.connection(ctx)
	if err != nil {
		return err
	}
	if conn.blocked() {
		return fmt.Errorf("%w: an alarm blocks publishers", ErrUnconfirmed)
	}
	ch, err := p.openChannelInTime(conn)
	if err != nil {
		return err
	}
	closes := ch.NotifyClose(make(chan *amqp091.Error, 1))
	defer func() {
		go ch.Close() // a broker that blocks publishers answers only after it unblocks them
	}()
	confirm, err := ch.PublishWithDeferredConfirm(exchange, "redeliver-probe-"+rand.Text(), true, false, msg)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotConnected, Said(err))
	}
	acked, err := confirm.WaitContext(ctx)
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", ErrUnconfirmed, err)
	case acked:
		return nil
	case ch.IsClosed():
		return closeReason(<-closes)
	default:
		return ErrNacked
	}
}

// Close fails unconfirmed messages with ErrClosed, and closes the channels and the connection. It returns at the latest
// when ctx ends.
func (p *Publisher) Close(ctx context.Context) error {
	p.cancel()
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		return nil
	}
	p.closed = true
	var left []finished
	for _, l := range p.lanes {
		left = l.giveUp(left, ErrClosed)
		l.wake.Broadcast()
	}
	conn, blocked := p.conn, p.blocked
	p.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, CloseTimeout)
	defer cancel()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if tell(left); !blocked { // on a shared connection, the channels close when the alarm ends
			p.running.Wait()
		}
	}()
	var err error
	switch {
	case conn == nil:
	case blocked: // the broker would not answer connection.close
		conn.drop()
	default:
		err = conn.Close(ctx)
	}
	select {
	case <-ended:
	case <-ctx.Done():
	}
	return err
}

// connection returns the connection, dialling if there is none. For a while after a failed attempt it returns that
// attempt's error.
func (p *Publisher) connection(ctx context.Context) (*Conn, error) {
	p.dialing.Lock()
	defer p.dialing.Unlock()
	p.mu.Lock()
	conn, failed, rest := p.conn, p.failed, time.Until(p.restEnds)
	p.mu.Unlock()
	switch {
	case conn != nil && !conn.IsClosed():
		return conn, nil
	case rest > 0:
		return nil, failed
	case conn != nil:
		conn.leave()
	}
	conn, err := p.opts.Dial(ctx)
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.closed:
		if err == nil {
			conn.drop()
		}
		return nil, ErrClosed
	case err != nil:
		err = fmt.Errorf("%w: %w", ErrNotConnected, err)
		if ctx.Err() != nil {
			return nil, err
		}
		return nil, p.rest(err)
	}
	p.conn = conn
	p.running.Go(func() { p.listen(conn) })
	return conn, nil
}

// rest records a failure to connect, and starts the backoff. p.mu is held.
func (p *Publisher) rest(err error) error {
	pause := restMax
	if p.failures < 6 {
		pause = min(restMax, restFirst<<p.failures)
	}
	p.failures++
	p.failed = err
	p.restEnds = time.Now().Add(pause/2 + mathrand.N(pause/2))
	return p.failed
}

// listen tracks whether the broker blocks conn, until conn or the publisher is closed.
func (p *Publisher) listen(conn *Conn) {
	for {
		state := conn.state.Load()
		if p.updateBlocked(); state.outdated == nil {
			return
		}
		select {
		case <-state.outdated:
		case <-p.ctx.Done():
			return
		}
	}
}

func (p *Publisher) updateBlocked() {
	p.mu.Lock()
	b := p.conn.state.Load().blocking
	changed := p.blocked != b.Active
	p.blocked, p.reason = b.Active, b.Reason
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

// watchSoon schedules a call of watch, unless one is pending. p.mu is held.
func (p *Publisher) watchSoon() {
	if !p.watching {
		p.watching = true
		time.AfterFunc(p.timeout/20, p.watch)
	}
}

// watch fails messages that have timed out, and reschedules itself while any lane is busy.
func (p *Publisher) watch() {
	p.mu.Lock()
	now := time.Now()
	var late []finished
	busy := false
	for _, l := range p.lanes {
		late = l.expire(late, now)
		busy = busy || !l.idle() || len(l.links) > 1
	}
	p.watching = false
	if busy && !p.closed {
		p.watchSoon()
	}
	p.mu.Unlock()
	tell(late)
}

// openChannelInTime is openChannel with a timeout, for callers that wait. On a timeout it abandons the connection as
// unusable.
func (p *Publisher) openChannelInTime(conn *Conn) (*amqp091.Channel, error) {
	timer := time.AfterFunc(openTimeout, conn.Abandon)
	defer timer.Stop()
	return p.openChannel(conn)
}

// openChannel opens a channel in confirm mode. At the user's or the node's channel limit, the broker closes the
// connection, which fails all messages in flight. Extra channels only add speed, so each lane uses one channel from
// then on.
func (p *Publisher) openChannel(conn *Conn) (*amqp091.Channel, error) {
	ch, err := conn.Channel()
	if err == nil {
		err = ch.Confirm(false)
	}
	if ReplyCode(err) == amqp091.NotAllowed {
		p.mu.Lock()
		p.channels = 1
		p.mu.Unlock()
	}
	if err != nil {
		return nil, fmt.Errorf("%w: opening a channel at %s: %w", ErrNotConnected, conn.Address, Said(err))
	}
	return ch, nil
}
