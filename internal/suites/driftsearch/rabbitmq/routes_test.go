package rabbitmq

import (
	"net/http"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
)

func recreateExchange(edit func(*declaration)) func(queue) {
	return func(q queue) {
		bindings := q.v.bindings(q.t, "exchanges", q.exchange+"/bindings/source")
		q.v.redeclare(q.t, "exchanges", q.exchange, edit)
		q.v.bind(q.t, bindings...)
	}
}

func ofType(kind string) func(queue) { return recreateExchange(func(d *declaration) { d.Type = kind }) }

func removeExchange(q queue) { q.v.request(q.t, http.MethodDelete, "exchanges", q.exchange, nil) }

// exchangeChanges changes the retry exchange, which routes to the hold queue and the dead-letter queue.
func exchangeChanges() []change {
	alternate := table{"alternate-exchange": "amq.topic"}
	internal := func(d *declaration) { d.Internal = true }

	return []change{
		managed(hold, "exchange deleted", "refuses", removeExchange, refusesPublishes),
		managed(hold, "exchange fanout", "every", ofType("fanout"), stores(2)),
		managed(hold, "exchange headers", "headers", ofType("headers"), stores(2)),
		managed(hold, "exchange topic", "topic", ofType("topic"), stores(1)),
		managed(hold, "exchange internal", "cannot publish", recreateExchange(internal), refusesPublishes),
		managed(hold, "exchange transient", "restart", recreateExchange(transient), nil),
		managed(hold, "exchange auto-delete", "last binding", recreateExchange(autoDelete), nil),
		{
			Name: "alternate exchange", Settings: []string{"argument alternate-exchange"}, Kind: drift.KindTolerated,
			Make: on(dead, recreateExchange(set(alternate))), Prove: on(dead, stores(1)),
		},
		{
			Name: "alternate exchange by policy", Settings: []string{"policy alternate-exchange"}, Kind: drift.KindTolerated,
			Make: on(dead, func(q queue) {
				body := table{"pattern": "^" + q.exchange + "$", "apply-to": "exchanges", "definition": alternate}
				q.v.request(q.t, http.MethodPut, "policies", q.policyName(), body)
			}),
			Prove: on(dead, stores(1)),
		},
	}
}

func (q queue) route() binding { return binding{q.exchange, q.name, q.key} }

func (q queue) unbind(b binding) {
	testkit.Must(q.t, q.channel().QueueUnbind(b.Destination, b.Key, b.Source, nil))
}

func removeRoute(q queue) { q.unbind(q.route()) }

func bindingChanges() (changes []change) {
	for _, role := range allRoles {
		changes = append(changes, managed(role, "binding deleted", "do not reach", removeRoute, stores(0)))
	}

	ofResource := managed(work, "binding resource deleted", "do not reach", func(q queue) {
		q.unbind(binding{"amq.topic", q.name, q.name})
	}, nil)
	ofResource.Resources += `
resource "redeliver_rabbitmq_binding" "NAME" {
  source      = "amq.topic"
  destination = redeliver_rabbitmq_topic.NAME.name
  routing_key = "NAME"
}`
	ofResource.Verify = passes // the manifest has only the topic's own bindings
	ofResource.VerifyEffect = "in_order"

	ofOtherTeam := func(q queue) binding { return binding{"amq.topic", q.name, q.name + ".other"} }
	tap := addedBinding(dead, "route also bound to another team's queue", func(q queue) binding {
		return binding{q.exchange, q.twin(declaration{Durable: true, Arguments: table{}}).name, q.key}
	})

	return append(changes, ofResource, tap,
		addedBinding(work, "bound by another team", ofOtherTeam), addedBinding(dead, "bound by another team", ofOtherTeam),
		duplicating(hold, work), duplicating(hold, dead), duplicating(work, hold), duplicating(work, dead),
		duplicating(dead, work), duplicating(dead, hold), duplicating(parked, dead))
}

// addedBinding returns a tolerated binding, which the apply must keep.
func addedBinding(role topology.Role, name string, added func(queue) binding) change {
	return change{
		Name: string(role) + " " + name, Kind: drift.KindTolerated, Resources: standard.with(role),
		Make:  on(role, func(q queue) { q.v.bind(q.t, added(q)) }),
		Prove: on(role, stores(1)),
		Check: on(role, func(q queue) {
			if b := added(q); !slices.Contains(q.v.bindings(q.t, "queues", b.Destination+"/bindings"), b) {
				q.t.Errorf("the apply removed the binding %v", b)
			}
		}),
	}
}

// duplicating binds a queue to the route of another queue of its topic.
func duplicating(role, other topology.Role) change {
	added := func(q queue) binding {
		b := q.sibling(other).route()
		b.Destination = q.name
		return b
	}

	c := addedBinding(role, "bound like "+string(other), added)
	c.Kind = drift.KindHazard
	c.Resources = standard.with(role, other)
	c.Effect = "duplicates messages"
	c.Prove = on(other, stores(2))
	c.Follow = on(role, func(q queue) { q.unbind(added(q)) })
	return c
}
