package admin

import (
	"context"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
)

// DeadLetteringByName are the queues that dead-letter to a queue through the default exchange, by its name, and do not keep
// what finds no target: what they send while there is no such queue is lost. They are in alphabetical order. Who publishes
// in that way no broker tells.
func (c *Client) DeadLetteringByName(ctx context.Context, vhost, queue string) ([]string, error) {
	return deadLetteringByName(ctx, fresh{c}, vhost, queue)
}

// DeadLetteringByName is [Client.DeadLetteringByName] as the view knows it.
func (v *View) DeadLetteringByName(ctx context.Context, vhost, queue string) ([]string, error) {
	return deadLetteringByName(ctx, v, vhost, queue)
}

func deadLetteringByName(ctx context.Context, at reader, vhost, queue string) ([]string, error) {
	var out []string
	all, err := at.Queues(ctx, vhost)
	if err != nil {
		return nil, err
	}
	routes, err := deadLetterRoutes(ctx, at, vhost, all)
	if err != nil {
		return nil, err
	}
	policies, err := at.Policies(ctx, vhost)
	if err != nil {
		return nil, err
	}
	for _, q := range all {
		route, dead := routes[q.Name]
		points := dead && route.Exchange == "" && q.Name != queue && (route.KeepsKey || route.Key == queue) && !keepsUntilRouted(q, policies)
		if points && route.KeepsKey {
			points, err = boundWithKey(ctx, at, vhost, q.Name, queue)
		}
		if err != nil {
			return nil, err
		}
		if points {
			out = append(out, q.Name)
		}
	}
	slices.Sort(out)
	return out, nil
}

// keepsUntilRouted: a queue that dead-letters at least once keeps a message that finds no target, and tries again after
// some minutes. Without overflow = reject-publish the broker takes the strategy and dead-letters at most once.
func keepsUntilRouted(q LiveQueue, policies []rmqtopology.Policy) bool {
	applies := effective(q, policies)
	return q.Type == rmqtopology.Quorum && applies[rmqtopology.ArgDeadLetterStrategy] == topology.CanonicalJSON("at-least-once") &&
		applies[rmqtopology.ArgOverflow] == topology.CanonicalJSON("reject-publish")
}

// effective are the settings that apply to a queue: its arguments, and what policies make of them.
func effective(q LiveQueue, policies []rmqtopology.Policy) map[string]string {
	applies := q.Arguments.Canonical()
	for _, e := range (rmqtopology.Queue{Name: q.Name, Type: q.Type, Arguments: q.Arguments}).Effects(policies, q.Policy) {
		applies[e.Key] = e.Effective
	}
	return applies
}
