package kafka

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	search "github.com/redeliver/terraform-provider-redeliver/internal/suites/applysearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

const (
	topic           = "redeliver_kafka_topic"
	holdLadder      = "redeliver_kafka_hold_ladder"
	deadLetterQueue = "redeliver_kafka_dead_letter_queue"
	parkedQueue     = "redeliver_kafka_parked_queue"

	orders, reader = topic + ".orders", topic + ".reader"
	dead, spare    = deadLetterQueue + ".orders", deadLetterQueue + ".spare"
	ladder, parked = holdLadder + ".orders", parkedQueue + ".orders"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	tftest.Main(m)
}

func TestApply(t *testing.T) {
	search.Test(t, search.Driver{
		Name: "kafka", Estate: drawEstate, Generators: generators(), Cases: cases(), Open: open, MaxProgress: 4,
		Cluster: clusterDriver(),
		Loads:   []search.Load{search.Empty, search.Empty, search.Full, search.Live, search.Live, search.LiveAfterPlan},
		Exemptions: map[string]string{
			"*.delete_non_empty":                    "it opts out of the promises",
			deadLetterQueue + ".allow_message_loss": "it opts out of the promises",
			parkedQueue + ".allow_message_loss":     "it opts out of the promises",
		},
		Lists: map[string]search.Attributes{
			topic + ".work": {
				"name": named(search.Item), "allow_message_loss": "true", "retry.delays": `["5s"]`, "partitions": "1",
			},
			deadLetterQueue + ".dead": {"topic": named(search.Item), "partitions": "1"},
			holdLadder + ".hold":      {"topic": named(search.Item), "partitions": "1", "delays": `["5s"]`},
		},
		Causes: []search.Cause{
			{Name: "fewer partitions or other replicas", Pattern: `cannot remove any|replication factor`},
			{Name: "dead letters would stay behind", Pattern: `would leave them behind`},
			{Name: "new consumers would not read a topic in use", Pattern: `new manifest would not read`},
			{Name: "a deleted topic still gets messages", Pattern: `still gets messages`, OnlyUnderLiveLoad: true},
			{Name: "the order of messages", Pattern: `break the order`},
		},
		// The revert of a killed update leaves a config that no state has recorded.
		Warnings: []string{"is retired", "each other's retries"},
		// Partitions only grow, each convention has its own default, and only an import takes a topic back.
		IsIrreversible: func(changes []search.Change) bool {
			return slices.ContainsFunc(changes, func(c search.Change) bool {
				return slices.Contains([]string{"partitions", "convention", "existing"}, c.Attribute)
			})
		},
	})
}

// named is a name in the scenario's part of the cluster.
func named(name string) string { return `"${local.p}-` + name + `"` }

func set(address, attribute, value string) search.Change {
	return search.Change{Address: address, Attribute: attribute, Value: value}
}

func baseEstate() search.Estate {
	return search.Estate{Resources: map[string]search.Attributes{
		dead: {"topic": named("orders")},
		orders: {
			"name": named("orders"), "partitions": "2", "dead_letter_queue": dead + ".name", "retry.delays": `["5s"]`,
		},
	}}
}

func withLadder(e search.Estate) search.Estate {
	return e.With(set(ladder, "topic", named("orders")), set(ladder, "delays", `["5s", "1m"]`),
		set(ladder, "partitions", "1"), set(orders, "hold_queues", ladder+".queues"),
		set(orders, "retry.strategy", `"republish"`), set(orders, "retry.delays", ""))
}

func drawEstate(t *rapid.T) search.Estate {
	e := baseEstate()
	if search.Chance(t, 60) {
		e = withLadder(e)
	}
	if search.Chance(t, 40) {
		e = e.With(set(parked, "topic", named("orders")), set(orders, "parked_queue", parked+".name"))
	}
	if search.Chance(t, 40) {
		e = e.With(set(spare, "topic", named("spare")))
	}
	if search.Chance(t, 60) { // a second group shares the dead-letter queue
		e.Resources[reader] = search.Attributes{
			"name": search.Pick(t, named("log"), orders+".name"), "existing": "true", "consumer_group": named("reader"),
			"dead_letter_queue": search.Pick(t, dead+".name", named("orders-dlq")), "retry.delays": `["5s"]`,
		}
	}
	return e
}

