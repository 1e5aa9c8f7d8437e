package routes

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Message has the parts of a message that exchanges route by.
type Message struct {
	Key     string
	Headers topology.Arguments
	// AnyKey and AnyHeaders mark the key and the headers as unknown.
	AnyKey, AnyHeaders bool
}

// Reached lists the queues that a message is routed to.
type Reached struct {
	// Certain lists the queues that receive the message, and Possible the queues that may. The lists are sorted and
	// disjoint.
	Certain, Possible []string
	// Unknown explains why the queues in Possible are uncertain. It is "" if Possible is empty.
	Unknown string
}

// IsEmpty reports whether the message certainly reaches no queue.
func (r Reached) IsEmpty() bool { return len(r.Certain)+len(r.Possible) == 0 }

// match says how certain it is that an exchange routes a message to a destination.
type match int

const (
	never match = iota
	maybe
	always
)

// step is one hop from an exchange to a queue or another exchange.
type step struct {
	to      string
	isQueue bool
	match   match
	// unknownReason explains the uncertainty if match is maybe.
	unknownReason string
}

// Publish returns the queues that a message published to an exchange reaches. "" is the default exchange, and a missing
// exchange reaches no queue. Callers must not modify the result, which may be shared.
func (m *Map) Publish(exchange string, message Message) Reached {
	if m.ignoresKey(exchange) {
		message.Key, message.AnyKey = "", true
	}
	if !message.AnyKey || !message.AnyHeaders {
		return m.follow(exchange, message)
	}
	// Cache the result for an unknown key and unknown headers: it is large, and the same for every source queue.
	m.mu.Lock()
	defer m.mu.Unlock()
	reached, isCached := m.anyMessageCache[exchange]
	if !isCached {
		reached = m.follow(exchange, message)
		m.anyMessageCache[exchange] = reached
	}
	return reached
}

// ignoresKey reports whether the answer for an exchange is the same for all routing keys.
func (m *Map) ignoresKey(name string) bool {
	e := m.exchanges[name]
	return e.exists() && e.Type != "direct" && e.Type != "topic" && !e.bindsExchange && len(m.alternates(e)) == 0
}

func (m *Map) follow(exchange string, message Message) Reached {
	certain, possible := map[string]bool{}, map[string]bool{}
	// Exchanges that the message certainly passes take precedence, so an uncertain path adds only queues that are not
	// certain.
	seen := map[string]match{exchange: always} // the visited exchanges, and how certain the message is to pass each
	var unknownReason string
	for pending := []string{exchange}; len(pending) > 0; pending = pending[1:] {
		exchangeMatch := seen[pending[0]]
		for _, s := range m.steps(pending[0], message) {
			pathMatch := min(exchangeMatch, s.match)
			unknownReason = cmp.Or(unknownReason, s.unknownReason)
			switch {
			case s.isQueue && pathMatch == always:
				certain[s.to] = true
			case s.isQueue:
				possible[s.to] = true
			case s.to == "": // the default exchange routes nothing as an alternate exchange
			case seen[s.to] < pathMatch:
				seen[s.to] = pathMatch
				pending = append(pending, s.to)
			}
		}
	}
	for queue := range certain {
		delete(possible, queue)
	}
	out := Reached{Certain: slices.Sorted(maps.Keys(certain)), Possible: slices.Sorted(maps.Keys(possible))}
	if len(out.Possible) > 0 {
		out.Unknown = unknownReason
	}
	return out
}

// steps returns the hops that a message takes, or may take, from an exchange.
func (m *Map) steps(name string, message Message) []step {
	if name == "" {
		return m.defaultExchangeSteps(message)
	}
	e := m.exchanges[name]
	if !e.exists() {
		return nil
	}
	steps := e.steps(message)
	if slices.ContainsFunc(steps, func(s step) bool { return s.match == always }) {
		return steps
	}
	// The alternate exchange gets only messages that match no binding. A match counts even if it reaches no queue.
	alternates := m.alternates(e)
	for i := range alternates {
		if len(steps) > 0 {
			alternates[i].match = maybe
		}
	}
	return append(steps, alternates...)
}

// defaultExchangeSteps returns the hops from the default exchange, which routes to the queue that the routing
// key names.
func (m *Map) defaultExchangeSteps(message Message) []step {
	if !message.AnyKey {
		if !m.queues[message.Key] {
			return nil
		}
		return []step{{to: message.Key, isQueue: true, match: always}}
	}
	steps := make([]step, 0, len(m.queues))
	for queue := range m.queues {
		steps = append(steps, step{to: queue, isQueue: true, match: maybe, unknownReason: keyUnknown})
	}
	return steps
}

const keyUnknown = "the routing key of the message is not known"

// steps returns the hops through the exchange's own bindings.
func (e *exchange) steps(message Message) []step {
	var out []step
	add := func(certainty match, unknownReason string, bindings ...rmqtopology.Binding) {
		for _, b := range bindings {
			out = append(out, step{
				to: b.Destination, isQueue: b.DestinationType != rmqtopology.BindingToExchange,
				match: certainty, unknownReason: unknownReason,
			})
		}
	}
	switch e.Type {
	case "fanout":
		add(always, "", e.bindings...)
	case "direct":
		if message.AnyKey {
			add(maybe, keyUnknown, e.bindings...)
		} else {
			add(always, "", e.byKey[message.Key]...)
		}
	case "topic":
		if !message.AnyKey {
			add(always, "", e.trie.match(message.Key)...)
			break
		}
		for _, b := range e.bindings {
			if matchesAllKeys(b.RoutingKey) {
				add(always, "", b)
			} else {
				add(maybe, keyUnknown, b)
			}
		}
	case "headers":
		for _, b := range e.bindings {
			switch {
			case message.AnyHeaders && !headersMatch(b.Arguments, nil):
				add(maybe, fmt.Sprintf("exchange %q routes by headers, which are not known", e.Name), b)
			case message.AnyHeaders || headersMatch(b.Arguments, message.Headers):
				add(always, "", b)
			}
		}
	default:
		add(maybe, fmt.Sprintf("exchange %q is of type %q, whose routing rules are unknown", e.Name, e.Type), e.bindings...)
	}
	return out
}

// alternates returns the hop to the exchange's alternate exchange. An exchange has at most one, but the result may have
// several candidates if only the broker can evaluate a policy's pattern.
func (m *Map) alternates(e *exchange) []step {
	if to, ok := e.Arguments[rmqtopology.ArgAlternateExchange].(string); ok {
		return []step{{to: to, match: always}} // an argument overrides a policy
	}
	var out []step
	certainty, unknownReason := always, ""
	for _, p := range m.ExchangePolicies(e.Name) { // only the first matching policy applies
		_, known := p.MatchesName(e.Name)
		if !known {
			certainty, unknownReason = maybe,
				fmt.Sprintf("the pattern of policy %q cannot be evaluated, "+
					"and the policy may give exchange %q an alternate exchange", p.Name, e.Name)
		}
		if to, ok := p.Definition[rmqtopology.ArgAlternateExchange].(string); ok {
			out = append(out, step{to: to, match: certainty, unknownReason: unknownReason})
		}
		if known {
			break
		}
	}
	return out
}
