package audit_test

import (
	"slices"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/audit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
)

func TestSkippedPolicyListsItsQueues(t *testing.T) {
	t.Parallel()
	policy := rmqtopology.Policy{
		Name: "dead", Pattern: "^[ab]$", ApplyTo: "queues",
		Definition: topology.Arguments{"dead-letter-exchange": "amq.fanout", "delivery-limit": int64(5)},
	}
	s := definitions.Snapshot{VHost: "/", Policies: []rmqtopology.Policy{policy.Compiled(definitions.ReadPattern)}}
	for _, name := range []string{"a", "b", "c"} {
		s.Queues = append(s.Queues, definitions.Queue{Name: name, Type: rmqtopology.Classic, Durable: true})
	}

	found := audit.Run(s)
	if len(found) != 1 || !slices.Equal(found[0].Affected, []string{"a", "b"}) {
		t.Errorf("got %+v", found)
	}
}
