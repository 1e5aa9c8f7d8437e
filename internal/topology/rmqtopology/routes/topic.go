package routes

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// SettingsOf returns a queue's [Map.Settings], or nil if there is no such queue.
type SettingsOf func(queue string) topology.Arguments

// Break is a route that a topic relies on and that does not reach its queue.
type Break struct {
	// From is the queue that dead-letters, and To the queue that must receive the messages.
	From, To string
	// Certain is true if no message arrives. Otherwise that depends on the message, or cannot be known.
	Certain bool
	// Unpublishable is true if the route by which consumers publish to To does not reach it. Consumers then keep the
	// message.
	Unpublishable bool
	// Why describes the actual route.
	Why string
}

// Breaks follows the routes that consumers of a custom topic rely on: from the work queue to where rejected messages
// go, and through each hold queue back to the work queue.
func (m *Map) Breaks(topic topology.Manifest, settings SettingsOf) []Break {
	work := topic.WorkQueue.Name
	breaks := m.rejectBreaks(topic, settings, m.possibleMessages(work))
	if topic.Retry.Strategy == topology.DeadLetterLoop {
		return breaks
	}
	for _, hold := range topic.HoldQueues {
		to := topic.HoldTarget(hold)
		message := Message{Key: to.RoutingKey, AnyHeaders: true}
		if reached := m.Publish(to.Exchange, message); !containsSorted(reached.Certain, hold.Name) {
			breaks = append(breaks, Break{
				From: work, To: hold.Name, Unpublishable: true,
				Why: fmt.Sprintf("retries are published to %s, which routes to %s", Route{Exchange: to.Exchange, Key: to.RoutingKey}, reached),
			})
			continue
		}
		breaks = append(breaks, m.Follow(settings, []Message{message}, hold.Name, work)...)
	}
	return breaks
}

// ReplayBreaks is [Map.Breaks] for a rejected message that was published by the work queue's name, as a replay does.
func (m *Map) ReplayBreaks(topic topology.Manifest, settings SettingsOf) []Break {
	return m.rejectBreaks(topic, settings, []Message{{Key: topic.WorkQueue.Name, AnyHeaders: true}})
}

func (m *Map) rejectBreaks(topic topology.Manifest, settings SettingsOf, messages []Message) []Break {
	work, to := topic.WorkQueue.Name, rmqtopology.RejectsTo(topic)
	switch {
	case to == "":
		return nil
	case topic.Retry.Strategy == topology.DeadLetterLoop:
		return m.Follow(settings, messages, work, to, work)
	default:
		return m.Follow(settings, messages, work, to)
	}
}

// Follow dead-letters messages from each queue of a path to the next, and returns the first break. If messages is nil,
// it follows every message that can be in the first queue.
func (m *Map) Follow(settings SettingsOf, messages []Message, path ...string) []Break {
	if messages == nil {
		messages = m.possibleMessages(path[0])
	}
	var possibleBreaks []Break
	for i, from := range path[:len(path)-1] {
		b := Break{From: from, To: path[i+1]}
		route, hasRoute := RouteOf(settings(from))
		if !hasRoute {
			b.Certain, b.Why = true, fmt.Sprintf("queue %q has no dead-letter exchange, by argument or by policy", from)
			return []Break{b}
		}
		if !route.KeepsKey {
			messages = []Message{{Key: route.Key, AnyHeaders: true}}
		}
		var delivered []Message
		for _, message := range ownNameLast(messages, path[0]) {
			reached := m.Publish(route.Exchange, message)
			if containsSorted(reached.Certain, b.To) || containsSorted(reached.Possible, b.To) {
				delivered = append(delivered, message)
			}
			if !containsSorted(reached.Certain, b.To) && b.Why == "" {
				b.Why = fmt.Sprintf("queue %q dead-letters to %s, %s", from, route, describeOutcome(route, message, reached, b.To))
			}
		}
		b.Certain = len(delivered) == 0
		if b.Certain {
			return []Break{b}
		}
		messages = delivered
		if b.Why != "" {
			possibleBreaks = append(possibleBreaks, b)
		}
	}
	return possibleBreaks[:min(1, len(possibleBreaks))]
}

// ownNameLast puts the keys that publishers use before the queue's name, which only replays use.
func ownNameLast(messages []Message, queue string) []Message {
	if at := slices.IndexFunc(messages, func(m Message) bool { return m.Key == queue }); at >= 0 {
		return slices.Concat(messages[:at], messages[at+1:], messages[at:at+1])
	}
	return messages
}

// describeOutcome says why a message is not certain to reach a queue.
func describeOutcome(route Route, message Message, reached Reached, to string) string {
	switch {
	case containsSorted(reached.Possible, to):
		return "and " + reached.Unknown
	case route.KeepsKey && !message.AnyKey:
		return fmt.Sprintf("and the key %q routes to %s", message.Key, reached)
	default:
		return "which routes to " + reached.String()
	}
}

// String names the queues for diagnostics.
func (r Reached) String() string {
	switch all := slices.Concat(r.Certain, r.Possible); len(all) {
	case 0:
		return "no queue"
	case 1, 2, 3:
		return topology.QuotedList(all)
	default:
		return fmt.Sprintf("%s and %d more queues", topology.QuotedList(all[:2]), len(all)-2)
	}
}
