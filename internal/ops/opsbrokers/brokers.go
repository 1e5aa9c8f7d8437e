// Package opsbrokers opens topics on the brokers that manifests name. A new broker is one more entry of [Kinds].
package opsbrokers

import (
	"context"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Brokers maps the broker names that manifests use to brokers. The brokers are safe for concurrent use, and connect
// when a topic needs it.
type Brokers map[string]Broker

// Broker is one kind of broker. A scope is a vhost or a region, as in [ops.Place].
type Broker interface {
	ops.Creator
	Open(ctx context.Context, m topology.Manifest) (ops.Topic, error)
	Discover(ctx context.Context, scope string) (ops.Discovered, error)
	Statuses(ctx context.Context, manifests []topology.Manifest) ([]ops.Status, error)
	AuditScope(ctx context.Context, scope string) (ops.Audit, error)
	Check(ctx context.Context, scope string, manifests []topology.Manifest) []ops.Check
	Close()
}

// Open binds a manifest to its broker.
func (b Brokers) Open(ctx context.Context, m topology.Manifest) (ops.Topic, error) {
	broker, known := b[m.Broker]
	if !known {
		return nil, fmt.Errorf("the manifest of topic %q is for broker %q, which this version of redeliver does not "+
			"support: upgrade redeliver to the version that wrote the manifest", m.Topic, m.Broker)
	}
	if m.Discovery != nil {
		return ops.OpenDiscovered(ctx, m, broker.Open)
	}
	return broker.Open(ctx, m)
}

// Close ends all connections that are idle.
func (b Brokers) Close() {
	for _, broker := range b {
		broker.Close()
	}
}
