package routes

import (
	"sync"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// argAlternateExchange is what both arguments and policies call it.
const argAlternateExchange = "alternate-exchange"

// Exchange is an exchange of a vhost.
type Exchange struct {
	Name string
	// Type is "direct", "fanout", "topic", "headers" or a plugin's.
	Type string
	// Arguments may name an alternate exchange.
	Arguments topology.Arguments
}

// VHost is what messages are routed by.
type VHost struct {
	Exchanges []Exchange
	// Queues are needed by name alone, unless [Map.DeadLetters] is asked about them.
	Queues   []rmqtopology.Queue
	Bindings []rmqtopology.Binding
	// Policies may name alternate exchanges, and where queues dead-letter to.
	Policies []rmqtopology.Policy
}

// Map is a vhost, indexed: a question takes as long as its answer is, however many queues there are. Questions may be asked
// from several goroutines, and not while [Map.Add] runs.
type Map struct {
	exchanges map[string]*exchange
	queues    map[string]bool
	// inbound are the bindings by the queue that they lead to.
	inbound  map[string][]rmqtopology.Binding
	policies policyIndex

	mu sync.Mutex
	// anything is where a message gets of which nothing is known, by exchange.
	anything map[string]Reached
}

// exchange is an exchange with the bindings that start there.
type exchange struct {
	Exchange
	bindings []rmqtopology.Binding
	// byKey has the bindings of a direct exchange, and words those of a topic exchange.
	byKey map[string][]rmqtopology.Binding
	words *words
	// forwards: a binding routes to another exchange.
	forwards bool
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

// Add adds to the vhost. An exchange that is there already is replaced and keeps its bindings; what binds an exchange that
// is not there leads nowhere until it is.
func (m *Map) Add(v VHost) {
	m.anything = map[string]Reached{}
	for _, e := range v.Exchanges {
		added := &exchange{Exchange: e, byKey: map[string][]rmqtopology.Binding{}, words: &words{}}
		if before := m.exchanges[e.Name]; before != nil {
			for _, b := range before.bindings {
				added.bind(b)
			}
		}
		m.exchanges[e.Name] = added
	}
	for _, q := range v.Queues {
		m.queues[q.Name] = true
	}
	for _, b := range v.Bindings {
		if b.Source == "" {
			continue // every queue has it
		}
		if m.exchanges[b.Source] == nil {
			m.exchanges[b.Source] = &exchange{byKey: map[string][]rmqtopology.Binding{}, words: &words{}}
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
	e.forwards = e.forwards || b.DestinationType == rmqtopology.BindingToExchange
	e.byKey[b.RoutingKey] = append(e.byKey[b.RoutingKey], b)
	if e.Type == "topic" {
		e.words.add(b)
	}
}

// Exists reports whether the vhost has an exchange. The default exchange, "", always exists.
func (m *Map) Exists(exchange string) bool { return exchange == "" || m.exchanges[exchange].exists() }

// exists: bindings may have been added before their exchange.
func (e *exchange) exists() bool { return e != nil && e.Type != "" }
