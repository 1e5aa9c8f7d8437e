package publisher

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/idtrail"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	defaultRetryTimeout = 30 * time.Second
	closeTimeout        = 5 * time.Second
)

// Transport sends messages to one broker, and reconnects when it needs to.
type Transport interface {
	// Send starts one attempt and does not block. It calls done once, within a bounded time: with nil if the broker has the
	// message, and with a [TemporaryError] if another attempt may succeed. The error matches redeliver.ErrUnconfirmed if
	// the broker may have the message. Send must not modify msg.
	Send(msg *redeliver.Message, route topology.Destination, done func(error))
	// Close disconnects before ctx is done.
	Close(ctx context.Context) error
}

// TemporaryError marks a failure after which a message is sent again.
type TemporaryError struct{ Err error }

// Error implements error.
func (e TemporaryError) Error() string { return e.Err.Error() }

// Unwrap returns the failure.
func (e TemporaryError) Unwrap() error { return e.Err }

// Publisher implements redeliver.Publisher.
type Publisher struct {
	manifest  topology.Manifest
	digest    string
	cfg       redeliver.PublisherConfig
	transport Transport
	broker    topology.Broker
	now       func() time.Time
	// destination is empty for a topic.
	destination redeliver.Destination
	// memory counts the bytes that the transport has.
	memory *semaphore.Weighted
	// confirmed counts the confirmations.
	confirmed atomic.Uint64
	// historyHeaders lists the headers that a new message must not inherit from a received message.
	historyHeaders []string
	// failure is nil unless the last attempt failed.
	failure atomic.Pointer[failure]
	// shedWarnedAt is the time of the last [Publisher.warnOfShed], in seconds since 1970.
	shedWarnedAt atomic.Int64
	meter        meter

	mu     sync.Mutex
	closed bool
	calls  sync.WaitGroup
}

var _ redeliver.Publisher = (*Publisher)(nil)

// New makes a publisher for a validated manifest. now is the clock for timestamps.
func New(m topology.Manifest, cfg redeliver.PublisherConfig, transport Transport, now func() time.Time) *Publisher {
	broker, err := brokers.All.Find(m.Broker)
	if err != nil {
		panic(err) // validation refuses unknown brokers
	}
	cfg.RetryTimeout = cmp.Or(cfg.RetryTimeout, defaultRetryTimeout)
	cfg.Logger = cmp.Or(cfg.Logger, slog.Default())
	h := m.Headers.OfDeadLetter()
	p := &Publisher{
		manifest: m, digest: m.PolicyDigest(), cfg: cfg, transport: transport, broker: broker, now: now,
		memory: semaphore.NewWeighted(maxUnconfirmedBytes),
		historyHeaders: append(h.ResetOnReplay(),
			h.FirstSeen, h.Error, h.ErrorType, h.FirstFailedAt, h.LastFailedAt, h.OriginalExchange, h.OriginalRoutingKey, h.OriginalQueue,
			topology.HeaderOriginalExchange, topology.HeaderOriginalRoutingKey, topology.HeaderOriginalPriority, topology.HeaderFailedIn,
			topology.HeaderOrderingKey, topology.HeaderMessageID, topology.HeaderReplays, topology.HeaderEdited,
			topology.HeaderFields, topology.HeaderTimestamp, topology.HeaderReplayMark, idtrail.Header,
		),
	}
	p.startMetrics()
	return p
}

// Publish implements redeliver.Publisher.
func (p *Publisher) Publish(ctx context.Context, msgs ...redeliver.Outgoing) error {
	return p.publish(ctx, p.beginCall(), msgs)
}

// publish runs one call of Publish. isOpen is the result of [Publisher.beginCall].
func (p *Publisher) publish(ctx context.Context, isOpen bool, msgs []redeliver.Outgoing) (err error) {
	end := p.meter.beginCall(ctx, len(msgs))
	defer func() { end(err) }()

	c := newCall(p, msgs)
	if !isOpen {
		return c.report(redeliver.ErrPublisherClosed)
	}
	defer p.calls.Done()
	return c.report(c.run(ctx))
}

// beginCall registers a call that Close must wait for. It returns false if the publisher is closed.
func (p *Publisher) beginCall() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.closed {
		p.calls.Add(1)
	}
	return !p.closed
}

// Close implements redeliver.Publisher.
func (p *Publisher) Close() error {
	p.meter.close()
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.calls.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if err := p.transport.Close(ctx); err != nil {
		return fmt.Errorf("closing the publisher of topic %q: %w", p.manifest.Topic, err)
	}
	return nil
}

// prepare builds and routes an entry's message.
func (p *Publisher) prepare(ctx context.Context, e *entry) (err error) {
	out, isSequenced := e.outgoing, p.manifest.Sequence != nil
	delay := max(0, out.Delay)
	// Use the time at which the message is due as its timestamp. Otherwise the delay would count toward give_up_after,
	// the age at which consumers stop retrying a message.
	dueAt := p.now().Add(delay)
	// The body is copied because the transport may still send it after a cancelled call has returned.
	e.msg = &redeliver.Message{
		Topic: p.manifest.Topic, ID: e.id, Body: bytes.Clone(out.Body), Timestamp: dueAt,
		Headers: p.headersOf(out),
		Type:    out.Type, ContentType: out.ContentType, ContentEncoding: out.ContentEncoding,
		CorrelationID: out.CorrelationID, ReplyTo: out.ReplyTo, Priority: out.Priority,
	}
	for name, value := range e.msg.Headers {
		if e.msg.Headers[name], err = p.headerValue(value); err != nil {
			return fmt.Errorf("%w: header %q: %w", redeliver.ErrInvalidMessage, name, err)
		}
	}
	if p.cfg.Telemetry != nil {
		e.endSpan = p.cfg.Telemetry.BeginPublish(ctx, p.manifest.Broker, e.msg)
	}
	switch {
	case p.manifest.IsDestination && p.broker.TakesAnyKey:
	case p.manifest.IsDestination && !isSequenced && out.OrderingKey != "":
		return fmt.Errorf("%w: the destination does not keep order; leave OrderingKey empty", redeliver.ErrInvalidMessage)
	case isSequenced && out.OrderingKey == "":
		return fmt.Errorf("%w: the topic is sequenced; set OrderingKey", redeliver.ErrInvalidMessage)
	case !isSequenced && out.OrderingKey != "":
		return fmt.Errorf("%w: the topic does not keep order; leave OrderingKey empty, or make the topic sequenced (on SQS, FIFO)", redeliver.ErrInvalidMessage)
	case isSequenced && delay > 0:
		return fmt.Errorf("%w of %s: it is sequenced, and later messages would overtake this one; leave Delay at 0", redeliver.ErrUnsupportedDelay, delay)
	}
	e.route, err = p.broker.Route(&p.manifest, topology.Publishing{
		ID: e.id, Generated: out.ID == "", Exchange: out.Exchange, RoutingKey: out.RoutingKey, OrderingKey: out.OrderingKey,
		MessageGroup: out.MessageGroup, Delay: delay, Due: dueAt, Body: e.msg.Body, Headers: e.msg.Headers,
		Type: out.Type,
	})
	p.carriedFields(e).Record(e.msg.Headers)
	p.addContentHeaders(e)
	if out.OrderingKey != "" {
		e.msg.Priority = 0 // it is among the carried fields
	}
	return err
}
