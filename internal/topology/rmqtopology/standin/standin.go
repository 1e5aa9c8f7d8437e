// Package standin computes, for local development, the objects that manifests rely on and do not describe: the
// exchanges of their bindings, and the routes of custom topics. A custom topic follows no naming convention, so its
// routes cannot be derived.
package standin

import (
	"cmp"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Exchange guesses an exchange's type from its bindings. A topic exchange also routes as a direct one does.
func Exchange(name string, bindings []rmqtopology.Binding) rmqtopology.Exchange {
	e := rmqtopology.Exchange{Name: name, Type: "fanout"}
	for _, b := range bindings {
		switch {
		case b.Source != name:
		case b.Arguments["x-match"] != nil, len(b.Arguments) > 0 && b.RoutingKey == "":
			return rmqtopology.Exchange{Name: name, Type: "headers"}
		case b.RoutingKey != "":
			e.Type = "topic"
		}
	}
	return e
}

// Objects is [rmqtopology.ObjectsOf] with routes for the retries and dead letters of a custom topic.
func Objects(m topology.Manifest) rmqtopology.Objects {
	o := objects{rmqtopology.ObjectsOf(m)}
	if m.Convention != topology.Custom {
		return o.Objects
	}
	keys := o.routeRejects(m)
	for _, hold := range m.HoldQueues {
		if m.Retry.Strategy != topology.DeadLetterLoop {
			to := m.HoldTarget(hold)
			keys = []string{to.RoutingKey}
			o.bind(to.Exchange, hold.Name, keys)
		}
		// Dead-letter the hold queue's expired messages to an exchange that is bound to the work queue. The messages
		// keep their routing keys, so several topics can share the hold queue.
		q, returnExchange := o.queue(hold.Name), hold.Name+".dev-return"
		q.Arguments = q.Arguments.Clone()
		q.Arguments[rmqtopology.ArgDeadLetterExchange] = returnExchange
		o.Exchanges = append(o.Exchanges, rmqtopology.Exchange{Name: returnExchange, Type: "topic"})
		o.bind(returnExchange, m.WorkQueue.Name, keys)
	}
	return o.Objects
}

type objects struct{ rmqtopology.Objects }

// routeRejects completes the work queue's dead-letter route, and returns the routing keys of the messages that take it.
func (o *objects) routeRejects(m topology.Manifest) (keys []string) {
	work, to := o.queue(m.WorkQueue.Name), rmqtopology.RejectsTo(m)
	exchange, hasExchange := work.Arguments[rmqtopology.ArgDeadLetterExchange].(string)
	if to == "" && hasExchange && m.DeadLetter != nil {
		to = m.DeadLetter.Name
	}
	key, hasKey := work.Arguments[rmqtopology.ArgDeadLetterKey].(string)
	if hasKey {
		keys = []string{key}
	}
	switch {
	case to == "":
		return nil
	case !hasExchange:
		// In production a policy must set the dead-letter exchange. Use a policy here too, because an argument that the
		// manifest lacks would be reported as drift.
		exchange, keys = work.Name+".dev-rejected", append(keys, to)
		route := topology.Arguments{rmqtopology.ArgDeadLetterExchange: exchange, rmqtopology.ArgDeadLetterKey: keys[0]}
		work.Policy = rmqtopology.Queue{Name: work.Name, Type: work.Type, Arguments: route}.ViaPolicy().Policy
		o.Exchanges = append(o.Exchanges, rmqtopology.Exchange{Name: exchange, Type: "direct"})
	case !hasKey:
		keys = []string{work.Name}
		for _, b := range m.Bindings {
			keys = append(keys, cmp.Or(b.RoutingKey, "#"))
		}
	}
	o.bind(exchange, to, keys)
	return keys
}

func (o *objects) queue(name string) *rmqtopology.Queue {
	return &o.Queues[slices.IndexFunc(o.Queues, func(q rmqtopology.Queue) bool { return q.Name == name })]
}

func (o *objects) bind(exchange, queue string, keys []string) {
	if exchange == "" {
		return
	}
	for _, key := range keys {
		o.Bindings = append(o.Bindings, rmqtopology.Binding{
			Source: exchange, Destination: queue, DestinationType: rmqtopology.BindingToQueue, RoutingKey: key,
		})
	}
}
