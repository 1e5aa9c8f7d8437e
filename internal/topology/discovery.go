package topology

import "slices"

// Discovery describes a manifest that was read from a broker. A broker does not know how consumers retry, so the
// manifest's retry policy is a guess: do not show it, and do not consume by it.
//
// A hold, dead-letter or parked queue that belongs to no topic has a manifest of its own, without a work queue.
type Discovery struct {
	// ByName lists the dead-letter and parked queues that only their names link to the topic.
	ByName []string
	// InUse: the work queue evidently is one, so it is never scanned: it has consumers, dead-letters, is exclusive or is
	// a stream.
	InUse bool
	// WholeQueue: the manifest stands for its dead-letter or parked queue, and owns all messages there.
	WholeQueue bool
	// Topics are the topics that those messages can be replayed to.
	Topics []Manifest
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
