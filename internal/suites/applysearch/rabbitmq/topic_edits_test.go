package rabbitmq_test

import (
	"strings"

	"pgregory.net/rapid"

	search "github.com/redeliver/terraform-provider-redeliver/internal/suites/applysearch"
)

func hasStrategy(strategy string) func(search.Target) bool {
	return func(at search.Target) bool { return at.Get("retry.strategy") == search.Quote(strategy) }
}

func isQuorum(at search.Target) bool {
	if at.Get("queue_type") == "" {
		return under("redeliver", "acemq", "rabbitkit")(at)
	}
	return at.Get("queue_type") == `"quorum"`
}

// sibling returns the address of the topic's resource of a type, or "" if it has none.
func sibling(at search.Target, resourceType string) string {
	if address := resourceType + "." + labelOf(at.Address); at.Estate.Resources[address] != nil {
		return address
	}
	return ""
}

func topicEdits() table {
	return table{
		search.Remove:       draw(3, removeTopic),
		search.Replace:      draw(4, replaceTopic),
		"name":              draw(8, renameTopic),
		"bindings":          draw(8, topicBindings),
		"dead_letter_queue": draw(4, otherDeadLetterQueue),
		"dead_letter_via":   search.OneOf("", `"publish"`),
		"delivery_limit":    search.OneOf("", "100", "200").If(isQuorum).WithWeight(6),
		"hold_queues":       draw(3, toggleLadder),
		"max_length":        search.OneOf("", "200000", "300000").WithWeight(4),
		"max_length_bytes":  search.OneOf("", "1000000000").WithWeight(2),
		"message_ttl":       search.OneOf("", `"1d"`, `"2d"`).WithWeight(4),
		"max_priority":      search.OneOf("", "5").If(func(at search.Target) bool { return !isQuorum(at) }).WithWeight(3),
		"park":              search.OneOf("", `"publish"`).If(has("parked_queue")).If(lacks("hold_queues")),
		"parked_queue": draw(2, func(t *rapid.T, at search.Target) []search.Change {
			if parked := sibling(at, parkedType); parked != "" {
				return append(at.SetOther(t, "", parked+".name"), change(at.Address, "park", ""))
			}
			return nil
		}),
		"queue_type":      search.OneOf(`"classic"`, `"quorum"`).If(under("custom", "acemq", "rabbitkit")).WithWeight(5),
		"sequence_shards": search.OneOf("2", "3").If(has("sequence_shards")).WithWeight(10),
		"sequenced": search.OneOf("", "true").If(lacks("retry.strategy")).
			If(under("redeliver", "custom", "acemq", "rabbitkit")).WithWeight(4),
	}
}

// removeTopic removes the second topic with its queues, unless another resource refers to one of them.
func removeTopic(_ *rapid.T, at search.Target) (changes []search.Change) {
	if labelOf(at.Address) != "mail" || len(at.Estate.Second) > 0 {
		return nil
	}

	for _, address := range at.Estate.Addresses() {
		if labelOf(address) == "mail" {
			changes = append(changes, change(address, search.Remove, "true"))
		}
	}
	if strings.Contains(at.Estate.With(changes...).HCL(), ".mail.") {
		return nil
	}
	return changes
}

// replaceTopic leaves out the replacements that Terraform turns into an adoption or a failed create, and those whose
// new messages cannot be moved back.
func replaceTopic(_ *rapid.T, at search.Target) []search.Change {
	createsFirst := strings.Contains(at.Estate.HCL(), "create_before_destroy")
	if createsFirst || at.Estate.Setup[withoutAMQP] != "" || len(at.Estate.Second) > 0 {
		return nil
	}
	return at.Set("true")
}

func topicBindings(t *rapid.T, at search.Target) []search.Change {
	key := "to." + labelOf(at.Address)
	return at.SetOther(t,
		bindings(events+".name", key), bindings(events+".name", key, key+".eu"), bindings(events+".name", key+".eu"),
		bindings(`"amq.topic"`, key))
}

// otherDeadLetterQueue switches to another topic's dead-letter queue, or adds a second one.
func otherDeadLetterQueue(t *rapid.T, at search.Target) []search.Change {
	spare := dlqType + ".spare"
	if !isNamed(at) {
		return nil
	}
	if at.Estate.Resources[spare] == nil && search.Chance(t, 70) {
		changes := append(at.Set(spare+".name"), change(spare, "topic", at.Get("name")))
		for _, attribute := range []string{"vhost", "convention", "consumer_group"} {
			changes = append(changes, change(spare, attribute, at.Get(attribute)))
		}
		return append(changes, change(spare, "name", `"spare"`))
	}
	var names []string
	for _, address := range at.Estate.Addresses(dlqType) {
		names = append(names, address+".name")
	}
	return at.SetOther(t, names...)
}

// toggleLadder stops using the topic's ladder, or starts again.
func toggleLadder(_ *rapid.T, at search.Target) []search.Change {
	ladder := sibling(at, ladderType)
	switch {
	case ladder == "", hasStrategy("dead_letter_loop")(at):
		return nil
	case at.Get("hold_queues") == "":
		return append(retryWith(at, `"republish"`, "", "", ""), at.Set(ladder+".queues")...)
	}
	return append(retryWith(at, "", shortDelays, "", ""), at.Set("")...)
}

func retryWith(at search.Target, strategy, delays, delayMin, delayMax string) []search.Change {
	return []search.Change{
		change(at.Address, "retry.strategy", strategy), change(at.Address, "retry.delays", delays),
		change(at.Address, "retry.delay_min", delayMin), change(at.Address, "retry.delay_max", delayMax),
		change(at.Address, "retry.hold_from", ""),
	}
}

func retryEdits() table {
	return table{
		"retry.delay_max":          search.OneOf(`"5s"`, `"10s"`).If(hasStrategy("broker_delayed")).WithWeight(6),
		"retry.delay_min":          search.OneOf(`"1s"`, `"2s"`).If(hasStrategy("broker_delayed")).WithWeight(6),
		"retry.delays":             search.OneOf(shortDelays, `["1s"]`).If(has("retry.delays")),
		"retry.give_up_after":      search.OneOf("", `"1d"`),
		"retry.hold_from":          search.OneOf(`"200ms"`, `"300ms"`).If(hasStrategy("hybrid")),
		"retry.jitter":             search.OneOf("", "0.1"),
		"retry.last_delay_repeats": search.OneOf("", "true").If(under("rabbitkit")),
		"retry.max_retries":        search.OneOf("", "2", "50", "95").WithWeight(7),
		"retry.strategy":           draw(4, otherStrategy),
	}
}

func otherStrategy(_ *rapid.T, at search.Target) []search.Change {
	switch strings.Trim(at.Get("retry.strategy"), `"`) {
	case "republish":
		return append(at.Set(`"hybrid"`), change(at.Address, "retry.hold_from", `"200ms"`))
	case "hybrid":
		return retryWith(at, `"republish"`, "", "", "")
	case "broker_delayed":
		return retryWith(at, "", shortDelays, "", "")
	case "":
		if isQuorum(at) && at.Get("sequenced") == "" {
			return retryWith(at, `"broker_delayed"`, "", `"1s"`, `"5s"`)
		}
	}
	return nil
}
