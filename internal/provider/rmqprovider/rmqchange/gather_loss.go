package rmqchange

import (
	"context"
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// claimQueues claims the resource's queues, and notes what the run knows about them.
func (g *QueueGatherer) claimQueues(ctx context.Context) {
	e, r := g.edit, &g.edit.Removal
	if (r.Destroyed || len(r.After) > 0) && !r.IsReplacementCreate {
		g.Facts.Conflict = g.Claim(objectsOf(r.Before), objectsOf(r.After), e.Adopt)
	}

	for _, queues := range [][]rmqplan.OwnedQueue{r.Before, r.After} {
		for i, o := range objectsOf(queues) {
			queues[i].InState = g.IsInState(o.Key())
			queues[i].Adoptable = g.Claims.Has(o.Key(), adoptable)
			queues[i].IsGone = len(r.Before) == 0 && g.wasDeletedByHand(ctx, o)
		}
	}

	loss := r.Loss()
	if r.Destroyed {
		for _, queue := range g.keptQueues(ctx, loss.VHost, loss.Queues) {
			g.Claims.Add(QueueObject(loss.VHost, queue).Key(), Destroys)
			loss.Queues = append(loss.Queues, queue)
		}
	}
	loss.Accepted = e.DeleteNonEmpty
	g.Facts.Deletion.Loss = loss

	if e.Topic != nil {
		g.claimTopic()
	}
}

func objectsOf(queues []rmqplan.OwnedQueue) []Object {
	return each.Map(queues, func(q rmqplan.OwnedQueue) Object { return QueueObject(q.VHost, q.Name) })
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

// readTarget reads the queues that dead-letter to a queue that the plan deletes.
func (g *QueueGatherer) readTarget(ctx context.Context) {
	if g.edit.Target == nil {
		return
	}

	target := *g.edit.Target
	if g.edit.Removal.Destroyed {
		g.Facts.NeededQueue = g.topicThatNeeds(QueueObject(target.VHost, target.Queue))
	}
	if view, err := g.ViewForChecks(); err == nil {
		if target.Sources, err = view.DeadLetterSources(ctx, target.VHost, target.Queue); g.OK(err) {
			g.Facts.Target = &target
		}
	}
}

// countDeletion reads the queues that the plan deletes or recreates, and reports whether there are any.
func (g *QueueGatherer) countDeletion(ctx context.Context) bool {
	c, d := g.edit.Change, &g.Facts.Deletion

	switch steps := g.Facts.Change.Steps; {
	case len(d.Queues) > 0:
		g.countRemoval(ctx)
	case len(steps) > 0 && g.isChangeRead:
		g.countRecreation(ctx, steps)
	case len(g.edit.UnknownInputs) > 0 && c.Options.Discard:
		queues := slices.Sorted(maps.Keys(c.LiveArguments))
		d.Loss = rmqplan.Loss{VHost: c.VHost, Queues: queues, Action: rmqplan.ActionRecreate, Accepted: true}
		g.countMessages(ctx)
	default:
		return false
	}
	return true
}

// countRemoval finds out what apply would refuse only after it has deleted other resources.
func (g *QueueGatherer) countRemoval(ctx context.Context) {
	d := &g.Facts.Deletion
	if client, err := g.ClientForChecks(); err == nil && !d.MayBeAdopted {
		g.noteMembers(client.AwaitMembers(ctx, d.VHost, d.Queues...))
	}

	if d.Away == nil {
		d.Queues = append(d.Queues, g.edit.Removal.AlsoEmpty...)
		g.countMessages(ctx)
	}
}

func (g *QueueGatherer) countRecreation(ctx context.Context, steps []rmqplan.Step) {
	c, d := g.edit.Change, &g.Facts.Deletion
	d.Loss = rmqplan.Loss{
		VHost: c.VHost, Queues: oldQueuesOf(steps), Action: rmqplan.ActionRecreate, Accepted: c.Options.Discard,
	}
	if client, err := g.ClientForChecks(); err == nil {
		g.noteMembers(awaitMembers(ctx, client, c.VHost, steps))
	}

	// Look for a backlog only if this Terraform run has refreshed a resource. Otherwise Terraform may be planning again
	// inside an apply, which must not fail on a backlog that has built up since the first plan.
	switch {
	case d.Away != nil:
	case c.NeedsEmptyQueues() && g.MayQueryBroker(true):
		g.countMessages(ctx)
	case !d.Accepted:
		g.findUncountable(ctx)
	}
}

// noteMembers takes the result of a wait for the members of the deleted queues.
func (g *QueueGatherer) noteMembers(err error) {
	if rmqadmin.IsMemberAway(err) {
		g.Facts.Deletion.Away = err
	} else {
		g.OK(err)
	}
}

func (g *QueueGatherer) countMessages(ctx context.Context) {
	d := &g.Facts.Deletion
	d.IsOfTopic = g.edit.Topic != nil
	mustBeEmpty := !d.Accepted && !d.MayBeAdopted

	read := (*rmqadmin.View).NonEmptyQueues
	switch {
	case !mustBeEmpty || g.Claims.hasFoundMessages.Load():
		// Use quick but possibly stale depths: the result is only a warning, or the plan has already failed.
		read = (*rmqadmin.View).Depths
	case d.Action == rmqplan.ActionRecreate:
		read = (*rmqadmin.View).Backlog
	}
	d.Depths = g.nonEmptyQueues(ctx, read, d.VHost, d.Queues)

	hasMessages := slices.ContainsFunc(d.Depths, func(depth rmqplan.Depth) bool { return depth.Known })
	switch {
	case !mustBeEmpty:
	case hasMessages:
		g.Claims.hasFoundMessages.Store(true)
	default:
		g.findUncountable(ctx)
	}
}

func (g *QueueGatherer) findUncountable(ctx context.Context) {
	d := &g.Facts.Deletion
	view, err := g.ViewForChecks()
	if err != nil {
		return
	}

	names, reason, err := view.UncountableQueues(ctx, d.VHost, d.Queues)
	g.OK(err)
	if len(names) > 0 && !g.IsReadOnly(ctx, d.VHost, names[0]) {
		d.Uncountable = names
		d.Reason = reason
	}
}

// depthReader is a method of [rmqadmin.View] that counts the messages in queues. [rmqadmin.View.Depths] is quick but
// may be stale. [rmqadmin.View.NonEmptyQueues] and [rmqadmin.View.Backlog] are exact enough to refuse a plan.
type depthReader func(view *rmqadmin.View, ctx context.Context, vhost string, queues []string) ([]rmqadmin.Depth, error)

// nonEmptyQueues returns the queues that hold messages or may hold some.
func (g *Gatherer) nonEmptyQueues(
	ctx context.Context, read depthReader, vhost string, queues []string,
) (nonEmpty []rmqplan.Depth) {
	view, ok := g.CheckedView()
	if !ok || len(queues) == 0 {
		return nil
	}

	depths, err := read(view, ctx, vhost, queues)
	g.OK(err)
	for _, d := range depths {
		if d.Exists && (!d.Known || d.Total != 0) {
			nonEmpty = append(nonEmpty, rmqplan.Depth{Queue: d.Queue, Known: d.Known, Text: d.String()})
		}
	}
	return nonEmpty
}
