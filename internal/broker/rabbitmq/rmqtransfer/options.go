package rmqtransfer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/rabbitmq/amqp091-go"
	"golang.org/x/time/rate"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// DefaultPrefetch is how many messages are in flight at a time, and the most that a kill can duplicate.
const DefaultPrefetch = 256

// Dial opens a connection to the broker, as (*amqp.Broker).Dial does. purpose becomes part of its name.
type Dial func(ctx context.Context, purpose string) (*amqp.Conn, error)

// Selection says which deliveries a run (one move, scan or purge) takes, and how fast. If the target of a dry run
// accepts nothing, the selected messages count as Failed, and the run's error says why.
type Selection = transfer.Selection[*amqp091.Delivery]

// Options configure a run: a single move, scan or purge of a queue. A move publishes a copy of each message to the
// target, and then acks the original.
type Options struct {
	Selection

	// Dial opens two connections: one consumes and one publishes. Source is the queue to read. Both are required.
	Dial   Dial
	Source string

	// Reading must suit the source. A [Queue] chooses it by itself.
	Reading Reading

	// Exchange and RoutingKey are the target. With the empty exchange, the routing key is a queue's name.
	Exchange, RoutingKey string

	// Route, if set, returns each copy's routing key in place of RoutingKey.
	Route func(*amqp091.Delivery) string

	// Check, if set, returns why a message cannot be moved. The message then fails and stays, in a dry run too.
	Check func(*amqp091.Delivery) error

	// Edit, if set, changes a copy before it is published. The copy has its own header table: see amqp.Copy.
	Edit func(original *amqp091.Delivery, publishing *amqp091.Publishing)

	// Follow keeps the run going until its context ends, as the queue's consumer of highest priority. Messages that
	// other consumers requeue are then moved instead of redelivered.
	Follow bool

	// OnAlarm, if set, makes the run wait while an alarm blocks publishers. It is called with the broker's reason, on
	// another goroutine.
	OnAlarm func(reason string)

	// Target, if set, is the queue that receives the copies, and Capacity is how many messages it may have. The run
	// reads its depth a few times a second, and ends with [ErrFull] when it is full.
	Target   string
	Capacity int64

	// Bytes, if positive, is the most bytes to publish. The run ends with [ErrFull] at a message that would exceed it.
	// The first message is an exception, and may be twice that size.
	Bytes int64

	// Prefetch is how many messages the run takes ahead of its acks. A value above DefaultPrefetch is for Follow: it keeps
	// messages from other consumers, but the run still copies only DefaultPrefetch at a time.
	//
	// Defaults to DefaultPrefetch, or to the number of messages that Rate allows in a few seconds.
	Prefetch int
}

func (o Options) hasTarget() bool { return o.Exchange != "" || o.RoutingKey != "" || o.Route != nil }

// newLimiter returns the limiter for Rate. Its burst lets a run catch up by a tenth of a second, because at a high rate
// timers are late by more than the pause between messages.
func (o Options) newLimiter() *rate.Limiter {
	burst := max(1, int(o.Rate/10))
	limiter := rate.NewLimiter(rate.Limit(o.Rate), burst)
	// Empty the token bucket, so that a run does not begin with a burst.
	limiter.AllowN(time.Now(), burst)
	return limiter
}

// prefetchSeconds is how many seconds' worth of messages are prefetched if Rate is set.
const prefetchSeconds = 5

// withDefaults fills in defaults, and rejects invalid options.
func (o Options) withDefaults() (Options, error) {
	switch {
	case o.Source == "":
		return o, errors.New("no source queue is set")
	case !o.hasTarget() && !o.DryRun && !o.Discard:
		return o, errors.New("no target exchange or queue is set")
	case max(len(o.Exchange), len(o.RoutingKey)) > rmqtopology.MaxNameBytes:
		return o, fmt.Errorf("the target's name or routing key is longer than the %d bytes that AMQP allows", rmqtopology.MaxNameBytes)
	case o.Prefetch < 0, o.Prefetch > 65535:
		return o, fmt.Errorf("prefetch %d is not between 0 and 65535", o.Prefetch)
	}
	if err := transfer.ValidatePace(o.Limit, o.Rate); err != nil {
		return o, err
	}
	if o.Prefetch == 0 {
		o.Prefetch = DefaultPrefetch
		if o.Rate > 0 {
			o.Prefetch = max(1, min(o.Prefetch, int(o.Rate*prefetchSeconds)))
		}
	}
	return o, nil
}

// failureReasons are the errors by which the report groups failures, whatever their texts.
var failureReasons = []error{
	amqp.ErrUnroutable, amqp.ErrNoExchange, amqp.ErrForbidden, amqp.ErrNacked, amqp.ErrUnconfirmed, amqp.ErrNotConnected, amqp.ErrClosed,
}

// recordFailure counts a message that was not copied.
func (m *mover) recordFailure(id string, err error) {
	m.report.Fail(id, err, errors.Is(err, amqp.ErrUnconfirmed), sameReason)
}

func sameReason(a, b error) bool {
	if i := slices.IndexFunc(failureReasons, func(reason error) bool { return errors.Is(b, reason) }); i >= 0 {
		return errors.Is(a, failureReasons[i])
	}
	return a.Error() == b.Error()
}
