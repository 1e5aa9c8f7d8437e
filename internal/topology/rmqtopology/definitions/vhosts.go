package definitions

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// builtInExchanges are the types of the exchanges that every vhost has. Exports leave them out.
var builtInExchanges = map[string]string{
	"amq.direct": "direct", "amq.fanout": "fanout", "amq.headers": "headers", "amq.match": "headers", "amq.topic": "topic",
	"amq.rabbitmq.trace": "topic",
}

// snapshots splits the file by vhost.
func (f file) snapshots() ([]Snapshot, error) {
	parts := f.byVHost()
	var out []Snapshot
	for _, name := range slices.Sorted(maps.Keys(parts)) {
		if name == "" && len(parts) > 1 {
			return nil, fmt.Errorf(`the file has %d vhosts, and some objects have no "vhost": add it to each object`, len(parts)-1)
		}
		s, err := parts[name].snapshot()
		if err != nil && name != "" {
			err = fmt.Errorf("vhost %q: %w", name, err)
		}
		if err != nil {
			return nil, err
		}
		s.VHost, s.Version = name, string(cmp.Or(f.RabbitMQVersion, f.RabbitVersion))
		for i, p := range s.Policies {
			s.Policies[i] = p.On(s.Version)
		}
		out = append(out, s)
	}
	return out, nil
}

// byVHost returns one file for each vhost. If the file names only one vhost, objects without a vhost belong to it.
func (f file) byVHost() map[string]*file {
	parts := f.split(f.OriginalVHost)
	if parts[""] != nil && len(parts) == 2 {
		// The keys are "" and the only vhost's name, so the larger key is that name.
		return f.split(slices.Max(slices.Collect(maps.Keys(parts))))
	}
	if len(parts) == 0 {
		parts[f.OriginalVHost] = &file{}
	}
	return parts
}

func (f file) split(fallback string) map[string]*file {
	parts := map[string]*file{}
	fileOf := func(vhost string) *file {
		vhost = cmp.Or(vhost, fallback)
		if parts[vhost] == nil {
			parts[vhost] = &file{Metadata: f.Metadata}
		}
		return parts[vhost]
	}
	for _, v := range f.VHosts {
		fileOf(v.Name).Metadata.DefaultQueueType = cmp.Or(v.Metadata.DefaultQueueType, v.DefaultQueueType)
	}
	for _, q := range f.Queues {
		fileOf(q.VHost).Queues = append(fileOf(q.VHost).Queues, q)
	}
	for _, e := range f.Exchanges {
		fileOf(e.VHost).Exchanges = append(fileOf(e.VHost).Exchanges, e)
	}
	for _, b := range f.Bindings {
		fileOf(b.VHost).Bindings = append(fileOf(b.VHost).Bindings, b)
	}
	for _, p := range f.Policies {
		fileOf(p.VHost).Policies = append(fileOf(p.VHost).Policies, p)
	}
	for _, p := range f.Parameters {
		if p.isOperatorPolicy() {
			fileOf(p.VHost).Parameters = append(fileOf(p.VHost).Parameters, p)
		}
	}
	return parts
}

// snapshot converts the file of one vhost. As in RabbitMQ, the first definition of a queue or an exchange counts.
func (f file) snapshot() (s Snapshot, err error) {
	queues := map[string]Queue{}
	for i, raw := range slices.Backward(f.Queues) {
		if raw.Name == "" {
			return s, fmt.Errorf(`queue number %d has no "name": add one`, i+1)
		}
		if queues[raw.Name], err = raw.parse(queueType(f.Metadata.DefaultQueueType)); err != nil {
			return s, fmt.Errorf("queue %q: %w", raw.Name, err)
		}
	}
	exchanges := map[string]Exchange{}
	for _, raw := range slices.Backward(f.Exchanges) {
		if exchanges[raw.Name], err = raw.parse(); err != nil {
			return s, fmt.Errorf("exchange %q: %w", raw.Name, err)
		}
	}
	delete(exchanges, "")
	for name, kind := range builtInExchanges {
		exchanges[name] = Exchange{Name: name, Type: kind, Durable: true, Internal: name == "amq.rabbitmq.trace", Arguments: topology.Arguments{}}
	}
	s.Queues, s.Exchanges = sortedByName(queues), sortedByName(exchanges)
	if s.Bindings, s.Dangling, err = f.bindings(queues, exchanges); err != nil {
		return s, err
	}
	s.Policies, err = f.policies()
	return s, err
}

func sortedByName[T Queue | Exchange | rmqtopology.Policy](objects map[string]T) []T {
	var out []T
	for _, name := range slices.Sorted(maps.Keys(objects)) {
		out = append(out, objects[name])
	}
	return out
}

func (f file) bindings(
	queues map[string]Queue, exchanges map[string]Exchange,
) (valid, dangling []rmqtopology.Binding, err error) {
	seen := map[[5]string]bool{}
	for _, raw := range f.Bindings {
		b, err := raw.parse()
		if err != nil {
			return nil, nil, fmt.Errorf("binding from %q to %q: %w", b.Source, b.Destination, err)
		}
		_, hasSource := exchanges[b.Source]
		_, exists := queues[b.Destination]
		if _, isExchange := exchanges[b.Destination]; b.DestinationType == rmqtopology.BindingToExchange || b.DestinationType == "" && isExchange && !exists {
			b.DestinationType, exists = rmqtopology.BindingToExchange, isExchange
		} else {
			b.DestinationType = rmqtopology.BindingToQueue
		}
		id := [5]string{b.Source, b.DestinationType, b.Destination, b.RoutingKey, topology.CanonicalJSON(b.Arguments)}
		switch {
		case b.Source == "" || seen[id]:
		case hasSource && exists:
			valid = append(valid, b)
		default:
			dangling = append(dangling, b)
		}
		seen[id] = true
	}
	return valid, dangling, nil
}

// policies returns the policies, then the operator policies. As in RabbitMQ, the last definition of a name counts.
func (f file) policies() (_ []rmqtopology.Policy, err error) {
	policies, operatorPolicies := map[string]rmqtopology.Policy{}, map[string]rmqtopology.Policy{}
	for _, raw := range f.Policies {
		if policies[raw.Name], err = raw.parse(false); err != nil {
			return nil, fmt.Errorf("policy %q: %w", raw.Name, err)
		}
	}
	for _, raw := range f.Parameters {
		if operatorPolicies[raw.Name], err = raw.parse(); err != nil {
			return nil, fmt.Errorf("operator policy %q: %w", raw.Name, err)
		}
	}
	return append(sortedByName(policies), sortedByName(operatorPolicies)...), nil
}
