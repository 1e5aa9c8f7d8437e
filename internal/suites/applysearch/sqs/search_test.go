package sqs

import (
	"strings"
	"testing"

	"pgregory.net/rapid"

	search "github.com/redeliver/terraform-provider-redeliver/internal/suites/applysearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

const (
	topic           = "redeliver_sqs_topic"
	deadLetterQueue = "redeliver_sqs_dead_letter_queue"
	parkedQueue     = "redeliver_sqs_parked_queue"

	orders, mail = topic + ".orders", topic + ".mail"
	dead, spare  = deadLetterQueue + ".orders", deadLetterQueue + ".spare"
	parked       = parkedQueue + ".orders"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	tftest.Main(m)
}

func TestApply(t *testing.T) {
	search.Test(t, search.Driver{
		Name: "sqs", Estate: drawEstate, Generators: generators(), Cases: cases(), Open: open, MaxProgress: 6,
		// Not LiveAfterPlan: SQS does not tell a message's age, so an apply refuses a shorter retention if the queue has
		// filled since the plan.
		Loads:      []search.Load{search.Empty, search.Full, search.Live, search.Live},
		Exemptions: map[string]string{"*.delete_non_empty": "it opts out of the promises"},
		Lists: map[string]search.Attributes{
			topic + ".work": {
				"name": named(search.Item), "allow_message_loss": "true", "retry.delays": `["5s"]`,
			},
			deadLetterQueue + ".dead": {"topic": named(search.Item)},
			topic + ".adopts": {
				"name": named(search.Item), "allow_message_loss": "true", "retry.delays": `["5s"]`,
				"adopt_existing": "true",
			},
		},
		Causes: []search.Cause{
			{
				Name: "a rename while consumers run", Pattern: `backlog does not drain`, OnlyUnderLiveLoad: true,
				IsNeedless: true,
			},
			{Name: "a rename with a backlog", Pattern: `backlog does not drain`},
			{Name: "a shorter retention with messages", Pattern: `retention is lowered`},
			{Name: "a deleted topic still gets messages", Pattern: `still gets messages`, OnlyUnderLiveLoad: true},
			{Name: "the dead-letter queue excludes a source", Pattern: `does not allow queue`},
		},
		Warnings: []string{
			"is retired", "looks like another topic's", "out of order", "shove declares",
			"A dead letter may be deleted", "accepts smaller messages",
		},
	})
}

// named is the expression of a name with the scenario's prefix.
func named(name string) string { return `"${local.p}-` + name + `"` }

func set(address, attribute, value string) search.Change {
	return search.Change{Address: address, Attribute: attribute, Value: value}
}

func baseEstate() search.Estate {
	return search.Estate{Resources: map[string]search.Attributes{
		dead: {"topic": named("orders")},
		orders: {
			"name": named("orders"), "dead_letter_queue": dead + ".name", "retry.max_retries": "1", "retry.delays": `["5s"]`,
		},
	}}
}

func drawEstate(t *rapid.T) search.Estate {
	e := baseEstate()
	if search.Chance(t, 40) {
		e.Resources[parked], e.Resources[orders]["parked_queue"] = search.Attributes{"topic": named("orders")}, parked+".name"
	}
	if search.Chance(t, 30) {
		e.Resources[spare] = search.Attributes{"topic": named("spare"), "allowed_sources": `"all"`}
	}
	if search.Chance(t, 40) { // a second topic shares the dead-letter queue, by a reference or a literal name
		e.Resources[dead]["name"] = named("failed")
		e.Resources[mail] = search.Attributes{
			"name": named("mail"), "dead_letter_queue": search.Pick(t, dead+".name", named("failed")), "retry.max_retries": "0",
		}
	}
	convention, fifo := search.Pick(t, "", "", `"custom"`), search.Pick(t, "", "", "true")
	for _, attributes := range e.Resources {
		attributes["convention"], attributes["fifo"] = convention, fifo
	}
	return e.With(repairs(e)...)
}

// repairs are the changes that make the attributes of an estate agree with each other.
func repairs(e search.Estate) (changes []search.Change) {
	fifo := e.Resources[orders]["fifo"] != ""
	typed := func(name string) string {
		if name = strings.Replace(name, `.fifo"`, `"`, 1); fifo && strings.HasPrefix(name, `"`) {
			return strings.TrimSuffix(name, `"`) + `.fifo"`
		}
		return name
	}
	var sources []string
	for _, address := range e.Addresses(topic) {
		sources = append(sources, typed(e.Resources[address]["name"]))
	}
	for _, address := range e.Addresses() {
		has := e.Resources[address]
		fix := func(applies bool, attribute, value string) {
			if applies && has[attribute] != value {
				changes = append(changes, set(address, attribute, value))
			}
		}
		for _, attribute := range []string{"content_based_deduplication", "deduplication_scope", "throughput_limit"} {
			fix(!fifo, attribute, "")
		}
		fix(fifo && has["throughput_limit"] != "", "deduplication_scope", `"messageGroup"`)
		fix(has["kms_key"] != "", "encryption", "")
		fix(has["kms_key"] == "", "kms_data_key_reuse", "")
		fix(has["convention"] != `"shove"`, "consumer_group", "")
		if search.TypeOf(address) == topic {
			fix(true, "dead_letter_queue", typed(has["dead_letter_queue"]))
			fix(has["dead_letter_queue"] == "", "allow_message_loss", "true")
			fix(has["dead_letter_queue"] == "", "dead_letter_via", "")
			fix(has["dead_letter_queue"] == "", "dead_letter_kms_key", "")
			fix(has["parked_queue"] == "", "park", "")
			fix(has["parked_queue"] == "", "parked_kms_key", "")
			fix(has["retry.max_retries"] != "0" && has["retry.delays"] == "", "retry.delays", `["5s"]`)
			continue
		}
		fix(has["name"] != "", "name", typed(has["name"]))
		fix(has["name"] == "" && has["convention"] == `"custom"`, "name", typed(ownName(address, "custom")))
		fix(has["source_queue"] != "", "source_queue", sources[len(sources)-1])
		lists := address == dead && has["allowed_sources"] == "" && has["source_queue"] == "" &&
			(len(sources) > 1 || has["topic"] != e.Resources[orders]["name"])
		fix(lists || has["source_queues"] != "", "source_queues", "["+strings.Join(sources, ", ")+"]")
	}
	return changes
}

// ownName is a name that no other resource gets.
func ownName(address, suffix string) string {
	return named(strings.NewReplacer("redeliver_sqs_", "", "_letter_queue", "", ".", "_").Replace(address) + "_" + suffix)
}

func cases() map[string]search.Scenario {
	step := func(i search.Interruption, changes ...search.Change) search.Step {
		return search.Step{Changes: changes, Load: search.Live, Interruption: i, MustApply: true}
	}
	var finish search.Interruption
	kill := search.Interruption{Signal: search.Kill, After: 2}
	revert := search.Interruption{Signal: search.Interrupt, After: 2, Revert: true}
	return map[string]search.Scenario{
		"renames under traffic": {Estate: baseEstate(), Steps: []search.Step{
			step(kill, set(dead, "name", named("failed"))),
			step(revert, set(dead, "name", ""), set(dead, "fifo", "true"), set(orders, "fifo", "true")),
			step(finish, set(orders, "convention", `"shove"`)),
		}},
		"a shorter retention while a retry waits": {Estate: baseEstate(), Steps: []search.Step{
			{Changes: []search.Change{set(orders, "retention", `"1d"`)}, Load: search.Live},
			{Changes: []search.Change{set(orders, "retention", `"2h"`)}, Load: search.Empty, MustApply: true},
		}},
		"a deletion under traffic is given up": search.RefusedDeletion(baseEstate(), orders),
		"a rename with a backlog": {Estate: baseEstate(), Steps: []search.Step{{
			Changes: []search.Change{set(dead, "topic", named("sales")), set(orders, "name", named("sales"))},
			Load:    search.Full,
		}}},
		"a FIFO dead-letter queue has a shorter retention": {Estate: baseEstate().With(
			set(dead, "fifo", "true"), set(dead, "retention", `"1d"`), set(orders, "fifo", "true"),
		)},
	}
}
