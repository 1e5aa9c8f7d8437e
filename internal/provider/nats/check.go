package nats

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/nats/admin"
	"github.com/redeliver/terraform-provider-redeliver/internal/nats/api"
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
		id := c.model.ID.ValueString()
		if id == "" {
			id = c.To.Stream
		}
		diags.AddError(fmt.Sprintf("Queue %q already exists", c.model.Name.ValueString()), fmt.Sprintf("%s exists, and this resource does not manage it. %s\n"+
			"Choose another name, or import it:\n%s", report.Taken, tfutil.ExistsCause, tfutil.ImportBlock(r.typeName, id)))
	}
	if report.NoStream {
		diags.AddError(fmt.Sprintf("Stream %q does not exist", c.To.Stream), "Create the stream first, or correct existing_stream. "+
			"If this configuration creates it, refer to an attribute that is unknown until then, such as its id.")
	}
	if len(report.Conflicts) > 0 {
		diags.AddError(fmt.Sprintf("Stream %q cannot be changed as planned", c.stream()), strings.Join(report.Conflicts, "\n"))
	}
	if len(report.Notes) > 0 {
		diags.AddWarning(fmt.Sprintf("The change affects the consumer of stream %q", c.stream()), strings.Join(report.Notes, "\n"))
	}
	switch losses := strings.Join(report.Losses, "\n") + "\n"; {
	case len(report.Losses) == 0:
	case c.accepted:
		diags.AddWarning(fmt.Sprintf("Messages of stream %q are at risk", c.stream()), losses+"delete_non_empty is true, so the change is allowed.")
	case c.planned:
		diags.AddError(fmt.Sprintf("Messages of stream %q are at risk", c.stream()), losses+"Drain the queue first, or set delete_non_empty = true to accept this.")
	default:
		diags.AddError(fmt.Sprintf("Messages of stream %q are at risk", c.stream()), losses+"Drain the queue first. If only the resource's address "+
			"changed, add a moved block. To accept the loss, set delete_non_empty = true in an apply before the destroy.")
	}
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
	acknowledged := tfutil.StringsOf(ctx, c.model.AcknowledgeWarnings)
	var lines []string
	for _, f := range natstopology.AuditStream(c.To.Stream, settings, 1) {
		if !slices.Contains(acknowledged, string(f.Rule)) {
			lines = append(lines, fmt.Sprintf("%s %s To accept this, add %q to acknowledge_warnings.", f.Consequence, f.Fix, f.Rule))
		}
	}
	if len(lines) > 0 {
		diags.AddWarning(fmt.Sprintf("Stream %q can lose messages", c.To.Stream), strings.Join(lines, "\n"))
	}
	return nil
}

var errNoFailureQueue = errors.New("take the name from the queue's resource, so that the queue is created first")

// checkFailureQueue refuses a dead-letter or parked queue that would not store what consumers publish to its name.
func checkFailureQueue(ctx context.Context, conn *api.Conn, topic, name string) error {
	stream, err := conn.Stream(ctx, name)
	if api.IsMissing(err) || err == nil && !natstopology.OverlapsAny(natstopology.ListOf(stream.Settings(), natstopology.Subjects), name) {
		return fmt.Errorf("topic %q sends failed messages to %q, but no stream has that name and subject; %w", topic, name, errNoFailureQueue)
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
