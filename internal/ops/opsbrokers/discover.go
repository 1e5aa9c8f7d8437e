package opsbrokers

import (
	"context"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func (b Brokers) named(name string) (Broker, error) {
	of, known := b[name]
	if !known {
		return nil, fmt.Errorf("this version of redeliver does not support broker %q: upgrade redeliver", name)
	}
	return of, nil
}

// Discover reads the topics of a vhost or region. Each call reads the broker again.
func (b Brokers) Discover(ctx context.Context, place ops.Place) (ops.Discovered, error) {
	of, err := b.named(place.Broker)
	if err != nil {
		return ops.Discovered{}, err
	}
	return of.Discover(ctx, place.Scope)
}

// Audit audits a vhost or region.
func (b Brokers) Audit(ctx context.Context, place ops.Place) (ops.Audit, error) {
	of, err := b.named(place.Broker)
	if err != nil {
		return ops.Audit{}, err
	}
	return of.AuditScope(ctx, place.Scope)
}

// Statuses returns the status of each topic, in the same order. It also drops what is cached of their places, so that
// later operations on the topics see the broker's current state.
func (b Brokers) Statuses(ctx context.Context, manifests []topology.Manifest) ([]ops.Status, error) {
	groups := map[string][]topology.Manifest{}
	for _, m := range manifests {
		groups[m.Broker] = append(groups[m.Broker], m)
	}
	out := make([]ops.Status, len(manifests))
	read := map[string][]ops.Status{}
	for i, m := range manifests {
		if len(read[m.Broker]) == 0 {
			of, err := b.named(m.Broker)
			if err != nil {
				return nil, err
			}
			if read[m.Broker], err = of.Statuses(ctx, groups[m.Broker]); err != nil {
				return nil, err
			}
		}
		out[i], read[m.Broker] = read[m.Broker][0], read[m.Broker][1:]
	}
	return out, nil
}
