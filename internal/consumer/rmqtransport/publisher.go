package rmqtransport

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

var _ consumer.Publisher = (*Publisher)(nil)

const (
	// checkTimeout bounds the wait for the answer to a probe, a test publish to an exchange.
	checkTimeout = 5 * time.Second
	// targetChannels limits the channels for one target queue, which allows 1,000 unconfirmed copies (republished
	// messages). Reordering across channels is harmless: workers finish in any order, and a topic that keeps messages
	// in order by key has one copy per key in flight at a time.
	targetChannels = 5
)

// Publisher publishes copies on a connection that never consumes: a broker that
// blocks publishers must not hold up acknowledgements. Every target has
// channels of its own, so that a hold queue that does not confirm holds up no
// other. It implements consumer.Publisher.
type Publisher struct {
	broker *Broker
	out    *amqp.Publisher
	// rejectForbidden says that the broker has refused a copy in place of a reject since the last Check.
	rejectForbidden atomic.Bool
	warnOfForbidden sync.Once
	// fallbackRefusedAt is when the broker last refused a copy by Config.RejectFallback, in nanoseconds since 1970.
	fallbackRefusedAt atomic.Int64
	warnOfFallback    sync.Once
	// parkRefusedAt is when the broker last refused a publish to Config.OptionalParkedQueue, in nanoseconds since 1970.
	parkRefusedAt       atomic.Int64
	warnOfParkForbidden sync.Once
}

// NewPublisher makes a publisher. It connects when it is first used.
func NewPublisher(b *Broker) *Publisher {
	return &Publisher{broker: b, out: amqp.NewPublisher(amqp.Options{
		Dial: b.publisherDial(), BlamesNode: b.blamesNode, PerKey: true, Channels: targetChannels, OnBlocked: b.cfg.OnBlocked,
	})}
}

// Check implements consumer.Publisher. It fails only for a missing exchange or permission. A broker that blocks
// publishers, refuses a further connection or does not answer can still be consumed from, and copies are tried later.
func (p *Publisher) Check(ctx context.Context, targets []*topology.ManifestTarget) error {
	p.rejectForbidden.Store(false)
	checkedExchanges := make(map[string]bool)
	for _, target := range targets {
		// Do not probe the dead-letter route: the consumer works without permission for it, and its exchange may route
		// a probe back to the work queue.
		if checkedExchanges[target.Exchange] || target.Name == p.broker.cfg.RejectQueue {
			continue
		}
		checkedExchanges[target.Exchange] = true
		probeCtx, cancel := context.WithTimeout(ctx, checkTimeout)
		err := p.out.Probe(probeCtx, target.Exchange)
		cancel()
		switch {
		case errors.Is(err, amqp.ErrForbidden) && target.Name == p.broker.cfg.OptionalParkedQueue:
			p.pauseParking(target, err)
			delete(checkedExchanges, target.Exchange) // another target may need it
		case errors.Is(err, amqp.ErrNoExchange), errors.Is(err, amqp.ErrForbidden):
			return p.broker.publishError(target, err)
		case errors.Is(err, redeliver.ErrCredentials):
			p.broker.cfg.Log.Warn("the connection for copies failed; it is opened again when needed", "error", err)
			return nil
		case err != nil:
			return nil //nolint:nilerr // subscribing reports any error that also affects consuming
		}
	}
	return nil
}

// Publish implements consumer.Publisher.
func (p *Publisher) Publish(c consumer.Copy, done func(error)) {
	switch c.Target.Name {
	case p.broker.cfg.RejectQueue:
		p.publishAsReject(c, done)
	case p.broker.cfg.OptionalParkedQueue:
		p.park(c, done)
	default:
		p.publish(p.out.Publish, c.Target, copyOf(c), done)
	}
}

type sendFunc func(exchange, key string, msg amqp091.Publishing, done func(error))

func (p *Publisher) publish(send sendFunc, target *topology.ManifestTarget, msg amqp091.Publishing, done func(error)) {
	send(target.Exchange, target.RoutingKey, msg, func(err error) {
		if err == nil {
			done(nil)
			return
		}
		if sizeErr, ok := errors.AsType[*amqp.TooLargeError](err); ok {
			msg := sizeErr.Message()
			if truncateErrors(msg.Headers, p.broker.cfg.Headers.OfDeadLetter(), sizeErr.Size-sizeErr.Max) {
				p.publish(send, target, msg, done)
				return
			}
		}
		switch {
		case errors.Is(err, amqp.ErrUnsendable):
			err = fmt.Errorf("%w: %w", consumer.ErrUnpublishable, err)
		case errors.Is(err, amqp.ErrUnroutable), errors.Is(err, amqp.ErrNoExchange):
			err = fmt.Errorf("%w: %w", consumer.ErrNoQueue, err)
		case errors.Is(err, amqp.ErrNacked):
			err = fmt.Errorf("%w: %w", redeliver.ErrRefused, err)
		}
		done(fmt.Errorf("publishing to queue %q through exchange %q with routing key %q: %w", target.Name, target.Exchange, target.RoutingKey, err))
	})
}

// truncateErrors cuts the given number of bytes from a copy's error headers. It returns false if they are too short for
// that.
func truncateErrors(headers amqp091.Table, names topology.Headers, excess int) bool {
	for _, name := range []string{names.Error, names.ErrorType} {
		text, _ := headers[name].(string)
		cut := min(excess, len(text))
		if cut > 0 {
			headers[name] = topology.Shorten(text, len(text)-cut)
		}
		excess -= cut
	}
	return excess <= 0
}

// Blocked implements consumer.Publisher.
func (p *Publisher) Blocked() (reason string, blocked bool) { return p.out.Blocked() }

// Close implements consumer.Publisher.
func (p *Publisher) Close(ctx context.Context) error { return p.out.Close(ctx) }
