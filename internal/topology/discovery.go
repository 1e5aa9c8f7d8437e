package topology

import "slices"

// Discovery describes a manifest that was read from a broker. A broker does not know how consumers retry, so the
// manifest's retry policy is a guess: do not show it, and do not run a consumer with it.
//
// A hold, dead-letter or parked queue that belongs to no topic has a manifest of its own, without a work queue.
type Discovery struct {
	// ByName lists the dead-letter and parked queues that are linked to the topic only by their names.
	ByName []string
	// Shared lists the dead-letter and parked queues that other discovered topics have too.
	Shared []string
	// Drift has a sentence for each hold queue that has the convention's name, but not its settings.
	Drift []string
	// InUse is true if the work queue has consumers, has a dead-letter route, is exclusive or is a stream. Such a queue
	// is evidently a work queue, and is never scanned for dead letters. A WholeQueue manifest has no work queue. There,
	// InUse says that the queue listed in ByName is in use, so it may be a work queue that is only named like a
	// dead-letter queue.
	InUse bool
	// HasNoConsumers is true if RabbitMQ reports no consumer of the work queue.
	HasNoConsumers bool
	// WholeQueue is true if the manifest represents a single queue rather than a topic. It then covers all messages in
	// that queue, whichever topic they failed in.
	WholeQueue bool
	// Topics are the topics that the messages of a WholeQueue manifest can be replayed to.
	Topics []Manifest
	// Router is nil on a broker without exchanges.
	Router Router
}

// Router knows the routes of a vhost as they were discovered. It is safe for concurrent use.
type Router interface {
	// Receivers lists the queues that a message with this route may reach, sorted.
	Receivers(Route) []string
	// MayDeadLetter is false if a queue exists and its dead letters cannot reach the target.
	MayDeadLetter(queue, target string) bool
	// Dedicated reports whether a queue belongs to a single topic. Messages in it that do not record where they failed
	// are then attributed to that topic.
	Dedicated(queue string) bool
	// CopiedTo names another dead-letter or parked queue that receives the same messages as this one, or is "".
	CopiedTo(queue string) string
}

// TopicOf returns the discovered topic that has this work queue, or else m.
func (m Manifest) TopicOf(workQueue string) Manifest {
	if m.Discovery != nil {
		i := slices.IndexFunc(m.Discovery.Topics, func(t Manifest) bool { return t.WorkQueue.Name == workQueue })
		if i >= 0 && workQueue != "" {
			return m.Discovery.Topics[i]
		}
	}
	return m
}

// QueueNames lists all queues of the topic.
func (m Manifest) QueueNames() []string {
	var names []string
	for _, q := range m.WorkQueues() {
		names = append(names, q.Name)
	}
	for _, q := range m.HoldQueues {
		names = append(names, q.Name)
	}
	for _, q := range m.FailureTargets() {
		names = append(names, q.Name)
	}
	return names
}

// Standalone returns a standalone manifest for a single queue. It keeps m's location and headers, and has no work
// queue.
func (m Manifest) Standalone(role Role, q ManifestQueue) Manifest {
	standalone := Manifest{
		Version: ManifestVersion, Broker: m.Broker, VHost: m.VHost, Topic: q.Name, Convention: m.Convention, Headers: m.Headers,
		Discovery: &Discovery{WholeQueue: true},
	}
	if m.Discovery != nil {
		standalone.Discovery.Router = m.Discovery.Router
	}
	// On SQS, the addresses of the queues that messages move to are derived from the work queue's. So keep a nameless
	// work queue with the prefixes of the URL and the ARN.
	if q.URL != "" {
		standalone.WorkQueue = ManifestQueue{URL: q.URL[:len(q.URL)-len(q.Name)], ARN: q.ARN[:len(q.ARN)-len(q.Name)]}
	}
	switch target := (&ManifestTarget{ManifestQueue: q, RoutingKey: q.Name}); role {
	case RoleHold:
		standalone.HoldQueues = []ManifestHoldQueue{{ManifestQueue: q}}
	case RoleParked:
		standalone.Parked = target
	default:
		standalone.DeadLetter = target
	}
	return standalone
}

// WithStandaloneQueues returns the topics, plus a manifest for each queue in names that belongs to none of them.
func WithStandaloneQueues(topics []Manifest, names []string, manifestFor func(name string) Manifest) []Manifest {
	hasTopic := map[string]bool{}
	for _, m := range topics {
		for _, name := range m.QueueNames() {
			hasTopic[name] = true
		}
	}
	all := slices.Clone(topics)
	for _, name := range names {
		if !hasTopic[name] {
			m := manifestFor(name)
			m.Discovery.Topics = topics
			all = append(all, m)
		}
	}
	return all
}

// drawStandalone draws a manifest that has no work queue.
func (g *Graph) drawStandalone(m Manifest) {
	switch {
	case m.DeadLetter != nil:
		g.Node(m.Topic, RoleDeadLetter.Text(), ShapeQueue, "dead")
	case m.Parked != nil:
		g.Node(m.Topic, RoleParked.Text(), ShapeQueue, "parked")
	default:
		g.Node(m.Topic, RoleHold.Text(), ShapeQueue, "hold")
	}
}
