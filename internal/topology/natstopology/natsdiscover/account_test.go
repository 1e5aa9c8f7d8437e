package natsdiscover_test

import (
	"slices"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology/natsdiscover"
)

// TestTopicNamesAreDistinct: a replay finds a message's topic by its name, so two consumers must never share one.
func TestTopicNamesAreDistinct(t *testing.T) {
	t.Parallel()
	stream := func(name, retention string, consumers ...string) natsdiscover.Stream {
		s := natsdiscover.Stream{Name: name, Settings: topology.JetStreamSettings{natstopology.Subjects: name, natstopology.Retention: retention}}
		for _, c := range consumers {
			s.Consumers = append(s.Consumers, natsdiscover.Consumer{Name: c, Settings: topology.JetStreamSettings{}})
		}
		return s
	}
	var got []string
	for _, m := range (natsdiscover.Account{
		stream("A", natstopology.RetentionLimits, "mail-consumer", "orders-consumer", "x-dlq"), stream("B", natstopology.RetentionLimits, "mail"),
		stream("idle", natstopology.RetentionWorkQueue), stream("log", natstopology.RetentionLimits),
		stream("orders", natstopology.RetentionWorkQueue, "worker"), stream("x-dlq", natstopology.RetentionWorkQueue),
	}).Manifests() {
		got = append(got, m.Topic)
	}
	if want := []string{"A-mail-consumer", "A-orders-consumer", "A-x-dlq", "B-mail", "idle", "orders", "x-dlq"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
