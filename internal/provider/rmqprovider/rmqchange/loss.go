package rmqchange

import (
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
)

// QueuePlan lists the queues of one resource, for a plan that may destroy or replace it.
type QueuePlan struct {
	// Before has the state's queues, and After the plan's if they are known.
	Before, After []Object
	// Destroyed is true if the resource is removed.
	Destroyed bool
	// AlsoEmpty lists other queues that must be empty before these are deleted.
	AlsoEmpty []string
	// Replaced is true if the resource moves to another vhost. IsReplacementCreate marks the create half of a replacement.
	Replaced, IsReplacementCreate bool
	// DeleteNonEmpty and Adopts are the values of delete_non_empty and adopt_existing.
	DeleteNonEmpty, Adopts bool
}

// CheckQueues refuses a destroy or a replacement that apply would refuse only after it has deleted other resources.
func (rt *Runtime) CheckQueues(ctx context.Context, p QueuePlan, diags *diag.Diagnostics) {
	if (p.Destroyed || len(p.After) > 0) && !p.IsReplacementCreate && !rt.Claim(p.Before, p.After, p.Adopts, diags) {
		return
	}
	owned := func(objects []Object) (queues []rmqplan.OwnedQueue) {
		for _, o := range objects {
			queues = append(queues, rmqplan.OwnedQueue{
				VHost: o.VHost, Name: o.Name, InState: rt.IsInState(o.Key()), Adoptable: rt.Claims.Has(o.Key(), adoptable),
				IsGone: len(p.Before) == 0 && rt.wasDeletedByHand(ctx, o),
			})
		}
		return queues
	}
	l := rmqplan.Removal{
		Before: owned(p.Before), After: owned(p.After), Destroyed: p.Destroyed, Replaced: p.Replaced,
		IsReplacementCreate: p.IsReplacementCreate,
	}.Loss()
	if p.Destroyed {
		for _, queue := range rt.keptQueues(ctx, l.VHost, l.Queues) {
			rt.Claims.Add(QueueObject(l.VHost, queue).Key(), Destroys)
			l.Queues = append(l.Queues, queue)
		}
	}
	await := func(client *rmqadmin.Client) error { return client.AwaitMembers(ctx, l.VHost, l.Queues...) }
	if len(l.Queues) > 0 && (l.MayBeAdopted || !rt.refuseAwayMember(diags, await)) {
		l.Queues, l.Accepted = append(l.Queues, p.AlsoEmpty...), p.DeleteNonEmpty
		rt.RefuseLoss(ctx, diags, l)
	}
}

// wasDeletedByHand reports whether the state had a queue that the broker is known not to have.
func (rt *Runtime) wasDeletedByHand(ctx context.Context, queue Object) bool {
	view, err := rt.ViewForChecks()
	if err != nil || !rt.IsInState(queue.Key()) {
		return false
	}

	_, found, err := view.FindQueue(ctx, queue.VHost, queue.Name)
	return err == nil && !found
}

// RefuseLoss refuses to delete queues that hold messages.
func (rt *Runtime) RefuseLoss(ctx context.Context, diags *diag.Diagnostics, l rmqplan.Loss) {
	read := (*rmqadmin.View).NonEmptyQueues
	switch {
	case l.Accepted || l.MayBeAdopted || rt.Claims.hasRefusedLoss.Load():
		// Use quick but possibly stale depths: the result is only a warning, or the plan has already failed.
		read = (*rmqadmin.View).Depths
	case l.Action == rmqplan.ActionRecreate:
		read = (*rmqadmin.View).Backlog
	}
	depths := rt.NonEmptyQueues(ctx, read, l.VHost, l.Queues, diags)
	found := l.Check(depths)
	AddFindings(diags, found...)
	if found.Refuses() {
		rt.Claims.hasRefusedLoss.Store(true)
	} else if !l.Accepted && !l.MayBeAdopted {
		rt.refuseUncountableQueues(ctx, l.VHost, l.Queues, diags)
	}
}

// refuseUncountableQueues gathers the facts for [rmqplan.CheckUncountable].
func (rt *Runtime) refuseUncountableQueues(
	ctx context.Context, vhost string, queues []string, diags *diag.Diagnostics,
) {
	view, err := rt.ViewForChecks()
	if err != nil {
		return
	}
	names, reason, err := view.UncountableQueues(ctx, vhost, queues)
	rt.WarnUnchecked(diags, err)
	isReadOnly := len(names) > 0 && rt.PlansReadOnly(ctx, vhost, names[0], diags)
	AddFindings(diags, rmqplan.CheckUncountable(vhost, names, reason, isReadOnly)...)
}

