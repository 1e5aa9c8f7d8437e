package redistopology

import (
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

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
