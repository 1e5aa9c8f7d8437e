package rabbitmq

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

var _ consumer.Publisher = (*Publisher)(nil)

const (
	// checkTimeout bounds the wait for the answer to a probe.
	checkTimeout = 5 * time.Second
	// targetChannels is how many channels the copies for one queue take at most, for 1,000 that are unconfirmed. They are in
	// no order that could be kept: workers finish as they do, and a sequenced key has one copy on its way at a time.
	targetChannels = 5
)

// Publisher publishes copies on a connection that never consumes: a broker that
// blocks publishers must not hold up acknowledgements. Every target has
// channels of its own, so that a hold queue that does not confirm holds up no
// other. It implements consumer.Publisher.
type Publisher struct {
	broker *Broker
	out    *amqp.Publisher
}

// NewPublisher makes a publisher. It connects when it is first used.
func NewPublisher(b *Broker) *Publisher {
	dial := func(ctx context.Context) (*amqp.Conn, error) { return b.Dial(ctx, " (publisher)") }
	return &Publisher{broker: b, out: amqp.NewPublisher(amqp.Options{Dial: dial, PerKey: true, Channels: targetChannels, OnBlocked: b.cfg.OnBlocked})}
}

// Check implements consumer.Publisher. It fails only for a missing exchange or permission. A broker that blocks
// publishers, refuses a further connection or does not answer can still be consumed from, and copies are tried later.
func (p *Publisher) Check(ctx context.Context, targets []*topology.ManifestTarget) error {
	checked := make(map[string]bool)
	for _, target := range targets {
		if checked[target.Exchange] {
			continue
		}
		checked[target.Exchange] = true
		limited, cancel := context.WithTimeout(ctx, checkTimeout)
		err := p.out.Probe(limited, target.Exchange)
		cancel()
		switch {
		case errors.Is(err, amqp.ErrNoExchange), errors.Is(err, amqp.ErrForbidden):
			return p.broker.publishError(target, err)
		case err != nil:
			return nil //nolint:nilerr // subscribing reports what keeps the consumer from working too
		}
	}
	return nil
}

// Publish implements consumer.Publisher.
func (p *Publisher) Publish(c consumer.Copy, done func(error)) {
	p.publish(c.Target, copyOf(c), done)
}

func (p *Publisher) publish(target *topology.ManifestTarget, msg amqp091.Publishing, done func(error)) {
	p.out.Publish(target.Exchange, target.RoutingKey, msg, func(err error) {
		if err == nil {
			done(nil)
			return
		}
		var large *amqp.TooLargeError
		if errors.As(err, &large) {
			if msg := large.Message(); shorten(msg.Headers, p.broker.cfg.Headers.OfDeadLetter(), large.Size-large.Max) {
				p.publish(target, msg, done)
				return
			}
		}
		switch {
		case errors.Is(err, amqp.ErrUnsendable):
			err = fmt.Errorf("%w: %w", consumer.ErrUnpublishable, err)
		case errors.Is(err, amqp.ErrUnroutable), errors.Is(err, amqp.ErrNoExchange):
			err = fmt.Errorf("%w: %w", consumer.ErrNoQueue, err)
		}
		done(fmt.Errorf("publishing to queue %q through exchange %q with routing key %q: %w", target.Name, target.Exchange, target.RoutingKey, err))
	})
}

// shorten takes so many bytes away from the error that a copy carries. It
// returns false where the error has not so many.
func shorten(headers amqp091.Table, names topology.Headers, over int) bool {
	for _, name := range []string{names.Error, names.ErrorType} {
		text, _ := headers[name].(string)
		cut := min(over, len(text))
		if cut > 0 {
			headers[name] = strings.ToValidUTF8(text[:len(text)-cut], "")
		}
		over -= cut
	}
	return over <= 0
}

// Blocked implements consumer.Publisher.
func (p *Publisher) Blocked() (reason string, blocked bool) { return p.out.Blocked() }

// Close implements consumer.Publisher.
func (p *Publisher) Close(ctx context.Context) error { return p.out.Close(ctx) }
