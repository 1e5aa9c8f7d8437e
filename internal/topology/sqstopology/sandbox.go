package sqstopology

import (
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// sandbox renames a topic's queues, and rounds its delays up to whole seconds.
func sandbox(m *topology.Manifest, s topology.Sandbox) {
	rename := func(q *topology.ManifestQueue) {
		name := s.Rename(q.Name)
		arn := strings.TrimSuffix(q.ARN, q.Name) + name
		if policy, ok := m.WorkQueue.Attributes[AttrRedrivePolicy]; ok {
			m.WorkQueue.Attributes[AttrRedrivePolicy] = strings.Replace(policy, `"`+q.ARN+`"`, `"`+arn+`"`, 1)
		}
		q.Name, q.URL, q.ARN = name, strings.TrimSuffix(q.URL, q.Name)+name, arn
	}
	rename(&m.WorkQueue)
	for _, target := range m.FailureTargets() {
		rename(&target.ManifestQueue)
		target.RoutingKey = target.Name
	}
	for i, delay := range m.Retry.Delays {
		m.Retry.Delays[i] = topology.Duration(topology.RoundUp(time.Duration(delay), time.Second))
	}
}
