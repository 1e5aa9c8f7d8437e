package redisops

import (
	"context"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Check verifies and audits topics. Verifying reads each topic's own streams, because the role operator cannot scan.
func (b *Broker) Check(ctx context.Context, scope string, manifests []topology.Manifest) []ops.Check {
	conn, err := b.connect(ctx)
	if err != nil {
		return ops.FailedChecks(manifests, err)
	}

	audit := ops.AuditCheck(b.AuditScope(ctx, scope))
	audit.IsAuditDenied = redisapi.IsDenied(audit.AuditErr)

	verifier, err := redisadmin.NewVerifier(ctx, conn)
	if err != nil {
		return ops.FailedChecks(manifests, err)
	}
	return ops.CheckEach(ctx, manifests, audit, verifier.Verify)
}
