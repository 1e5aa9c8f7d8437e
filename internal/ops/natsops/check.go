package natsops

import (
	"context"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Check verifies and audits topics. Verifying reads each topic's own streams, because the role operator cannot list.
func (b *Broker) Check(ctx context.Context, scope string, manifests []topology.Manifest) []ops.Check {
	audit := ops.AuditCheck(b.AuditScope(ctx, scope))
	audit.IsAuditDenied = natsapi.IsDenied(audit.AuditErr)
	return ops.CheckEach(ctx, manifests, audit, ops.Opener(b.Open).Verify)
}
