package rmqverify

import (
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/judge"
)

// judgeQueue compares a queue with the manifest, and reports the hazards of its settings and policies.
func (v *verification) judgeQueue(o *verify.Object, want rmqtopology.Queue, live rmqtopology.LiveQueue, policy string) {
	around := live.Surroundings
	o.Differences, o.OverriddenBy = want.Drift(v.convention, live, around.Policies, policy)

	q := judge.Queue{Queue: want, Convention: v.convention, Spec: &v.retries, Around: around, LivePolicy: policy}
	hazards, notes := q.Unstated(live, o.Differences)
	v.report.AddHazards(hazards...)
	v.report.Tolerated = append(v.report.Tolerated, notes...)

	_, q.Queue = want.Compare(v.convention, live, around.Policies, policy)
	o.OverriddenBy = slices.DeleteFunc(o.OverriddenBy, q.IsUndecided)
	v.report.AddHazards(q.Ties()...)

	harmful, ordinary := q.PolicyEffects()
	for _, e := range harmful {
		v.report.AddHazards(e.Hazard(q.Name))
	}
	for _, e := range ordinary {
		v.report.Tolerated = append(v.report.Tolerated, e.Note(q.Name))
	}

	isFailureQueue := q.Role == topology.RoleDeadLetter || q.Role == topology.RoleParked
	settings := q.EffectiveSettings(around.Policies, policy)
	if isFailureQueue && settings[rmqtopology.ArgDeadLetterExchange] != nil {
		v.hasUnusualRoutes = true
	}
	v.hasRejectingLimit = v.hasRejectingLimit || len(judge.RejectingLimits(settings)) > 0
	v.hasAtMostOnce = v.hasAtMostOnce || judge.DeadLettersAtMostOnce(settings)
}

// judgeRoutes lists the bindings that the manifest lacks, and reports the hazards of the topic's routes. It reads the
// whole vhost only if the topic has a route that its convention does not explain.
func (v *verification) judgeRoutes(m topology.Manifest, objects rmqtopology.Objects) error {
	extra, err := ExtraBindings(v.ctx, v.view, m, v.report)
	if isDenied, err := v.recordDenial("bindings", err); isDenied || err != nil {
		return err
	}
	v.report.ExtraBindings = extra
	v.noteTaps(objects)

	isUnusual := func(b rmqtopology.Binding) bool {
		isFromOwn := slices.ContainsFunc(objects.Exchanges, func(e rmqtopology.Exchange) bool { return e.Name == b.Source })
		return isFromOwn || b.Destination != m.WorkQueue.Name || m.Sequence != nil
	}
	mayOverflow := v.hasRejectingLimit && v.hasAtMostOnce
	if m.Convention != topology.Custom && !v.hasUnusualRoutes && !mayOverflow && !slices.ContainsFunc(extra, isUnusual) {
		return nil
	}

	routing, settings, err := v.view.Follow(v.ctx, v.vhost)
	isDenied, err := v.recordDenial("dead-letter routes", err)
	if work := v.queue(m.WorkQueue.Name); isDenied && m.Convention == topology.Custom && work.Status == verify.Present {
		work.Status = verify.Unknown
	}
	if isDenied || err != nil {
		return err
	}

	if m.Convention == topology.Custom {
		v.checkCustomRoutes(m, routing, settings)
	}

	t := judge.Topic{VHost: v.vhost, Objects: objects, Strategy: m.Retry.Strategy, Routes: routing, Settings: settings}
	v.report.AddHazards(t.Cycles()...)
	v.report.AddHazards(t.Archives()...)
	v.report.AddHazards(t.Overflows()...)
	v.report.AddHazards(t.Copies()...)
	return nil
}

// judgeSources reports the hazards of the other owners' exchanges that the topic is bound to.
func (v *verification) judgeSources(objects rmqtopology.Objects) {
	version, _ := v.view.Version(v.ctx) // checkQueues has reported an error

	for _, b := range objects.Bindings {
		isOwn := slices.ContainsFunc(objects.Exchanges, func(e rmqtopology.Exchange) bool { return e.Name == b.Source })
		if isOwn || strings.HasPrefix(b.Source, "amq.") {
			continue
		}

		if live, err := v.view.Exchange(v.ctx, v.vhost, b.Source); err == nil {
			v.report.AddHazards(judge.Source(version, b, live.Properties())...)
		}
	}
}

// noteTaps notes the other queues and exchanges that get copies from an exchange of this topic alone.
func (v *verification) noteTaps(objects rmqtopology.Objects) {
	for _, e := range objects.Exchanges {
		if e.Shared || e.Type != "direct" {
			continue
		}

		outbound, _, _ := v.view.ExchangeBindings(v.ctx, v.vhost, e.Name) // checkExchange has reported an error
		for _, b := range outbound {
			if v.queue(b.Destination) == nil && v.queue(b.RoutingKey) != nil {
				v.report.Tolerated = append(v.report.Tolerated, topology.Finding{
					Object: b.RoutingKey,
					Effect: fmt.Sprintf("The binding %s gets copies of the messages for queue %q.", b.Describe(), b.RoutingKey),
				})
			}
		}
	}
}

// queue returns one of the report's queues, or nil.
func (v *verification) queue(name string) *verify.Object {
	for i, o := range v.report.Objects {
		if o.Kind == verify.Queue && o.Name == name {
			return &v.report.Objects[i]
		}
	}
	return nil
}

// explainMissing gives each missing object its effect.
func (v *verification) explainMissing(objects rmqtopology.Objects) {
	for i := range v.report.Objects {
		o := &v.report.Objects[i]
		isMigrating := len(o.Differences) > 0

		switch {
		case o.Status != verify.Missing || isMigrating:
		case o.Kind == verify.Queue:
			o.Absence = rmqtopology.MissingQueueEffect(v.convention, o.Role)
		case o.Kind == verify.Exchange:
			o.Absence = rmqtopology.MissingExchangeEffect(v.convention)
		case !v.isMigrating(o.Binding.Destination):
			o.Absence = objects.MissingBindingEffect(v.convention, *o.Binding)
		}
	}
}

// isMigrating reports whether a migration has moved a queue's bindings to its switch.
func (v *verification) isMigrating(name string) bool {
	q := v.queue(name)
	return q != nil && slices.ContainsFunc(q.Differences, func(d topology.Difference) bool {
		return d.Key == verify.KeyMigrating
	})
}
