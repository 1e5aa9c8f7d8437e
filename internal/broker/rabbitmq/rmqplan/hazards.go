package rmqplan

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/findings"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/judge"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// The checks of this file pass a planned resource to package judge, and turn its hazards into findings.

func (r Resource) judged(q rmqtopology.Queue, f Facts) judge.Queue {
	return judge.Queue{
		Queue:      q,
		Convention: r.Convention,
		Spec:       r.Spec,
		Around:     rmqtopology.Surroundings{Version: f.Version.Value, Policies: f.Policies.Value},
		LivePolicy: f.Queues.Value[q.Name].Policy,
	}
}

// kept returns a queue with the live values of its ignored arguments.
func (r Resource) kept(q rmqtopology.Queue, f Facts) rmqtopology.Queue {
	live, found := f.Queues.Value[q.Name]
	if !found {
		return q
	}
	return q.WithOldArguments(r.Ignore, ParseStateArguments(q.Name, live.Arguments), f.Version.Value)
}

// mayBeIntended reports whether an effect needs no warning if this configuration manages its policy. That is not so if
// it overrides an argument that the provider computes, because retries depend on these arguments.
func (r Resource) mayBeIntended(e rmqtopology.Effect) bool {
	_, isExtra := r.Extra[e.Key]
	return !e.Policy.Operator && (e.Argument == "" || isExtra)
}

// checkPolicies reports the policies that harm the resource's queues.
func (r Resource) checkPolicies(f Facts) Findings {
	if !f.Policies.Known || !f.Queues.Known || f.IsInNewVHost {
		return nil
	}

	// No resource manages an operator policy, so its hazards need no wait.
	var judgments, ofOperators []topology.Finding
	for _, q := range r.Objects.Queues {
		judged := r.judged(q, f)
		if r.Spec != nil {
			if err := r.Spec.CheckConsumerTimeout(q.ForeignEffects(f.Policies.Value, judged.LivePolicy)); err != nil {
				refusal := newRefusal("A policy shortens the consumer timeout", findings.UnseenResourceAdvice)
				return Findings{refusal.Because(err).At("retry")}.provisional()
			}
		}

		harmful, _ := judged.PolicyEffects()
		for _, e := range harmful {
			isIntended := r.mayBeIntended(e) && f.IsManaged != nil && f.IsManaged(e.Policy.Name)
			if e.Policy.Operator {
				ofOperators = append(ofOperators, e.Hazard(q.Name))
			} else if !isIntended {
				judgments = append(judgments, e.Hazard(q.Name))
			}
		}
		judgments = append(judgments, judged.Ties()...)

		if f.VHost.Known {
			nodes := max(f.VHost.Value.Nodes, len(f.Queues.Value[q.Name].Members))
			judgments = append(judgments, q.ReplicaHazards(f.Policies.Value, judged.LivePolicy, nodes)...)
		}
		if q.Role == topology.RoleHold && r.kept(q, f).Settings()[rmqtopology.ArgMessageTTL] == nil {
			judgments = append(judgments, judged.DelayByPolicy()...)
		}
	}
	return append(hazards(judgments).provisional(), hazards(ofOperators)...)
}

// checkDeliveryLimit warns about a dead-letter or parked queue that drops messages at its delivery limit. It refuses to
// create such a queue under the convention custom, which computes no limit.
func (r Resource) checkDeliveryLimit(f Facts) Findings {
	if !f.Version.Known || !f.Policies.Known || !f.Queues.Known {
		return nil
	}

	q := r.kept(r.Objects.Queues[0], f)
	live, isLive := f.Queues.Value[q.Name]
	deliveries := rmqtopology.Deliveries{VHost: r.VHost, Queue: q, Policies: f.Policies.Value, Policy: live.Policy}
	found := hazards(deliveries.Hazards(f.Version.Value))

	isCreated := !r.Exists && !r.IsReplacementCreate && !isLive
	if err := deliveries.CheckNew(f.Version.Value); err != nil && len(found) > 0 && isCreated && q.Custom {
		refusal := newRefusal(fmt.Sprintf("Queue %q would drop messages at its delivery limit", q.Name), "").Because(err)
		refusal.Key = found[0].Key
		refusal.Setting = found[0].Setting
		return Findings{refusal.At("queue_type").Named(found[0].Rule)}.provisional()
	}

	if f.IsInNewVHost {
		return nil // a policy that is planned later may still set a limit
	}
	return found.provisional()
}

