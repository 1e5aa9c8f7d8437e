package sqs

import (
	"slices"
	"strings"

	"pgregory.net/rapid"

	search "github.com/redeliver/terraform-provider-redeliver/internal/suites/applysearch"
)

const snsPolicy = `jsonencode({ Statement = [{ Effect = "Allow", Principal = { Service = "sns.amazonaws.com" }, ` +
	`Action = "sqs:SendMessage", Resource = "*" }] })`

type draw = func(*rapid.T, search.Target) []search.Change

func has(attribute string) func(search.Target) bool {
	return func(at search.Target) bool { return at.Get(attribute) != "" }
}

// clearing is a generator that also removes other attributes.
func clearing(g search.Generator, attributes ...string) search.Generator {
	return search.Generator{Weight: g.Weight, Draw: func(t *rapid.T, at search.Target) []search.Change {
		changes := g.Draw(t, at)
		for _, attribute := range attributes {
			if len(changes) > 0 {
				changes = append(changes, set(at.Address, attribute, ""))
			}
		}
		return changes
	}}
}

// reference draws a reference to a resource of a type, or none.
func reference(resourceType string) search.Generator {
	return search.Generator{Weight: 6, Draw: func(t *rapid.T, at search.Target) []search.Change {
		values := []string{""}
		for _, address := range at.Estate.Addresses(resourceType) {
			values = append(values, address+".name")
		}
		return at.SetOther(t, values...)
	}}
}

// everywhere gives all resources the value that it draws for one.
func everywhere(values ...string) draw {
	return func(t *rapid.T, at search.Target) (changes []search.Change) {
		value := at.SetOther(t, values...)[0].Value
		for _, address := range at.Estate.Addresses() {
			changes = append(changes, set(address, at.Attribute, value))
		}
		return changes
	}
}

func renameTopic(t *rapid.T, at search.Target) []search.Change {
	_, label, _ := strings.Cut(at.Address, ".")
	changes := at.SetOther(t, named(label), named(label+"2"), named(label+"3"))
	for _, address := range []string{dead, parked} {
		if at.Address == orders && at.Estate.Resources[address] != nil && search.Chance(t, 70) {
			changes = append(changes, set(address, "topic", changes[0].Value))
		}
	}
	if search.Chance(t, 50) { // a dead-letter queue that stays must also allow the retired queue
		changes = append(changes,
			set(dead, "allowed_sources", `"all"`), set(dead, "source_queue", ""), set(dead, "source_queues", ""))
	}
	return changes
}

// queueGenerators edit the attributes that all resources have.
func queueGenerators(resourceType string) map[string]search.Generator {
	conventions := search.OneOf("", `"custom"`, `"shove"`).WithWeight(4)
	if resourceType == parkedQueue {
		conventions = search.OneOf("", `"custom"`)
	}
	return map[string]search.Generator{
		"convention": conventions,
		"consumer_group": {Weight: 2, Draw: func(t *rapid.T, at search.Target) []search.Change {
			return append(at.SetOther(t, "", `"a"`, `"b"`), set(at.Address, "convention", `"shove"`))
		}},
		"fifo":                            {Weight: 3, Draw: everywhere("", "true")},
		"visibility_timeout":              search.OneOf("", `"1m"`),
		"retention":                       search.OneOf("", `"4d"`, `"14d"`).WithWeight(3),
		"delay":                           search.OneOf("", `"1s"`),
		"receive_wait":                    search.OneOf("", `"1s"`),
		"max_message_size":                search.OneOf("", "262144", "4096"),
		"encryption":                      clearing(search.OneOf("", `"none"`, `"sqs"`), "kms_key"),
		"kms_key":                         search.OneOf("", `"alias/mine"`, `"alias/aws/sqs"`).WithWeight(2),
		"kms_data_key_reuse":              search.OneOf("", `"10m"`).If(has("kms_key")),
		"content_based_deduplication":     search.OneOf("", "true").If(has("fifo")),
		"deduplication_scope":             search.OneOf("", `"messageGroup"`).If(has("fifo")),
		"throughput_limit":                search.OneOf("", `"perMessageGroupId"`).If(has("fifo")),
		"policy":                          search.OneOf("", snsPolicy).WithWeight(2),
		"tags":                            search.OneOf("", `{ team = "a" }`, `{ team = "b", tier = "1" }`),
		"adopt_existing":                  search.OneOf("", "true"),
		"timeouts.create":                 search.OneOf("", `"10m"`),
		"timeouts.update":                 search.OneOf("", `"10m"`),
		"timeouts.delete":                 search.OneOf("", `"10m"`),
		"lifecycle.create_before_destroy": search.OneOf("", "true"),
	}
}

