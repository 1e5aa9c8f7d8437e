package rmqtopology

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestKeeping(t *testing.T) {
	t.Parallel()
	computed := func(kind topology.QueueType, more topology.Arguments) Queue {
		args := topology.Arguments{ArgQueueType: string(kind)}
		for key, value := range more {
			args[key] = value
		}
		return Queue{Name: "orders", Type: kind, Arguments: args}
	}
	routed := topology.Arguments{ArgDeadLetterExchange: "orders-retry", ArgDeadLetterKey: "orders-dlq"}
	for name, tc := range map[string]struct {
		queue Queue
		keep  []string
		was   LiveQueue
		want  string
	}{
		"what it had": {
			computed(Quorum, nil),
			[]string{ArgMaxLength},
			LiveQueue{Type: Quorum, Arguments: topology.Arguments{ArgMaxLength: int64(9), ArgOverflow: "drop-head"}},
			`{"x-max-length":9,"x-queue-type":"quorum"}`,
		},
		"what it lacked": {
			computed(Classic, topology.Arguments{ArgMaxPriority: int64(10)}),
			[]string{ArgMaxPriority},
			LiveQueue{Type: Classic},
			`{"x-queue-type":"classic"}`,
		},
		"what the new type cannot have": {
			computed(Quorum, nil),
			[]string{ArgMaxPriority, "x-made-up"},
			LiveQueue{Type: Classic, Arguments: topology.Arguments{ArgMaxPriority: int64(5), "x-made-up": "1"}},
			`{"x-made-up":"1","x-queue-type":"quorum"}`,
		},
		"its type": {
			computed(Quorum, nil),
			[]string{ArgQueueType, ArgMaxPriority},
			LiveQueue{Type: Classic, Arguments: topology.Arguments{ArgMaxPriority: int64(5)}},
			`{"x-max-priority":5,"x-queue-type":"classic"}`,
		},
		"a type that cannot have what is computed": {
			computed(Quorum, topology.Arguments{ArgDeliveryLimit: int64(50)}),
			[]string{ArgQueueType},
			LiveQueue{Type: Classic},
			`{"x-delivery-limit":50,"x-queue-type":"quorum"}`,
		},
		"no exchange for a routing key": {
			computed(Quorum, routed),
			[]string{ArgDeadLetterExchange},
			LiveQueue{Type: Quorum},
			`{"x-dead-letter-exchange":"orders-retry","x-dead-letter-routing-key":"orders-dlq","x-queue-type":"quorum"}`,
		},
		"a routing key without its exchange": {
			computed(Quorum, nil),
			[]string{ArgDeadLetterKey},
			LiveQueue{Type: Quorum, Arguments: routed},
			`{"x-queue-type":"quorum"}`,
		},
		"another route": {
			computed(Quorum, routed),
			[]string{ArgDeadLetterExchange, ArgDeadLetterKey},
			LiveQueue{Type: Quorum, Arguments: topology.Arguments{ArgDeadLetterExchange: "dead"}},
			`{"x-dead-letter-exchange":"dead","x-queue-type":"quorum"}`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if got := topology.CanonicalJSON(tc.queue.WithOldArguments(tc.keep, tc.was, "4.3.6").Arguments); got != tc.want {
				t.Errorf("%s, want %s", got, tc.want)
			}
		})
	}
}
