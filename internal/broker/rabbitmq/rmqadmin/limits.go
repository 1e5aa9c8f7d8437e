package rmqadmin

import (
	"context"
	"slices"
)

// NoQueueLimit is the [View.QueueLimit] of a vhost without the limit max-queues.
const NoQueueLimit = -1

// QueueLimit returns how many queues a vhost may have. The limit of the whole cluster cannot be read.
func (v *View) QueueLimit(ctx context.Context, vhost string) (int, error) {
	limits, err := v.limits.value(ctx)
	if limit, isSet := limits[vhost]["max-queues"]; isSet && limit >= 0 {
		return limit, err
	}
	return NoQueueLimit, err
}

// LimitsConnections reports whether a vhost is known to have the limit max-connections.
func (v *View) LimitsConnections(ctx context.Context, vhost string) bool {
	limits, _ := v.limits.value(ctx) // a host may hide its limits
	limit, isSet := limits[vhost]["max-connections"]
	return isSet && limit >= 0
}

// vhostLimits has the limits that are set, by vhost and name.
type vhostLimits map[string]map[string]int

func (c *Client) listLimits(ctx context.Context) (vhostLimits, error) {
	type wireLimits struct {
		VHost string         `json:"vhost"`
		Value map[string]int `json:"value"`
	}
	response, err := get[[]wireLimits](c.newCall(ctx, opList, object{name: "the limits of the vhosts"}, ""),
		nil, "vhost-limits")
	limits := vhostLimits{}
	for _, w := range response {
		limits[w.VHost] = w.Value
	}
	return limits, err
}

// Nodes names the cluster's nodes, sorted. It may leave out those that are down. It needs no request if the overview
// lists their listeners.
func (v *View) Nodes(ctx context.Context, vhost string) ([]string, error) {
	broker, err := v.c.Ping(ctx)
	if err != nil {
		return nil, err
	}
	var nodes []string
	for _, l := range broker.listeners {
		nodes = append(nodes, l.Node)
	}
	if len(nodes) > 0 {
		return slices.Compact(slices.Sorted(slices.Values(nodes))), nil
	}
	info, err := v.VHost(ctx, vhost)
	return info.nodeNames, err
}
