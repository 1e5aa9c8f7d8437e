package kafkatopology

import (
	"cmp"
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Broker is the broker's entry in the table of brokers.
var Broker = topology.Broker{
	Name: Name, Title: "Apache Kafka", QueueObject: "kafka", OwnConventions: []topology.Convention{topology.Spring},
	Names: queueNames, Validate: validateManifest, Capabilities: capabilities, Route: route, Draw: draw, Grant: grant,
	AddGrants: topology.AddPolicies(topology.Union[ACL]), IAMGrant: iamGrant,
	QueueOf: queueOf, MarksDone: true, GroupTitle: "Key", Sandbox: sandbox, TakesAnyKey: true, RetiresQueues: true,
	ContentHeaders: [2]string{"content-type", "content-encoding"},
	Schedule:       func(delays []time.Duration) ([]time.Duration, error) { return delays, nil },
	Limits: func(m topology.Manifest) topology.Limits {
		q := m.WorkQueue.Kafka
		bounds := topology.BoundsAmong(q.Configs, RetentionMs, RetentionBytes)
		if q.Configs[RetentionMs] == "" {
			bounds = append(bounds, "the Kafka topic's "+RetentionMs)
		}
		return topology.Limits{Bounds: bounds, Other: fmt.Sprint(q.ReplayTopic, q.Draining)}
	},
}

func queueNames(n topology.Names, o topology.NameOptions) (topology.QueueNames, error) {
	l := Ladder{Identity: Identity{Names: n}, Delays: o.Durations("delays")}
	names := topology.QueueNames{
		Work: l.Topic, DeadLetter: l.FailureTopic(topology.RoleDeadLetter), Parked: l.FailureTopic(topology.RoleParked),
	}
	if len(l.Delays) == 0 {
		return names, l.Identity.validate()
	}
	for _, q := range l.Queues() {
		names.Holds = append(names.Holds, q.Topic)
	}
	return names, l.Validate()
}

func capabilities(_ topology.Manifest, role topology.Role) topology.Capabilities {
	c := topology.Capabilities{
		StoresRetryState: true, Partitioned: true, HasTombstones: true, DiscardByAck: true, BuffersAcks: true,
		NativeOrderKey: true, StopKeepsOrder: true, MaxUnacked: MaxDelay,
	}
	if role == topology.RoleWork {
		// MaxRetries is not added, because on Kafka only redeliveries after a crash count towards this limit.
		c.DeliveryLimit = topology.DeliveryHeadroom
	}
	return c
}

// route sends a new message to the work topic. The routing key is the record's key.
func route(m *topology.Manifest, p topology.Publishing) (topology.Destination, error) {
	to := topology.Destination{Queue: m.WorkQueue.Name, RoutingKey: cmp.Or(p.OrderingKey, p.RoutingKey)}
	if p.Delay > 0 {
		return to, fmt.Errorf("%w of %s: a topic on Kafka cannot delay a new message; publish it at once, and let the "+
			"handler return DeferFor", topology.ErrUnsupportedDelay, p.Delay)
	}
	p.Headers[topology.HeaderMessageID] = p.ID
	return to, nil
}

func draw(g *topology.Graph, m topology.Manifest, details []string) {
	q := m.WorkQueue.Kafka
	work := g.Node(q.Topic, "work queue", topology.ShapeQueue, "work", "group "+q.Group)
	g.Edge(g.Publishers(q.Topic), work, "")
	if len(m.HoldQueues) > 0 {
		// Keep DrawInPlace from drawing a retry edge to the work queue. Consumers read retries directly from the hold
		// queues.
		m.Retry.MaxRetries = 0
	}
	consumer := g.DrawInPlace(m, work, details)
	for _, hold := range m.HoldQueues {
		node := g.Node(hold.Name, topology.RoleHold.Text(), topology.ShapeQueue, "hold")
		g.Edge(consumer, node, "retry")
		// The delay is 0 (unknown) if the hold queue was discovered and its name includes no delay.
		label := "when due"
		if hold.Delay > 0 {
			label = "after " + hold.Delay.String()
		}
		g.Edge(node, consumer, label)
	}
	if q.ReplayTopic != "" {
		g.Edge(g.Node(q.ReplayTopic, "replay topic", topology.ShapeQueue, "work"), consumer, "")
	}
}

// sandbox renames a topic's Kafka topics and groups. A new topic has no hold queues to drain.
func sandbox(m *topology.Manifest, s topology.Sandbox) {
	rename := func(q *topology.ManifestQueue) {
		k := q.Kafka
		q.Name, k.Topic, k.Group = s.Rename(q.Name), s.Rename(k.Topic), s.Rename(k.Group)
		k.ReplayTopic, k.Draining = s.Rename(k.ReplayTopic), nil
	}
	rename(&m.WorkQueue)
	for i := range m.HoldQueues {
		rename(&m.HoldQueues[i].ManifestQueue)
	}
	m.DeadLetter = Target(s.Rename(m.QueueOf(topology.RoleDeadLetter).Name))
	m.Parked = Target(s.Rename(m.QueueOf(topology.RoleParked).Name))
}
