package sqsdiscover

import (
	"maps"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// Manifests describes the region. Every queue that was read is in at least one manifest. No manifest has a work queue as
// its dead-letter or parked queue.
func (v *Region) Manifests() []topology.Manifest {
	ids, roles := map[string]sqstopology.Identity{}, map[string]topology.Role{}
	for _, r := range slices.Concat(v.customResources(map[string]bool{})...) {
		ids[r.Queue], roles[r.Queue] = r.ID, r.Role
	}
	for _, t := range v.topics(sqstopology.Conventions(), "") {
		if t.work != "" {
			ids[t.work] = t.Identity
		}
		if t.parked != "" && v.Target(t.parked) == "" {
			roles[t.parked] = topology.RoleParked
		}
	}
	names := slices.Sorted(maps.Keys(v.Queues))
	// customResources treats every queue with a redrive policy as a work queue. Change that role to dead-letter if the
	// queue is also a redrive target and is named like a dead-letter queue.
	for _, name := range names {
		if target := v.Target(name); roles[target] == topology.RoleWork && sqstopology.IsDeadLetterName(target) {
			roles[target] = topology.RoleDeadLetter
		}
	}
	var topics []topology.Manifest
	for _, name := range names {
		if roles[name] == topology.RoleWork {
			topics = append(topics, v.manifest(name, ids[name], roles))
		}
	}
	return topology.WithStandaloneQueues(topics, names, func(name string) topology.Manifest {
		return emptyManifest(topology.Custom).Standalone(roles[name], v.queue(name))
	})
}

func (v *Region) manifest(name string, id sqstopology.Identity, roles map[string]topology.Role) topology.Manifest {
	s := v.workQueue(id).Spec
	s.Endpoint = strings.TrimSuffix(v.URLs[name], "/"+id.Account+"/"+name)
	m, err := s.Manifest()
	if err != nil {
		// Build the manifest without validation, because SQS accepts queues that the provider would refuse to create.
		m = emptyManifest(id.Convention)
		m.Topic, m.WorkQueue = id.Topic, v.queue(name)
		m.WorkQueue.Attributes = topology.SQSAttributes(v.Queues[name].Managed().NonEmpty())
		delete(m.WorkQueue.Attributes, sqstopology.AttrPolicy)
	}
	failureTarget := func(queue string) *topology.ManifestTarget {
		if queue == "" || v.Queues[queue] != nil && roles[queue] == topology.RoleWork {
			return nil
		}
		return &topology.ManifestTarget{ManifestQueue: v.queue(queue), RoutingKey: queue}
	}
	m.DeadLetter, m.Parked = failureTarget(v.Target(name)), failureTarget(s.ParkedQueue)
	m.Discovery, m.Fingerprint = &topology.Discovery{ByName: []string{s.ParkedQueue}, InUse: s.DeadLetterQueue != ""}, m.Digest()
	return m
}

func emptyManifest(c topology.Convention) topology.Manifest {
	return topology.Manifest{
		Version: topology.ManifestVersion, Broker: sqstopology.Name, Convention: c, Headers: c.Headers(),
		Retry: topology.ManifestRetry{Strategy: topology.InPlace}, Final: topology.FinalBroker, Park: topology.ParkReject,
	}
}

func (v *Region) queue(name string) topology.ManifestQueue {
	q := topology.ManifestQueue{Name: name, Type: sqstopology.Standard, URL: v.URLs[name], ARN: v.Where.ARN(name)}
	if strings.HasSuffix(name, ".fifo") {
		q.Type = sqstopology.FIFO
	}
	return q
}
