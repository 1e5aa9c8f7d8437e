package transfer

import (
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
)

// guard is what is known of the limits at both ends of a run.
type guard struct {
	source rmqtopology.Deliveries
	// target is the capacity of the queue that is published to by its name. Where an exchange leads is not known.
	target rmqtopology.Capacity
	// strands: a copy gets the queue's name as its routing key, and may then be unroutable when it is rejected.
	strands bool
}

// Guarded has a run touch no message, and fail with [topology.ErrMayLose], where the broker could drop one in spite of
// confirms: the source what is given back, which any run may do, or a full target its oldest messages. The options have their
// target already. know says how a queue is: as the management API tells, or [topology.ManifestQueue.Deliveries].
func Guarded(m topology.Manifest, source topology.ManifestQueue, o Options, know func(topology.ManifestQueue) rmqtopology.Deliveries) Options {
	o.guard = &guard{source: know(source), target: rmqtopology.Boundless()}
	if o.Exchange == "" && o.RoutingKey != "" {
		target := topology.ManifestQueue{Name: o.RoutingKey}
		if target.Name == m.WorkQueue.Name {
			target = m.WorkQueue
			o.guard.strands = rmqtopology.RejectsByKey(m) && !o.RouteChecked
		}
		known := know(target)
		o.guard.target = known.Queue.Capacity(known.Policies)
	}
	return o
}

// CheckRoute refuses [Guarded] options whose target would drop a copy that fails again.
func (o Options) CheckRoute() error {
	if o.guard == nil || !o.guard.strands {
		return nil
	}
	return fmt.Errorf("moving to queue %[1]q by its name %[2]w: the queue dead-letters by each message's routing key, and the key %[1]q is not known to have a route. "+
		"A message that fails again would be dropped. Bind that key in the dead-letter exchange, or move through an exchange, which copies messages to every queue that their keys match", o.RoutingKey, rmqtopology.ErrMayLose)
}

// checkGuard refuses a run that could lose messages.
func (m *mover) checkGuard() error {
	g, coming := m.o.guard, m.report.Found
	if g == nil || coming == 0 {
		return nil
	}
	if err := m.o.CheckRoute(); err != nil {
		return err
	}
	version, _ := m.source.conn.Properties["version"].(string)
	if err := g.source.Check(version); err != nil || g.target.Refuses || !g.target.Below(rmqtopology.Boundless()) {
		return err
	}
	if m.o.Limit > 0 {
		coming = min(coming, m.o.Limit)
	}
	target, err := m.source.find(m.o.RoutingKey)
	m.o.Target, m.o.Capacity = m.o.RoutingKey, g.target.Messages
	if err != nil {
		return fmt.Errorf("moving to queue %q %w: it has a length limit, and its message count cannot be read: %w", m.o.RoutingKey, rmqtopology.ErrMayLose, err)
	}
	if why := g.target.Shortfall(rmqtopology.Boundless(), int64(target.Messages+coming)); why != "" {
		return fmt.Errorf("moving to queue %q %w: it has %d, up to %d would be added, and %s. Move fewer "+
			"at a time, or set the queue's overflow to reject-publish",
			m.o.RoutingKey, rmqtopology.ErrMayLose, target.Messages, coming, why)
	}
	return nil
}
