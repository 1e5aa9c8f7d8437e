package routes

import (
	"sync"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Exchange is an exchange of a vhost.
type Exchange struct {
	Name string
	// Type is "direct", "fanout", "topic", "headers" or a plugin's.
	Type string
	// Arguments may name an alternate exchange.
	Arguments topology.Arguments
}

// VHost has the objects that determine routing.
type VHost struct {
	Exchanges []Exchange
	// Queues need only their names, unless [Map.DeadLetters] is asked about them.
	Queues   []rmqtopology.Queue
	Bindings []rmqtopology.Binding
	// Policies may set alternate exchanges and dead-letter routes.
	Policies []rmqtopology.Policy
}

// Map is an index of a vhost's routes. A query's cost depends on the size of its result, not on the number of queues.
// Queries may run concurrently with each other, but not with [Map.Add].
type Map struct {
	exchanges map[string]*exchange
	queues    map[string]bool
	// inbound has the bindings by destination queue.
	inbound  map[string][]rmqtopology.Binding
	policies policyIndex

	mu sync.Mutex
	// anyMessageCache caches, by exchange, the result for a message with an unknown key and unknown headers.
	anyMessageCache map[string]Reached
}

// exchange is an exchange with the bindings that start there.
type exchange struct {
	Exchange
	bindings []rmqtopology.Binding
	// byKey has the bindings of a direct exchange, and trie has the bindings of a topic exchange.
	byKey map[string][]rmqtopology.Binding
	trie  *trieNode
	// bindsExchange is true if a binding routes to another exchange.
	bindsExchange bool
}

// New returns the map of a vhost.
func New(v VHost) *Map {
	m := &Map{
		exchanges: map[string]*exchange{}, queues: map[string]bool{}, inbound: map[string][]rmqtopology.Binding{},
		policies: policyIndex{byPrefix: map[string][]int{}},
	}
	m.Add(v)
	return m
}

// Add adds objects to the map. An existing exchange is replaced and keeps its bindings. A binding of a missing exchange
// routes nothing until that exchange is added.
func (m *Map) Add(v VHost) {
	m.anyMessageCache = map[string]Reached{}
	for _, e := range v.Exchanges {
		entry := &exchange{Exchange: e, byKey: map[string][]rmqtopology.Binding{}, trie: &trieNode{}}
		if previous := m.exchanges[e.Name]; previous != nil {
			for _, b := range previous.bindings {
				entry.bind(b)
			}
		}
		m.exchanges[e.Name] = entry
	}
	for _, q := range v.Queues {
		m.queues[q.Name] = true
	}
	for _, b := range v.Bindings {
		if b.Source == "" {
			continue // the default exchange's bindings are implicit
		}
		if m.exchanges[b.Source] == nil {
			m.exchanges[b.Source] = &exchange{byKey: map[string][]rmqtopology.Binding{}, trie: &trieNode{}}
		}
		m.exchanges[b.Source].bind(b)
		if b.DestinationType != rmqtopology.BindingToExchange {
			m.queues[b.Destination] = true
			m.inbound[b.Destination] = append(m.inbound[b.Destination], b)
		}
	}
	for _, p := range v.Policies {
		m.policies.add(p)
	}
}

func (e *exchange) bind(b rmqtopology.Binding) {
	e.bindings = append(e.bindings, b)
	e.bindsExchange = e.bindsExchange || b.DestinationType == rmqtopology.BindingToExchange
	e.byKey[b.RoutingKey] = append(e.byKey[b.RoutingKey], b)
	if e.Type == "topic" {
		e.trie.add(b)
	}
}

// Exists reports whether the vhost has an exchange. The default exchange, "", always exists.
func (m *Map) Exists(exchange string) bool { return exchange == "" || m.exchanges[exchange].exists() }

// exists reports whether the exchange was added. An entry without a type only holds bindings that were added first.
func (e *exchange) exists() bool { return e != nil && e.Type != "" }
