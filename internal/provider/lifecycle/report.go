package lifecycle

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// RefuseExisting adds the error for creating an object that already exists. id is the object's import id, and cause is
// a sentence about why it may exist.
func (m *Model) RefuseExisting(typeName, object, cause, id string, diags *diag.Diagnostics) {
	diags.AddError(fmt.Sprintf("Queue %q already exists", m.Name.ValueString()), fmt.Sprintf("%s exists, and this resource does not manage it. %s\n"+
		"Choose another name, or import it:\n%s", object, cause, tfutil.ImportBlock(typeName, id)))
}

// RefuseNoStream reports that existing_stream does not exist.
func RefuseNoStream(stream string, diags *diag.Diagnostics) {
	diags.AddError(fmt.Sprintf("Stream %q does not exist", stream), "The topic receives no messages without it. "+
		"Create the stream first, or correct existing_stream. "+
		"If this configuration creates it, refer to an attribute that is unknown until then, such as its id. "+
		"If this blocks a destroy, add -refresh=false.")
}

// WarnOfMissingStore warns that a new resource reads from a stream or Kafka topic that does not exist yet. A plan
// cannot see whether another provider creates it first.
func (w Terms) WarnOfMissingStore(name string, diags *diag.Diagnostics) {
	diags.AddWarning(fmt.Sprintf("%s %q does not exist yet", w.capitalizedStore(), name),
		"The apply fails unless another "+
			"resource creates it first. Refer to that resource, or name it in depends_on. Otherwise correct the name.")
}

// RefuseConflicts adds an error that lists the conflicts, if there are any. No setting overrides a conflict.
func (w Terms) RefuseConflicts(stream string, conflicts []string, diags *diag.Diagnostics) {
	if len(conflicts) > 0 {
		diags.AddError(fmt.Sprintf("%s %q cannot be changed as planned", w.capitalizedStore(), stream),
			strings.Join(conflicts, "\n"))
	}
}

// ReportChange reports a change's conflicts, losses and repeats. See [Terms.ReportLosses] for the parameters.
func (w Terms) ReportChange(
	stream string, found topology.Consequences, acceptsLoss, keepsResource bool, diags *diag.Diagnostics,
) {
	w.RefuseConflicts(stream, found.Effects(topology.ChangeConflicts), diags)
	w.ReportLosses(stream, found, acceptsLoss, keepsResource, diags)
	Warn(fmt.Sprintf("Messages of %s %q may be delivered twice", w.Store, stream),
		found.Effects(topology.ChangeRepeats), diags)
}

// ReportLosses reports the ways in which a change would lose messages, as a warning if acceptsLoss is true and as an
// error otherwise. keepsResource is false if the resource is destroyed.
func (w Terms) ReportLosses(
	stream string, found topology.Consequences, acceptsLoss, keepsResource bool, diags *diag.Diagnostics,
) {
	summary := fmt.Sprintf("Messages of %s %q are at risk", w.Store, stream)
	losses := found.Effects(topology.ChangeLoses)

	remedy := "Drain the queue first"
	if i := slices.IndexFunc(found, func(f topology.Finding) bool { return f.Fix != "" }); i >= 0 {
		remedy = found[i].Fix
	}

	switch text := strings.Join(losses, "\n") + "\n"; {
	case len(losses) == 0:
	case acceptsLoss:
		diags.AddWarning(summary, text+"delete_non_empty is true, so the change is allowed.")
	case keepsResource:
		diags.AddError(summary, text+remedy+", or set delete_non_empty = true to accept this.")
	default:
		diags.AddError(summary, text+remedy+". If only the resource's address "+
			"changed, add a moved block. To accept the loss, set delete_non_empty = true in an apply before the destroy.\n"+
			tfutil.HandoverAdvice)
	}
}

// WarnOfChoice warns of a risk that the configuration chooses, unless acknowledge_warnings lists it. That is no drift,
// so it does not fail a strict plan.
func (m *Model) WarnOfChoice(ctx context.Context, h topology.Finding, diags *diag.Diagnostics) {
	if !h.IsAcknowledged(tfutil.StringsOf(ctx, m.AcknowledgeWarnings)) {
		diags.AddWarning(h.Title, fmt.Sprintf("%s To accept this, add %q to acknowledge_warnings.", h, h.Rule))
	}
}

// Warn adds a warning with these lines, if there are any.
func Warn(summary string, lines []string, diags *diag.Diagnostics) {
	if len(lines) > 0 {
		diags.AddWarning(summary, strings.Join(lines, "\n"))
	}
}

// Drift collects the changes that were made to a queue outside Terraform.
type Drift struct {
	titles, lines []string
	// loss is a sentence for the title, or "".
	loss string
}

// Add adds a difference of one of the queue's objects. The parameter object starts a sentence.
func (d *Drift) Add(object string, difference topology.Difference) {
	d.titles = append(d.titles, topology.TitleOf(object, []topology.Difference{difference}))
	d.lines = append(d.lines, fmt.Sprintf("  %s has drifted. %s", object, difference))
}

// AddMissing adds a missing object.
func (d *Drift) AddMissing(kind, name string, absence topology.Finding) {
	if absence.Loss != "" {
		d.loss = "It loses messages"
	}

	d.titles = append(d.titles, strings.ToLower(kind)+" missing")
	d.lines = append(d.lines, fmt.Sprintf("  %s %q is missing. %s", kind, name, absence.Effect))
}

// Warn reports the drift, if there is any. willRepair is false if the plan leaves some of it.
func (d *Drift) Warn(role topology.Role, queue string, willRepair bool, diags *diag.Diagnostics) {
	if len(d.lines) == 0 {
		return
	}

	title := fmt.Sprintf("A %s differs from the configuration (%s)", role.Text(), strings.Join(d.titles, ", "))
	title = topology.Title(title, d.loss)
	detail := fmt.Sprintf("Queue %q differs from the configuration", queue)
	if willRepair {
		detail += ", and apply will repair it"
	} else {
		title = topology.Title(title, "The plan does not repair it")
	}
	diags.AddWarning(title, detail+".\n"+strings.Join(d.lines, "\n"))
}

// ReportUse warns that a queue is deleted while clients use it, or refuses its replacement under traffic. usage is a
// sentence about the clients, or "" if there are none.
func ReportUse(stream, usage string, lastPublish time.Time, refuses bool, diags *diag.Diagnostics) {
	warning := diag.NewWarningDiagnostic(fmt.Sprintf("Stream %q is in use", stream), usage+" This plan deletes the "+
		"queue, so stop its publishers and consumers first. If only the resource's address changed, add a moved block.\n"+
		tfutil.HandoverAdvice)
	switch {
	case usage == "":
	case refuses && time.Since(lastPublish) < time.Minute:
		tfutil.RefuseReplacement(diag.Diagnostics{warning}, diags)
	default:
		diags.Append(warning)
	}
}

// warnUnchecked warns, once per run, that err kept the plan from being checked against the broker.
func (r *Run) warnUnchecked(err error, diags *diag.Diagnostics) {
	r.warnUncheckedOnce.Do(func() {
		diags.AddWarning(fmt.Sprintf("The plan was not checked against %s", r.Broker),
			topology.Sentence(err)+" Apply still refuses to take over a "+r.Store+" or to lose messages.")
	})
}
