package rmqadmin

import (
	"context"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// NameSource is a queue that dead-letters to another through the default exchange, by that queue's name.
type NameSource struct {
	Queue string
	// AtLeastOnce is true if it keeps a dead letter whose target is missing. Other queues drop it.
	AtLeastOnce bool
	// Expires is true if it has a message TTL.
	Expires bool
}

// DeadLetteringByName returns the queues that dead-letter to a queue by its name, sorted. RabbitMQ does not report
// clients that publish that way.
func (c *Client) DeadLetteringByName(ctx context.Context, vhost, queue string) ([]NameSource, error) {
	return deadLetteringByName(ctx, fresh{c}, vhost, queue)
}

// DeadLetteringByName is [Client.DeadLetteringByName] from the view.
func (v *View) DeadLetteringByName(ctx context.Context, vhost, queue string) ([]NameSource, error) {
	return deadLetteringByName(ctx, v, vhost, queue)
}

func deadLetteringByName(ctx context.Context, at reader, vhost, queue string) ([]NameSource, error) {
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
	var out []NameSource
	for _, q := range all {
		route, routed := routes[q.Name]
		points := routed && route.Exchange == "" && q.Name != queue && (route.KeepsKey || route.Key == queue)
		if points && route.KeepsKey {
			points, err = boundWithKey(ctx, at, vhost, q.Name, queue)
			if err != nil {
				return nil, err
			}
		}
		if points {
			_, expires := effective(q, policies)[rmqtopology.ArgMessageTTL]
			out = append(out, NameSource{Queue: q.Name, AtLeastOnce: keepsUntilRouted(q, policies), Expires: expires})
		}
	}
	slices.SortFunc(out, func(a, b NameSource) int { return strings.Compare(a.Queue, b.Queue) })
	return out, nil
}

// keepsUntilRouted reports whether a queue dead-letters at least once. Such a queue keeps an unroutable dead letter,
// and tries again after some minutes. Without overflow = reject-publish the broker accepts that strategy, but
// dead-letters at most once.
func keepsUntilRouted(q LiveQueue, policies []rmqtopology.Policy) bool {
	applies := effective(q, policies)
	return q.Type == rmqtopology.Quorum && applies[rmqtopology.ArgDeadLetterStrategy] == topology.CanonicalJSON("at-least-once") &&
		applies[rmqtopology.ArgOverflow] == topology.CanonicalJSON("reject-publish")
}

// effective returns a queue's arguments with its policies applied.
func effective(q LiveQueue, policies []rmqtopology.Policy) map[string]string {
	applies := q.Arguments.Canonical()
	for _, e := range (rmqtopology.Queue{Name: q.Name, Type: q.Type, Arguments: q.Arguments}).Effects(policies, q.Policy) {
		applies[e.Key] = e.Effective
	}
	return applies
}

// PublishedByName counts the messages that clients have published to a vhost's default exchange in the last ten
// minutes. The statistics are up to 10 s old. Without them the count is 0.
func (c *Client) PublishedByName(ctx context.Context, vhost string) (int64, error) {
	type exchange struct {
		Stats struct {
			In rate `json:"publish_in_details"`
		} `json:"message_stats"`
	}
	x := c.newCall(ctx, opRead, "the statistics of the default exchange", vhost)
	got, err := get[exchange](x, query("msg_rates_age", "600", "msg_rates_incr", "5"), "exchanges", vhost, "amq.default")
	return got.Stats.In.Samples.Increase(), err
}
