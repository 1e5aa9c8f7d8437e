package rmqtopology

import (
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestMigrating(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		queue Queue
		want  string // the arguments
	}{
		"classic": {
			Queue{Type: Classic, Arguments: topology.Arguments{ArgQueueType: "classic", ArgMessageTTL: int64(5), ArgMaxLength: int64(5), ArgMaxPriority: int64(3)}},
			`{"x-queue-type":"classic"}`,
		},
		"quorum": {
			Queue{Type: Quorum, Arguments: topology.Arguments{ArgQueueType: "quorum", ArgDeliveryLimit: int64(3), ArgSingleActiveConsumer: true, ArgQuorumGroupSize: int64(5)}},
			`{"x-delivery-limit":1000000,"x-queue-type":"quorum","x-quorum-initial-group-size":5}`,
		},
		"what expires is dead-lettered": {
			Queue{Type: Quorum, Arguments: topology.Arguments{ArgDeadLetterExchange: "x", ArgDeadLetterKey: "k", ArgDeadLetterStrategy: "at-least-once", ArgOverflow: "reject-publish", ArgMaxLength: int64(9)}},
			`{"x-dead-letter-exchange":"x","x-dead-letter-routing-key":"k","x-dead-letter-strategy":"at-least-once","x-delivery-limit":1000000,"x-overflow":"reject-publish","x-queue-type":"quorum"}`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tc.queue.Name = "orders"
			m := tc.queue.Migrating()
			if got := topology.CanonicalJSON(m.TempQueue.Arguments); got != tc.want {
				t.Errorf("arguments %s, want %s", got, tc.want)
			}
			if m.TempQueue.Name != (Identity{Topic: "orders"}).MigratingQueueName() || m.Switch == m.Branch {
				t.Errorf("names %q %q %q", m.TempQueue.Name, m.Switch, m.Branch)
			}
			for _, name := range []string{m.TempQueue.Name, m.Switch, m.Branch} {
				for _, c := range topology.Conventions() {
					if err := (Identity{Topic: name, Convention: c}).Validate(); err == nil {
						t.Errorf("%q may be a topic under %s", name, c)
					}
				}
			}
			if got := Holder(m.LockArguments("me")); got != "me" || m.Lock == m.TempQueue.Name {
				t.Errorf("the lock %q is held by %q", m.Lock, got)
			}
			before := topology.Arguments{ArgMessageTTL: int64(9007199254740993), "x-other": map[string]any{"a": "ü"}}
			if got, ok := OldArguments(m.SwitchArguments(before, "")); !ok ||
				topology.CanonicalJSON(got) != topology.CanonicalJSON(before) {
				t.Errorf("the switch says that the queue was %v (%v), not %v", got, ok, before)
			}
		})
	}
	if _, ok := OldArguments(topology.Arguments{ArgAlternateExchange: "x"}); ok {
		t.Error("any exchange is a switch")
	}
	long := strings.Repeat("ü", 120)
	one, other := Queue{Name: long + "a"}.Migrating(), Queue{Name: long + "b"}.Migrating()
	if err := ValidateName("exchange", one.Branch); err != nil || one.Switch == other.Switch {
		t.Errorf("long names give the switches %q and %q: %v", one.Switch, other.Switch, err)
	}
}
