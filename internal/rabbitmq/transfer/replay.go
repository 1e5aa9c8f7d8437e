package transfer

import (
	"errors"
	"fmt"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
)

// Replay completes the options of a run that moves messages of a topic's
// dead-letter or parked queue back. Own is the caller's. Where they name no target, it is the work
// queue or, where the topic is sequenced over shards, the exchange that spreads
// messages over them, with the routing key that each message had. Unless
// keepCount is set, copies begin again: what counts a message's retries and its
// age is taken from them.
func Replay(m topology.Manifest, o Options, keepCount bool) Options {
	switch {
	case o.hasTarget():
	case m.Sequence != nil && m.Sequence.Exchange != "":
		o.Exchange = m.Sequence.Exchange
		o = ByOriginalKey(m.Headers, o)
	default:
		o.RoutingKey = m.WorkQueue.Name
	}
	o.Edit = func(of *amqp091.Delivery, made *amqp091.Publishing) {
		if origin := rmqtopology.OriginOf(amqp.PlainHeaders(of.Headers), m.Headers); origin.KeyKnown {
			origin.Record(made.Headers)
		}
		if !keepCount {
			startAgain(m, made, time.Now())
		}
	}
	return o
}

var errNoKey = errors.New("the message's headers do not record its routing key: set a target exchange and routing " +
	"key (--to-exchange with --routing-key), or a target queue (--to)")

// ByOriginalKey has each copy published with the routing key that dead-lettering
// has replaced. A message that does not say which that was fails.
func ByOriginalKey(h topology.Headers, o Options) Options {
	o.Route = func(d *amqp091.Delivery) string {
		return rmqtopology.OriginOf(amqp.PlainHeaders(d.Headers), h).RoutingKey
	}
	o.Check = func(d *amqp091.Delivery) error {
		if !rmqtopology.OriginOf(amqp.PlainHeaders(d.Headers), h).KeyKnown {
			return errNoKey
		}
		return nil
	}
	return o
}

// KeepHistory is an Edit after which a copy still says why, when and where its
// message was dead-lettered.
func KeepHistory(of *amqp091.Delivery, made *amqp091.Publishing) {
	if history := rmqtopology.History(of.Headers); history != nil {
		made.Headers[topology.HeaderMovedDeath] = history
	}
}

// startAgain takes what counts a message's retries and its age from a copy.
func startAgain(m topology.Manifest, made *amqp091.Publishing, now time.Time) {
	h := m.Headers
	for _, name := range h.Counts() {
		delete(made.Headers, name)
	}
	if _, seen := made.Headers[h.FirstSeen]; seen { // headers that fill a frame have no room for another one
		made.Headers[h.FirstSeen] = now.UnixMilli()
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
