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
	// AutoDelete is true if it is deleted when its last consumer leaves.
	AutoDelete bool
}

// AsSource describes how a queue dead-letters under a vhost's policies.
func (q LiveQueue) AsSource(policies []rmqtopology.Policy) NameSource {
	_, expires := effectiveSettings(q, policies)[rmqtopology.ArgMessageTTL]
	return NameSource{
		Queue: q.Name, AtLeastOnce: deadLettersAtLeastOnce(q, policies), Expires: expires, AutoDelete: q.AutoDelete,
	}
}

// DeadLetteringByName returns the queues that dead-letter to a queue by its name, sorted. RabbitMQ does not report
// clients that publish that way.
func (c *Client) DeadLetteringByName(ctx context.Context, vhost, queue string) ([]NameSource, error) {
	return deadLetteringByName(ctx, freshReader{c}, vhost, queue)
}

// DeadLetteringByName is [Client.DeadLetteringByName] with cached reads.
func (v *View) DeadLetteringByName(ctx context.Context, vhost, queue string) ([]NameSource, error) {
	return deadLetteringByName(ctx, v, vhost, queue)
}

func deadLetteringByName(ctx context.Context, src reader, vhost, queue string) ([]NameSource, error) {
	all, err := src.Queues(ctx, vhost)
	if err != nil {
		return nil, err
	}
	routes, err := deadLetterRoutes(ctx, src, vhost, all)
	if err != nil {
		return nil, err
	}
	policies, err := src.Policies(ctx, vhost)
	if err != nil {
		return nil, err
	}
	var out []NameSource
	for _, q := range all {
		route, hasRoute := routes[q.Name]
		reachesQueue := hasRoute && route.Exchange == "" && q.Name != queue && (route.KeepsKey || route.Key == queue)
		if reachesQueue && route.KeepsKey {
			reachesQueue, err = isBoundWithKey(ctx, src, vhost, q.Name, queue)
			if err != nil {
				return nil, err
			}
		}
		if reachesQueue {
			out = append(out, q.AsSource(policies))
		}
	}
	slices.SortFunc(out, func(a, b NameSource) int { return strings.Compare(a.Queue, b.Queue) })
	return out, nil
}

// deadLettersAtLeastOnce reports whether a queue dead-letters at least once. Such a queue keeps an unroutable dead
// letter, and tries again after some minutes. Without overflow = reject-publish the broker accepts that strategy, but
// dead-letters at most once.
func deadLettersAtLeastOnce(q LiveQueue, policies []rmqtopology.Policy) bool {
	settings := effectiveSettings(q, policies)
	return q.Type == rmqtopology.Quorum &&
		settings[rmqtopology.ArgDeadLetterStrategy] == topology.CanonicalJSON("at-least-once") &&
		settings[rmqtopology.ArgOverflow] == topology.CanonicalJSON("reject-publish")
}

// effectiveSettings returns a queue's arguments with its policies applied.
func effectiveSettings(q LiveQueue, policies []rmqtopology.Policy) map[string]string {
	settings := q.Arguments.Canonical()
	for _, e := range (rmqtopology.Queue{Name: q.Name, Type: q.Type, Arguments: q.Arguments}).Effects(policies, q.Policy) {
		settings[e.Key] = e.Effective
	}
	return settings
}