// AskIfUsed reports an object that the plan destroys while it may be in use. report is told whether the plan destroys
// everything and the object is still used after that. The result is that of [tfutil.Run.Ask].
//
// Terraform does not tell a provider which kind of plan it makes. The plan of terraform destroy refreshes nothing and
// keeps nothing. Other plans look the same at first: Terraform may plan a removed resource before it refreshes any, and
// -refresh=false refreshes none.
func (rt *Runtime) AskIfUsed(
	ctx context.Context, diags *diag.Diagnostics, o Object,
	isUsed func() bool, report func(blocksDestroy bool, diags *diag.Diagnostics),
) (isReported bool) {
	blocksDestroy := func(context.Context) bool { return isUsed() && !rt.IsUpdatePlan() }

	return rt.Ask(ctx, diags, tfutil.Question{
		Subject: fmt.Sprintf("%s %q", o.Kind, o.Name),
		IsOpen:  blocksDestroy,
		Report:  func(ctx context.Context, diags *diag.Diagnostics) { report(blocksDestroy(ctx), diags) },
	})
}

// CheckDeadLetterSources reports the queues that dead-letter to a queue that the plan destroys. In a full destroy
// Terraform first plans the resources that refer to the queue, so other sources belong to another configuration. It
// returns whether Delete may leave the queue in place.
func (rt *Runtime) CheckDeadLetterSources(
	ctx context.Context, o Object, topic string, diags *diag.Diagnostics,
) (mayLeave bool) {
	view, err := rt.ViewForChecks()
	if err != nil {
		return false
	}
	sources, err := view.DeadLetterSources(ctx, o.VHost, o.Name)
	if err != nil {
		rt.WarnUnchecked(diags, err)
		return false
	}

	remaining := func() []string {
		return slices.DeleteFunc(slices.Clone(sources), func(name string) bool {
			return rt.Claims.DestroysQueue(o.VHost, name)
		})
	}
	isOtherTopic := func(name string) bool { return rmqplan.MigratedFrom(name) != topic }

	// The queue's own topic counts too. Without a refresh, only its plan shows whether it is updated or destroyed.
	isUsed := func() bool { return len(remaining()) > 0 }

	var isLeft bool
	isReported := rt.AskIfUsed(ctx, diags, o, isUsed, func(blocksDestroy bool, diags *diag.Diagnostics) {
		t := rmqplan.Target{VHost: o.VHost, Queue: o.Name, Sources: remaining(), IsUpdatePlan: rt.IsUpdatePlan()}
		t.HasOtherSources = slices.ContainsFunc(t.Sources, isOtherTopic)
		t.BlocksDestroy = blocksDestroy && t.HasOtherSources

		var found rmqplan.Findings
		found, isLeft = t.Check()
		AddFindings(diags, found...)
	})
	return !isReported || isLeft
}

// DepthReader is a method of [rmqadmin.View] that counts the messages in queues. [rmqadmin.View.Depths] is quick but
// may be stale. [rmqadmin.View.NonEmptyQueues] and [rmqadmin.View.Backlog] are exact enough to refuse a plan.
type DepthReader func(view *rmqadmin.View, ctx context.Context, vhost string, queues []string) ([]rmqadmin.Depth, error)

// NonEmptyQueues returns the queues that hold messages or may hold some. It warns if the broker cannot be read.
func (rt *Runtime) NonEmptyQueues(
	ctx context.Context, read DepthReader, vhost string, queues []string, diags *diag.Diagnostics,
) (nonEmpty []rmqplan.Depth) {
	if len(queues) == 0 {
		return nil
	}
	view, err := rt.ViewForChecks()
	var depths []rmqadmin.Depth
	if err == nil {
		depths, err = read(view, ctx, vhost, queues)
	}
	rt.WarnUnchecked(diags, err)
	for _, d := range depths {
		if d.Exists && (!d.Known || d.Total != 0) {
			nonEmpty = append(nonEmpty, rmqplan.Depth{Queue: d.Queue, Known: d.Known, Text: d.String()})
		}
	}
	return nonEmpty
}
