package kafkatopology_test

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

func spec(c topology.Convention, group string, strategy topology.Strategy, delays ...time.Duration) kafkatopology.Spec {
	s := kafkatopology.Spec{
		Identity: kafkatopology.Identity{Names: topology.Names{Topic: "orders", Convention: c, ConsumerGroup: group}},
		Retry:    topology.RetryPolicy{Strategy: strategy, MaxRetries: 3, Delays: delays},
	}
	s.DeadLetterQueue = s.FailureTopic(topology.RoleDeadLetter)
	return s
}

func TestNames(t *testing.T) {
	t.Parallel()
	const second, republish = time.Second, topology.Republish
	for want, s := range map[string]kafkatopology.Spec{
		"orders/orders-consumer orders-replay/orders-consumer orders-dlq": spec("", "", "", second),
		"orders/b orders-b-replay/b orders-b-hold-1s/b orders-b-dlq":      spec("", "b", republish, second),
		"orders/orders-b-consumer orders-b-dlq":                           spec(topology.Shove, "b", "", second),
		"orders/b orders-retry/b-retry orders-dlt":                        spec(topology.Spring, "b", republish, second),
		"orders/b orders-retry-1000/b-retry-1000 orders-retry-2000/b-retry-2000 orders-dlt": spec(
			topology.Spring, "b", republish, second, 2*second),
	} {
		m, err := s.Manifest()
		if err != nil {
			t.Fatal(err)
		}
		var got string
		for _, q := range kafkatopology.Sources(m) {
			got += q.Topic + "/" + q.Group + " "
		}
		if got += m.DeadLetter.Name; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		if decoded, err := brokers.All.Decode(m.Encode()); err != nil || !reflect.DeepEqual(decoded, m) {
			t.Errorf("%s decodes to %+v: %v", want, decoded, err)
		}
	}
}

func TestValidate(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*kafkatopology.Spec){
		"not a valid Kafka topic": func(s *kafkatopology.Spec) { s.Topic = "a b" },
		"too long":                func(s *kafkatopology.Spec) { s.Topic = strings.Repeat("a", 245) },
		`end in "-replay"`:        func(s *kafkatopology.Spec) { s.ConsumerGroup = "replay" },
		"raise its retention":     func(s *kafkatopology.Spec) { s.Retention = time.Minute },
		"would be discarded":      func(s *kafkatopology.Spec) { s.DeadLetterQueue = "" },
		"would come back":         func(s *kafkatopology.Spec) { s.DeadLetterQueue = "orders-replay" },
		"compaction deletes": func(s *kafkatopology.Spec) {
			s.ExtraConfigs = map[string]string{kafkatopology.CleanupPolicy: "compact"}
		},
		"managed elsewhere":       func(s *kafkatopology.Spec) { s.Existing, s.Partitions = true, 3 },
		"does not exist on Kafka": func(s *kafkatopology.Spec) { s.Retry.Strategy = topology.Hybrid },
		"is sequenced":            func(s *kafkatopology.Spec) { s.Sequenced, s.Retry.Strategy = true, topology.Republish },
	} {
		s := spec("", "", "", time.Minute)
		change(&s)
		if err := s.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q is not in: %v", want, err)
		}
	}
}

func TestExtraConfigsMayRepeatComputedValues(t *testing.T) {
	t.Parallel()
	s := spec("", "", "", time.Second)
	s.ExtraConfigs = s.Queue().Configs
	if err := s.Validate(); err != nil {
		t.Error(err)
	}
	if s.Retention = time.Hour; s.Validate() == nil {
		t.Error("retention.ms may contradict retention")
	}
}
