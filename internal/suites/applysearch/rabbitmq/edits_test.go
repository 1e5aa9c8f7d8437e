package rabbitmq_test

import (
	"maps"
	"slices"
	"strings"

	"pgregory.net/rapid"

	search "github.com/redeliver/terraform-provider-redeliver/internal/suites/applysearch"
)

func exemptions() map[string]string {
	const optOut = "it opts out of the promises"
	return map[string]string{
		"*.delete_non_empty":              optOut,
		"*.allow_message_loss":            optOut,
		"*.allow_default_exchange_loss":   optOut,
		exchangeType + ".delete_in_use":   optOut,
		"*.exclusive_bindings":            "it asks for the removal of other teams' bindings",
		vhostType + ".name":               "another name asks for the deletion of the vhost with all its queues",
		userType + ".password_wo":         "it needs Terraform 1.11, and changes no route",
		userType + ".password_wo_version": "it needs Terraform 1.11, and changes no route",
		permissionsType + ".user":         "it follows the user's name, which is edited",
	}
}

// table has the generators of one resource type, by attribute.
type table map[string]search.Generator

func generators() map[string]search.Generator {
	all := map[string]search.Generator{}
	for resourceType, tables := range map[string][]table{
		topicType:    {anyObject(), anyQueue(), singleQueue(), topicEdits(), retryEdits()},
		dlqType:      {anyObject(), anyQueue(), singleQueue(), supportingQueue(), deadLetterEdits()},
		parkedType:   {anyObject(), anyQueue(), singleQueue(), supportingQueue(), deadLetterEdits()},
		ladderType:   {anyObject(), anyQueue(), supportingQueue(), ladderEdits()},
		exchangeType: {anyObject(), exchangeEdits()},
		bindingType:  {anyObject(), bindingEdits()},
		policyType:   {policyEdits()},
		vhostType: {{
			"description": search.OneOf("", `"Orders"`), "tags": search.OneOf("", `["production"]`),
			"default_queue_type":  search.OneOf(`"classic"`, `"quorum"`),
			"deletion_protection": search.OneOf("false", "true"),
		}},
		userType: {{
			"name": search.OneOf(`"${local.vhost}-app"`, `"${local.vhost}-service"`).WithWeight(4),
			"tags": search.OneOf("", `["management"]`),
		}},
		permissionsType: {{
			"grants": search.OneOf(grants(`"consumer"`), grants(`"consumer", "operator"`)).WithWeight(4),
			"vhost":  anyObject()["vhost"],
		}},
	} {
		for _, generators := range tables {
			for attribute, generator := range generators {
				all[resourceType+"."+attribute] = generator
			}
		}
	}
	return all
}

func draw(weight int, draw func(*rapid.T, search.Target) []search.Change) search.Generator {
	return search.Generator{Weight: weight, Draw: draw}
}

func under(conventions ...string) func(search.Target) bool {
	return func(at search.Target) bool {
		return slices.Contains(conventions, strings.Trim(at.Get("convention"), `"`))
	}
}

func isNamed(at search.Target) bool { return at.Get("convention") != custom }

func has(attribute string) func(search.Target) bool {
	return func(at search.Target) bool { return at.Get(attribute) != "" }
}

func lacks(attribute string) func(search.Target) bool {
	return func(at search.Target) bool { return at.Get(attribute) == "" }
}

func change(address, attribute, value string) search.Change {
	return search.Change{Address: address, Attribute: attribute, Value: value}
}

// inFamily usually gives the same value to all queues of a topic. Sometimes it forgets the others, as a user might.
func inFamily(values ...string) search.Generator {
	return draw(1, func(t *rapid.T, at search.Target) []search.Change {
		changes := at.SetOther(t, values...)
		if search.Chance(t, 85) {
			for _, address := range family(at.Estate, at.Address) {
				if address != at.Address {
					changes = append(changes, change(address, at.Attribute, changes[0].Value))
				}
			}
		}
		return changes
	})
}

// toggleSuffix returns a quoted name with or without a suffix, whichever it is not now.
func toggleSuffix(quoted string) string {
	if name, ok := strings.CutSuffix(quoted, `2"`); ok {
		return name + `"`
	}
	return strings.TrimSuffix(quoted, `"`) + `2"`
}

