package command_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestPatchDryRunShowsTheDifference(t *testing.T) {
	b := setup(t)
	b.provision(b.spec())
	b.send("orders-dlq", amqp091.Publishing{MessageId: "a", Body: []byte(`{"price":{"in":"EURO"},"old":1}`)},
		amqp091.Publishing{MessageId: "b", Body: []byte(`{"price":{"in":"EUR"}}`)},
		amqp091.Publishing{MessageId: "c", Body: []byte{0xff, 0}})
	b.write("fix.json", []byte("\ufeff{\r\n\"price\": {\"in\": \"EUR\"}, \"old\": null}\r\n"))
	b.run("dlq", "replay", "orders.json", "--patch-file", "fix.json", "--dry-run").exits(1).says(
		`- price.in: "EURO"`, `+ price.in: "EUR"`, "- old: 1", "leaves 1 unchanged", "2 would be replayed",
		`"c": the body is not a JSON object`)
	b.run("dlq", "replay", "orders.json", "--patch", "").exits(2).says("not valid JSON")
	b.run("dlq", "replay", "orders.json", "--action-log", "").exits(2).says("is empty")
	b.waitDepth("orders-dlq", 3)
}

func TestALimitedReplayWarnsAboutTheOrderIfItMatters(t *testing.T) {
	const note = "The order may have changed"
	for _, isSequenced := range []bool{false, true} {
		t.Run(fmt.Sprint("sequenced=", isSequenced), func(t *testing.T) {
			b := setup(t)
			b.provision(b.spec(func(s *rmqtopology.Spec) {
				if isSequenced {
					s.Sequenced = true
					s.HoldDelays = nil
					s.Retry = topology.RetryPolicy{Strategy: topology.InPlace, MaxRetries: 3, Delays: []time.Duration{time.Second}}
				}
			}))
			ids := numbered("m", 10)
			b.publish("orders-dlq", ids...)
			b.run("dlq", "summary", "orders.json").exits(0)

			r := b.run("dlq", "replay", "orders.json", "--limit", "1", "--where", "id == '"+ids[2]+"'").exits(0)
			if isSequenced {
				r.says(note)
			} else {
				r.lacks(note)
			}
			b.run("dlq", "replay", "orders.json", "--limit", "1", "--dry-run").exits(0).says(note)

			b.waitDepth("orders", 1)
			left := b.drained("orders-dlq")
			if !slices.Equal(slices.Sorted(slices.Values(left)), slices.Delete(ids, 2, 3)) {
				t.Errorf("%q are left, want each other message once", left)
			}
		})
	}
}
