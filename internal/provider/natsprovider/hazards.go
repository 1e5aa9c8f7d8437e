package natsprovider

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// reportHazards reports the hazards that remain after a planned change.
func (rt *runtime) reportHazards(
	ctx context.Context, conn *natsapi.Conn, c change, a lifecycle.Asker, diags *diag.Diagnostics,
) error {
	acknowledged := tfutil.StringsOf(ctx, c.model.AcknowledgeWarnings)
	own := c.configuredHazards(ctx, diags)

	if c.To.Existing || c.keepsStream() {
		q, err := rt.queueAfterApply(ctx, conn, c)
		switch {
		case err == nil && !c.To.Existing:
			own = append(own, natstopology.Judge(q).Hazards...)
		case err == nil:
		case !natsapi.IsMissing(err):
			return err
		case c.isUnchanged: // otherwise the check of the change has reported the missing stream
			rt.reportMissingStream(ctx, c, a, acknowledged, diags)
		}
	}
	rt.ReportHazards(own, acknowledged, diags)

	a.ReportHazards(ctx, func(ctx context.Context) ([]topology.Finding, bool) { return rt.sharedHazards(ctx, conn, c) })
	return nil
}

// reportMissingStream reports that the existing stream of an unchanged topic is gone.
func (rt *runtime) reportMissingStream(
	ctx context.Context, c change, a lifecycle.Asker, acknowledged []string, diags *diag.Diagnostics,
) {
	missing := natstopology.MissingStreamHazard(c.model.Role, c.To.Stream)
	isOpen := func() bool { return !rt.isManaged(c.To.Stream) }

	a.Ask(ctx, diags, isOpen, func(_ context.Context, diags *diag.Diagnostics) {
		if isOpen() {
			rt.ReportHazards([]topology.Finding{missing}, acknowledged, diags)
			return
		}
		diags.AddWarning(missing.Title, missing.Effect+" This plan creates the stream. Apply again for the consumer.")
	})
}

// sharedHazards returns the hazards that involve other resources' streams. isFinal is true once those are planned.
func (rt *runtime) sharedHazards(
	ctx context.Context, conn *natsapi.Conn, c change,
) (hazards []topology.Finding, isFinal bool) {
	isFinal = !c.To.Existing || rt.plannedSettingsOf(c.To.Stream) != nil

	var queues []natstopology.LiveQueue
	settings := c.To.StreamSettings
	if c.To.Existing || c.keepsStream() {
		if q, err := rt.queueAfterApply(ctx, conn, c); err == nil { // reportHazards has handled an error
			queues = append(queues, q)
			settings = natstopology.Stream.Read(q.Stream)
		}
	}
	if c.To.Existing && len(queues) > 0 {
		hazards = natstopology.Judge(queues[0]).Hazards
	}

	for _, name := range c.failureQueues() {
		isFinal = isFinal && rt.plannedSettingsOf(name) != nil

		q, failureHazards := rt.judgeFailureQueue(ctx, conn, c, name, settings)
		hazards = append(hazards, failureHazards...)
		if q.Stream != nil {
			queues = append(queues, q)
			live := natstopology.Stream.Read(q.Stream)
			hazards = append(hazards, natstopology.ReplicaHazards(c.To.Stream, settings, name, live)...)
		}
	}
	return append(hazards, natstopology.CopyHazards(queues)...), isFinal
}

// configuredHazards returns the hazards of the configuration itself. A queue's own max_age is its owner's decision, so
// it only adds a warning to a plan that changes the queue.
func (c change) configuredHazards(ctx context.Context, diags *diag.Diagnostics) []topology.Finding {
	hazards := natstopology.ConsumerHazards(c.To.Stream, c.To.Consumer, c.To.ConsumerSettings)
	for _, h := range natstopology.StreamHazards(c.To.Stream, c.desired.configured, 1) {
		if h.Rule != natstopology.RuleMaxAge {
			hazards = append(hazards, h)
		} else if !c.isUnchanged {
			c.model.WarnOfChoice(ctx, h, diags)
		}
	}
	return hazards
}

// queueAfterApply returns the resource's queue, as the apply leaves it.
func (rt *runtime) queueAfterApply(ctx context.Context, conn *natsapi.Conn, c change) (natstopology.LiveQueue, error) {
	stream, err := rt.readStream(ctx, conn, c.To.Stream)

	var consumer natsapi.Consumer
	if c.keepsStream() {
		consumer = rt.seen.consumer(c.From.Stream, c.From.Consumer)
	}

	q := natsadmin.NewLiveQueue(c.model.Role, *c.To, stream, consumer)
	q.Want.StreamSettings = c.desired.configured
	q.Consumers = max(1, q.Consumers)
	if planned := rt.plannedSettingsOf(c.To.Stream); planned != nil {
		q.Stream = natstopology.Stream.Write(q.Stream, planned)
	}
	return q, err
}

// judgeFailureQueue returns a topic's dead-letter or parked queue as the apply leaves it, without a stream if that
// cannot be read. It returns the queue's hazards only if no resource of the plan reports them.
func (rt *runtime) judgeFailureQueue(
	ctx context.Context, conn *natsapi.Conn, c change, name string, work topology.JetStreamSettings,
) (natstopology.LiveQueue, []topology.Finding) {
	const role = topology.RoleDeadLetter // the judgment is the same for a parked queue
	want := *natstopology.Target(name).JetStream

	if planned := rt.plannedSettingsOf(name); planned != nil {
		config := natstopology.Stream.Write(rt.seen.streams.Get(name).Config, planned)
		return natstopology.LiveQueue{Role: role, Want: want, Stream: config}, nil
	}

	stream, err := rt.readStream(ctx, conn, name)
	q := natsadmin.NewLiveQueue(role, want, stream, natsapi.Consumer{})
	q.Work = work

	var hazards []topology.Finding
	if err == nil {
		hazards = natstopology.Judge(q).Hazards
	} else if natsapi.IsMissing(err) && c.isUnchanged {
		hazards = append(hazards, natstopology.MissingStreamHazard(role, name))
	}
	if len(hazards) > 0 && rt.isManaged(name) {
		return q, nil
	}
	return q, hazards
}

// isManaged reports whether a resource that is refreshed or planned so far manages a stream.
func (rt *runtime) isManaged(stream string) bool {
	return rt.IsInState(stream) || rt.Claims.Has(stream, tfutil.Creates|tfutil.Keeps)
}