// checkDrops warns if a dead-letter or parked queue can drop messages, also by settings that merge_policy copies.
func (r Resource) checkDrops(f Facts) Findings {
	q := judge.Queue{Queue: r.Objects.Queues[0], Convention: r.Convention, Around: f.Around}

	found := hazards(q.Drops())
	for i := range found {
		found[i] = found[i].At("extra_arguments")
	}
	return found
}

// checkConsumers warns of consumers on hold queues.
func (r Resource) checkConsumers(f Facts) Findings {
	var judgments []topology.Finding
	for _, q := range r.Objects.Queues {
		judgments = append(judgments, r.judged(q, f).Consumers(r.VHost, f.HoldConsumers[q.Name])...)
	}
	return hazards(judgments)
}

// checkOneReplica warns of quorum queues that have one replica in a cluster.
func (r Resource) checkOneReplica(f Facts) Findings {
	var judgments []topology.Finding
	for _, q := range r.Objects.Queues {
		if live := f.Queues.Value[q.Name]; len(f.NodeNames) > 1 {
			judgments = append(judgments, judge.OneReplica(r.VHost, r.keptQueue(q, live), live.Members, f.NodeNames)...)
		}
	}
	return hazards(judgments)
}

// checkSources warns of other owners' exchanges that lose a topic's messages.
func (r Resource) checkSources(f Facts) Findings {
	var judgments []topology.Finding
	for _, b := range r.Objects.Bindings {
		if live, found := f.Sources[b.Source]; found {
			judgments = append(judgments, judge.Source(f.Version.Value, b, live)...)
		}
	}
	return hazards(judgments)
}

// needsRoutes reports whether [Resource.checkRoutes] may find something.
func (r Resource) needsRoutes(f Facts) bool {
	q := r.Objects.Queues[0]
	if !f.Policies.Known || f.IsInNewVHost || q.Role == topology.RoleHold {
		return false
	}

	policyDeadLetters := slices.ContainsFunc(f.Policies.Value, func(p rmqtopology.Policy) bool {
		return p.Definition[rmqtopology.PolicyKey(rmqtopology.ArgDeadLetterExchange)] != nil
	})
	isOldOrHoldingTopic := r.Spec != nil && (r.Exists || len(r.Spec.HoldDelays) > 0)
	return isOldOrHoldingTopic || policyDeadLetters || q.Settings()[rmqtopology.ArgDeadLetterExchange] != nil
}

// checkRoutes warns of routes that loop, lose or copy the resource's messages. A topic judges the bindings of all its
// queues, because Terraform plans it last.
func (r Resource) checkRoutes(f Facts, m *routes.Map, settings routes.SettingsOf) (found Findings) {
	if !r.needsRoutes(f) {
		return nil
	}

	t := judge.Topic{VHost: r.VHost, Objects: r.Objects, Routes: m, Settings: settings}
	if r.Spec != nil {
		t.Strategy = r.Spec.Retry.Strategy
	}
	for _, cycle := range hazards(t.Cycles()) {
		found = append(found, cycle.Once(r.VHost+cycle.Title))
	}

	// The same plan may create the routes of a queue that it declares.
	if !r.isDeclared(r.Objects.Queues[0]) {
		found = append(found, hazards(t.Archives())...)
	}
	if r.Spec == nil {
		return found.provisional()
	}

	t.Objects, _ = r.Spec.Build() // the resource's own objects come from the same spec
	found = append(found, hazards(t.Overflows())...)
	if !r.Exists {
		return found.provisional()
	}

	t.IsLeaving = func(b rmqtopology.Binding) bool { return r.removes(b) || f.IsUnbound(b) }
	return append(found, hazards(t.Copies())...).provisional()
}

// removes reports whether the apply removes a binding that the planned resource lacks.
func (r Resource) removes(b rmqtopology.Binding) bool {
	isToWorkQueue := slices.Contains(QueueNames(r.Objects.Queues), b.Destination)
	if r.ExclusiveBindings && r.Spec.SequenceShards == 0 && isToWorkQueue && len(b.Arguments) == 0 {
		return true
	}
	return len(IntersectBindings([]rmqtopology.Binding{b}, r.StateBindings)) > 0
}
