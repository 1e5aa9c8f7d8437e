package rabbitmq

import (
	"reflect"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/topologytest"
)

// RabbitKit numbers its hold queues, so its delays may repeat or fall.
func TestRabbitKitDelaysInAnyOrder(t *testing.T) {
	t.Parallel()
	for _, delays := range []string{"5s 5s 5s", "30s 5s 2m", strings.Repeat("5s ", 12)} {
		s := plain(t, topology.RabbitKit)
		s.HoldDelays = topologytest.Durations(t, delays)
		objects, err := s.Build()
		if err != nil {
			t.Fatalf("%s: %v", delays, err)
		}
		if _, err := own.Decode(manifestOf(t, s).Encode()); err != nil {
			t.Errorf("%s: %v", delays, err)
		}
		if got, _ := s.RecogniseLadder(objects.Queues); !reflect.DeepEqual(got, objects.HoldRefs()) {
			t.Errorf("%s: recognised %v, want %v", delays, got, objects.HoldRefs())
		}
	}
}

func TestShoveMillisecondTiers(t *testing.T) {
	t.Parallel()
	s := plain(t, topology.Shove)
	s.HoldDelays = topologytest.Durations(t, "500ms 1500ms 2s")
	m := manifestOf(t, s)
	var names []string
	for _, q := range m.HoldQueues {
		names = append(names, q.Name)
	}
	if got, want := strings.Join(names, " "), "orders-hold-500ms orders-hold-1500ms orders-hold-2s"; got != want {
		t.Errorf("hold queues are %s, want %s", got, want)
	}
	for _, removed := range []string{"orders-hold-200ms", "orders-seq-0-hold-200ms"} {
		if !m.Owns(removed) {
			t.Errorf("the topic does not own its removed tier %s", removed)
		}
	}
}

// Names that were valid before shove had millisecond tiers stay valid.
func TestShoveMillisecondNamesAreNotReserved(t *testing.T) {
	t.Parallel()
	for _, change := range []func(*Spec){
		func(s *Spec) { s.Topic = "orders-hold-500ms" },
		func(s *Spec) { s.ConsumerGroup = "hold-500ms" },
		func(s *Spec) { s.DeadLetterQueue = "orders-hold-500ms" },
	} {
		s := plain(t, topology.Shove)
		change(&s)
		if err := s.Validate(); err != nil {
			t.Error(err)
		}
	}
}

func TestAceMQClassicWorkQueue(t *testing.T) {
	t.Parallel()
	s := plain(t, topology.AceMQ)
	s.QueueType = Classic
	if m := manifestOf(t, s); m.WorkQueue.Type != Classic || m.WorkQueue.Arguments[ArgDeadLetterExchange] != acemqDeadLetterExchange {
		t.Errorf("the work queue is %+v", m.WorkQueue)
	}
	if found := RecogniseTopics(s.Identity, liveOf(t, s)); len(found) != 1 || !found[0].WorkQueue {
		t.Errorf("recognised %+v", found)
	}
}
