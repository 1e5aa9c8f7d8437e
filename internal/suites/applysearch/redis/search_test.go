package redis

import (
	"strings"
	"testing"

	"pgregory.net/rapid"

	search "github.com/redeliver/terraform-provider-redeliver/internal/suites/applysearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

const (
	topic           = "redeliver_redis_topic"
	deadLetterQueue = "redeliver_redis_dead_letter_queue"
	parkedQueue     = "redeliver_redis_parked_queue"

	orders, reader = topic + ".orders", topic + ".reader"
	dead, spare    = deadLetterQueue + ".orders", deadLetterQueue + ".spare"
	parked         = parkedQueue + ".orders"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	tftest.Main(m)
}

func TestApply(t *testing.T) {
	search.Test(t, search.Driver{
		Name: "redis", Estate: drawEstate, Generators: generators(), Cases: cases(), Open: open, MaxProgress: 3,
		Loads: []search.Load{search.Empty, search.Full, search.Live, search.LiveAfterPlan},
		Lists: map[string]search.Attributes{
			topic + ".work": {
				"name": search.Quote(search.Item), "allow_message_loss": "true", "retry.delays": `["5s"]`,
			},
			deadLetterQueue + ".dead": {"topic": search.Quote(search.Item)},
			topic + ".reads": {
				"name": search.Quote(search.Item), "allow_message_loss": "true", "retry.delays": `["5s"]`,
				"existing_stream": `"log"`,
			},
		},
		Causes: []search.Cause{
			{Name: "a deleted topic still gets messages", Pattern: `still gets messages`, OnlyUnderLiveLoad: true},
		},
		Warnings:   []string{"is retired", "redis-shared-group"},
		Exemptions: map[string]string{"*.delete_non_empty": "it opts out of the promises"},
	})
}

func baseEstate() search.Estate {
	return search.Estate{Resources: map[string]search.Attributes{
		dead:   {"topic": `"orders"`},
		orders: {"name": `"orders"`, "dead_letter_queue": dead + ".name", "retry.delays": `["5s"]`},
	}}
}

func drawEstate(t *rapid.T) search.Estate {
	e := baseEstate()
	e.Resources[orders]["existing_stream"] = search.Pick(t, "", "", `"log"`)
	if search.Chance(t, 50) {
		e.Resources[parked], e.Resources[orders]["parked_queue"] = search.Attributes{"topic": `"orders"`}, parked+".name"
	}
	if search.Chance(t, 50) {
		e.Resources[spare] = search.Attributes{"topic": `"spare"`, "name": `"spare-failed"`}
	}
	if search.Chance(t, 60) { // a second topic shares the dead-letter queue
		e.Resources[reader] = search.Attributes{
			"name": `"reader"`, "existing_stream": search.Pick(t, "", `"log"`, orders+".stream"),
			"dead_letter_queue": search.Pick(t, dead+".name", `"{orders}-dlq"`), "retry.delays": `["5s"]`,
		}
	}
	return e
}

func label(at search.Target) string { return at.Address[strings.Index(at.Address, ".")+1:] }

// ownName draws names that no other resource gets. "" stands for the default.
func ownName(suffixes ...string) search.Generator {
	return search.Generator{Weight: 3, Draw: func(t *rapid.T, at search.Target) []search.Change {
		var names []string
		for _, suffix := range suffixes {
			names = append(names, strings.ReplaceAll(suffix, "*", label(at)))
		}
		return at.SetOther(t, names...)
	}}
}

// reference draws a reference to a resource of a type, or none.
func reference(resourceType string) search.Generator {
	return search.Generator{Weight: 2, Draw: func(t *rapid.T, at search.Target) []search.Change {
		values := []string{""}
		for _, address := range at.Estate.Addresses(resourceType) {
			values = append(values, address+".name")
		}
		changes := at.SetOther(t, values...)
		if len(changes) > 0 && changes[0].Value == "" && resourceType == deadLetterQueue {
			changes = append(changes, search.Change{Address: at.Address, Attribute: "allow_message_loss", Value: "true"})
		}
		return changes
	}}
}

func without(attribute string) func(search.Target) bool {
	return func(at search.Target) bool { return at.Get(attribute) == "" }
}

// rarely edits a timeout, so that these nine attributes do not crowd out the others.
func rarely(t *rapid.T, at search.Target) []search.Change {
	if search.Chance(t, 80) {
		return nil
	}
	return at.SetOther(t, "", `"10m"`)
}

func generators() map[string]search.Generator {
	all := map[string]search.Generator{
		topic + ".name": {Weight: 4, Draw: func(t *rapid.T, at search.Target) []search.Change {
			changes := ownName(`"*"`, `"*-2"`, `"*-3"`).Draw(t, at)
			for _, address := range []string{dead, parked} {
				if at.Address == orders && at.Estate.Resources[address] != nil && search.Chance(t, 70) {
					changes = append(changes, search.Change{Address: address, Attribute: "topic", Value: changes[0].Value})
				}
			}
			return changes
		}},
		topic + ".existing_stream": {Weight: 3, Draw: func(t *rapid.T, at search.Target) []search.Change {
			changes := at.SetOther(t, "", `"log"`, `"events"`, at.Get("name"))
			return append(changes, search.Change{Address: at.Address, Attribute: "keep_acked"})
		}},
		topic + ".group":               ownName("", `"*-a"`, `"*-b"`, `"theirs"`),
		topic + ".dead_letter_queue":   reference(deadLetterQueue),
		topic + ".parked_queue":        reference(parkedQueue),
		topic + ".convention":          search.OneOf("", `"shove"`).If(without("parked_queue")),
		topic + ".allow_message_loss":  search.OneOf("", "true"),
		topic + ".body_field":          search.OneOf("", `"data"`),
		topic + ".lease":               search.OneOf("", `"5s"`, `"5m"`),
		topic + ".keep_acked":          search.OneOf("", `"1h"`).If(without("existing_stream")),
		topic + ".start_at":            search.OneOf("", `"first"`, `"end"`),
		topic + ".retry.max_retries":   search.OneOf("", "1", "50"),
		topic + ".retry.delays":        search.OneOf(`["5s"]`, `["1s", "1m"]`),
		topic + ".retry.jitter":        search.OneOf("", "0.5"),
		topic + ".retry.give_up_after": search.OneOf("", `"1h"`),

		deadLetterQueue + ".convention": search.OneOf("", `"shove"`),
		deadLetterQueue + ".name":       ownName("", `"*-failed"`, `"*-dead"`),
		parkedQueue + ".convention":     search.OneOf("", `"redeliver"`),
		parkedQueue + ".name":           ownName("", `"*-unreadable"`),
	}
	for _, resourceType := range []string{deadLetterQueue, parkedQueue} {
		all[resourceType+".topic"] = ownName(`"*"`, `"*-2"`)
		all[resourceType+".existing_stream"] = search.OneOf("", `"log"`)
	}
	for _, resourceType := range []string{topic, deadLetterQueue, parkedQueue} {
		all[resourceType+".acknowledge_warnings"] = search.OneOf("", `["redis-expiry"]`)
		all[resourceType+".lifecycle.create_before_destroy"] = search.OneOf("", "true")
		for _, operation := range []string{"create", "update", "delete"} {
			all[resourceType+".timeouts."+operation] = search.Generator{Draw: rarely}
		}
	}
	return all
}

func cases() map[string]search.Scenario {
	step := func(i search.Interruption, changes ...search.Change) search.Step {
		return search.Step{Changes: changes, Load: search.Live, Interruption: i, MustApply: true}
	}
	set := func(address, attribute, value string) search.Change {
		return search.Change{Address: address, Attribute: attribute, Value: value}
	}
	var finish search.Interruption
	kill := search.Interruption{Signal: search.Kill, After: 1}
	revert := search.Interruption{Signal: search.Kill, After: 1, Revert: true}
	return map[string]search.Scenario{
		"a rename that deletes": {Estate: baseEstate(), Steps: []search.Step{{
			Changes: []search.Change{set(orders, "name", `"sales"`), set(orders, "delete_non_empty", "true")},
			Load:    search.Full, MustApply: true, Loses: true,
		}}},
		"a deletion under traffic is given up": search.RefusedDeletion(baseEstate(), orders),
		"renames under traffic": {Estate: baseEstate(), Steps: []search.Step{
			step(finish, set(dead, "name", `"failed"`)),
			step(kill, set(orders, "name", `"sales"`)),
			step(revert, set(orders, "group", `"workers"`)),
		}},
	}
}