func rename(_ *rapid.T, at search.Target) []search.Change {
	if at.Get("name") == "" {
		kind := strings.TrimPrefix(search.TypeOf(at.Address), "redeliver_rabbitmq_")
		return at.Set(search.Quote(labelOf(at.Address) + "." + kind))
	}
	return at.Set(toggleSuffix(at.Get("name")))
}

// renameTopic usually changes every mention of the topic's name.
func renameTopic(t *rapid.T, at search.Target) []search.Change {
	old := at.Get(at.Attribute)
	changes := at.Set(toggleSuffix(old))
	if search.Chance(t, 20) {
		return changes
	}
	for _, address := range family(at.Estate, at.Address) {
		attributes := at.Estate.Resources[address]
		for _, attribute := range slices.Sorted(maps.Keys(attributes)) {
			if strings.Contains(attributes[attribute], old) && (address != at.Address || attribute != at.Attribute) {
				value := strings.ReplaceAll(attributes[attribute], old, changes[0].Value)
				changes = append(changes, change(address, attribute, value))
			}
		}
	}
	return changes
}

// withArgument returns extra_arguments with a dead-letter route as it was, and one other argument or none.
func withArgument(current, argument string) string {
	entries := slices.DeleteFunc(strings.Split(strings.Trim(current, "{ }"), ", "), func(entry string) bool {
		return !strings.Contains(entry, "x-dead-letter-")
	})
	if argument != "" {
		entries = append(entries, argument)
	}
	if len(entries) == 0 {
		return ""
	}
	return "{ " + strings.Join(entries, ", ") + " }"
}

// arguments sets one of these. The limits are so high that the broker never drops a message for them.
func arguments(choices ...string) search.Generator {
	return draw(8, func(t *rapid.T, at search.Target) []search.Change {
		var values []string
		for _, argument := range append([]string{"", `"x-queue-leader-locator" = "balanced"`}, choices...) {
			values = append(values, withArgument(at.Get(at.Attribute), argument))
		}
		return at.SetOther(t, values...)
	})
}

func anyObject() table {
	return table{
		"adopt_existing":                  search.OneOf("", "true"),
		"lifecycle.create_before_destroy": search.OneOf("", "true"),
		"vhost": draw(3, func(t *rapid.T, at search.Target) (changes []search.Change) {
			if at.Estate.Setup[secondVHost] == "" {
				return nil
			}
			vhost := at.SetOther(t, "", "local.second_vhost")[0].Value
			for _, address := range at.Estate.Addresses() {
				if address != user {
					changes = append(changes, change(address, "vhost", vhost))
				}
			}
			return changes
		}),
	}
}

func anyQueue() table {
	return table{
		"acknowledge_warnings": search.OneOf("", `["policy"]`),
		"consumer_group":       inFamily("", `"eu"`).If(under("shove")).WithWeight(3),
		"convention":           inFamily(`"redeliver"`, `"shove"`, `"acemq"`, `"rabbitkit"`).If(isNamed).WithWeight(2),
		"extra_arguments":      arguments(`"x-max-length" = 100000`, `"x-message-ttl" = 86400000`),
		"ignore_arguments":     search.OneOf("", `["x-queue-master-locator"]`),
		"merge_policy": search.OneOf("", "true").If(func(at search.Target) bool {
			return at.Get("settings_via") == `"policy"`
		}),
		"queue_type":      search.OneOf(`"classic"`, `"quorum"`).If(under("custom")).WithWeight(5),
		"settings_via":    search.OneOf(`"arguments"`, `"policy"`).WithWeight(4),
		"timeouts.update": search.OneOf("", `"3m"`),
	}
}

// singleQueue is for the resources other than ladders.
func singleQueue() table {
	return table{
		"on_argument_change": search.OneOf("", `"migrate"`, `"replace"`).WithWeight(2),
		"timeouts.delete":    search.OneOf("", `"3m"`),
	}
}

// supportingQueue is for the queues other than work queues.
func supportingQueue() table {
	return table{
		"topic": draw(2, renameTopic).If(isNamed),
		"bindings": draw(3, func(_ *rapid.T, at search.Target) []search.Change {
			spare := bindings(`"amq.direct"`, "spare."+at.Address)
			if kept, ok := strings.CutSuffix(at.Get("bindings"), ", "+spare[1:]); ok {
				return at.Set(kept + "]")
			}
			if at.Get("bindings") == "" || at.Get("bindings") == spare {
				return at.Set(strings.TrimPrefix(spare, at.Get("bindings")))
			}
			return at.Set(strings.TrimSuffix(at.Get("bindings"), "]") + ", " + spare[1:])
		}).If(under("custom")),
	}
}

