package rmqadmin

import (
	"context"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// HasAMQP10Clients reports whether a vhost is known to have a client of AMQP 1.0, on a broker whose messages lose
// properties in a copy. A user without the tag "monitoring" sees only their own connections.
func (v *View) HasAMQP10Clients(ctx context.Context, vhost string) bool {
	if version, _ := v.Version(ctx); !rmqtopology.AtLeast(version, "4") {
		return false
	}
	// Ignore an error, because the answer only decides about a warning.
	has, _ := v.cacheOf(vhost).hasAMQP10.value(ctx)
	return has
}

func (c *Client) hasAMQP10Clients(ctx context.Context, vhost string) (bool, error) {
	type connection struct {
		Protocol string `json:"protocol"`
	}
	all, err := get[[]connection](c.newCall(ctx, opList, object{name: "the connections"}, vhost),
		query("columns", "protocol"),
		"vhosts", vhost, "connections")
	return slices.ContainsFunc(all, func(c connection) bool { return strings.Contains(c.Protocol, "AMQP 1") }), err
}
