package nats_test

import (
	"fmt"

	search "github.com/redeliver/terraform-provider-redeliver/internal/suites/applysearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

const (
	orders  = topicType + ".orders"
	billing = topicType + ".billing"
	shared  = deadType + ".shared"
)

// estate has a topic with a stream of its own, and one that reads this stream.
func estate(stream string, setup map[string]string) search.Estate {
	reader := newTopic("billing")
	reader["existing_stream"], reader["subjects"] = search.Quote(stream), filters(stream, "billing")[0]
	return search.Estate{
		Resources: map[string]search.Attributes{
			shared: {"topic": `"shared"`}, orders: newTopic("orders"),
			billing: reader,
		},
		Setup: setup,
	}
}

func edit(load search.Load, address, attribute, value string) search.Step {
	return search.Step{
		Load: load, MustApply: true,
		Changes: []search.Change{{Address: address, Attribute: attribute, Value: value}},
	}
}

// killedAtEachWrite kills an edit after each of its writes, and then applies the old and the new configuration in turn.
// The quick tier takes one write of each edit.
func killedAtEachWrite(e search.Estate, writes int, address, attribute string, values ...string) search.Scenario {
	scenario, next := search.Scenario{Estate: e}, 0
	for write := testtier.Size(writes-1, 1); write <= testtier.Size(writes-1, writes); write++ {
		for _, revert := range []bool{true, false} {
			step := edit(search.Live, address, attribute, values[next%len(values)])
			step.Interruption = search.Interruption{Signal: search.Kill, After: write, Revert: revert}
			scenario.Steps = append(scenario.Steps, step)
		}
		next++
	}
	return scenario
}

func cases() map[string]search.Scenario {
	all := map[string]search.Scenario{
		"defaults above the server's limits": {
			Estate: estate("log", map[string]string{serverLimits: "max_ack_pending: 5000, duplicate_window: 90s"}),
		},
		"consumer limits of a stream": {Estate: estate("log", map[string]string{streamLimits: "true"})},
		"stream rename":               killedAtEachWrite(estate("log", nil), 7, orders, "name", `"sales"`, `"orders"`),
		"consumer replacement on bus": killedAtEachWrite(estate("bus", nil), 7, billing, "extra_consumer_settings",
			`{ mem_storage = "true" }`, ""),
	}
	all["defaults above the account's limits"] = search.Scenario{
		Estate: estate("log", map[string]string{accountLimits: "max_ack_pending: 5000"}),
	}
	all["edits that messages in progress must not block"] = search.Scenario{
		Estate: estate("log", nil),
		Steps: []search.Step{
			edit(search.Live, orders, "consumer", `"reader"`), edit(search.Live, orders, "name", `"sales"`),
			edit(search.Live, orders, "subjects", `["sales.a"]`), edit(search.Live, billing, "name", `"invoices"`),
		},
	}
	replacement := edit(search.Full, orders, "storage", `"memory"`)
	replacement.Changes = append(replacement.Changes,
		search.Change{Address: orders, Attribute: "delete_non_empty", Value: "true"})
	replacement.Loses = true
	all["a replacement that deletes"] = search.Scenario{Estate: estate("log", nil), Steps: []search.Step{replacement}}

	all["a deletion under traffic is given up"] = search.RefusedDeletion(estate("log", nil), orders)

	all["shared dead-letter queue rename"] = killedAtEachWrite(estate("log", nil), 7, shared, "name", `"failed"`, "")
	for _, stream := range []string{"log", "bus", "jobs"} {
		all[fmt.Sprint("consumer rename on ", stream)] = killedAtEachWrite(estate(stream, nil), 4, billing, "consumer",
			`"reader"`, "")
	}
	return all
}
