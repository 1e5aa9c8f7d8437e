package rabbitmq

import (
	"context"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/config"
	rabbitmqtransfer "github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
)

const (
	// readAll is how many messages of a quorum queue are all looked at, however few are wanted: such a queue puts what is
	// given back behind what was given back before, so that a look at some of those that an earlier look gave back would
	// change their order. Looking at all keeps it.
	readAll = 10_000
	// elseAccept is the other way out of topology.ErrMayLose.
	elseAccept = "or accept the loss with --accept-loss"
)

// peek is what the broker makes of messages that are read and requeued.
type peek struct {
	deliveries rmqtopology.Deliveries
	// found is how many messages are there.
	found int
	// version is the broker's.
	version string
	// unknown says why the live queue and its policies could not be asked: deliveries is then what the manifest says.
	unknown error
}

// peek asks what is known before messages are read.
func (t *topic) peek(ctx context.Context, dial rabbitmqtransfer.Dial, queue topology.ManifestQueue) (peek, error) {
	p := peek{}
	conn, err := dial(ctx, " (look)")
	if err != nil {
		return p, err
	}
	p.version, _ = conn.Properties["version"].(string)
	if err := conn.Close(ctx); err != nil {
		return p, fmt.Errorf("closing the connection to %s: %w", conn.Address, err)
	}
	if p.found, _, err = rabbitmqtransfer.Ready(ctx, dial, queue.Name); err != nil {
		return p, err
	}
	p.deliveries, p.unknown = t.deliveries(ctx, queue)
	return p, context.Cause(ctx)
}

// deliveries asks the management API, which alone knows. With an error it is what the manifest says.
func (t *topic) deliveries(ctx context.Context, queue topology.ManifestQueue) (rmqtopology.Deliveries, error) {
	client, err := t.Admin(ctx)
	if err != nil {
		return rmqtopology.DeliveriesOf(queue), err
	}
	return client.View().Deliveries(ctx, t.m.VHost, queue)
}

func (p peek) quorum() bool { return p.deliveries.Queue.Type == rmqtopology.Quorum }

// counts says whether each look spends a delivery: on a quorum queue, until 4.3 tells a look from a failure.
func (p peek) counts() bool { return p.quorum() && !rmqtopology.AtLeast(p.version, "4.3") }

// refuse is the error where a message may be lost by looking at it: a quorum queue drops what was delivered too often, and
// messages keep their counts when they are dead-lettered.
func (p peek) refuse(accepted bool) error {
	if accepted || p.found == 0 {
		return nil
	}
	if p.unknown != nil { // what the manifest says may have drifted, its type and its limit too
		return fmt.Errorf("looking at queue %q may lose messages: a quorum queue drops a message that was delivered too often, a message that is looked at and given back was delivered, "+
			"and how many deliveries the live queue and its policies allow only RabbitMQ's management API says, which could not be asked: %w. "+
			"Let it be asked (--management-url or %s, by a user with the tag management), or accept the loss with --accept-loss",
			p.deliveries.Queue.Name, p.unknown, config.EnvName("endpoints"))
	}
	if err := p.deliveries.Check(p.version); err != nil {
		return fmt.Errorf("%w; %s", err, elseAccept)
	}
	return nil
}

// wanted is how many messages are looked at where so many are wanted; 0 is all.
func (p peek) wanted(n int) int {
	if p.quorum() && p.found <= readAll {
		return 0
	}
	return n
}

// notes say what the broker cannot promise of messages that were looked at and given back; all says that no message was
// left out.
func (p peek) notes(given int, all bool) []string {
	if !p.quorum() || given == 0 {
		return nil
	}
	var out []string
	limit, limited := p.deliveries.Limit(p.version)
	if p.counts() {
		of := "which has no limit of them"
		switch {
		case p.unknown != nil && limited:
			of = "of the " + ops.Count(limit) + " that the queue is assumed to allow: so its manifest says, and the live queue was not asked"
		case p.unknown != nil:
			of = "and how many the queue allows was not asked"
		case limited:
			of = "of the " + ops.Count(limit) + " that the queue allows"
		}
		out = append(out, fmt.Sprintf("RabbitMQ %s counts a look as a delivery: %s %s spent one, %s.", p.version, ops.MessageCount(given), ops.Plural(given, "has", "have each"), of))
	}
	switch {
	case all:
	case !rmqtopology.AtLeast(p.version, "4") && !limited:
		out = append(out, fmt.Sprintf("RabbitMQ %s puts what is given back to a quorum queue without a delivery limit behind everything else: these messages are now the last ones.", p.version))
	default:
		out = append(out, "RabbitMQ puts what is given back to a quorum queue behind what was given back before, and not all messages were looked at: if some had been given back earlier, these are now behind them.")
	}
	return out
}
