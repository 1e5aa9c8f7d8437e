package opsbrokers

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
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
	discovery, err := broker.Discover(ctx, place.Scope)
	discovery.RecordShared()
	return discovery, MarkStarting(broker, err)
}

// MarkStarting marks a broker's answer that it is not ready as transient.
func MarkStarting(broker Broker, err error) error {
	if err != nil && broker.IsStarting(err) {
		return connerr.Transient(err)
	}
	return err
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
	positions, byBroker := map[string][]int{}, map[string][]topology.Manifest{}
	for i, m := range manifests {
		positions[m.Broker], byBroker[m.Broker] = append(positions[m.Broker], i), append(byBroker[m.Broker], m)
	}
	out, errs := make([]ops.Status, len(manifests)), make([]error, len(manifests))
	for _, name := range slices.Sorted(maps.Keys(positions)) {
		broker, err := b.lookup(name)
		if err != nil {
			return nil, err
		}
		statuses, err := broker.Statuses(ctx, byBroker[name])
		for n, i := range positions[name] {
			if errs[i] = MarkStarting(broker, err); err == nil {
				out[i] = statuses[n]
			}
		}
	}

	out, err := ops.WithErrors(manifests, out, errs)
	if err != nil {
		return nil, err
	}

	ops.NameGroups(manifests, out)
	ops.MarkShared(manifests, out)
	return out, nil
}
