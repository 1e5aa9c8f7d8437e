package topology

import "slices"

// Discovery describes a manifest that was read from a broker. A broker does not know how consumers retry, so the
// manifest's retry policy is a guess: do not show it, and do not consume by it.
//
// A hold, dead-letter or parked queue that belongs to no topic has a manifest of its own, without a work queue.
type Discovery struct {
	// ByName lists the dead-letter and parked queues that are linked to the topic only by their names.
	ByName []string
	// InUse is true if the work queue has consumers, has a dead-letter route, is exclusive or is a stream. Such a queue
	// is evidently a work queue, and is never scanned. With WholeQueue, InUse describes a queue in ByName.
	InUse bool
	// WholeQueue: the manifest stands for its dead-letter or parked queue, and owns all messages there.
	WholeQueue bool
	// Topics are the topics that those messages can be replayed to.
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
	// Dedicated reports whether a queue belongs to a single topic, which then owns the messages without a recorded
	// origin.
	Dedicated(queue string) bool
}

// TopicOf returns the discovered topic that has this work queue, or else m.
func (m Manifest) TopicOf(workQueue string) Manifest {
	if m.Discovery != nil {
		if at := slices.IndexFunc(m.Discovery.Topics, func(t Manifest) bool { return t.WorkQueue.Name == workQueue }); at >= 0 && workQueue != "" {
			return m.Discovery.Topics[at]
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
	for _, q := range []*ManifestTarget{m.DeadLetter, m.Parked} {
		if q != nil {
			names = append(names, q.Name)
		}
	}
	return names
}

// Alone returns a manifest for one queue of a broker. It keeps m's location and headers, and has no work queue.
func (m Manifest) Alone(role Role, q ManifestQueue) Manifest {
	alone := Manifest{
		Version: ManifestVersion, Broker: m.Broker, VHost: m.VHost, Topic: q.Name, Convention: m.Convention, Headers: m.Headers,
		Discovery: &Discovery{WholeQueue: true},
	}
	if m.Discovery != nil {
		alone.Discovery.Router = m.Discovery.Router
	}
	if q.URL != "" { // the targets of a move are addressed relative to the work queue
		alone.WorkQueue = ManifestQueue{URL: q.URL[:len(q.URL)-len(q.Name)], ARN: q.ARN[:len(q.ARN)-len(q.Name)]}
	}
	switch target := (&ManifestTarget{ManifestQueue: q, RoutingKey: q.Name}); role {
	case RoleHold:
		alone.HoldQueues = []ManifestHoldQueue{{ManifestQueue: q}}
	case RoleParked:
		alone.Parked = target
	default:
		alone.DeadLetter = target
	}
	return alone
}

// WithLoneQueues adds a manifest for each of the named queues that no topic has.
func WithLoneQueues(topics []Manifest, names []string, alone func(name string) Manifest) []Manifest {
	taken := map[string]bool{}
	for _, m := range topics {
		for _, name := range m.QueueNames() {
			taken[name] = true
		}
	}
	all := slices.Clone(topics)
	for _, name := range names {
		if !taken[name] {
			m := alone(name)
			m.Discovery.Topics = topics
			all = append(all, m)
		}
	}
	return all
}

// drawAlone draws a manifest that has no work queue.
func (g *Graph) drawAlone(m Manifest) {
	switch {
	case m.DeadLetter != nil:
		g.Node(m.Topic, RoleDeadLetter.Text(), ShapeQueue, "dead")
	case m.Parked != nil:
		g.Node(m.Topic, RoleParked.Text(), ShapeQueue, "parked")
	default:
		g.Node(m.Topic, RoleHold.Text(), ShapeQueue, "hold")
	}
}
