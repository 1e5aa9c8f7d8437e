package rmqops

import (
	"context"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqverify"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Check verifies and audits topics of one vhost. The number of requests does not grow with the number of topics.
func (b *Broker) Check(ctx context.Context, vhost string, manifests []topology.Manifest) []ops.Check {
	client, err := b.Admin(ctx)
	if err != nil {
		return ops.FailedChecks(manifests, err)
	}
	audit := ops.AuditCheck(b.AuditScope(ctx, vhost))

	// Each poll empties the client's own view, which would then list the vhost again.
	view := client.FreshView()
	return ops.CheckEach(ctx, manifests, audit, func(ctx context.Context, m topology.Manifest) (verify.Report, error) {
		return rmqverify.Manifest(ctx, view, m)
	})
}