func deadLetterEdits() table {
	return table{
		"name":            draw(5, rename),
		"retention":       search.OneOf("", `"14d"`, `"30d"`).WithWeight(3),
		"max_length":      search.OneOf("", "200000").WithWeight(3),
		"work_queue_type": search.OneOf("", `"classic"`).If(under("rabbitkit")).WithWeight(3),
	}
}

func ladderEdits() table {
	return table{
		"name":            draw(5, rename).If(under("custom")),
		"extra_arguments": arguments(`"x-max-length" = 100000`),
		"delays": draw(14, func(t *rapid.T, at search.Target) []search.Change {
			if isNamed(at) {
				return at.SetOther(t, shortDelays, `["200ms"]`, `["300ms", "600ms"]`, `["200ms", "400ms", "1s"]`)
			}
			return at.SetOther(t, `["300ms"]`, `["500ms"]`, `["1s"]`)
		}),
		"jitter_shards": draw(3, func(_ *rapid.T, at search.Target) []search.Change {
			if at.Get("jitter_shards") == "" {
				return append(at.Set("2"), change(at.Address, "jitter_factor", "0.2"))
			}
			return append(at.Set(""), change(at.Address, "jitter_factor", ""))
		}).If(under("redeliver", "rabbitkit")),
		"jitter_factor":   search.OneOf("0.2", "0.4").If(has("jitter_shards")).WithWeight(5),
		"sequence_shards": search.OneOf("", "2").If(under("shove")),
		"+copy":           draw(3, secondHoldQueue).If(under("custom")).If(has("bindings")),
	}
}

// secondHoldQueue adds a hold queue that is bound like this one.
func secondHoldQueue(_ *rapid.T, at search.Target) (changes []search.Change) {
	second := ladderType + ".second"
	if at.Estate.Resources[second] != nil {
		return nil
	}
	attributes := maps.Clone(at.Estate.Resources[at.Address])
	attributes["name"], attributes["delays"] = `"second.wait"`, `["600ms"]`
	for _, attribute := range slices.Sorted(maps.Keys(attributes)) {
		changes = append(changes, change(second, attribute, attributes[attribute]))
	}
	return changes
}

func exchangeEdits() table {
	// Only events has several destinations, and applications publish to it.
	isEvents := func(at search.Target) bool { return at.Address == events }
	return table{
		"name": draw(5, rename),
		"type": draw(5, func(t *rapid.T, at search.Target) []search.Change {
			if isEvents(at) {
				return at.SetOther(t, `"topic"`, `"direct"`)
			}
			return at.SetOther(t, `"topic"`, `"direct"`, `"fanout"`)
		}),
		"auto_delete":     search.OneOf("", "true"),
		"durable":         search.OneOf("", "false"),
		"internal":        search.OneOf("", "true").If(func(at search.Target) bool { return !isEvents(at) }),
		"extra_arguments": search.OneOf("", `{ "alternate-exchange" = "amq.fanout" }`).WithWeight(2),
	}
}

func bindingEdits() table {
	toQueue := lacks("destination_type")
	return table{
		"arguments":   search.OneOf("", `{ team = "billing" }`).WithWeight(4),
		"routing_key": search.OneOf(`"extra"`, `"extra2"`).If(toQueue).WithWeight(5),
		"source":      search.OneOf(events+".name", `"amq.direct"`).If(toQueue).WithWeight(3),
		"destination": draw(3, func(t *rapid.T, at search.Target) []search.Change {
			var names []string
			for _, address := range at.Estate.Addresses(topicType, dlqType) {
				if at.Estate.Resources[address]["sequence_shards"] == "" {
					names = append(names, address+".name")
				}
			}
			return at.SetOther(t, names...)
		}).If(toQueue),
		"destination_type": draw(2, func(_ *rapid.T, at search.Target) []search.Change {
			set := func(source, destination, destinationType, key string) []search.Change {
				return append(at.Set(destinationType), change(at.Address, "source", source),
					change(at.Address, "destination", destination), change(at.Address, "routing_key", key))
			}
			if toQueue(at) {
				return set(`"amq.direct"`, events+".name", `"exchange"`, `"to.orders"`)
			}
			return set(events+".name", orders+".name", "", `"extra"`)
		}),
	}
}
