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
	// found is how many messages are ready, and consumers how many consumers the queue has.
	found, consumers int
	// version is the broker's.
	version string
	// unknown says why the live queue and its policies could not be asked: deliveries is then what the manifest says.
	unknown error
}

// peek asks what is known before messages are read.
func (t *topic) peek(ctx context.Context, dial rabbitmqtransfer.Dial, queue topology.ManifestQueue) (peek, error) {
	p := peek{}
	conn, err := dial(ctx, " (scan)")
	if err != nil {
		return p, err
	}
	p.version, _ = conn.Properties["version"].(string)
	if err := conn.Close(ctx); err != nil {
		return p, fmt.Errorf("closing the connection to %s: %w", conn.Address, err)
	}
	if p.found, p.consumers, err = rabbitmqtransfer.Ready(ctx, dial, queue.Name); err != nil {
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
		return fmt.Errorf("scanning queue %q may lose messages: a scan can count as a delivery, and a quorum queue drops messages at its "+
			"delivery limit. Checking that limit needs the management API, which failed: %w. Set --management-url or %s and "+
			"use a user with the management tag, or accept the loss with --accept-loss",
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
		of := "the queue has no delivery limit"
		switch {
		case p.unknown != nil && limited:
			of = "the manifest's delivery limit is " + ops.Count(limit) + ", but the live queue was not checked"
		case p.unknown != nil:
			of = "the queue's delivery limit was not checked"
		case limited:
			of = "the queue's delivery limit is " + ops.Count(limit)
		}
		out = append(out, fmt.Sprintf("RabbitMQ %s counts a scan as a delivery: %s %s used one; %s.", p.version, ops.MessageCount(given), ops.Plural(given, "has", "have each"), of))
	}
	switch {
	case all:
	case !rmqtopology.AtLeast(p.version, "4") && !limited:
		out = append(out, fmt.Sprintf("RabbitMQ %s requeues to the back of a quorum queue that has no delivery limit: these messages are now last.", p.version))
	default:
		out = append(out, "The order may have changed, because only part of the quorum queue was scanned: "+
			"RabbitMQ puts these messages behind any that were requeued earlier.")
	}
	return out
}
