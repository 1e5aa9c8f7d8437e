package routes

import (
	"fmt"
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Route is how a queue dead-letters.
type Route struct {
	// Exchange is the dead-letter exchange, "" being the default one.
	Exchange string
	// Key is the dead-letter routing key. If KeepsKey is true, dead letters keep their original keys instead.
	Key      string
	KeepsKey bool
}

// String describes the route for diagnostics.
func (r Route) String() string {
	exchange, key := fmt.Sprintf("exchange %q", r.Exchange), fmt.Sprintf("with the routing key %q", r.Key)
	if r.Exchange == "" {
		exchange = "the default exchange"
	}
	if r.KeepsKey {
		key = "with the messages' original routing keys"
	}
	return exchange + " " + key
}

// RouteOf is the dead-letter route in the result of [Map.Settings]. ok is false if dead letters are discarded.
func RouteOf(settings topology.Arguments) (route Route, ok bool) {
	exchange, ok := settings[rmqtopology.ArgDeadLetterExchange].(string)
	key, hasKey := settings[rmqtopology.ArgDeadLetterKey].(string)
	return Route{Exchange: exchange, Key: key, KeepsKey: !hasKey}, ok
}

// DeadLetters returns the queues that a queue's dead letters reach by a route. A queue is certain if it receives every
// dead letter, whatever the original routing key.
func (m *Map) DeadLetters(queue string, route Route) Reached {
	if !route.KeepsKey {
		return m.Publish(route.Exchange, Message{Key: route.Key, AnyHeaders: true})
	}
	var out Reached
	for i, message := range m.possibleMessages(queue) {
		next := m.Publish(route.Exchange, message)
		if i == 0 {
			out = next
			continue
		}
		out = out.mergeAlternative(next)
	}
	return out
}

// mergeAlternative merges the results of two alternative messages. A queue stays certain only if it is certain in both.
func (r Reached) mergeAlternative(other Reached) Reached {
	certainInBoth := slices.DeleteFunc(slices.Clone(r.Certain), func(queue string) bool {
		return !containsSorted(other.Certain, queue)
	})
	all := slices.Concat(r.Certain, r.Possible, other.Certain, other.Possible)
	slices.Sort(all)
	out := Reached{Certain: certainInBoth, Possible: slices.DeleteFunc(slices.Compact(all), func(queue string) bool {
		return containsSorted(certainInBoth, queue)
	})}
	if len(out.Possible) > 0 {
		out.Unknown = "the route depends on the messages' original routing keys"
	}
	return out
}

func containsSorted(sorted []string, name string) bool {
	_, found := slices.BinarySearch(sorted, name)
	return found
}

// Key is the routing key of messages that a binding routes to a queue.
type Key struct {
	// Text is the key. If the binding accepts many keys, IsWildcard is true and Text is an example that no other
	// binding names.
	Text       string
	IsWildcard bool
	// Exchange is the source of the binding.
	Exchange string
}

// Keys returns one key for each binding of a queue.
func (m *Map) Keys(queue string) []Key {
	var out []Key
	for _, b := range m.inbound[queue] {
		text := b.RoutingKey
		switch m.exchanges[b.Source].Type {
		case "direct":
		case "topic":
			text = exampleKey(text)
		default:
			text = exampleKey(anyWords)
		}
		out = append(out, Key{Text: text, IsWildcard: text != b.RoutingKey, Exchange: b.Source})
	}
	return out
}

// possibleMessages returns a message for each routing key that can reach a queue: the keys of its bindings, and
// its own name through the default exchange.
func (m *Map) possibleMessages(queue string) []Message {
	keys := map[string]bool{queue: true}
	for _, key := range m.Keys(queue) {
		if key.IsWildcard {
			return []Message{{AnyKey: true, AnyHeaders: true}}
		}
		keys[key.Text] = true
	}
	var out []Message
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		out = append(out, Message{Key: key, AnyHeaders: true})
	}
	return out
}