func label(at search.Target) string { return at.Address[strings.Index(at.Address, ".")+1:] }

// ownName draws names that no other resource gets. "*" stands for the resource's label, and "" for the default.
func ownName(names ...string) search.Generator {
	return search.Generator{Weight: 2, Draw: func(t *rapid.T, at search.Target) []search.Change {
		values := slices.Clone(names)
		for i, name := range names {
			if name != "" {
				values[i] = named(strings.ReplaceAll(name, "*", label(at)))
			}
		}
		return at.SetOther(t, values...)
	}}
}

// identity makes an edit of orders' names on its ladder too, and mostly on its other queues.
func identity(g search.Generator, attribute string) search.Generator {
	return search.Generator{Weight: 3, Draw: func(t *rapid.T, at search.Target) []search.Change {
		changes := g.Draw(t, at)
		if len(changes) == 0 || at.Address != orders {
			return changes
		}
		for _, address := range []string{ladder, dead, parked} {
			if at.Estate.Resources[address] != nil && (address == ladder || search.Chance(t, 70)) {
				changes = append(changes, set(address, attribute, changes[0].Value))
			}
		}
		return changes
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
			changes = append(changes, set(at.Address, "allow_message_loss", "true"))
		}
		return changes
	}}
}

func with(attribute string) func(search.Target) bool {
	return func(at search.Target) bool { return at.Get(attribute) != "" }
}

func without(attribute string) func(search.Target) bool {
	return func(at search.Target) bool { return at.Get(attribute) == "" }
}

// rarely edits an attribute, so that it does not crowd out the others.
func rarely(values ...string) search.Generator {
	return search.Generator{Draw: func(t *rapid.T, at search.Target) []search.Change {
		if !search.Chance(t, 15) {
			return nil
		}
		return at.SetOther(t, values...)
	}}
}

func drawName(t *rapid.T, at search.Target) []search.Change {
	if at.Get("existing") != "" {
		return at.SetOther(t, named("log"), named("events"))
	}
	return ownName("*", "*-2", "*-3").Draw(t, at)
}

// drawExisting hands the Kafka topic over, or gives the resource one of its own.
func drawExisting(t *rapid.T, at search.Target) []search.Change {
	if at.Get("existing") != "" {
		name := search.Target{Estate: at.Estate, Address: at.Address, Attribute: "name"}
		return append(identity(ownName("*-4", "*-5"), "topic").Draw(t, name), at.Set("")...)
	}
	return append(at.Set("true"),
		set(at.Address, "partitions", ""), set(at.Address, "retention", ""), set(at.Address, "extra_configs", ""))
}

func drawHoldQueues(_ *rapid.T, at search.Target) []search.Change {
	switch {
	case at.Address != orders || at.Estate.Resources[ladder] == nil:
		return nil
	case at.Get("hold_queues") == "":
		return at.Set(ladder + ".queues")
	}
	return append(at.Set(""), set(orders, "retry.strategy", ""), set(orders, "retry.delays", `["5s"]`))
}

// drawSize mostly changes the size limit of all resources.
func drawSize(t *rapid.T, at search.Target) []search.Change {
	changes := rarely("", "2000000").Draw(t, at)
	if len(changes) > 0 && search.Chance(t, 80) {
		for _, address := range at.Estate.Addresses() {
			changes = append(changes, set(address, at.Attribute, changes[0].Value))
		}
	}
	return changes
}

