package rmqtopology

import (
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// sandbox moves a topic to a vhost of its own, and copies its delays into the queues' arguments.
func sandbox(m *topology.Manifest, s topology.Sandbox) {
	if m.VHost == "/" && s.Prefix != "" {
		m.VHost = s.Prefix
	} else {
		m.VHost = s.Rename(m.VHost)
	}
	update := func(arguments topology.Arguments, key string, delay topology.Duration) {
		if arguments[key] != nil && delay > 0 {
			arguments[key] = time.Duration(delay).Milliseconds()
		}
	}
	update(m.WorkQueue.Arguments, ArgDelayedRetryMin, m.Retry.DelayMin)
	update(m.WorkQueue.Arguments, ArgDelayedRetryMax, m.Retry.DelayMax)
	for _, q := range m.HoldQueues {
		update(q.Arguments, ArgMessageTTL, q.Delay)
	}
}
