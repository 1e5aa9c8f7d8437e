package natsprovider

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// change describes the create, update or destroy of one resource. To is nil in a destroy, and while the queue is not
// known.
type change struct {
	natsadmin.Change
	lifecycle.ResourceType
	desired desiredState
	// model is the plan, or the state in a destroy.
	model *queueModel
	// refusesUse is true if the user replaces a stream without delete_non_empty.
	refusesUse bool
	// hasPlan is false if the resource is destroyed. isUnchanged is true if the plan is empty, and isApplying if the
	// change is about to be written.
	hasPlan, isUnchanged, isApplying bool
}

func (rt *runtime) changeOf(ctx context.Context, e edit) change {
	c := change{
		ResourceType: e.ResourceType, desired: plannedState(ctx, e, &diag.Diagnostics{}), model: e.Plan.shared(),
		hasPlan: !e.Destroys, isUnchanged: e.Unchanged, isApplying: e.Applying,
	}
	c.AcceptLoss = e.AcceptLoss
	c.RemovesMirror = c.desired.removesMirror
	c.HasDefaultReplicas = c.model.choosesReplicas
	if e.Destroys {
		c.desired = desiredState{topic: c.desired.topic}
	} else if c.desired.isKnown {
		c.To = new(c.desired.JetStreamQueue)
	}
	if e.Exists {
		c.From = e.State.shared().refreshedQueue(ctx)
		maxMessageAge := e.State.desiredState(ctx, &diag.Diagnostics{}).retry.MaxMessageAge(0, 0)
		// Cap the age so that it fits into a Duration.
		c.FormerWait = time.Duration(min(maxMessageAge, math.MaxInt64/2))
	} else if !e.Applying {
		c.From = lifecycle.ReplacedQueue(ctx, rt.Run, e.Private, c.To, ownedKey)
		c.Replace = c.From != nil
		c.refusesUse = c.Replace && e.IsSecondPlan && !c.AcceptLoss && !c.From.Existing
	}
	return c
}

func (c change) deletesQueue() bool { return c.Replace || !c.hasPlan }

// keepsStream reports whether a change with a known queue updates it within its stream.
func (c change) keepsStream() bool {
	return c.From != nil && !c.Replace && c.From.Stream == c.To.Stream
}

// failureQueues lists a topic's dead-letter and parked queues that have valid names.
func (c change) failureQueues() []string {
	return slices.DeleteFunc(slices.Clone(c.desired.failureQueues), func(name string) bool {
		return natstopology.ValidateName("stream", name) != nil
	})
}

// stream is the stream that the change affects first.
func (c change) stream() string {
	if c.From != nil {
		return c.From.Stream
	}
	return c.desired.Stream
}

// check compares a change with the server and adds the problems to diags. Plan and apply both call it.
func (rt *runtime) check(ctx context.Context, conn *natsapi.Conn, c change, diags *diag.Diagnostics) error {
	if c.To == nil && !c.deletesQueue() {
		return nil
	}
	if !c.isUnchanged {
		report, err := rt.checkChange(ctx, conn, c)
		if err != nil {
			return err
		}
		rt.addReportDiagnostics(c, report, diags)
	}
	if c.To == nil || !c.To.Existing {
		return nil
	}
	return rt.checkMaxAge(ctx, conn, c, diags)
}

// drainTimeout is how long an update waits for consumers to finish the messages that the update could lose. Such
// messages can arrive after the plan has passed its checks.
const drainTimeout = 10 * time.Second

func (rt *runtime) checkChange(ctx context.Context, conn *natsapi.Conn, c change) (topology.StreamCheck, error) {
	if !c.isApplying {
		return natsadmin.Check(ctx, conn, c.Change, &rt.budget)
	}
	for deadline := time.Now().Add(drainTimeout); ; {
		report, err := natsadmin.Check(ctx, conn, c.Change, &natsadmin.Budget{})
		if err != nil || !report.Has(topology.ChangeLoses) || c.AcceptLoss || c.To == nil || time.Now().After(deadline) ||
			sleep.For(ctx, 50*time.Millisecond) != nil {
			return report, err
		}
	}
}

func (rt *runtime) addReportDiagnostics(c change, report topology.StreamCheck, diags *diag.Diagnostics) {
	if report.ExistingObject != "" && c.From != nil && c.From.Existing && !c.To.Existing && c.From.Stream == c.To.Stream {
		diags.AddError(fmt.Sprintf("Stream %q is not managed by this resource", c.To.Stream), fmt.Sprintf("The resource has "+
			"only its consumer. To leave it so, set existing_stream = %q. To manage a work-queue stream too, remove the "+
			"resource from the state if it is there, and import it:\n%s", c.To.Stream, tfutil.ImportBlock(c.TypeName,
			tfutil.ImportID{
				Segments: []string{c.From.Stream, c.From.Consumer},
				Params:   map[string]string{"existing": "false", "topic": c.To.Stream},
			}.String())))
	} else if report.ExistingObject != "" {
		c.model.RefuseExisting(c.TypeName, report.ExistingObject, tfutil.ExistsCause,
			cmp.Or(c.model.ID.ValueString(), c.To.Stream), diags)
	}
	if report.NoStream && c.From == nil && !c.isApplying {
		rt.WarnOfMissingStore(c.To.Stream, diags)
	} else if report.NoStream {
		lifecycle.RefuseNoStream(c.To.Stream, diags)
	}
	lifecycle.Warn(fmt.Sprintf("The change affects the consumer of stream %q", c.stream()),
		report.Effects(topology.ChangeAffectsClients), diags)
	lifecycle.ReportUse(c.stream(), report.ActiveClients, report.LastPublish, c.refusesUse, diags)
	rt.ReportChange(c.stream(), report.Consequences, c.AcceptLoss, c.hasPlan, diags)
}

// checkMaxAge refuses a stream that is managed elsewhere, if it deletes a message that waits for a retry.
func (rt *runtime) checkMaxAge(ctx context.Context, conn *natsapi.Conn, c change, diags *diag.Diagnostics) error {
	stream, err := rt.readStream(ctx, conn, c.To.Stream)
	if natsapi.IsMissing(err) {
		return nil // another check reports the missing stream
	} else if err != nil {
		return err
	}

	maxAge := natstopology.DurationOf(stream.Settings(), natstopology.MaxAge)
	if err := natstopology.CheckMaxAge(c.desired.topic, maxAge, c.desired.retry); err != nil {
		diags.AddError(fmt.Sprintf("Stream %q deletes messages before their last retry", c.To.Stream),
			topology.Sentence(err))
	}
	return nil
}

// checkFailureQueue checks that a dead-letter or parked queue can receive messages: a stream with that name must exist,
// and one of its subjects must match the name.
func (rt *runtime) checkFailureQueue(ctx context.Context, conn *natsapi.Conn, topic, name string) error {
	stream, err := rt.readStream(ctx, conn, name)
	if natsapi.IsMissing(err) || err == nil && !natstopology.OverlapsAny(natstopology.ListOf(stream.Settings(), natstopology.Subjects), name) {
		return fmt.Errorf("topic %q sends failed messages to %q, but no stream has that name and subject; %w", topic, name, lifecycle.ErrNoFailureQueue)
	}
	return err
}

// ownedKey identifies the object that a resource manages. That is its stream, or only its consumer if the stream is
// managed elsewhere (q.Existing).
func ownedKey(q topology.JetStreamQueue) string {
	if q.Existing {
		return q.Stream + "/" + q.Consumer
	}
	return q.Stream
}
