package rabbitmq_test

import (
	"regexp"

	"pgregory.net/rapid"

	search "github.com/redeliver/terraform-provider-redeliver/internal/suites/applysearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The second state's topics subscribe to the exchange events, which they name in text.
const (
	subscriber     = topicType + "." + search.SecondPrefix + "audit"
	lateSubscriber = topicType + "." + search.SecondPrefix + "search"
)

// subscribe adds a topic to the second state. The exchange is a quoted name.
func subscribe(address, exchange string) []search.Change {
	name, queue := search.Quote(labelOf(address)), dlqType+"."+labelOf(address)
	return []search.Change{
		change(queue, "topic", name),
		change(address, "name", name),
		change(address, "dead_letter_queue", queue+".name"),
		change(address, "retry.delays", shortDelays),
		change(address, "bindings", bindings(exchange, labelOf(address)+".a")),
	}
}

func (e estate) subscriber() estate {
	e.Estate = e.With(subscribe(subscriber, `"events"`)...)
	return e
}

var boundExchange = regexp.MustCompile(`exchange = ("[^"]*")`)

// drawTurn lets the owner and the subscribers edit in turns. The owner often renames its exchange.
func drawTurn(t *rapid.T, e search.Estate, step int) []search.Change {
	ownersName := e.Resources[events]["name"]
	if step%2 == 0 {
		if search.Chance(t, 50) {
			return nil
		}
		return []search.Change{change(events, "name", toggleSuffix(ownersName))}
	}

	address := search.Pick(t, e.SecondState().Addresses(topicType)...)
	at := search.Target{Estate: e.SecondState(), Address: address}
	exchange, key := boundExchange.FindStringSubmatch(at.Get("bindings"))[1], labelOf(address)

	switch edit := search.Pick(t, "keys", "keys", "move", "join", "migrate", "exclusive"); {
	case edit == "join" && e.Second[lateSubscriber] == nil:
		return subscribe(lateSubscriber, exchange)
	case edit == "migrate":
		at.Attribute = "delivery_limit"
		return at.SetOther(t, "70", "80")
	case edit == "exclusive":
		at.Attribute = "exclusive_bindings"
		return at.SetOther(t, "", "true")
	case edit == "move":
		exchange = ownersName
	}

	at.Attribute = "bindings"
	return at.SetOther(t, bindings(exchange, key+".a"), bindings(exchange, key+".a", key+".b"),
		bindings(exchange, key+".b"))
}

// addSubscriber adds the routes of the owner's publishers, which use the exchange's current name.
func (r *routeTable) addSubscriber(address string, m topology.Manifest) {
	for _, binding := range m.Bindings {
		r.add("publish", located{m.VHost, r.Text(events, "name")}, binding.RoutingKey, address)
	}
}

func subscriberCases() map[string]search.Scenario {
	rename := mustApply(search.Live, change(events, "name", `"finance"`))
	bind := func(exchange string, keys ...string) search.Step {
		return mustApply(search.Live, change(subscriber, "bindings", bindings(exchange, keys...)))
	}

	return map[string]search.Scenario{
		"a subscriber edits during a rename": scenario(plainTopic().subscriber(), rename,
			bind(`"events"`, "second_audit.a", "second_audit.b"), bind(`"finance"`, "second_audit.b")),
	}
}
