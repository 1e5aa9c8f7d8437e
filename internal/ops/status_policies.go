package ops

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// runningPolicy has the retry policies of one replica.
type runningPolicy struct {
	address string
	queues  []retrying.Queue
}

// runningPolicies asks the replicas once for all topics.
func (r Replicas) runningPolicies(ctx context.Context) ([]runningPolicy, error) {
	r.Token = nil // the messages are not needed
	s, err := r.findAll(ctx, topology.Manifest{}, func(retrying.Queue) bool { return true })
	if err != nil {
		return nil, err
	}

	var policies []runningPolicy
	for _, a := range s.answers {
		policies = append(policies, runningPolicy{a.client.String(), a.Queues})
		a.client.Close()
	}
	return policies, nil
}

// policyNotes has a sentence for each retry policy that replicas of the topic run in place of the manifest's.
func policyNotes(m topology.Manifest, policies []runningPolicy) (notes []string) {
	if m.Discovery != nil {
		return nil
	}

	declared := m.Retry.Describe()
	differs := func(q retrying.Queue) bool {
		return q.Policy != "" && q.Policy != declared && isWorkQueue(m, q.VHost, q.Queue, q.Group)
	}

	addresses := map[string][]string{}
	for _, p := range policies {
		if i := slices.IndexFunc(p.queues, differs); i >= 0 {
			running := p.queues[i].Policy
			addresses[running] = append(addresses[running], p.address)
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
