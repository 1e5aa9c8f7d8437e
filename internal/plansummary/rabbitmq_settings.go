package plansummary

import (
	"cmp"
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// The functions of this file explain a queue's settings, which come from its arguments, its own policy, and the
// policies of the plan.

// queueIn returns one of the queues in a version of a resource.
func (r *resource) queueIn(v value, name string) rmqtopology.Queue {
	live := rmqplan.ParseStateArguments(name, queueArguments(v)[name])
	q := rmqtopology.Queue{Role: r.role, Name: name, Type: live.Type, Arguments: live.Arguments}
	if own, err := rmqtopology.ParsePolicy(ownPolicies(v)[name]); err == nil && own.Name != "" {
		q.Policy = &own
	}
	return q
}

func (r *resource) decodePlannedQueues() []rmqtopology.Queue {
	names := sortedKeys(r.parts[0].objectsIn(r.planned))
	return each.Map(names, func(name string) rmqtopology.Queue { return r.queueIn(r.planned, name) })
}

func (r *resource) decodePolicies() (live, planned []rmqtopology.Policy) {
	parse := func(v value) (policies []rmqtopology.Policy) {
		for _, s := range policyPart.objectsIn(v) {
			if p, err := rmqtopology.ParsePolicy(s); err == nil {
				policies = append(policies, p.Compiled(nil))
			}
		}
		return policies
	}

	return parse(r.live), parse(r.planned)
}

// policiesOf returns the policies that some resources have before and after the apply.
func policiesOf(resources []*resource) (live, planned []rmqtopology.Policy) {
	for _, r := range resources {
		ownLive, ownPlanned := r.policies()
		live = append(live, ownLive...)
		planned = append(planned, ownPlanned...)
	}
	return live, planned
}

// versionOf counts the policies as complete if one of them applies, because a queue has at most one.
func versionOf(q rmqtopology.Queue, policies []rmqtopology.Policy) rmqtopology.Version {
	return rmqtopology.Version{Queue: q, Policies: policies, IsComplete: len(q.Policies(policies, "")) > 0}
}

// settingEdits compares the settings that apply to a live queue and to a planned one, by argument name.
func (r *resource) settingEdits(live, planned string) []topology.Difference {
	before, after := policiesOf(r.neighbours("policy"))
	return rmqtopology.Edit(
		versionOf(r.queueIn(r.live, live), before), versionOf(r.queueIn(r.planned, planned), after), "")
}

// editsIn returns the edits that belong to a queue's arguments or its own policy, with the values there. A setting
// belongs to the place that has it after the apply, or else to the place that had it. keyOf spells an argument's name.
func (r *resource) editsIn(place func(value) objects, keyOf func(string) string, live,
	planned string,
) []topology.Difference {
	from, to := place(r.live)[live], place(r.planned)[planned]
	remaining := r.queueIn(r.planned, planned).Settings()

	var found []topology.Difference
	for _, d := range r.settingEdits(live, planned) {
		key := keyOf(d.Key)
		if from[key] != to[key] && (to[key] != "" || remaining[d.Key] == nil) {
			d.Key, d.Want, d.Live = key, from[key], to[key]
			found = append(found, d)
		}
	}
	return found
}

func editArguments(r *resource, live, planned string) []topology.Difference {
	return r.editsIn(queueArguments, func(argument string) string { return argument }, live, planned)
}

func editOwnPolicy(r *resource, live, planned string) []topology.Difference {
	edits := r.editsIn(ownPolicies, rmqtopology.PolicyKey, live, planned)
	for i, d := range edits {
		changesTTL := d.Key == rmqtopology.PolicyKey(rmqtopology.ArgMessageTTL) && d.Want != ""
		if changesTTL && live == planned && r.role != topology.RoleHold {
			edits[i].Explanation = topology.Sentences(d.Explanation, "Stored messages keep their old expiry.")
		}
	}
	return edits
}

func diffQueue(r *resource, name string, from, to settings) []topology.Difference {
	old := rmqplan.ParseStateArguments(name, from)
	want := rmqtopology.Queue{Role: r.role, Name: name, Type: old.Type, Arguments: old.Arguments}

	live := rmqplan.ParseStateArguments(name, to)
	live.Surroundings.Policies, _ = policiesOf(r.neighbours("policy"))
	if own := r.queueIn(r.live, name).Policy; own != nil {
		live.Surroundings.Policies = []rmqtopology.Policy{*own}
	}
	return rmqtopology.DiffQueue(want, live)
}

func diffOwnPolicy(r *resource, name string, _, to settings) []topology.Difference {
	applied := r.applied
	if maps.Equal(ownPolicies(applied)[name], to) { // an earlier refresh has saved the drift
		applied = r.planned
	}
	return r.queueIn(applied, name).DiffPolicy(to)
}

// movedBacklog says what an update does to the messages of a queue that it recreates or removes.
func movedBacklog(r *resource, name string) topology.Finding {
	mode := r.planned.get("on_argument_change")
	if mode.isUnknown || r.planned.get("delete_non_empty").isUnknown {
		return unknownBacklog
	}

	successor := name
	if planned := queueArguments(r.planned); planned[name] == nil && len(planned) > 0 {
		successor = cmp.Or(holdSuccessor(r, name), sortedKeys(planned)[0])
	}

	isMoved := mode.text != rmqplan.OnChangeReplace
	return rmqtopology.Backlog{
		Role:           r.role,
		IsStream:       r.queueIn(r.live, name).Type == rmqtopology.Stream,
		IsMoved:        isMoved,
		IsDiscarded:    r.acceptsLoss() && !isMoved,
		MayBeDiscarded: r.acceptsLoss() && mode.isNull(),
		MayLoseByName:  r.planned.get("allow_default_exchange_loss").isTrue(),
		HasUsedName:    successor != name && r.mayKeepName(name),
		HasNewLimit:    slices.ContainsFunc(r.settingEdits(name, successor), topology.Difference.Loses),
	}.Effect()
}

func setLiveQueue(m *topology.Manifest, v value) {
	name := m.WorkQueue.Name
	live := rmqplan.ParseStateArguments(name, queueArguments(v)[name])
	policy, err := rmqtopology.ParsePolicy(ownPolicies(v)[name])

	isKnown := !v.get("policy").isUnknown && !v.get("shard_policies").isUnknown
	if live.Type != "" && err == nil && isKnown {
		rmqtopology.SetLiveWorkQueue(m, live, policy)
	}
}

func (r *resource) isPolicy() bool { return r.typeName == typePrefix+rmqtopology.Name+"_policy" }

// addAffectedQueues says what a changed policy does to each queue of the plan. Those effects replace the effects of
// the policy's own settings, which know nothing of a queue.
func (r *resource) addAffectedQueues(s *Resource) {
	if r.action == actionNone || r.isUnplanned || policyPart.isUnknownIn(r.planned) {
		return
	}

	affected, matchesAQueue := r.affectedQueues()
	if !matchesAQueue {
		s.Objects = append(s.Objects, r.newPolicyLosses()...)
		return
	}

	for i := range s.Objects {
		o := &s.Objects[i]
		if o.Effect != "" {
			*o = o.with(topology.Finding{Effect: policyIsMissing})
		}
		for j := range o.Settings {
			o.Settings[j].Effect, o.Settings[j].Loss = "", ""
		}
	}

	s.Objects = append(s.Objects, affected...)
	s.Notes = append(s.Notes, "If the policy matches queues outside this plan, its effect depends on their settings.")
}

// newPolicyLosses returns the settings with which a new policy can delete the messages of unknown queues.
func (r *resource) newPolicyLosses() []ObjectChange {
	if r.action != actionCreate || !r.applied.isNull() {
		return nil
	}

	change := ObjectChange{Object: Object{policyPart.kind, r.planned.get("name").text}, Action: actionCreate}
	for _, d := range rmqtopology.DiffPolicy(nil, policySettings(r.planned)) {
		if d.Loses() {
			change.Settings = append(change.Settings, r.settingChange(d, d.Edit()))
		}
	}

	if len(change.Settings) == 0 {
		return nil
	}
	return []ObjectChange{change}
}

// affectedQueues compares each queue of the plan under the policy's old and new versions. The other policies are as
// planned.
func (r *resource) affectedQueues() (affected []ObjectChange, matchesAQueue bool) {
	isThis := func(other *resource) bool { return other == r }
	_, others := policiesOf(slices.DeleteFunc(r.neighbours("policy"), isThis))
	live, planned := r.policies()
	versions := slices.Concat(live, planned)
	before, after := slices.Concat(others, live), slices.Concat(others, planned)

	for _, owner := range r.neighbours(sortedKeys(roles)...) {
		for _, q := range owner.plannedQueues() {
			if len(q.Policies(versions, "")) == 0 {
				continue
			}
			matchesAQueue = true

			change := ObjectChange{Object: Object{"queue", q.Name}, Action: actionAffect}
			for _, d := range rmqtopology.Edit(versionOf(q, before), versionOf(q, after), "") {
				setting := r.settingChange(d, d.Edit())
				if owner.hasSensitiveSettings() {
					setting = setting.hidden()
				}
				change.Settings = append(change.Settings, setting)
			}
			if len(change.Settings) > 0 {
				affected = append(affected, change)
			}
		}
	}
	return affected, matchesAQueue
}
