package rmqtransfer

import (
	"errors"
	"fmt"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Resolve returns the options that move the queue's messages to a target, without a selection or a guard.
func (q Queue) Resolve(to transfer.Target) Options {
	o := Options{Dial: q.cfg.Dial, Source: q.source.Name, Exchange: to.Exchange, RoutingKey: to.RoutingKey, Edit: keepHistory}
	switch sequence := q.m.Sequence; {
	case to.Queue != "":
		o.Exchange, o.RoutingKey = "", to.Queue
	case o.Exchange != "" && o.RoutingKey == "" && !q.cfg.EmptyKey:
		o = byOriginalKey(q.m.Headers, o)
	case o.hasTarget(), !to.Replay:
	case sequence != nil && sequence.Exchange != "":
		o.Exchange = sequence.Exchange
		o = byOriginalKey(q.m.Headers, o)
	default:
		o.RoutingKey = q.m.WorkQueue.Name
	}
	if to.Replay {
		o.Edit = replayEdit(q.m, to.KeepCount)
	}
	if check := o.Check; to.Replay && !to.AcceptLoss {
		o.Check = func(d *amqp091.Delivery) error {
			switch {
			case topology.HasSymfonyStamp(d.Body):
				return topology.ErrSymfonyStamp
			case check != nil:
				return check(d)
			default:
				return nil
			}
		}
	}
	return o
}

// replayEdit records a copy's original route and counts the replay. It resets the retry count and age unless keepCount
// is set.
func replayEdit(m topology.Manifest, keepCount bool) func(*amqp091.Delivery, *amqp091.Publishing) {
	return func(of *amqp091.Delivery, made *amqp091.Publishing) {
		if origin := rmqtopology.OriginOf(amqp.PlainHeaders(of.Headers), of.Body, m.Headers); origin.KeyKnown {
			origin.Record(made.Headers)
		}
		delete(made.Headers, topology.HeaderSymfonyFailed)
		made.Headers[topology.HeaderReplays] = topology.Replays(of.Headers[topology.HeaderReplays]) + 1
		if !keepCount {
			resetRetries(m, made, time.Now())
		}
	}
}

var errNoKey = errors.New("the message's headers do not record its routing key: set a target exchange and routing " +
	"key (--to-exchange with --routing-key), or a target queue (--to)")

// byOriginalKey publishes each copy with the routing key that it had before it was dead-lettered. A message that does
// not record that key fails.
func byOriginalKey(h topology.Headers, o Options) Options {
	o.Route = func(d *amqp091.Delivery) string {
		return rmqtopology.OriginOf(amqp.PlainHeaders(d.Headers), d.Body, h).RoutingKey
	}
	o.Check = func(d *amqp091.Delivery) error {
		if !rmqtopology.OriginOf(amqp.PlainHeaders(d.Headers), d.Body, h).KeyKnown {
			return errNoKey
		}
		return nil
	}
	return o
}

// keepHistory is an Edit that keeps why, when and where a message was dead-lettered.
func keepHistory(of *amqp091.Delivery, made *amqp091.Publishing) {
	if history := rmqtopology.History(of.Headers); history != nil {
		made.Headers[topology.HeaderMovedDeath] = history
	}
}

// resetRetries takes what counts a message's retries and its age from a copy.
func resetRetries(m topology.Manifest, made *amqp091.Publishing, now time.Time) {
	h := m.Headers
	for _, name := range h.Counts() {
		delete(made.Headers, name)
	}
	if _, seen := made.Headers[h.FirstSeen]; seen { // headers that fill a frame have no room for another one
		made.Headers[h.FirstSeen] = now.UnixMilli()
	}
	if _, isJob := made.Headers[rmqtopology.HeaderQueueyAttempt]; isJob {
		if body, ok := rmqtopology.RestartQueueyJob(made.MessageId, made.Body); ok {
			made.Body, made.Headers[rmqtopology.HeaderQueueyAttempt] = body, int32(1)
		}
	}
	if m.Retry.GiveUpAfter > 0 {
		made.Timestamp = now
	}
}

// Advise says what to do about the error of a replay.
func Advise(err error) error {
	switch {
	case errors.Is(err, amqp.ErrForbidden):
		return fmt.Errorf("%w; grant the user write permission on that exchange (\"amq.default\" is the name of the default one), or replay as "+
			"another user (the provider function build_permissions returns the patterns for the operator role)", err)
	case errors.Is(err, amqp.ErrNoExchange), errors.Is(err, amqp.ErrUnroutable):
		return fmt.Errorf("%w; check the name of the target, or apply the Terraform configuration that creates it", err)
	default:
		return err
	}
}
