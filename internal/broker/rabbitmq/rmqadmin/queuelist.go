package rmqadmin

import (
	"cmp"
	"context"
	"net/url"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Queues lists the queues of a vhost with their arguments, without counts and consumers. It reads no statistics, so
// that it is cheap (a second for 10,000 queues) and never stale.
func (c *Client) Queues(ctx context.Context, vhost string) ([]LiveQueue, error) {
	wire, err := c.listQueues(ctx, vhost, query("disable_stats", "true", "columns", columnsList))
	if err != nil {
		return nil, err
	}
	out := make([]LiveQueue, len(wire))
	for i, w := range wire {
		w.VHost = cmp.Or(w.VHost, vhost)
		if w.Arguments == nil {
			w.Arguments = topology.Arguments{}
		}
		out[i] = w.toLiveQueue()
	}
	return out, nil
}

func (c *Client) listQueues(ctx context.Context, vhost string, params url.Values) ([]wireQueue, error) {
	return listRequest[wireQueue]{c: c, kind: "queues", vhost: vhost, params: params}.read(ctx)
}
