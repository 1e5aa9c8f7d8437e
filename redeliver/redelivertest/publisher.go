package redelivertest

import (
	"context"

	"github.com/redeliver/terraform-provider-redeliver/internal/publisher"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Publisher returns a publisher for the topic, to pass to the code under test. It routes and delays messages by the same
// rules as in production, on the broker's clock. Messages reach only this topic, even if others have the same bindings.
// Handlers may use it, and it does not need to be closed.
func (b *Broker) Publisher(cfg redeliver.PublisherConfig) redeliver.Publisher {
	return publisher.New(b.doc, cfg, sender{b}, b.memory.Now)
}

// sender implements publisher.Transport.
type sender struct{ b *Broker }

func (s sender) Send(msg *redeliver.Message, route topology.Destination, done func(error)) {
	if route.Queue == "" {
		shards := s.b.doc.WorkQueues()
		route.Queue = shards[shardOf(route.RoutingKey, len(shards))].Name
	}
	done(s.b.memory.Send(*msg, route))
}

func (sender) Close(context.Context) error { return nil }
