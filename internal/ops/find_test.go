package ops

import (
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// findIn searches a topic that has only a work queue.
func findIn(t *testing.T, addresses ...string) Trace {
	t.Helper()
	trace, err := Find(t.Context(), FindOptions{
		ID: "order-1", Topics: []topology.Manifest{ordersManifest()}, Replicas: Replicas{Addresses: addresses},
	})
	testkit.Must(t, err)
	return trace
}

func TestFindJoinsTheOutcomesOfInstances(t *testing.T) {
	t.Parallel()
	start := time.Now().Add(-time.Hour)
	at := func(minute time.Duration, fate retrying.Fate) retrying.Outcome {
		o := retrying.Outcome{Fate: fate, Time: start.Add(minute * time.Minute)}
		if fate == retrying.Retried {
			o.DueAt = o.Time.Add(time.Second)
		}
		return o
	}

	for name, c := range map[string]struct {
		a, b retrying.Outcome
		want MessageState
	}{
		"another instance acks the retry": {at(2, retrying.Acked), at(1, retrying.Retried), StateAcked},
		"a lost lease is noticed late":    {at(1, retrying.Acked), at(2, retrying.Requeued), StateAcked},
		"a shutdown requeues the retry":   {at(1, retrying.Retried), at(2, retrying.Requeued), StateWaiting},
		"a replay is acked":               {at(1, retrying.DeadLettered), at(2, retrying.Acked), StateAcked},
		"a second message fails":          {at(1, retrying.Acked), at(2, retrying.Parked), StateParked},
	} {
		replica := func(instance string, o retrying.Outcome) string {
			history := &retrying.History{Since: start, Outcomes: []retrying.Outcome{o}}
			return fixedReplica(t, retrying.Queue{Queue: "orders", Instance: instance, History: history})
		}
		trace := findIn(t, replica("a", c.a), replica("b", c.b))

		if got := trace.Topics[0]; got.State != c.want || len(got.Attempts) != 2 || trace.IsIncomplete {
			t.Errorf("%s: %+v", name, trace)
		}
	}
}

func TestFindTakesWhatAnOlderInstanceKnows(t *testing.T) {
	t.Parallel()
	retry := func(id string) retrying.Message {
		return retrying.Message{
			Queue: "orders", ID: id, Error: id + " failed", Attempts: 2, Place: retrying.InConsumer, DueAt: time.Now(),
		}
	}
	trace := findIn(t, fixedReplica(t, retrying.Queue{Queue: "orders", Instance: "a"}, retry("order-2"), retry("order-1")))

	got := trace.Topics[0]
	if got.State != StateWaiting || len(got.Attempts) != 1 || got.Attempts[0].Error != "order-1 failed" {
		t.Errorf("topic: %+v", got)
	}
	if !trace.IsIncomplete || !strings.Contains(strings.Join(trace.Notes, " "), "too old") {
		t.Errorf("trace: %+v", trace)
	}
}

func TestFindIgnoresAnotherGroup(t *testing.T) {
	t.Parallel()
	history := &retrying.History{Outcomes: []retrying.Outcome{{Fate: retrying.Acked}}}
	trace := findIn(t, fixedReplica(t, retrying.Queue{Queue: "orders", Group: "audit", Instance: "a", History: history}))

	if len(trace.Topics) > 0 || !trace.IsIncomplete {
		t.Errorf("trace: %+v", trace)
	}
}
