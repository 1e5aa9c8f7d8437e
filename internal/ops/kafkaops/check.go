package kafkaops

import (
	"context"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Check verifies and audits topics. The number of requests does not grow with the number of topics.
func (b *Broker) Check(ctx context.Context, scope string, manifests []topology.Manifest) []ops.Check {
	c, err := b.connect(ctx)
	if err != nil {
		return ops.FailedChecks(manifests, err)
	}

	audit := ops.AuditCheck(b.AuditScope(ctx, scope))
	return ops.CheckEach(ctx, manifests, audit, kafkaadmin.ReadListing(ctx, c.client, manifests).Verify)
}
