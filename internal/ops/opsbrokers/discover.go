package opsbrokers

import (
	"context"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func (b Brokers) lookup(name string) (Broker, error) {
	broker, known := b[name]
	if !known {
		return nil, fmt.Errorf("this version of redeliver does not support broker %q: upgrade redeliver", name)
	}
	return broker, nil
}

// Discover reads the topics of a vhost or region. Each call reads the broker again.
func (b Brokers) Discover(ctx context.Context, place ops.Place) (ops.Discovered, error) {
	broker, err := b.lookup(place.Broker)
	if err != nil {
		return ops.Discovered{}, err
	}
	return broker.Discover(ctx, place.Scope)
}

// Audit audits a vhost or region.
func (b Brokers) Audit(ctx context.Context, place ops.Place) (ops.Audit, error) {
	broker, err := b.lookup(place.Broker)
	if err != nil {
		return ops.Audit{}, err
	}
	return broker.AuditScope(ctx, place.Scope)
}

// Statuses returns the status of each topic, in the same order. It also drops the cached data of their vhosts, so that
// later operations on the topics see the broker's current state.
func (b Brokers) Statuses(ctx context.Context, manifests []topology.Manifest) ([]ops.Status, error) {
	manifestsByBroker := map[string][]topology.Manifest{}
	for _, m := range manifests {
		manifestsByBroker[m.Broker] = append(manifestsByBroker[m.Broker], m)
	}
	out := make([]ops.Status, len(manifests))
	statusesByBroker := map[string][]ops.Status{}
	for i, m := range manifests {
		if len(statusesByBroker[m.Broker]) == 0 {
			broker, err := b.lookup(m.Broker)
			if err != nil {
				return nil, err
			}
			if statusesByBroker[m.Broker], err = broker.Statuses(ctx, manifestsByBroker[m.Broker]); err != nil {
				return nil, err
			}
		}
		out[i], statusesByBroker[m.Broker] = statusesByBroker[m.Broker][0], statusesByBroker[m.Broker][1:]
	}
	return out, nil
}
