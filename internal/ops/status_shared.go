package ops

import (
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
)

// MarkShared marks the dead-letter and parked queues that several topics use, as far as these manifests or their
// discovery show that.
func MarkShared(manifests []topology.Manifest, statuses []Status) {
	for i, shared := range sharedQueues(manifests) {
		if discovery := manifests[i].Discovery; discovery != nil {
			shared = append(shared, discovery.Shared...)
		}

		for j := range statuses[i].Queues {
			q := &statuses[i].Queues[j]
			q.Shared = slices.Contains(shared, q.Name)
		}
	}
}

// RecordShared notes each topic's shared queues in its manifest, because a command may select only some of the topics.
func (d Discovered) RecordShared() {
	for i, shared := range sharedQueues(d.Manifests) {
		d.Manifests[i].Discovery.Shared = shared
	}
}

// sharedQueues returns, for each manifest, its dead-letter and parked queues that another topic has too.
func sharedQueues(manifests []topology.Manifest) [][]string {
	type queue struct{ broker, location, name string }
	type topic struct{ workQueue, group string }
	queueOf := func(m topology.Manifest, name string) queue { return queue{m.Broker, brokers.All.Location(m), name} }

	users := map[queue]map[topic]bool{}
	for _, m := range manifests {
		if m.WorkQueue.Name == "" {
			continue // the manifest stands for a whole queue, and is no topic
		}
		for _, target := range m.FailureTargets() {
			q := queueOf(m, target.Name)
			if users[q] == nil {
				users[q] = map[topic]bool{}
			}
			users[q][topic{m.WorkQueue.Name, m.Group()}] = true
		}
	}

	shared := make([][]string, len(manifests))
	for i, m := range manifests {
		for _, target := range m.FailureTargets() {
			if len(users[queueOf(m, target.Name)]) > 1 {
				shared[i] = append(shared[i], target.Name)
			}
		}
	}
	return shared
}
