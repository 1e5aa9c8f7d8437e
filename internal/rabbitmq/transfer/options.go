package transfer

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/rabbitmq/amqp091-go"
	"golang.org/x/time/rate"

	"github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
	"github.com/redeliver/terraform-provider-redeliver/internal/transfer"
)

// DefaultPrefetch is how many messages are on their way at a time.
const DefaultPrefetch = 256

// Options say what is moved where.
type Options struct {
	// Dial opens a connection to the broker; purpose becomes part of its name. Two are opened, one that consumes and one
	// that publishes: (*amqp.Broker).Dial.
	//
	// Required.
	Dial func(ctx context.Context, purpose string) (*amqp.Conn, error)

	// Source is the queue that messages are taken from.
	//
	// Required.
	Source string

	// RouteChecked tells [Guarded] that a message published by the work queue's name is dead-lettered correctly.
	RouteChecked bool

	// guard is set by Guarded.
	guard *guard

	// Exchange and RoutingKey are what the copies are published with. With an empty exchange, the default one, the routing
	// key is the name of a queue.
	Exchange, RoutingKey string

	// Route, where it is set, says the routing key of each copy instead of RoutingKey.
	Route func(*amqp091.Delivery) string

	// Check, where it is set, says why a message cannot be moved: it fails and stays, in a dry run too.
	Check func(*amqp091.Delivery) error

	// Limit is how many messages are moved at most.
	//
	// Defaults to 0: as many as there are.
	Limit int

	// Follow keeps the run going until its context ends, as the queue's consumer of highest priority. Messages that
	// other consumers requeue are then moved instead of redelivered.
	Follow bool

	// Own, where it is set, says which messages are the topic's: see [Own]. The others stay, and no other function sees them.
	Own func(*amqp091.Delivery) bool

	// Filter, where it is set, says which messages are moved. The others stay.
	Filter func(*amqp091.Delivery) bool

	// Discard acknowledges the messages and publishes none.
	Discard bool

	// Each, where it is set, is told of every message that is to be moved, in a dry run too.
	Each func(*amqp091.Delivery)

	// Edit, where it is set, changes a copy before it is published: a copy has the message's body and properties, and a
	// header table of its own without what belongs to the old delivery (see amqp.Copy).
	Edit func(of *amqp091.Delivery, made *amqp091.Publishing)

	// DryRun looks at the messages and copies none. Moved is then how many would be. Where the target takes nothing, as far
	// as that can be told, they are Failed, and the run's error says why. Without a target it only looks.
	DryRun bool

	// Target, where it is set, is the queue that the copies get to, and Capacity how many messages it may hold. It is counted a
	// few times in a second, and the run ends with [ErrFull] when it holds so many.
	Target   string
	Capacity int64

	// Bytes is how many bytes of messages are published at most, or twice as many if it is one message. With the next one the
	// run ends with [ErrFull].
	//
	// Defaults to 0: no limit.
	Bytes int64

	// Rate is how many messages are published in a second at most.
	//
	// Defaults to 0: no limit.
	Rate float64

	// Prefetch is how many messages are on their way at a time.
	//
	// Defaults to DefaultPrefetch, or to what Rate publishes in some seconds.
	Prefetch int

	// Progress, where it is set, is told a few times in a second how far the run is. The run waits for it.
	Progress func(transfer.Report)
}

// Own says which messages of a dead-letter or parked queue are a topic's: topics can share those.
func Own(m topology.Manifest) func(*amqp091.Delivery) bool {
	return func(d *amqp091.Delivery) bool {
		return m.Owns(rmqtopology.OriginOf(amqp.PlainHeaders(d.Headers), m.Headers).Queue)
	}
}

func (o Options) hasTarget() bool { return o.Exchange != "" || o.RoutingKey != "" || o.Route != nil }

// pace allows Rate. It makes up for a tenth of a second in which nothing was published, because timers are late by more
// than the pauses of a high rate.
func (o Options) pace() *rate.Limiter {
	burst := max(1, int(o.Rate/10))
	pace := rate.NewLimiter(rate.Limit(o.Rate), burst)
	pace.AllowN(time.Now(), burst) // a run does not begin with a burst
	return pace
}

// rateHorizon is how many seconds of work are taken from a queue in advance
// where there is a rate.
const rateHorizon = 5

// slowest is the lowest rate: a message a day.
const slowest = 1.0 / (24 * 60 * 60)

// withDefaults fills in what is not set, and refuses what contradicts itself.
func (o Options) withDefaults() (Options, error) {
	switch {
	case o.Source == "":
		return o, errors.New("no source queue is set")
	case !o.hasTarget() && !o.DryRun && !o.Discard:
		return o, errors.New("no target exchange or queue is set")
	case max(len(o.Exchange), len(o.RoutingKey)) > rmqtopology.MaxNameBytes:
		return o, fmt.Errorf("the target's name or routing key is longer than the %d bytes that AMQP allows", rmqtopology.MaxNameBytes)
	case math.IsNaN(o.Rate), o.Rate > 0 && o.Rate < slowest:
		return o, fmt.Errorf("invalid rate %v: use at least %g messages per second (one a day), or 0 for no limit", o.Rate, slowest)
	case o.Limit < 0, o.Rate < 0, o.Prefetch < 0, o.Prefetch > 65535:
		return o, fmt.Errorf("limit %d, rate %v, prefetch %d: they must not be negative, and prefetch must be at most 65535", o.Limit, o.Rate, o.Prefetch)
	}
	if o.Prefetch == 0 {
		o.Prefetch = DefaultPrefetch
		if o.Rate > 0 {
			o.Prefetch = max(1, min(o.Prefetch, int(o.Rate*rateHorizon)))
		}
	}
	return o, nil
}

// reasons are those that are told apart, whatever their texts.
var reasons = []error{
	amqp.ErrUnroutable, amqp.ErrNoExchange, amqp.ErrForbidden, amqp.ErrNacked, amqp.ErrUnconfirmed, amqp.ErrNotConnected, amqp.ErrClosed,
}

// failed counts a message that was not copied.
func (m *mover) failed(id string, err error) {
	m.report.Fail(id, err, errors.Is(err, amqp.ErrUnconfirmed), func(a, b error) bool {
		if i := slices.IndexFunc(reasons, func(reason error) bool { return errors.Is(b, reason) }); i >= 0 {
			return errors.Is(a, reasons[i])
		}
		return a.Error() == b.Error()
	})
}
