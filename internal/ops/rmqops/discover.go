package rmqops

import (
	"cmp"
	"context"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/rmqdiscover"
)

// Discover reads the topics of a vhost; "" is the default vhost.
func (b *Broker) Discover(ctx context.Context, vhost string) (ops.Discovered, error) {
	vhost = cmp.Or(vhost, rmqtopology.DefaultVHost)
	client, err := b.Admin(ctx)
	if err != nil {
		return ops.Discovered{}, err
	}
	client.Forget(vhost)
	// Check that the vhost exists, because Snapshot would return an empty result for a missing vhost.
	if client.VHostGone(ctx, vhost) {
		return ops.Discovered{}, fmt.Errorf("vhost %q does not exist: check --vhost", vhost)
	}
	snapshot, err := client.Snapshot(ctx, vhost)
	if err != nil {
		return ops.Discovered{}, err
	}

	topics, replyQueues := rmqdiscover.SplitReplyQueues(rmqdiscover.Manifests(snapshot))
	return ops.Discovered{Location: fmt.Sprintf("vhost %q", vhost), Manifests: topics, Unlisted: replyQueues}, nil
}