func generators() map[string]search.Generator {
	all := map[string]search.Generator{
		topic + ".name":                 {Weight: 10, Draw: renameTopic},
		topic + ".dead_letter_queue":    reference(deadLetterQueue),
		topic + ".parked_queue":         reference(parkedQueue),
		topic + ".dead_letter_kms_key":  search.OneOf("", `"alias/mine"`).If(has("dead_letter_queue")),
		topic + ".parked_kms_key":       search.OneOf("", `"alias/mine"`).If(has("parked_queue")),
		topic + ".dead_letter_via":      search.OneOf("", `"send"`).If(has("dead_letter_queue")).WithWeight(2),
		topic + ".park":                 search.OneOf("", `"publish"`, `"reject"`).If(has("parked_queue")),
		topic + ".handler_timeout":      search.OneOf("", `"10s"`),
		topic + ".allow_message_loss":   search.OneOf("", "true").If(has("dead_letter_queue")),
		topic + ".acknowledge_warnings": search.OneOf("", `["few_receives"]`),
		topic + ".retry.max_retries":    search.OneOf("1", "2", "3").WithWeight(2),
		topic + ".retry.delays":         search.OneOf(`["5s"]`, `["1s", "1m"]`),
		topic + ".retry.jitter":         search.OneOf("", "0.5"),
		topic + ".retry.give_up_after":  search.OneOf("", `"1h"`),
	}
	for _, resourceType := range []string{deadLetterQueue, parkedQueue} {
		all[resourceType+".name"] = search.Generator{Weight: 8, Draw: func(t *rapid.T, at search.Target) []search.Change {
			return at.SetOther(t, "", ownName(at.Address, "a"), ownName(at.Address, "b"))
		}}
		all[resourceType+".topic"] = search.Generator{Weight: 3, Draw: func(t *rapid.T, at search.Target) []search.Change {
			return at.SetOther(t, ownName(at.Address, "x"), ownName(at.Address, "y"))
		}}
		all[resourceType+".acknowledge_warnings"] = search.OneOf("", `["policy-denies"]`)
		// repairs sets the names of the sources.
		listed := func(at search.Target) bool {
			return resourceType == deadLetterQueue || at.Get("convention") == `"custom"`
		}
		all[resourceType+".source_queue"] = clearing(search.OneOf("", `"x"`), "source_queues", "allowed_sources").If(listed)
		all[resourceType+".source_queues"] = clearing(search.OneOf("", `["x"]`), "source_queue", "allowed_sources").If(listed)
		all[resourceType+".allowed_sources"] = clearing(search.OneOf("", `"all"`, `"unmanaged"`, `"none"`),
			"source_queue", "source_queues").If(listed).WithWeight(2)
	}
	for _, resourceType := range []string{topic, deadLetterQueue, parkedQueue} {
		for attribute, g := range queueGenerators(resourceType) {
			all[resourceType+"."+attribute] = g
		}
	}
	for key, g := range all {
		all[key] = search.Generator{Weight: g.Weight, Draw: func(t *rapid.T, at search.Target) []search.Change {
			drawn := g.Draw(t, at)
			edited := at.Estate.With(drawn...)
			edited = edited.With(repairs(edited)...)
			// One change for each attribute: the search drops a repair that restores the old value.
			changes := slices.Concat(drawn, repairs(at.Estate.With(drawn...)))
			for i, c := range changes {
				changes[i].Value = edited.Resources[c.Address][c.Attribute]
			}
			return changes
		}}
	}
	return all
}
