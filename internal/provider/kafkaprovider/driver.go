package kafkaprovider

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// Compute implements [lifecycle.Driver].
func (rt *runtime) Compute(ctx context.Context, e edit, known bool, diags *diag.Diagnostics) {
	m := e.Plan.shared()
	_, m.ConsumerGroup = rt.Names(m.Convention, m.ConsumerGroup, m.Convention, e.State.shared().ConsumerGroup)
	m.ID, m.TopicSettings = types.StringUnknown(), types.MapUnknown(settingsType)
	m.Retired = types.SetNull(types.StringType)
	topic, isTopic := e.Plan.(*topicModel)
	keepsPartitions, _ := e.Private.GetKey(ctx, keepsPartitionsKey)
	if len(keepsPartitions) > 0 && m.Partitions.IsNull() && (!isTopic || !topic.Existing.ValueBool()) {
		m.Partitions = e.State.shared().Partitions
	}
	if state, ok := e.State.(*topicModel); ok {
		tfutil.WarnOfUnusedLadder(topic.Name, topic.Retry, state.HoldQueues, topic.HoldQueues, diags)
	}
	e.Plan.applyDefaults(ctx)
	desired := e.Plan.desiredState(ctx, diags)
	if known && m.namesKnown() && !diags.HasError() {
		e.Plan.validateAndSetOutputs(ctx, diags)
	}
	if desired.isKnown {
		m.TopicSettings = tfutil.NestedMap(plannedSettings(ctx, desired, e.State))
	}
}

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

// PlanUpdate plans every edit as an update: a replacement would delete the old Kafka topic first.
func (rt *runtime) PlanUpdate(ctx context.Context, u lifecycle.Update[model], resp *resource.ModifyPlanResponse) {
	c, m, diags := rt.changeOf(ctx, u.Edit), u.Plan.shared(), &resp.Diagnostics
	lifecycle.NotePrior(ctx, u.Private, kafkaadmin.Change{From: c.From, Retired: c.Retired}, diags)
	if !c.isCheckable() || m.DeleteNonEmpty.IsUnknown() {
		m.Retired = types.SetUnknown(types.StringType)
	} else if !c.Deletes() {
		m.Retired = tfutil.OptionalSet(c.RemovedTopics())
	}
	if oldState, ok := u.State.(*topicModel); ok {
		tfutil.WarnOfRedeploy(ctx, u.Private, kafkatopology.Broker, tfutil.Deployment{Manifest: oldState.Manifest},
			tfutil.Deployment{Manifest: u.Plan.(*topicModel).Manifest}, diags)
	}
	live := u.State.shared().TopicSettings
	onlyRepairsDrift := u.OnlyRepairs(ctx, "topic_settings", live)
	if !rt.MayQueryBroker(true) {
		return
	}
	var objections diag.Diagnostics
	u.Check(&objections)
	rt.explainDrift(ctx, c, !objections.HasError() && !diags.HasError(), diags)
	if objections.HasError() && onlyRepairsDrift {
		// The apply cannot repair this drift, so plan no change and turn the errors into hazards. An error would also
		// block a destroy, because Terraform makes a normal plan first.
		m.TopicSettings = live
		rt.ReportHazards(refusedRepairs(objections), c.acknowledged(ctx), diags)
		return
	}
	diags.Append(objections...)
}

// Claim implements [lifecycle.Driver]. It records the Kafka topics that the edit creates, keeps, deletes or uses, and
// reports conflicts with the other resources of the plan.
func (rt *runtime) Claim(ctx context.Context, e edit, diags *diag.Diagnostics) {
	c := rt.changeOf(ctx, e)
	if !c.isCheckable() {
		return
	}
	for _, name := range c.RemovedTopics() {
		switch {
		case !c.Deletes():
			rt.claimOwnership(name, tfutil.Keeps, diags)
		case e.Destroys:
			rt.ClaimDelete(name, diags)
			rt.ClaimAddress(name, tfutil.Destroys, diags)
		case !slices.Contains(c.To.Owned(), name):
			rt.ClaimDelete(name, diags)
			rt.ClaimAddress(name, tfutil.RenamesFrom, diags)
		}
	}
	if s := c.desired.spec; s != nil {
		rt.Claims.Add(readerKey(s.Topic), tfutil.Keeps)
		rt.claimHoldQueues(*s, diags)
	}
	rt.ClaimUse(c.dependencies(), diags)
	rt.recordPlannedConfigs(c.To.Topics)
	for _, q := range c.To.Topics {
		if q.Existing {
			continue
		}
		if slices.Contains(c.PreviousTopics(), q.Topic) && !c.isTainted {
			rt.claimOwnership(q.Topic, tfutil.Keeps, diags)
		} else {
			rt.claimOwnership(q.Topic, tfutil.Creates, diags)
		}
	}
}

