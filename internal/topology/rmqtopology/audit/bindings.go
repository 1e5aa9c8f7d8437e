package audit

import (
	"fmt"
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/judge"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// checkUnusedQueues finds work queues without a dead-letter route, although a queue with a matching name is bound to a
// dead-letter exchange. A matching queue without such a binding is ignored, because consumers probably publish their
// failures to it directly.
func (v *vhost) checkUnusedQueues() {
	// Names match if they have the same stem, which is the name without its role words: "mail" for "mail-dlq".
	unusedByStem, stemHasRoute := map[string]rmqtopology.Binding{}, map[string]bool{}
	for _, q := range v.queues {
		stemHasRoute[q.hints.Stem] = stemHasRoute[q.hints.Stem] || q.hasRoute && !q.isHold && !q.hints.Hold && !q.isDLQ
	}
	for _, b := range v.Bindings {
		q := v.byName[b.Destination]
		if b.DestinationType == rmqtopology.BindingToExchange || q == nil || !q.isDLQ ||
			q.receivesDeadLetters || stemHasRoute[q.hints.Stem] {
			continue
		}
		if _, found := unusedByStem[q.hints.Stem]; !found && v.isForFailures(b.Source) {
			unusedByStem[q.hints.Stem] = b
		}
	}
	for _, q := range v.queues {
		b, found := unusedByStem[q.hints.Stem]
		if !found || q.isHold || q.hints.Hold || q.isDLQ || q.isStream() || q.isTemporary() {
			continue
		}
		v.report(RuleRouteMissing, topology.SeverityWarning, q.Name,
			fmt.Sprintf("Rejected messages of %s are discarded and never reach queue %q, "+
				"because it has no dead-letter exchange.", q, b.Destination),
			fmt.Sprintf("Set its dead-letter exchange to %q by policy, with a routing key that matches the binding %q.",
				b.Source, b.RoutingKey))
	}
}

// isForFailures reports whether an exchange receives dead letters, or is named as if it did.
func (v *vhost) isForFailures(exchange string) bool {
	return v.sourceCounts[exchange] > 0 || definitions.HintsOf(exchange).Failure
}

// checkFanouts finds shared dead-letter exchanges whose bindings have different keys, which a fanout exchange ignores.
func (v *vhost) checkFanouts() {
	keyedBindings := map[string][]rmqtopology.Binding{}
	for _, b := range v.Bindings {
		if v.sourceCounts[b.Source] > 1 && b.RoutingKey != "" && b.RoutingKey != "#" {
			keyedBindings[b.Source] = append(keyedBindings[b.Source], b)
		}
	}
	for _, e := range v.Exchanges {
		bindings := keyedBindings[e.Name]
		other := slices.IndexFunc(bindings, func(b rmqtopology.Binding) bool {
			return b.RoutingKey != bindings[0].RoutingKey && b.Destination != bindings[0].Destination
		})
		if other < 0 || e.RoutingType() != "fanout" {
			continue
		}
		v.report(RuleFanout, topology.SeverityWarning, e.Name,
			fmt.Sprintf("Fanout exchange %q ignores its binding keys, so it copies each dead letter of %d queues "+
				"to every bound queue, such as %q and %q.",
				e.Name, v.sourceCounts[e.Name], bindings[0].Destination, bindings[other].Destination),
			"Dead-letter to a direct exchange with the same bindings.")
	}
}

// checkWildcards finds direct exchanges that are bound with a pattern. It skips dead-letter exchanges, because
// [vhost.checkRoute] knows their messages' keys, which may look like patterns.
func (v *vhost) checkWildcards() {
	isReported := map[string]bool{}
	for _, b := range v.Bindings {
		if isReported[b.Source] || v.sourceCounts[b.Source] > 0 {
			continue
		}

		for _, h := range judge.Wildcard(b, v.routes.TypeOf(b.Source)) {
			v.reportHazard(RuleWildcard, b.Source, h)
			isReported[b.Source] = true
		}
	}
}

// checkAlternates finds alternate exchanges that route to no queue. Exchanges that share an alternate exchange get one
// finding.
func (v *vhost) checkAlternates() {
	exchangesByAlternate := map[string]objectGroup{}
	for _, e := range v.Exchanges {
		if alternate := v.routes.Alternate(e.Name); alternate != "" && alternate != e.Name {
			exchangesByAlternate[alternate] = exchangesByAlternate[alternate].with(fmt.Sprintf("exchange %q", e.Name))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(exchangesByAlternate)) {
		cause, fix := "routes to no queue", fmt.Sprintf("Bind a queue to exchange %q.", name)
		if !v.routes.Exists(name) {
			cause, fix = "does not exist", fmt.Sprintf("Declare exchange %q and bind a queue to it.", name)
		}
		if v.routes.Publish(name, routes.Message{AnyKey: true, AnyHeaders: true}).IsEmpty() {
			v.report(RuleAlternate, topology.SeverityError, name,
				fmt.Sprintf("Unroutable messages of %s are discarded, because the alternate exchange %q %s.",
					exchangesByAlternate[name], name, cause), fix)
		}
	}
}
