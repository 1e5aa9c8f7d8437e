package definitions

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// file is the JSON of a definitions file, without users and permissions.
type file struct {
	RabbitMQVersion scalar `json:"rabbitmq_version"`
	RabbitVersion   scalar `json:"rabbit_version"`
	// OriginalVHost and Metadata are present if a recent RabbitMQ version exported a single vhost.
	OriginalVHost string   `json:"original_vhost_name"`
	Metadata      metadata `json:"metadata"`

	VHosts     []fileVHost     `json:"vhosts"`
	Queues     []fileQueue     `json:"queues"`
	Exchanges  []fileExchange  `json:"exchanges"`
	Bindings   []fileBinding   `json:"bindings"`
	Policies   []filePolicy    `json:"policies"`
	Parameters []fileParameter `json:"parameters"`
}

type metadata struct {
	DefaultQueueType string `json:"default_queue_type"`
}

type fileVHost struct {
	Name             string   `json:"name"`
	DefaultQueueType string   `json:"default_queue_type"`
	Metadata         metadata `json:"metadata"`
}

// object has the keys that queues and exchanges share.
type object struct {
	Name       string          `json:"name"`
	VHost      string          `json:"vhost"`
	Type       string          `json:"type"`
	Durable    scalar          `json:"durable"`
	AutoDelete scalar          `json:"auto_delete"`
	Arguments  json.RawMessage `json:"arguments"`
}

type fileQueue struct {
	object
	Exclusive scalar `json:"exclusive"`
}

func (f fileQueue) parse(defaultType topology.QueueType) (Queue, error) {
	var v valueParser
	q := Queue{
		Name: f.Name, Arguments: v.table("arguments", f.Arguments), Durable: v.boolean("durable", f.Durable, true),
		AutoDelete: v.boolean("auto_delete", f.AutoDelete, false), Exclusive: v.boolean("exclusive", f.Exclusive, false),
	}
	if !q.Durable || q.AutoDelete || q.Exclusive {
		defaultType = "" // RabbitMQ applies the vhost's default only to queues that can have any type
	}
	declaredType, _ := q.Arguments[rmqtopology.ArgQueueType].(string)
	q.Type = cmp.Or(queueType(declaredType), queueType(f.Type), defaultType, rmqtopology.Classic)
	v.convertNumbers(q.Arguments, "x-")
	return q, v.err
}

// queueType reads a type's name. Some versions export the Erlang module's name, or "undefined".
func queueType(name string) topology.QueueType {
	if name == "undefined" {
		return ""
	}
	return topology.QueueType(strings.TrimSuffix(strings.TrimPrefix(name, "rabbit_"), "_queue"))
}

type fileExchange struct {
	object
	Internal scalar `json:"internal"`
}

func (f fileExchange) parse() (Exchange, error) {
	var v valueParser
	e := Exchange{
		Name: f.Name, Type: cmp.Or(f.Type, "direct"), Arguments: v.table("arguments", f.Arguments), Durable: v.boolean("durable", f.Durable, true),
		AutoDelete: v.boolean("auto_delete", f.AutoDelete, false), Internal: v.boolean("internal", f.Internal, false),
	}
	return e, v.err
}

type fileBinding struct {
	VHost           string          `json:"vhost"`
	Source          string          `json:"source"`
	Destination     string          `json:"destination"`
	DestinationType string          `json:"destination_type"`
	RoutingKey      scalar          `json:"routing_key"`
	Arguments       json.RawMessage `json:"arguments"`
}

// parse leaves the destination type empty if the file has none.
func (f fileBinding) parse() (rmqtopology.Binding, error) {
	var v valueParser
	b := rmqtopology.Binding{
		Source: f.Source, Destination: f.Destination, DestinationType: f.DestinationType, RoutingKey: string(f.RoutingKey),
		Arguments: v.table("arguments", f.Arguments),
	}
	if !slices.Contains([]string{"", rmqtopology.BindingToQueue, rmqtopology.BindingToExchange}, b.DestinationType) {
		return b, fmt.Errorf(`"destination_type" is %q: write "queue" or "exchange"`, b.DestinationType)
	}
	return b, v.err
}

type filePolicy struct {
	Name       string          `json:"name"`
	VHost      string          `json:"vhost"`
	Pattern    *string         `json:"pattern"`
	ApplyTo    string          `json:"apply-to"`
	Priority   scalar          `json:"priority"`
	Definition json.RawMessage `json:"definition"`
}

func (f filePolicy) parse(operator bool) (rmqtopology.Policy, error) {
	if f.Pattern == nil {
		return rmqtopology.Policy{}, errors.New(`"pattern" is missing: add one, such as ".*"`)
	}
	var v valueParser
	p := rmqtopology.Policy{
		Name: f.Name, Pattern: *f.Pattern, ApplyTo: cmp.Or(f.ApplyTo, "all"), Operator: operator,
		Priority: int(v.integer("priority", cmp.Or(f.Priority, "0"))), Definition: v.table("definition", f.Definition),
	}
	v.convertNumbers(p.Definition, "")
	return p.Compiled(ReadPattern), v.err
}

// fileParameter is a runtime parameter. Its value is decoded only if it is an operator policy: others contain URIs.
type fileParameter struct {
	Name      string          `json:"name"`
	VHost     string          `json:"vhost"`
	Component string          `json:"component"`
	Value     json.RawMessage `json:"value"`
}

func (f fileParameter) isOperatorPolicy() bool { return f.Component == "operator_policy" }

func (f fileParameter) parse() (rmqtopology.Policy, error) {
	var p filePolicy
	if err := json.Unmarshal(asObject(f.Value), &p); err != nil {
		return rmqtopology.Policy{}, errors.New(`"value" is not a policy: write an object with "pattern" and "definition"`)
	}
	p.Name = f.Name
	return p.parse(true)
}
