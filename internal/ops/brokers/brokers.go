// Package brokers opens topics on the brokers that manifests name. A new broker is one more line of its table.
package brokers

import (
	"context"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/rabbitmq"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/sqs"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
	sqstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/sqs"
)

// Brokers are all kinds of brokers. They are safe for concurrent use, and connected to when a topic needs it.
type Brokers struct {
	RabbitMQ *rabbitmq.Broker
	SQS      *sqs.Broker
}

type broker interface {
	Open(ctx context.Context, m topology.Manifest) (ops.Topic, error)
	Discover(ctx context.Context, scope string) (ops.Discovered, error)
	Statuses(ctx context.Context, manifests []topology.Manifest) ([]ops.Status, error)
	AuditScope(ctx context.Context, scope string) (ops.Audit, error)
	Close()
}

func (b Brokers) table() map[string]broker {
	return map[string]broker{
		rmqtopology.Name: b.RabbitMQ,
		sqstopology.Name: b.SQS,
	}
}

// Open binds a manifest to its broker.
func (b Brokers) Open(ctx context.Context, m topology.Manifest) (ops.Topic, error) {
	of, known := b.table()[m.Broker]
	if !known {
		return nil, fmt.Errorf("the manifest of topic %q is for broker %q, which this version of redeliver does not "+
			"support: upgrade redeliver to the version that wrote the manifest", m.Topic, m.Broker)
	}
	if m.Discovery != nil {
		return ops.OpenDiscovered(ctx, m, of.Open)
	}
	return of.Open(ctx, m)
}

// Close ends all connections that are idle.
func (b Brokers) Close() {
	for _, of := range b.table() {
		of.Close()
	}
}
