package rmqadmin

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
)

// Snapshot reads the topology of a vhost. It needs the tag "management" and any permission in the vhost. The number of
// requests does not depend on the number of objects, until a list is so long that it is read in pages.
func (c *Client) Snapshot(ctx context.Context, vhost string) (definitions.Snapshot, error) {
	s := definitions.Snapshot{VHost: vhost}
	broker, err := c.Ping(ctx)
	if err != nil {
		return s, err
	}
	s.Version = broker.Version
	s.Queues, err = c.snapshotQueues(ctx, vhost, !broker.StatisticsDisabled)
	if err != nil {
		return s, err
	}
	if slices.ContainsFunc(s.Queues, func(q definitions.Queue) bool { return q.Topology().HasOneReplica(q.Members) }) {
		if s.Nodes, err = c.view.Nodes(ctx, vhost); err != nil {
			return s, err
		}
	}
	exchanges, err := c.Exchanges(ctx, vhost)
	if err != nil {
		return s, err
	}
	for _, e := range exchanges {
		if e.Name != "" {
			s.Exchanges = append(s.Exchanges, definitions.Exchange{
				Name: e.Name, Type: e.Type, Durable: e.Durable, AutoDelete: e.AutoDelete, Internal: e.Internal, Arguments: e.Arguments,
			})
		}
	}
	slices.SortFunc(s.Exchanges, func(a, b definitions.Exchange) int { return cmp.Compare(a.Name, b.Name) })
	s.Bindings, err = c.listBindings(ctx, vhost)
	if err != nil {
		return s, err
	}
	s.Policies, err = c.Policies(ctx, vhost)
	return s, err
}

func (c *Client) snapshotQueues(ctx context.Context, vhost string, hasStatistics bool) ([]definitions.Queue, error) {
	queues, err := c.Queues(ctx, vhost)
	if err != nil {
		return nil, err
	}
	depths, err := c.readCounts(ctx, vhost)
	if err != nil {
		return nil, err
	}
	var consumers map[string][]Consumer
	if hasStatistics { // without statistics the broker does not list consumers
		consumers, err = c.listConsumers(ctx, vhost)
		if err != nil {
			return nil, err
		}
	}
	var out []definitions.Queue
	for _, live := range queues {
		q := definitions.Queue{
			Name: live.Name, Type: live.Type, Durable: live.Durable, AutoDelete: live.AutoDelete, Exclusive: live.Exclusive,
			Arguments: live.Arguments, Policy: live.Policy, Members: live.Members,
		}
		if depth := depths[q.Name]; depth.Known {
			q.Messages = &depth.Total
		}
		if hasStatistics {
			q.Consumers = new(len(consumers[q.Name]))
		}
		out = append(out, q)
	}
	slices.SortFunc(out, func(a, b definitions.Queue) int { return cmp.Compare(a.Name, b.Name) })
	return out, nil
}

// VHosts lists the names of the vhosts that the user may see, sorted.
func (c *Client) VHosts(ctx context.Context) ([]string, error) {
	all, err := c.listVHosts(ctx)
	return slices.Sorted(maps.Keys(all)), err
}
