package routes

import (
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// QueuesNeeding returns the queues whose dead letters need a binding. Without it they would reach no queue, or a retry
// would miss its hold queue or the route back to its work queue.
func (v VHost) QueuesNeeding(b rmqtopology.Binding, settings SettingsOf) []string {
	before := New(v)
	v.Bindings, _ = rmqtopology.DiffBindings(v.Bindings, []rmqtopology.Binding{b})
	after := New(v)
	isHoldQueue := func(queue string) bool { return isHold(settings, queue) }
	var dependents []string
	for _, q := range v.Queues {
		route, hasRoute := RouteOf(settings(q.Name))
		if !hasRoute || route.Exchange == "" || q.Name == b.Destination {
			continue
		}
		if slices.ContainsFunc(before.deadLetterKeys(q.Name, route, b), func(key string) bool {
			message := Message{Key: key, AnyHeaders: true}
			remaining := after.Publish(route.Exchange, message).all()
			lostQueues := slices.DeleteFunc(before.Publish(route.Exchange, message).all(), func(queue string) bool {
				return slices.Contains(remaining, queue)
			})
			skipsHold := slices.ContainsFunc(lostQueues, isHoldQueue) && !slices.ContainsFunc(remaining, isHoldQueue)
			return len(lostQueues) > 0 && (len(remaining) == 0 || isHoldQueue(q.Name) || skipsHold)
		}) {
			dependents = append(dependents, q.Name)
		}
	}
	slices.Sort(dependents)
	return dependents
}

// MayPass reports whether the dead letters of a queue with these settings may pass a binding. It errs towards true.
func (m *Map) MayPass(b rmqtopology.Binding, settings topology.Arguments) bool {
	route, hasRoute := RouteOf(settings)
	if !hasRoute || route.Exchange == "" {
		return false
	}
	if b.DestinationType == rmqtopology.BindingToExchange {
		return true
	}

	message := Message{Key: route.Key, AnyKey: route.KeepsKey, AnyHeaders: true}
	return slices.Contains(m.Publish(route.Exchange, message).all(), b.Destination)
}

// deadLetterKeys returns routing keys that a queue's dead letters can have. If a binding of the queue accepts many
// keys, the result includes keys that b accepts.
func (m *Map) deadLetterKeys(queue string, route Route, b rmqtopology.Binding) []string {
	if !route.KeepsKey {
		return []string{route.Key}
	}
	keys := []string{queue}
	for _, key := range m.Keys(queue) {
		keys = append(keys, key.Text)
		if key.IsWildcard {
			keys = append(keys, b.RoutingKey, exampleKey(b.RoutingKey))
		}
	}
	return keys
}

// DeadLetterExchanges returns the exchanges that dead letters can pass.
func (v VHost) DeadLetterExchanges(settings SettingsOf) map[string]bool {
	m, visited := New(v), map[string]bool{}
	var pending []string
	for _, q := range v.Queues {
		if route, hasRoute := RouteOf(settings(q.Name)); hasRoute {
			pending = append(pending, route.Exchange)
		}
	}
	for i := 0; i < len(pending); i++ {
		e := m.exchanges[pending[i]]
		if !e.exists() || visited[e.Name] {
			continue
		}
		visited[e.Name] = true
		for _, b := range e.bindings {
			if b.DestinationType == rmqtopology.BindingToExchange {
				pending = append(pending, b.Destination)
			}
		}
		for _, alternate := range m.alternates(e) {
			pending = append(pending, alternate.to)
		}
	}
	return visited
}

// DuplicateReceivers returns the other queues that also receive the retries or dead letters that a binding routes to
// its queue. Work queues that share a key do not count, because that is ordinary publish/subscribe. The parameter
// carriesFailures is true if the binding's destination is a dead-letter or parked queue.
func (m *Map) DuplicateReceivers(b rmqtopology.Binding, settings SettingsOf, carriesFailures bool) []string {
	targetsHold := isHold(settings, b.Destination)
	if !targetsHold && !carriesFailures {
		return nil
	}
	key := b.RoutingKey
	if e := m.exchanges[b.Source]; e.exists() && e.Type == "topic" {
		key = exampleKey(key)
	}
	reached := m.Publish(b.Source, Message{Key: key, Headers: b.Arguments}).all()
	return slices.DeleteFunc(reached, func(queue string) bool {
		return queue == b.Destination || targetsHold && !m.shareReturnQueue(settings, queue, b.Destination)
	})
}

// shareReturnQueue reports whether two hold queues can return messages to the same queue.
func (m *Map) shareReturnQueue(settings SettingsOf, queue, other string) bool {
	if !isHold(settings, queue) {
		return false
	}
	route, _ := RouteOf(settings(queue))
	otherRoute, _ := RouteOf(settings(other))
	targets := m.DeadLetters(queue, route).all()
	return route == otherRoute || slices.ContainsFunc(m.DeadLetters(other, otherRoute).all(), func(queue string) bool {
		return slices.Contains(targets, queue)
	})
}

// isHold reports whether a queue dead-letters its messages after a delay.
func isHold(settings SettingsOf, queue string) bool {
	args := settings(queue)
	_, hasRoute := RouteOf(args)
	return hasRoute && args[rmqtopology.ArgMessageTTL] != nil
}

func (r Reached) all() []string { return slices.Concat(r.Certain, r.Possible) }