// claimHoldQueues records which consumer group writes to each hold queue, and warns if two groups share a queue. That
// can happen under the spring convention, whose hold queue names do not include the group.
func (rt *runtime) claimHoldQueues(s kafkatopology.Spec, diags *diag.Diagnostics) {
	holdQueues, _ := s.Holds()
	for _, q := range holdQueues {
		isSameGroup := rt.Claims.Add("writer "+q.Group+" of "+q.Topic, tfutil.Uses) != 0
		if rt.Claims.Add("writer of "+q.Topic, tfutil.Uses) != 0 && !isSameGroup && !rt.Applying.Load() {
			diags.AddWarning(fmt.Sprintf("Messages of topic %q may be delivered twice", q.Topic), "Two groups handle "+
				`each other's retries in this hold queue. Give one of them the strategy "in_place", or the convention "redeliver".`)
		}
	}
}

// claimOwnership records that the resource owns a Kafka topic. It adds an error if another resource owns it too, and
// either resource creates it.
func (rt *runtime) claimOwnership(topic string, claim tfutil.Claim, diags *diag.Diagnostics) {
	earlierClaims := rt.Claims.Add("owner of "+strings.ReplaceAll(topic, ".", "_"), claim)
	if earlierClaims != 0 && (earlierClaims|claim)&tfutil.Creates != 0 {
		diags.AddError(fmt.Sprintf("Two resources have topic %q", topic), "Each Kafka topic belongs to one resource, also "+
			`while it is retired, and Kafka treats "." and "_" in names as equal. Rename one of them. For another reader `+
			"of a topic, set existing = true and a consumer_group. "+tfutil.AddressChangeAdvice)
	}
	rt.ClaimAddress(topic, claim, diags)
}

// Write implements [lifecycle.Driver]. It returns true once the new Kafka topics are written, so that the state is
// saved even after an error.
func (rt *runtime) Write(ctx context.Context, client *kgo.Client, e edit, diags *diag.Diagnostics) (bool, error) {
	c := rt.changeOf(ctx, e)
	report, err := rt.recheck(ctx, client, c, diags)
	if err != nil || diags.HasError() {
		return false, err
	}
	written, err := kafkaadmin.Write(ctx, client, c.Change, report)
	if !written || e.Destroys {
		return false, err
	}
	e.Plan.shared().Retired = types.SetNull(types.StringType)
	// The attribute retired lists the Kafka topics that the resource no longer uses and has not deleted. Put the
	// removed topics there if they are kept, or if deleting them may have failed. The next refresh drops any that no
	// longer exist.
	if err != nil || !c.Deletes() {
		e.Plan.shared().Retired = tfutil.OptionalSet(c.RemovedTopics())
	}
	c.saveFormerGroups(ctx, diags)
	diags.Append(e.Private.SetKey(ctx, groupAssumedKey, nil)...)
	return true, err
}

// recheck repeats the plan's checks until they pass or time out. A literal name creates no dependency in Terraform, so
// another resource may still be writing a Kafka topic that this resource needs.
func (rt *runtime) recheck(
	ctx context.Context, client *kgo.Client, c change, diags *diag.Diagnostics,
) (kafkaadmin.Report, error) {
	for deadline := time.Now().Add(tfutil.FailureQueueWait); ; {
		var objections diag.Diagnostics
		report, err := rt.check(ctx, client, c, &objections, &objections)
		if err != nil || !objections.HasError() || time.Now().After(deadline) || sleep.For(ctx, 200*time.Millisecond) != nil {
			diags.Append(objections.Errors()...) // the plan has shown the warnings
			return report, err
		}
	}
}

func (c change) saveFormerGroups(ctx context.Context, diags *diag.Diagnostics) {
	groups := c.FormerGroups
	for _, s := range c.From.Sources {
		if !slices.ContainsFunc(c.To.Sources, func(next kafkaadmin.Source) bool { return next.Group == s.Group }) {
			groups = append(groups, s.Group)
		}
	}
	if len(groups) > 0 && !c.FailureQueue {
		text, _ := json.Marshal(slices.Compact(slices.Sorted(slices.Values(groups)))) // strings always encode
		diags.Append(c.edit.Private.SetKey(ctx, formerGroupsKey, text)...)
	}
}
