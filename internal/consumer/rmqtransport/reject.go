package rmqtransport

import (
	"errors"
	"fmt"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// fallbackPause is how long the fallback route is left out after the broker has refused it. Each refusal closes a
// channel.
const fallbackPause = time.Minute

// publishAsReject publishes a copy by the route that a reject would take.
func (p *Publisher) publishAsReject(c consumer.Copy, done func(error)) {
	cfg, target := &p.broker.cfg, *c.Target
	if cfg.RejectKeepsKey {
		target.RoutingKey = c.Message.RoutingKey
	}
	// Publish no copy if the message has a CC header: the broker also routes a reject by those keys, and a copy does
	// not have them.
	hasCC := cfg.RejectKeepsKey && c.Message.Headers[topology.HeaderCC] != nil
	// While an alarm blocks publishing, reject a dead letter instead of waiting to copy it. The alarm ends only if
	// consumers keep draining their queues.
	_, blocked := p.out.Blocked()
	if p.rejectForbidden.Load() || hasCC || blocked && cfg.LoopQueue == "" {
		go done(consumer.ErrNoRejectCopy)
		return
	}

	msg := copyOf(c)
	p.publish(p.out.PublishAnyKey, &target, msg, func(err error) {
		switch {
		case errors.Is(err, amqp.ErrForbidden):
			p.rejectForbidden.Store(true)
			p.warnOfForbidden.Do(func() {
				cfg.Log.Warn("the consumer may not publish by the dead-letter route, so it cannot record a message's error "+
					"or confirm that the message arrives; grant write permission with the role confirming_consumer, and "+
					"restart the consumer", "queue", target.Name, "error", err)
			})
			done(consumer.ErrNoRejectCopy)
		case errors.Is(err, consumer.ErrNoQueue):
			p.publishByFallback(&target, msg, err, done)
		default:
			done(err)
		}
	})
}

// publishByFallback continues with a copy that reached no queue by the route of a reject. That happens to a message
// that an operator has moved back, because its routing key is then the work queue's name. Every error matches
// consumer.ErrNoQueue, so that the message is not rejected into the broken route.
func (p *Publisher) publishByFallback(
	broken *topology.ManifestTarget, msg amqp091.Publishing, brokenErr error, done func(error),
) {
	cfg := &p.broker.cfg
	fallback := cfg.RejectFallback
	cause := brokenErr
	if errors.Is(brokenErr, amqp.ErrUnroutable) && broken.Exchange != "" && (cfg.RejectKeepsKey || fallback != nil) {
		cause = unboundError{broken}
	}

	isRefused := time.Since(time.Unix(0, p.fallbackRefusedAt.Load())) < fallbackPause
	if fallback == nil || isRefused {
		done(cause)
		return
	}

	p.publish(p.out.Publish, fallback, msg, func(err error) {
		switch {
		case err == nil:
			p.warnOfFallback.Do(func() {
				cfg.Log.Warn("a dead letter had no route, so the consumer sent it straight to the dead-letter queue; "+
					"the broker drops such a message if it dead-letters it itself", "queue", fallback.Name, "error", cause)
			})
			done(nil)
		case errors.Is(err, amqp.ErrForbidden):
			p.fallbackRefusedAt.Store(time.Now().UnixNano())
			done(cause)
		case errors.Is(err, consumer.ErrNoQueue): // the queue is missing, and not only its binding
			done(err)
		default:
			done(fmt.Errorf("%w; %s", cause, err.Error()))
		}
	})
}

// unboundError says that a route's exchange has returned a copy. It matches consumer.ErrNoQueue.
type unboundError struct{ route *topology.ManifestTarget }

func (e unboundError) Error() string {
	return fmt.Sprintf("exchange %q has no binding for the routing key %q; bind queue %q to it with that key",
		e.route.Exchange, e.route.RoutingKey, e.route.Name)
}

func (unboundError) Unwrap() error { return consumer.ErrNoQueue }
