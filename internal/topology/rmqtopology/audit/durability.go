package audit

import (
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func (v *vhost) checkReplicas(q *queue) {
	if risk, found := q.Topology().OneReplicaRisk(v.VHost, q.Members, v.Nodes); found {
		v.report(RuleOneReplica, topology.SeverityWarning, q.Name, risk.Effect, risk.Fix)
	}
}

// checkTransientExchanges finds exchanges that are not durable, and to which a lasting queue is bound.
func (v *vhost) checkTransientExchanges() {
	hasLastingQueue := map[string]bool{}
	for _, b := range v.Bindings {
		q := v.byName[b.Destination]
		if b.DestinationType != rmqtopology.BindingToExchange && q != nil && q.Durable && !q.isTemporary() {
			hasLastingQueue[b.Source] = true
		}
	}
	for _, e := range v.Exchanges {
		if e.Durable || !hasLastingQueue[e.Name] {
			continue
		}
		if risk, found := rmqtopology.TransientExchangeRisk(v.Version, e.Name); found {
			v.report(RuleTransientExchange, topology.SeverityWarning, e.Name, risk.Effect, risk.Fix)
		}
	}
}
