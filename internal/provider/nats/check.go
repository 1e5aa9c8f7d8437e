package nats

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/nats/admin"
	"github.com/redeliver/terraform-provider-redeliver/internal/nats/api"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/streams"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	natstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/nats"
)

// change is what a plan or an apply does to one resource. To is nil in a destroy, and while the queue is not known.
type change struct {
	admin.Change
	wanted wanted
	// model is the plan, or the state in a destroy.
	model *queueModel
	// planned is set unless the resource is destroyed, and accepted is delete_non_empty.
	planned, accepted bool
}

func (*queueResource) changeTo(ctx context.Context, plan model, diags *diag.Diagnostics) change {
	c := change{wanted: plan.wanted(ctx, diags), model: plan.shared(), planned: true, accepted: plan.shared().DeleteNonEmpty.ValueBool()}
	if c.wanted.known {
		c.To = new(c.wanted.JetStreamQueue)
	}
	return c
}

func (c change) deletes() bool { return c.Replace || !c.planned }

// stream is the stream that the change affects first.
func (c change) stream() string {
	if c.From != nil {
		return c.From.Stream
	}
	return c.wanted.Stream
}

// check reports what the server has against a change. Plan and apply both call it.
func (r *queueResource) check(ctx context.Context, conn *api.Conn, c change, diags *diag.Diagnostics) error {
	if c.To == nil && !c.deletes() {
		return nil
	}
	// A refresh has just found an unchanged queue, but an apply may run long after it.
	if c.changesServer() || r.rt.Applying.Load() {
		report, err := admin.Check(ctx, conn, c.Change)
		if err != nil {
			return err
		}
		r.report(c, report, diags)
	}
	if c.To == nil {
		return nil
	}
	return c.audit(ctx, conn, diags)
}

func (r *queueResource) report(c change, report admin.Report, diags *diag.Diagnostics) {
	if report.Taken != "" {
		c.model.RefuseTaken(r.TypeName, report.Taken, tfutil.ExistsCause, cmp.Or(c.model.ID.ValueString(), c.To.Stream), diags)
	}
	if report.NoStream {
		streams.RefuseNoStream(c.To.Stream, diags)
	}
	streams.RefuseConflicts(c.stream(), report.Conflicts, diags)
	if len(report.Notes) > 0 {
		diags.AddWarning(fmt.Sprintf("The change affects the consumer of stream %q", c.stream()), strings.Join(report.Notes, "\n"))
	}
	streams.ReportLosses(c.stream(), report.Losses, c.accepted, c.planned, diags)
}

// audit reports the settings by which the queue's stream loses messages.
func (c change) audit(ctx context.Context, conn *api.Conn, diags *diag.Diagnostics) error {
	settings := c.To.StreamSettings
	if c.To.Existing {
		stream, err := conn.Stream(ctx, c.To.Stream)
		if api.IsMissing(err) {
			return nil // report has said so
		} else if err != nil {
			return err
		}
		settings = stream.Settings()
		if err := natstopology.CheckMaxAge(c.wanted.topic, natstopology.DurationOf(settings, natstopology.MaxAge), c.wanted.retry); err != nil {
			diags.AddError(fmt.Sprintf("Stream %q deletes messages before their last retry", c.To.Stream), tfutil.Sentence(err))
		}
	}
	c.model.WarnOfFindings(ctx, natstopology.AuditStream(c.To.Stream, settings, 1), diags)
	return nil
}

// checkFailureQueue refuses a dead-letter or parked queue that would not store what consumers publish to its name.
func checkFailureQueue(ctx context.Context, conn *api.Conn, topic, name string) error {
	stream, err := conn.Stream(ctx, name)
	if api.IsMissing(err) || err == nil && !natstopology.OverlapsAny(natstopology.ListOf(stream.Settings(), natstopology.Subjects), name) {
		return fmt.Errorf("topic %q sends failed messages to %q, but no stream has that name and subject; %w", topic, name, streams.ErrNoFailureQueue)
	}
	return err
}

// ownedKey identifies what a resource owns: its stream, or only its consumer.
func ownedKey(q topology.JetStreamQueue) string {
	if q.Existing {
		return q.Stream + "/" + q.Consumer
	}
	return q.Stream
}
