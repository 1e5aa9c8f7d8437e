package rmqtopology

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/topologytest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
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

func TestLibraryMismatch(t *testing.T) {
	t.Parallel()
	five := 5
	extra := func(role topology.Role, key string, value int) func(*Spec) {
		return func(s *Spec) { s.Extra = map[topology.Role]topology.Arguments{role: {key: value}} }
	}
	mismatches := func(c topology.Convention, change func(*Spec), via func(Objects) Objects) string {
		s := plain(t, c)
		change(&s)
		objects, err := s.Build()
		if err != nil {
			t.Fatal(err)
		}
		var found []string
		for _, q := range via(objects).Queues {
			if extra, missing := q.LibraryMismatch(c); len(extra)+len(missing) > 0 {
				found = append(found, fmt.Sprint(q.Name, " +", extra, " -", missing))
			}
		}
		return strings.Join(found, ", ")
	}
	asArguments := func(o Objects) Objects { return o }
	for _, c := range topology.Conventions() {
		if got := mismatches(c, func(*Spec) {}, asArguments); got != "" {
			t.Errorf("the defaults of %s: %s", c, got)
		}
	}
	for name, test := range map[string]struct {
		convention topology.Convention
		change     func(*Spec)
		want       string
	}{
		"shove priorities":  {topology.Shove, func(s *Spec) { s.MaxPriority = &five }, "orders +[x-max-priority] -[]"},
		"shove shards":      {topology.Shove, func(s *Spec) { s.Sequenced, s.SequenceShards = true, 2 }, ""},
		"queuey priorities": {topology.Queuey, func(s *Spec) { s.MaxPriority = &five }, ""},
		"acemq limit":       {topology.AceMQ, func(s *Spec) { s.DeliveryLimit = 30 }, "orders +[x-delivery-limit] -[]"},
		"acemq sequenced":   {topology.AceMQ, func(s *Spec) { s.Sequenced = true }, "orders +[x-single-active-consumer] -[]"},
		"dead-letter TTL":   {topology.RabbitKit, extra(topology.RoleDeadLetter, ArgMessageTTL, 9), "orders.dlq +[x-message-ttl] -[]"},
		"rabbitkit -1":      {topology.RabbitKit, extra(topology.RoleDeadLetter, ArgDeliveryLimit, -1), ""},
		"redeliver":         {topology.Redeliver, extra(topology.RoleWork, ArgMaxLength, 9), ""},
	} {
		if got := mismatches(test.convention, test.change, asArguments); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
	got := mismatches(topology.Shove, extra(topology.RoleWork, ArgMaxLength, 9), Objects.ViaPolicy)
	if want := "orders +[] -[x-dead-letter-exchange x-dead-letter-routing-key]"; !strings.HasSuffix(got, want) {
		t.Errorf("with settings in policies: got %q, want the suffix %q", got, want)
	}
}
