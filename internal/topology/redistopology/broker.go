package redistopology

import (
	"fmt"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// ConsumerPrefix starts the name of every consumer of the library that handles entries.
const ConsumerPrefix = "redeliver-consumer-"

// Broker is the broker's entry in the table of brokers.
var Broker = topology.Broker{
	Name: Name, Title: "Redis Streams", Validate: validateManifest, Capabilities: capabilities, Route: route, Draw: draw, Grant: grant,
	RetiresQueues: true,
	AddGrants:     addGrants,
	QueueObject:   "redis", Names: queueNames, Sandbox: sandbox,
	Schedule: func(delays []time.Duration) ([]time.Duration, error) { return delays, nil },
	Limits: func(m topology.Manifest) topology.Limits {
		q := m.WorkQueue.Redis
		return topology.Limits{Lease: time.Duration(q.Lease), Trims: !q.Existing, Other: q.String()}
	},
}

func queueNames(n topology.Names, o topology.NameOptions) (topology.QueueNames, error) {
	id := Identity{Names: n, ExistingStream: o.Text("existing_stream")}
	if err := (Spec{Identity: id, AllowMessageLoss: true}).Validate(); err != nil {
		return topology.QueueNames{}, err
	}
	return topology.QueueNames{Work: id.Key(), DeadLetter: id.FailureKey(topology.RoleDeadLetter), Parked: id.FailureKey(topology.RoleParked)}, nil
}

func capabilities(m topology.Manifest, role topology.Role) topology.Capabilities {
	c := topology.Capabilities{
		Counts: topology.CountsDeliveries, DelayStep: time.Millisecond, Defers: topology.DefersByRequeue,
		DiscardByAck: true, BuffersAcks: true, HasBodyField: true, MaxUnacked: MaxDelay,
	}
	if role == topology.RoleWork {
		c.DeliveryLimit = int64(m.Retry.MaxRetries) + topology.DeliveryHeadroom
	}
	return c
}

// route sends a new message to the work stream.
func route(m *topology.Manifest, p topology.Publishing) (topology.Destination, error) {
	q := m.WorkQueue.Redis
	to := topology.Destination{Queue: m.WorkQueue.Name}
	if p.Delay > 0 {
		return to, fmt.Errorf("%w of %s: a topic on Redis cannot delay a new message; publish it at once, and let the handler return DeferFor",
			topology.ErrUnsupportedDelay, p.Delay)
	}
	usesBodyField := p.Body != nil || !m.IsDestination
	if _, exists := p.Headers[q.BodyField]; exists && usesBodyField {
		return to, fmt.Errorf("%w: header %q has the name of the body's field; rename it", topology.ErrInvalidMessage, q.BodyField)
	}
	p.Headers[topology.HeaderMessageID] = p.ID
	return to, nil
}

func draw(g *topology.Graph, m topology.Manifest, details []string) {
	q := m.WorkQueue.Redis
	work := g.Node(m.WorkQueue.Name, "work queue", topology.ShapeQueue, "work", "stream "+q.Stream, "group "+q.Group)
	g.Edge(g.Publishers(q.Stream), work, "")
	g.DrawInPlace(m, work, details)
}

// sandbox renames a topic's streams. The prefix goes into a key's hash tag, so that the keys stay in one slot.
func sandbox(m *topology.Manifest, s topology.Sandbox) {
	rename := func(key string) string {
		tagAt := strings.Index(key, "{") + 1
		return key[:tagAt] + s.Rename(key[tagAt:])
	}
	q := m.WorkQueue.Redis
	q.Stream = rename(q.Stream)
	m.DeadLetter = Target(rename(m.QueueOf(topology.RoleDeadLetter).Name), q.BodyField)
	m.Parked = Target(rename(m.QueueOf(topology.RoleParked).Name), q.BodyField)
}
