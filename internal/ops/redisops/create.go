package redisops

import (
	"context"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// Addresses implements [ops.Creator].
func (b *Broker) Addresses(context.Context, topology.Manifest) ([]string, error) {
	cfg, err := b.Config()
	if err != nil {
		return nil, err
	}
	return cfg.Addresses()
}

// CreateMissing implements [ops.Creator].
func (b *Broker) CreateMissing(
	ctx context.Context, manifests []topology.Manifest, report func(ops.CreatedObject),
) error {
	conn, err := b.connect(ctx)
	for _, m := range manifests {
		for _, role := range []topology.Role{topology.RoleDeadLetter, topology.RoleParked, topology.RoleWork} {
			if q := redistopology.QueueOf(m, role); q != nil && err == nil {
				var created bool
				created, err = redisadmin.CreateMissing(ctx, conn, *q)
				if created {
					report(ops.CreatedObject{Kind: redisadmin.Group, Name: redistopology.GroupObject(q.Stream, q.Group)})
				}
			}
		}
	}
	return err
}

// IsStarting implements [ops.Creator].
func (*Broker) IsStarting(err error) bool { return redisapi.IsStarting(err) }
