package kafka_test

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

func TestOverviewOfAnOperator(t *testing.T) {
	f := setup(t)
	f.consume()
	f.counts("@", "0 0 0 0 1")
	f.counts("@-replay", "0 0 0 0 1")
	if got := f.Overview("orders.json"); !got.Topics[0].IsOK() || got.Topics[0].Consumers != 1 {
		t.Errorf("a sound topic with one consumer: %+v", got)
	}

	f.configure("@-dlq", kafkatopology.CleanupPolicy, "compact")
	if got := f.Overview("orders.json"); len(got.Topics[0].Verdict.Errors) == 0 {
		t.Errorf("with a compacted dead-letter queue: %+v", got)
	}
}

func TestOverviewTellsGroupsApart(t *testing.T) {
	f := setup(t)
	f.commit("@-consumer", "@", 0)
	f.commit("@-billing-consumer", "@", 0)
	f.allow(kadm.OpDescribe, kadm.OpDescribeConfigs)

	var names []string
	for _, row := range f.Overview("--kafka").Topics {
		names = append(names, row.Name)
		if !row.IsOK() {
			t.Errorf("a sound topic: %+v", row)
		}
	}
	if want := []string{f.name, f.text("@-billing")}; !slices.Equal(names, want) {
		t.Errorf("the topics are %q, want %q", names, want)
	}
}

// An unreadable topic fails the read of all topics together.
func TestOverviewChecksTheReadableTopics(t *testing.T) {
	f := setup(t)
	foreign := f.spec
	foreign.Topic, foreign.DeadLetterQueue, foreign.ParkedQueue = f.text("@.other"), f.text("@.other-dlq"), ""
	f.Write("other.json", f.cluster.Provision(t, foreign).Encode())

	got := f.Overview("orders.json other.json").Topics
	if len(got[0].Verdict.Unchecked) == 0 || got[1].Name != f.name || !got[1].IsOK() {
		t.Errorf("got %+v", got)
	}
}