func generators() map[string]search.Generator {
	conventions := search.OneOf("", `"spring"`, `"shove"`)
	all := map[string]search.Generator{
		topic + ".name":                identity(search.Generator{Draw: drawName}, "topic"),
		topic + ".consumer_group":      identity(ownName("*-eu", "*-us"), "consumer_group"),
		topic + ".convention":          identity(conventions, "convention").If(without("parked_queue")),
		topic + ".existing":            {Draw: drawExisting},
		topic + ".group_id":            ownName("", "*-a", "*-b").WithWeight(3),
		topic + ".hold_queues":         {Weight: 2, Draw: drawHoldQueues},
		topic + ".dead_letter_queue":   reference(deadLetterQueue),
		topic + ".parked_queue":        reference(parkedQueue),
		topic + ".allow_message_loss":  rarely("", "true"),
		topic + ".replay_topic":        search.OneOf("", "true", "false"),
		topic + ".sequenced":           search.OneOf("", "true").If(without("retry.strategy")),
		topic + ".start_at":            search.OneOf("", `"first"`, `"end"`),
		topic + ".retention":           search.OneOf("", `"1h"`, `"forever"`).If(without("existing")),
		topic + ".retry.strategy":      search.OneOf("", `"republish"`).If(with("hold_queues")).WithWeight(2),
		topic + ".retry.max_retries":   rarely("", "1", "50"),
		topic + ".retry.delays":        search.OneOf(`["5s"]`, `["1m"]`, `["5s", "1m"]`).WithWeight(2),
		topic + ".retry.jitter":        rarely("", "0.5"),
		topic + ".retry.give_up_after": rarely("", `"1h"`),

		topic + ".replay_retention":     rarely("", `"forever"`, `"30d"`),
		topic + ".replay_extra_configs": rarely("", `{ "segment.ms" = "3600000" }`),

		holdLadder + ".delays":    search.OneOf(`["5s"]`, `["1m"]`, `["5s", "1m"]`, `["5s", "30s", "1m"]`).WithWeight(5),
		holdLadder + ".retention": search.OneOf("", `"1h"`, `"forever"`),

		deadLetterQueue + ".name": ownName("", "*-failed", "*-dead"),
		parkedQueue + ".name":     ownName("", "*-unreadable"),
	}
	for _, resourceType := range []string{holdLadder, deadLetterQueue, parkedQueue} {
		all[resourceType+".topic"] = rarely(named("orders"), named("orders-2"))
		all[resourceType+".consumer_group"] = rarely("", `"eu"`)
		all[resourceType+".convention"] = rarely("", `"redeliver"`, `"spring"`)
		if resourceType != holdLadder {
			all[resourceType+".retention"] = rarely("", `"forever"`, `"30d"`)
		}
	}
	for _, resourceType := range []string{topic, holdLadder, deadLetterQueue, parkedQueue} {
		all[resourceType+".partitions"] = search.OneOf("", "2", "3", "8").If(without("existing"))
		all[resourceType+".extra_configs"] = search.OneOf("", `{ "segment.ms" = "3600000" }`,
			`{ "min.cleanable.dirty.ratio" = "0.40" }`).If(without("existing"))
		all[resourceType+".max_message_bytes"] = search.Generator{Draw: drawSize}
		all[resourceType+".replication_factor"] = rarely("", "1", "3")
		all[resourceType+".acknowledge_warnings"] = rarely("", `["kafka-unmanaged-config"]`)
		all[resourceType+".lifecycle.create_before_destroy"] = rarely("", "true")
		for _, operation := range []string{"create", "update", "delete"} {
			all[resourceType+".timeouts."+operation] = rarely("", `"10m"`)
		}
	}
	return all
}

func cases() map[string]search.Scenario {
	step := func(load search.Load, i search.Interruption, changes ...search.Change) search.Step {
		return search.Step{Changes: changes, Load: load, Interruption: i, MustApply: true}
	}
	var finish search.Interruption
	kill := search.Interruption{Signal: search.Kill, After: 1}
	revert := search.Interruption{Signal: search.Kill, After: 1, Revert: true}
	return map[string]search.Scenario{
		"a delay changes under traffic": {Estate: withLadder(baseEstate()), Steps: []search.Step{
			step(search.Live, kill, set(ladder, "delays", `["5s", "30s", "1m"]`), set(orders, "retry.delays", `["30s", "1m"]`)),
			step(search.Live, finish, set(ladder, "delays", `["30s", "1m"]`)),
		}},
		"a deletion under traffic is given up": search.RefusedDeletion(baseEstate(), orders),
		"renames": {Estate: baseEstate(), Steps: []search.Step{
			step(search.Full, finish, set(orders, "group_id", named("workers"))),
			step(search.Empty, revert, set(orders, "name", named("sales")), set(dead, "name", named("failed"))),
			step(search.LiveAfterPlan, finish, set(dead, "name", named("failed"))),
		}},
	}
}
