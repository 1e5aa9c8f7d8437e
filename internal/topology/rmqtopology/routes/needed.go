package routes

import (
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Needing returns the queues whose dead letters need a binding. Without it they would reach no queue, or a retry would
// miss its hold queue or its way back.
func (v VHost) Needing(b rmqtopology.Binding, settings SettingsOf) []string {
	before := New(v)
	v.Bindings, _ = rmqtopology.DiffBindings(v.Bindings, []rmqtopology.Binding{b})
	after := New(v)
	holds := func(queue string) bool { return isHold(settings, queue) }
	var needing []string
	for _, q := range v.Queues {
		route, routed := RouteOf(settings(q.Name))
		if !routed || route.Exchange == "" || q.Name == b.Destination {
			continue
		}
		if slices.ContainsFunc(before.deadLetterKeys(q.Name, route, b), func(key string) bool {
			message := Message{Key: key, AnyHeaders: true}
			left := after.Publish(route.Exchange, message).all()
			lost := slices.DeleteFunc(before.Publish(route.Exchange, message).all(), func(queue string) bool {
				return slices.Contains(left, queue)
			})
			skipsHold := slices.ContainsFunc(lost, holds) && !slices.ContainsFunc(left, holds)
			return len(lost) > 0 && (len(left) == 0 || holds(q.Name) || skipsHold)
		}) {
			needing = append(needing, q.Name)
		}
	}
	slices.Sort(needing)
	return needing
}

// deadLetterKeys returns routing keys that a queue's dead letters can have, including one that b accepts if they can
// have any.
func (m *Map) deadLetterKeys(queue string, route Route, b rmqtopology.Binding) []string {
	if !route.KeepsKey {
		return []string{route.Key}
	}
	keys := []string{queue}
	for _, key := range m.Keys(queue) {
		if keys = append(keys, key.Text); key.Open {
			keys = append(keys, b.RoutingKey, example(b.RoutingKey))
		}
	}
	return keys
}

// DeadLetterExchanges returns the exchanges that dead letters can pass.
func (v VHost) DeadLetterExchanges(settings SettingsOf) map[string]bool {
	m, passed := New(v), map[string]bool{}
	var next []string
	for _, q := range v.Queues {
		if route, routed := RouteOf(settings(q.Name)); routed {
			next = append(next, route.Exchange)
		}
	}
	for i := 0; i < len(next); i++ {
		e := m.exchanges[next[i]]
		if !e.exists() || passed[e.Name] {
			continue
		}
		passed[e.Name] = true
		for _, b := range e.bindings {
			if b.DestinationType == rmqtopology.BindingToExchange {
				next = append(next, b.Destination)
			}
		}
		for _, alternate := range m.alternates(e) {
			next = append(next, alternate.to)
		}
	}
	return passed
}

// Twins returns the other queues that get a copy of the retries or dead letters that a binding routes to its queue.
// Work queues that share a key are not twins: that is publish and subscribe.
func (m *Map) Twins(b rmqtopology.Binding, settings SettingsOf, failures bool) []string {
	hold := isHold(settings, b.Destination)
	if !hold && !failures {
		return nil
	}
	key := b.RoutingKey
	if e := m.exchanges[b.Source]; e.exists() && e.Type == "topic" {
		key = example(key)
	}
	reached := m.Publish(b.Source, Message{Key: key, Headers: b.Arguments}).all()
	return slices.DeleteFunc(reached, func(queue string) bool {
		return queue == b.Destination || hold && !m.returnTogether(settings, queue, b.Destination)
	})
}

// returnTogether reports whether two hold queues can return messages to the same queue.
func (m *Map) returnTogether(settings SettingsOf, one, other string) bool {
	if !isHold(settings, one) {
		return false
	}
	route, _ := RouteOf(settings(one))
	otherRoute, _ := RouteOf(settings(other))
	targets := m.DeadLetters(one, route).all()
	return route == otherRoute || slices.ContainsFunc(m.DeadLetters(other, otherRoute).all(), func(queue string) bool {
		return slices.Contains(targets, queue)
	})
}

// isHold reports whether a queue dead-letters its messages after a delay.
func isHold(settings SettingsOf, queue string) bool {
	applies := settings(queue)
	_, routed := RouteOf(applies)
	return routed && applies[rmqtopology.ArgMessageTTL] != nil
}

func (r Reached) all() []string { return slices.Concat(r.Certain, r.Possible) }
