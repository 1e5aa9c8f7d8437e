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
	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// Compute implements [lifecycle.Driver].
func (rt *runtime) Compute(ctx context.Context, e edit, known bool, diags *diag.Diagnostics) {
	m := e.Plan.shared()
	_, m.ConsumerGroup = rt.Names(m.Convention, m.ConsumerGroup, m.Convention, e.State.shared().ConsumerGroup)
	m.ID, m.TopicSettings = types.StringUnknown(), types.MapUnknown(settingsType)
	m.setRetired(nil)
	topic, isTopic := e.Plan.(*topicModel)
	keeps, _ := e.Private.GetKey(ctx, keepsPartitionsKey)
	if len(keeps) > 0 && m.Partitions.IsNull() && (!isTopic || !topic.Existing.ValueBool()) {
		m.Partitions = e.State.shared().Partitions
	}
	e.Plan.resolve(ctx)
	w := e.Plan.wanted(ctx, diags)
	if known && m.namesKnown() && !diags.HasError() {
		e.Plan.complete(ctx, diags)
	}
	if w.known {
		m.TopicSettings = wantedMirror(w).value()
	}
}

// change is what a plan or an apply does to one resource.
type change struct {
	kafkaadmin.Change
	// wanted is that of the plan, or of the state in a destroy.
	wanted wanted
	edit   edit
	// tainted says that only the state's topic of the same name suggests a replacement.
	tainted bool
}

// formerGroupsKey is the private state that lists the groups which a topic has left.
const formerGroupsKey = "former_groups"

// keepsPartitionsKey is the private state of an imported resource. The default must not grow its Kafka topics.
const keepsPartitionsKey = "keeps_partitions"

// assumedKey is the private state of a resource that has not been written since its import.
const assumedKey = "assumed"

func (rt *runtime) changeOf(ctx context.Context, e edit) change {
	c := change{edit: e, wanted: e.Plan.wanted(ctx, &diag.Diagnostics{})}
	role := e.Plan.Common().Role
	c.FailureQueue = role == topology.RoleDeadLetter || role == topology.RoleParked
	c.AcceptLoss, c.Applying, c.StartAtEnd = e.AcceptLoss, e.Applying, c.wanted.startAtEnd
	if s := c.wanted.spec; s != nil {
		c.Wait, c.Sequenced = s.Wait(), s.Sequenced
	}
	if !e.Destroys {
		c.To = c.wanted.Queues
	}
	if text, _ := e.Private.GetKey(ctx, formerGroupsKey); len(text) > 0 {
		_ = json.Unmarshal(text, &c.FormerGroups) // without the list, the checks are only stricter
	}
	if e.Exists {
		before := e.State.wanted(ctx, &diag.Diagnostics{})
		c.From, c.Retired = before.Queues, tfutil.StringsOf(ctx, e.State.shared().Retired)
		if before.spec != nil {
			c.FormerWait = before.spec.Wait()
			assumed, _ := e.Private.GetKey(ctx, assumedKey)
			c.GroupAssumed = string(assumed) == "true"
		}
	} else if !e.Applying {
		first := func(c kafkaadmin.Change) string { return append(c.From.Owned(), "")[0] }
		same := &kafkaadmin.Change{From: c.To}
		if prior := lifecycle.Replaced(ctx, rt.Run, e.Private, same, first); prior != nil {
			c.From, c.Retired, c.Replace, c.tainted = prior.From, prior.Retired, true, prior == same
		}
	}
	return c
}

// name is the Kafka topic by which messages refer to the change.
func (c change) name() string { return slices.Concat(c.From.Topics, c.To.Topics)[0].Topic }

// checkable reports whether the change is known well enough for a comparison with the cluster.
func (c change) checkable() bool { return c.wanted.known && len(c.wanted.Topics) > 0 }

// PlanUpdate plans every edit as an update: a replacement would delete the old Kafka topic first.
func (rt *runtime) PlanUpdate(ctx context.Context, u lifecycle.Update[model], resp *resource.ModifyPlanResponse) {
	c, m, diags := rt.changeOf(ctx, u.Edit), u.Plan.shared(), &resp.Diagnostics
	lifecycle.NotePrior(ctx, u.Private, kafkaadmin.Change{From: c.From, Retired: c.Retired}, diags)
	if !c.checkable() || m.DeleteNonEmpty.IsUnknown() {
		m.Retired = types.SetUnknown(types.StringType)
	} else if !c.Deletes() {
		m.setRetired(c.Left())
	}
	if before, ok := u.State.(*topicModel); ok {
		tfutil.WarnOfRedeploy(ctx, u.Private, kafkatopology.Broker, before.Manifest, u.Plan.(*topicModel).Manifest, diags)
	}
	live := u.State.shared().TopicSettings
	repairs := u.OnlyRepairs(ctx, "topic_settings", live)
	if !rt.AsksLive(true) {
		return
	}
	var found diag.Diagnostics
	if u.Check(&found); found.HasError() && repairs {
		// Terraform makes this plan before a destroy too, so drift that an apply cannot repair must not fail it.
		m.TopicSettings = live
		for _, d := range found.Errors() {
			diags.AddWarning(d.Summary(), d.Detail())
		}
		return
	}
	warnOfDrift(ctx, u.State, u.Plan, diags)
	diags.Append(found...)
}

