package definitions

import (
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// Snapshot is the topology of one vhost.
type Snapshot struct {
	// VHost is "" if a file does not name its vhost.
	VHost string
	// Version is the broker's, such as "4.3.6", or "" if it is unknown.
	Version string
	// Nodes names the cluster's nodes. It is known only for a live broker on which a quorum queue has one replica.
	Nodes []string
	// Queues and Exchanges are sorted by name. Exchanges include the built-in amq.* ones, but not the default exchange.
	Queues    []Queue
	Exchanges []Exchange
	// Bindings connect objects that exist. The implicit bindings of the default exchange are left out.
	Bindings []rmqtopology.Binding
	// Dangling are the bindings of a file whose source or destination the file does not define.
	Dangling []rmqtopology.Binding
	// Policies include operator policies. Their patterns are compiled.
	Policies []rmqtopology.Policy
}

// Queue is a queue or a stream.
type Queue struct {
	Name string
	// Type is never empty: a queue without one has the vhost's default type.
	Type                           topology.QueueType
	Durable, AutoDelete, Exclusive bool
	// Arguments are the declared ones, and never nil.
	Arguments topology.Arguments
	// Policy names the policy that the broker applies. It is "" if there is none, or if the broker does not report it.
	Policy string
	// Members are the nodes that have a replica of a quorum queue. A file does not name them.
	Members []string
	// Consumers and Messages are nil if they are unknown, as in a file. They can be 10 s old.
	Consumers *int
	Messages  *int64
}

// Topology returns the queue in the form that policies and routes take.
func (q Queue) Topology() rmqtopology.Queue {
	return rmqtopology.Queue{Name: q.Name, Type: q.Type, Arguments: q.Arguments}
}

// Exchange is an exchange.
type Exchange struct {
	Name string
	// Type is "direct", "fanout", "topic", "headers" or a plugin's.
	Type                          string
	Durable, AutoDelete, Internal bool
	// Arguments are never nil.
	Arguments topology.Arguments
}

// RoutingType is the type by which the exchange routes. The delayed message plugin takes it from an argument.
func (e Exchange) RoutingType() string {
	if inner, _ := e.Arguments["x-delayed-type"].(string); inner != "" && e.Type == "x-delayed-message" {
		return inner
	}
	return e.Type
}

// Routes indexes the vhost for routing questions. Each call builds a new index.
func (s Snapshot) Routes() *routes.Map {
	v := routes.VHost{Bindings: s.Bindings, Policies: s.Policies}
	for _, e := range s.Exchanges {
		v.Exchanges = append(v.Exchanges, routes.Exchange{Name: e.Name, Type: e.RoutingType(), Arguments: e.Arguments})
	}
	for _, q := range s.Queues {
		v.Queues = append(v.Queues, q.Topology())
	}
	return routes.New(v)
}
