package rmqtransfer

import (
	"maps"
	"slices"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// publishRanked publishes a message with a priority, even of 0. A negative one is left out.
func (y *yard) publishRanked(queue, id string, priority int) {
	properties := map[string]any{"message_id": id}
	if priority >= 0 {
		properties["priority"] = priority
	}
	rmqtest.Request(y.t, y.b, "POST", "/api/exchanges/"+y.vhost+"/amq.default/publish",
		map[string]any{"routing_key": queue, "payload": "", "payload_encoding": "string", "properties": properties})
}

// The broker is the judge: a run must object if, and only if, a late message has really overtaken an old one.
func TestRunObjectsOnlyToOvertaking(t *testing.T) {
	t.Parallel()
	const none = -1
	quorum := topology.ManifestQueue{
		Type: rmqtopology.Quorum, Arguments: topology.Arguments{"x-delivery-limit": int64(1000000)},
	}
	capped := topology.ManifestQueue{Type: rmqtopology.Classic, Arguments: topology.Arguments{"x-max-priority": int64(3)}}
	for name, tc := range map[string]struct {
		queue     topology.ManifestQueue
		old, late int
	}{
		"classic":             {topology.ManifestQueue{Type: rmqtopology.Classic}, 1, 9},
		"above the maximum":   {capped, 3, 9},
		"below the maximum":   {capped, 2, 9},
		"one priority":        {quorum, 5, 5},
		"no priority":         {quorum, none, none},
		"zero":                {quorum, 0, 0},
		"none after zero":     {quorum, 0, none},
		"low after zero":      {quorum, 0, 3},
		"high after none":     {quorum, none, 5},
		"four after none":     {quorum, none, 4},
		"zero after none":     {quorum, none, 0},
		"normal after high":   {quorum, 9, 0},
		"above the top level": {quorum, 31, 200},
	} {
		for _, discard := range []bool{false, true} {
			t.Run(name+map[bool]string{true: ", purge"}[discard], func(t *testing.T) {
				t.Parallel()
				y, queue := newYard(t, rmqtest.Shared(t)), tc.queue
				args := amqp091.Table{"x-queue-type": string(queue.Type)}
				maps.Copy(args, queue.Arguments)
				queue.Name = "dlq"
				y.declare("dlq", args)
				y.declare("to", nil)
				const count = 8
				for range count {
					y.publishRanked("dlq", "old", tc.old)
				}
				s := Selection{Own: onFirst(func() { y.publishRanked("dlq", "late", tc.late) })}
				q := Open(Config{Dial: y.options("dlq", "").Dial}, topology.Manifest{}, queue)
				keepsOrder := tc.old == tc.late || len(args) == 1
				if discard {
					ids, r, err := record(y, q, s)
					if err != nil || slices.Contains(ids, "late") || len(ids)+r.Missed != count || keepsOrder && r.Missed > 0 {
						t.Errorf("recorded %q: %+v, %v", ids, r, err)
					}
					return
				}

				r, err := q.Run(t.Context(), transfer.Target{Queue: "to"}, s)
				left := y.rest()
				isComplete, objects := len(left) == 1 && left[0] == "late", err != nil || r.Missed > 0
				if isComplete == objects || keepsOrder && objects {
					t.Errorf("left %q: %+v, %v", left, r, err)
				}
			})
		}
	}
}
