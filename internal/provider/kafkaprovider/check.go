package kafkaprovider

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// change describes the create, update or destroy of one resource, in a plan or an apply.
type change struct {
	kafkaadmin.Change
	// desired is computed from the plan, or from the state in a destroy.
	desired desiredState
	edit    edit
	// isTainted is true if this create is assumed to replace a tainted resource. Such a resource has no private state,
	// so the only evidence is that the Terraform state has a Kafka topic of the same name.
	isTainted bool
}

// formerGroupsKey is the private state key that lists a topic's previous consumer groups.
const formerGroupsKey = "former_groups"

// keepsPartitionsKey marks an imported resource in the private state. If partitions is not configured, such a resource
// keeps its partition count instead of growing to the default.
const keepsPartitionsKey = "keeps_partitions"

// groupAssumedKey marks, in the private state, a resource that has not been written since its import. The consumer
// group in its state is then only the import's assumption.
const groupAssumedKey = "assumed"

func (rt *runtime) changeOf(ctx context.Context, e edit) change {
	c := change{edit: e, desired: e.Plan.desiredState(ctx, &diag.Diagnostics{})}
	role := e.Plan.Common().Role
	c.FailureQueue = role == topology.RoleDeadLetter || role == topology.RoleParked
	c.AcceptLoss, c.Applying, c.StartAtEnd = e.AcceptLoss, e.Applying, c.desired.startAtEnd
	if s := c.desired.spec; s != nil {
		c.Wait, c.Sequenced = s.Wait(), s.Sequenced
	}
	if !e.Destroys {
		c.To = c.desired.Queues
	}
	if text, _ := e.Private.GetKey(ctx, formerGroupsKey); len(text) > 0 {
		// Ignore a decoding error: an empty list only makes the checks stricter.
		_ = json.Unmarshal(text, &c.FormerGroups)
	}
	if e.Exists {
		oldState := e.State.desiredState(ctx, &diag.Diagnostics{})
		c.From, c.Retired = oldState.Queues, tfutil.StringsOf(ctx, e.State.shared().Retired)
		if oldState.spec != nil {
			// A limit in the state counts as managed, so a plan without it removes it.
			work := c.From.Topics[0]
			if limit, isShown := liveSettings(ctx, e.State)[work.Topic][kafkatopology.AgeLimit]; isShown && !work.Existing {
				work.Configs[kafkatopology.AgeLimit] = limit
			}

			c.FormerWait = oldState.spec.Wait()
			groupAssumed, _ := e.Private.GetKey(ctx, groupAssumedKey)
			c.GroupAssumed = string(groupAssumed) == "true"
		}
	} else if !e.Applying {
		firstOwnedTopic := func(c kafkaadmin.Change) string { return append(c.From.Owned(), "")[0] }
		sameNameChange := &kafkaadmin.Change{From: c.To}
		if prior := lifecycle.ReplacedQueue(ctx, rt.Run, e.Private, sameNameChange, firstOwnedTopic); prior != nil {
			c.From, c.Retired, c.Replace, c.isTainted = prior.From, prior.Retired, true, prior == sameNameChange
		}
	}
	return c
}

// name is the Kafka topic by which diagnostics refer to the change.
func (c change) name() string { return slices.Concat(c.From.Topics, c.To.Topics)[0].Topic }

// isCheckable reports whether the change is known well enough for a comparison with the cluster.
func (c change) isCheckable() bool { return c.desired.isKnown && len(c.desired.Topics) > 0 }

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
	if report.MissingTopic != "" {
		rt.requireTopic(ctx, c, report.MissingTopic, objections)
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
		object(diags, topicKey(keyExists, name), diag.NewErrorDiagnostic(fmt.Sprintf("Topic %q already exists", name),
			"This resource does not manage "+topology.QuotedList(report.ExistingTopics)+". "+tfutil.ExistsCause+"\n"+advice))
	}

	var conflicts, losses diag.Diagnostics
	rt.RefuseConflicts(c.name(), report.Effects(topology.ChangeConflicts), &conflicts)
	object(diags, topicKey(keyConflicts, c.name()), conflicts...)
	rt.ReportLosses(c.name(), report.Consequences, c.AcceptLoss, !c.edit.Destroys, &losses)
	object(diags, topicKey(keyAtRisk, c.name()), losses...)

	lifecycle.Warn(fmt.Sprintf("Messages of topic %q may be delivered twice", c.name()),
		report.Effects(topology.ChangeRepeats), diags)
	lifecycle.Warn(fmt.Sprintf("The change affects the clients of topic %q", c.name()),
		report.Effects(topology.ChangeAffectsClients), diags)
	c.warnOfShortfalls(report, diags)
	for _, name := range slices.Sorted(maps.Keys(report.Retired)) {
		diags.AddWarning(fmt.Sprintf("Topic %q is retired", name),
			report.Retired[name]+" Clients with an old manifest still use it, and no record moves by itself. "+
				topology.RetiredSteps(c.edit.Plan.Common().Role)+
				" Then delete the Kafka topic, or apply once with delete_non_empty = true. "+
				"To use it again, restore the old configuration.")
	}
}

func (c change) warnOfShortfalls(report kafkaadmin.Report, diags *diag.Diagnostics) {
	lifecycle.Warn(fmt.Sprintf("Topic %q has fewer than three replicas", c.name()),
		report.Effects(topology.ChangeLacksReplicas), diags)
}