// Claim implements [lifecycle.Driver].
func (rt *runtime) Claim(ctx context.Context, e edit, diags *diag.Diagnostics) {
	c := rt.changeOf(ctx, e)
	if !c.checkable() {
		return
	}
	for _, name := range c.Left() {
		switch {
		case !c.Deletes():
			rt.claimOwn(name, tfutil.Keeps, diags)
		case e.Destroys:
			rt.ClaimDelete(name, diags)
			rt.ClaimShift(name, tfutil.Destroys, diags)
		case !slices.Contains(c.To.Owned(), name):
			rt.ClaimDelete(name, diags)
			rt.ClaimShift(name, tfutil.Leaves, diags)
		}
	}
	if s := c.wanted.spec; s != nil {
		rt.Claims.Add(readKey(s.Topic), tfutil.Keeps)
		rt.claimHolds(*s, diags)
	}
	rt.ClaimUse(c.targets(), diags)
	rt.notePlanned(c.To.Topics)
	for _, q := range c.To.Topics {
		if q.Existing {
			continue
		}
		if slices.Contains(c.Had(), q.Topic) && !c.tainted {
			rt.claimOwn(q.Topic, tfutil.Keeps, diags)
		} else {
			rt.claimOwn(q.Topic, tfutil.Creates, diags)
		}
	}
}

// claimHolds warns of a second group that writes to a hold queue. Spring's names have no group, so they can clash.
func (rt *runtime) claimHolds(s kafkatopology.Spec, diags *diag.Diagnostics) {
	written, _ := s.Holds()
	for _, q := range written {
		again := rt.Claims.Add("writer "+q.Group+" of "+q.Topic, tfutil.Uses) != 0
		if rt.Claims.Add("writer of "+q.Topic, tfutil.Uses) != 0 && !again && !rt.Applying.Load() {
			diags.AddWarning(fmt.Sprintf("Messages of topic %q may be delivered twice", q.Topic), "Two groups handle "+
				`each other's retries in this hold queue. Give one of them the strategy "in_place", or the convention "redeliver".`)
		}
	}
}

// claimOwn refuses the second resource that has a Kafka topic which one of them creates.
func (rt *runtime) claimOwn(topic string, claim tfutil.Claim, diags *diag.Diagnostics) {
	before := rt.Claims.Add("owner of "+strings.ReplaceAll(topic, ".", "_"), claim)
	if before != 0 && (before|claim)&tfutil.Creates != 0 {
		diags.AddError(fmt.Sprintf("Two resources have topic %q", topic), "Each Kafka topic belongs to one resource, also "+
			`while it is retired, and Kafka treats "." and "_" in names as equal. Rename one of them. For another reader `+
			"of a topic, set existing = true and a consumer_group. "+tfutil.ShiftAdvice)
	}
	rt.ClaimShift(topic, claim, diags)
}

// Write implements [lifecycle.Driver]. The state records an update whose new Kafka topics were written.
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
	if e.Plan.shared().setRetired(nil); err != nil || !c.Deletes() { // the next refresh finds out which were deleted
		e.Plan.shared().setRetired(c.Left())
	}
	c.noteFormerGroups(ctx, diags)
	diags.Append(e.Private.SetKey(ctx, assumedKey, nil)...)
	return true, err
}

// recheck repeats the plan's checks until they pass. Literal names give Terraform no order, so another resource may
// still write a Kafka topic that this one needs.
func (rt *runtime) recheck(
	ctx context.Context, client *kgo.Client, c change, diags *diag.Diagnostics,
) (kafkaadmin.Report, error) {
	for deadline := time.Now().Add(tfutil.RouteWait); ; {
		var found diag.Diagnostics
		report, err := rt.check(ctx, client, c, &found, &found)
		if err != nil || !found.HasError() || time.Now().After(deadline) || sleep.For(ctx, 200*time.Millisecond) != nil {
			diags.Append(found.Errors()...) // the plan has shown the warnings
			return report, err
		}
	}
}

func (c change) noteFormerGroups(ctx context.Context, diags *diag.Diagnostics) {
	groups := c.FormerGroups
	for _, s := range c.From.Sources {
		if !slices.ContainsFunc(c.To.Sources, func(next kafkaadmin.Source) bool { return next.Group == s.Group }) {
			groups = append(groups, s.Group)
		}
	}
	if len(groups) > 0 && !c.FailureQueue {
		text, _ := json.Marshal(slices.Compact(slices.Sorted(slices.Values(groups)))) // texts always encode
		diags.Append(c.edit.Private.SetKey(ctx, formerGroupsKey, text)...)
	}
}
