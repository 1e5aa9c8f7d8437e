package kafkaprovider

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Check implements [lifecycle.Driver].
func (rt *runtime) Check(ctx context.Context, client *kgo.Client, e edit, diags, objections *diag.Diagnostics) error {
	c := rt.changeOf(ctx, e)
	if !c.isCheckable() {
		return nil
	}
	report, err := rt.check(ctx, client, c, diags, objections)
	// Fail the plan on an authorization error, because the apply would fail in the same way.
	if kafkaapi.IsDenied(err) {
		tfutil.AddError(objections, "Could not check the plan against Kafka", err)
		return nil
	}
	if err == nil && report.ValidationDenied != nil {
		return fmt.Errorf("the change was not validated, because this user may not make it. To apply as "+
			"this user, add the ACL for %w", report.ValidationDenied)
	}
	return err
}

// check compares a change with the cluster, for both plan and apply. The parameter objections collects the diagnostics
// about the change itself, and diags collects all others. They are separate so that PlanUpdate can turn the errors in
// objections into warnings if the change only repairs drift.
func (rt *runtime) check(
	ctx context.Context, client *kgo.Client, c change, diags, objections *diag.Diagnostics,
) (kafkaadmin.Report, error) {
	report, err := kafkaadmin.Check(ctx, client, c.Change)
	if err != nil {
		return report, err
	}
	c.To.Topics = report.Planned
	rt.recordPlannedConfigs(report.Planned)
	// Do not report a missing Kafka topic if another resource of this plan creates it.
	if report.MissingTopic != "" && rt.await(ctx, c,
		func() bool { return rt.plannedConfigs(c, report.MissingTopic) != nil }) {
		report.MissingTopic = ""
	}
	rt.addReportDiagnostics(c, report, objections)
	if !c.Applying {
		rt.reportHazards(ctx, c, report.Live, diags)
	}
	if c.FailureQueue && c.edit.Destroys && !c.Applying {
		rt.warnIfStillUsed(ctx, client, c, diags)
	}
	if c.desired.spec == nil || c.edit.Destroys {
		return report, nil
	}
	return report, rt.checkDependencies(ctx, client, c, diags, objections)
}

// addReportDiagnostics turns a report into diagnostics.
func (rt *runtime) addReportDiagnostics(c change, report kafkaadmin.Report, diags *diag.Diagnostics) {
	if len(report.ExistingTopics) > 0 { // one import covers all Kafka topics of the resource
		name := report.ExistingTopics[0]
		advice := "Choose another name, or import it:\n" +
			tfutil.ImportBlock(c.edit.TypeName, cmp.Or(c.edit.Plan.Common().ID.ValueString(), name))
		if s := c.desired.spec; s != nil && s.Topic == name {
			advice = "If it belongs to another application, set existing = true. " + advice
		}
		diags.AddError(fmt.Sprintf("Topic %q already exists", name),
			"This resource does not manage "+topology.QuotedList(report.ExistingTopics)+". "+tfutil.ExistsCause+"\n"+advice)
	}
	if report.MissingTopic != "" && len(c.From.Topics) == 0 && !c.Applying {
		rt.WarnOfMissingStore(report.MissingTopic, diags)
	} else if report.MissingTopic != "" {
		diags.AddError(fmt.Sprintf("Topic %q does not exist", report.MissingTopic),
			c.deletionEffect(report.MissingTopic)+"Create the Kafka topic first, correct name, "+
				"or remove existing. If another provider creates it, apply that first.")
	}
	rt.RefuseConflicts(c.name(), report.Conflicts, diags)
	var remedy string
	if report.RunningConsumerLosses == len(report.Losses) {
		remedy = "Stop the consumers first"
	} else if report.RunningConsumerLosses > 0 {
		remedy = "Drain the queue and stop the consumers first"
	}
	rt.ReportLosses(c.name(), report.Losses, cmp.Or(report.Remedy, remedy), c.AcceptLoss, !c.edit.Destroys, diags)
	lifecycle.Warn(fmt.Sprintf("Messages of topic %q may be delivered twice", c.name()), report.Repeats, diags)
	lifecycle.Warn(fmt.Sprintf("The change affects the clients of topic %q", c.name()), report.Notes, diags)
	for _, name := range slices.Sorted(maps.Keys(report.Retired)) {
		diags.AddWarning(fmt.Sprintf("Topic %q is retired", name),
			report.Retired[name]+" Clients with an old manifest still use it, and no record moves by itself. "+
				"Redeploy them. Then delete the Kafka topic, or apply once with delete_non_empty = true. "+
				"To use it again, restore the old configuration.")
	}
}
