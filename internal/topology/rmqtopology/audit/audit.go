package audit

import (
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// The audit rules of RabbitMQ.
const (
	RuleUnroutable       topology.Rule = "dead-letter-unroutable"
	RuleCycle            topology.Rule = "dead-letter-cycle"
	RuleDeliveryLimit    topology.Rule = "delivery-limit-drops"
	RuleExpires          topology.Rule = "dlq-expires"
	RuleOverflows        topology.Rule = "dlq-overflows"
	RuleTemporary        topology.Rule = "dlq-temporary"
	RuleHoldConsumed     topology.Rule = "hold-queue-consumed"
	RuleHoldNoReturn     topology.Rule = "hold-queue-no-return"
	RuleNoExit           topology.Rule = "retry-loop-no-exit"
	RulePolicyShadowed   topology.Rule = "policy-shadowed"
	RulePolicyNotApplied topology.Rule = "policy-not-applied"
	RuleWorkDrops        topology.Rule = "work-queue-drops"
	RuleRouteMissing     topology.Rule = "dead-letter-route-missing"
	RuleFanout           topology.Rule = "dead-letter-fanout"
	RuleAlternate        topology.Rule = "alternate-exchange-unroutable"

	RuleOneReplica        topology.Rule = "quorum-one-replica"
	RuleTransientExchange topology.Rule = "exchange-transient"
	RuleMisspelled        topology.Rule = "argument-misspelled"

	RuleDuplicates      topology.Rule = "duplicate-route"
	RuleWildcard        topology.Rule = "wildcard-on-direct"
	RuleRetriesOverflow topology.Rule = "retries-overflow"
)

// Rules lists the audit rules of RabbitMQ.
func Rules() []topology.Rule {
	return []topology.Rule{
		RuleUnroutable, RuleCycle, RuleDeliveryLimit, RuleExpires, RuleOverflows, RuleTemporary, RuleHoldConsumed, RuleHoldNoReturn, RuleNoExit,
		RulePolicyShadowed, RulePolicyNotApplied, RuleWorkDrops, RuleRouteMissing, RuleFanout, RuleAlternate,
		RuleOneReplica, RuleTransientExchange, RuleMisspelled, RuleDuplicates, RuleWildcard, RuleRetriesOverflow,
	}
}

// vhost is the state of one audit.
type vhost struct {
	definitions.Snapshot
	routes *routes.Map
	// queues has the snapshot's order.
	queues []*queue
	byName map[string]*queue
	// sourceCounts counts the queues that dead-letter to each exchange.
	sourceCounts map[string]int
	findings     []topology.Finding
}

// newVHost follows the routes of a vhost, and infers the roles of its queues.
func newVHost(s definitions.Snapshot) *vhost {
	v := &vhost{Snapshot: s, routes: s.Routes(), byName: make(map[string]*queue, len(s.Queues))}
	v.sourceCounts = map[string]int{}
	for _, definition := range s.Queues {
		q := v.newQueue(definition)
		v.queues, v.byName[q.Name] = append(v.queues, q), q
		if q.hasRoute {
			v.sourceCounts[q.route.Exchange]++
		}
	}
	v.traceAll()
	v.findHoldQueues()
	v.findDeadLetterQueues()
	return v
}

// Run audits a vhost. If the broker's version is unknown, it assumes RabbitMQ 4.0 or later.
func Run(s definitions.Snapshot) []topology.Finding {
	v := newVHost(s)
	for _, q := range v.queues {
		if q.isHold {
			v.checkHoldConsumers(q)
			v.checkHoldReturn(q)
		} else {
			v.checkRoute(q)
		}
		if q.isDLQ {
			v.checkExpiry(q)
			v.checkOverflow(q)
			v.checkTemporary(q)
		}
		v.checkDrops(q)
		v.checkCycle(q)
		v.checkDeliveryLimit(q)
		v.checkReplicas(q)
		v.reportMisspellings(q.String(), rmqtopology.QueueMisspellings(q.Arguments))
	}
	for _, e := range s.Exchanges {
		v.reportMisspellings(fmt.Sprintf("exchange %q", e.Name), rmqtopology.ExchangeMisspellings(e.Arguments))
	}
	v.checkExits()
	v.checkUnusedQueues()
	v.checkFanouts()
	v.checkCopies()
	v.checkWildcards()
	v.checkRetriesOverflow()
	v.checkAlternates()
	v.checkTransientExchanges()
	v.checkShadowed()
	v.checkNotApplied()
	return v.findings
}

func (v *vhost) report(rule topology.Rule, severity topology.Severity, object, effect, fix string, related ...string) {
	v.findings = append(v.findings, topology.Finding{
		Rule: rule, Severity: severity, Scope: v.VHost, Object: object, Related: related, Effect: effect, Fix: fix,
	})
}

// reportHazard reports a hazard that the plan's checks have found.
func (v *vhost) reportHazard(rule topology.Rule, object string, h topology.Finding) {
	v.report(rule, topology.SeverityWarning, object, h.Problem(), h.Fix, h.Related...)
}

func (v *vhost) reportMisspellings(object string, misspellings []rmqtopology.Misspelling) {
	for _, m := range misspellings {
		v.report(RuleMisspelled, topology.SeverityWarning, object, fmt.Sprintf("RabbitMQ ignores its argument %q.", m.Key),
			fmt.Sprintf("If you meant %q, recreate it with that argument.", m.Known))
	}
}

// objectGroup summarises the objects that one finding covers, by the first object and their number.
type objectGroup struct {
	first string
	size  int
}

func (g objectGroup) with(object string) objectGroup {
	if g.size == 0 {
		g.first = object
	}
	g.size++
	return g
}

func (g objectGroup) String() string {
	if g.size == 1 {
		return g.first
	}
	return fmt.Sprintf("%s and %d more", g.first, g.size-1)
}
