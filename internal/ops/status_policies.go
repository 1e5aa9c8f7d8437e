package ops

import (
	"fmt"
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// policyNotes has a sentence for each retry policy that replicas of the topic run in place of the manifest's.
func policyNotes(m topology.Manifest, queues []instanceQueue) (notes []string) {
	if m.Discovery != nil {
		return nil
	}

	declared := m.Retry.Describe()
	addresses := map[string][]string{}
	for _, q := range queues {
		if q.Policy != "" && q.Policy != declared {
			addresses[q.Policy] = appendNew(addresses[q.Policy], q.instance)
		}
	}

	for _, running := range slices.Sorted(maps.Keys(addresses)) {
		n := len(addresses[running])
		notes = append(notes, fmt.Sprintf("topic %q: %d %s another retry policy, such as %s: %s. The manifest has: %s. "+
			"Deploy the consumers with this manifest, unless their Config.MaxRetries causes the difference.",
			m.Topic, n, plural.Of(n, "instance runs", "instances run"), addresses[running][0], running, declared))
	}
	return notes
}
