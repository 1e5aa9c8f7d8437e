package rmqchange

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/journal"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// vhostChanges is the state that the changes of one run (one plan or apply) share in a vhost. Its journal lists the
// pending steps, and is stored on the broker. A step is a part of a change that may have to wait for a later apply,
// such as moving an old queue's messages or removing a binding.
type vhostChanges struct {
	routes routeLock

	// retryMu is held while deleteRetries run.
	retryMu sync.Mutex

	mu      sync.Mutex
	journal *journal.Journal
	// deleteRetries has a function for each object that a Delete left on the broker. The function tries the delete
	// again, and reports whether the object is gone.
	deleteRetries []func(context.Context) bool
}

func (rt *Runtime) changesOf(vhost string) *vhostChanges {
	return rt.changes.get(vhost, func() *vhostChanges { return &vhostChanges{} })
}

// Journal returns the pending steps of a vhost. They are read once in a run.
func (rt *Runtime) Journal(ctx context.Context, vhost string) (*journal.Journal, error) {
	client, err := rt.ReachableClient()
	if err != nil {
		return nil, err
	}
	c := rt.changesOf(vhost)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.journal == nil {
		c.journal, err = journal.Load(ctx, client, vhost)
	}
	return c.journal, err
}

// ReadQueueProgress reports whether a change of a resource's queues is unfinished. It refuses to import a queue that a
// killed create has left without a leader.
func (rt *Runtime) ReadQueueProgress(
	ctx context.Context, vhost string, objects rmqtopology.Objects, isImport bool, diags *diag.Diagnostics,
) (bool, error) {
	queues := rmqplan.QueueNames(objects.Queues)
	if isImport {
		if err := rt.Admin.RequireLeaders(ctx, vhost, queues...); err != nil {
			return false, err
		}
	}
	j, err := rt.Journal(ctx, vhost)
	if err == nil { // if the vhost cannot be listed, the reads below say why
		queues = j.RelatedNames(queues, rmqplan.NewQueue, rmqplan.Move)
	}
	rt.NoteInState(QueueKeys(vhost, queues)...)
	if ReadRecreations(j, vhost, rmqplan.ExchangeNames(objects.Exchanges), diags) {
		return true, nil
	}
	for _, queue := range queues {
		if isMigrating, err := rmqadmin.IsMigrating(ctx, rt.Admin.View(), vhost, queue); isMigrating || err != nil {
			return isMigrating, err
		}
	}
	if j == nil {
		return false, nil
	}
	if j.Has(func(s rmqplan.Step) bool {
		return s.Kind == rmqplan.NewQueue && slices.Contains(queues, s.To) || s.Kind != rmqplan.Update && s.Changes(objects)
	}) {
		return true, nil
	}
	return rt.ReadSteps(ctx, j, vhost, func(s rmqplan.Step) bool {
		if s.Kind == rmqplan.Unbind {
			return s.Binding.DestinationType != rmqtopology.BindingToExchange && slices.Contains(queues, s.Binding.Destination)
		}
		return s.Kind != rmqplan.Rename && s.Kind != rmqplan.NewExchange && slices.Contains(queues, s.To)
	}, diags)
}

// ReadSteps reports whether one of a resource's pending steps can run now. It warns of the steps that still wait.
func (rt *Runtime) ReadSteps(
	ctx context.Context, j *journal.Journal, vhost string, isOwnStep func(rmqplan.Step) bool, diags *diag.Diagnostics,
) (ready bool, err error) {
	for _, s := range j.Steps(isOwnStep) {
		wait, err := j.Wait(ctx, rt.Admin.View(), s)
		if err != nil {
			return false, err
		}
		ready = ready || wait.Ready()
		if wait.Reason != "" {
			warnOfPending(vhost, s, wait.Reason, diags)
		}

		// The plan warns of a kept name, because only the configuration can release it.
		if wait.KeepsName {
			hasArrivals, err := rt.hasArrivals(ctx, vhost, s)
			if err != nil {
				return false, err
			}
			ready = ready || hasArrivals
		}
	}
	return ready, nil
}

// FinishSteps runs the pending steps that involve the named objects, unless they are still blocked. It saves the others
// on the broker, also after an error or an interruption.
func (rt *Runtime) FinishSteps(ctx context.Context, vhost string, names []string, diags *diag.Diagnostics) error {
	j, err := rt.Journal(ctx, vhost)
	if err != nil {
		return nil //nolint:nilerr // this run has added no step, and the next plan shows older ones
	}
	f := &finisher{rt: rt, j: j, vhost: vhost, names: slices.Clone(names), diags: diags}
	for again := true; again && err == nil; again = f.madeProgress {
		f.madeProgress = false
		if err = f.finishQueues(ctx); err == nil {
			err = f.finishRoutes(ctx)
		}
	}
	return errors.Join(err, saveJournal(ctx, j))
}

// saveJournal saves the journal, also if the run was interrupted.
func saveJournal(ctx context.Context, j *journal.Journal) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), RollbackTimeout)
	defer cancel()
	return j.Save(ctx)
}

// FinishUpdate is [Runtime.FinishSteps] for a resource whose new state is set. The parameter ownNames lists the
// resource's queues or exchanges. Steps of the given kind record which new objects belong to the resource, in case the
// apply is interrupted. FinishUpdate cancels these steps, because the state has the objects now.
func (rt *Runtime) FinishUpdate(
	ctx context.Context, vhost string, kind rmqplan.Kind, ownNames, names []string, diags *diag.Diagnostics,
) error {
	j, err := rt.Journal(ctx, vhost)
	if err != nil {
		return err
	}
	ownNames = j.RelatedNames(ownNames, kind)
	if err = rt.FinishSteps(ctx, vhost, names, diags); err == nil {
		rt.retryDeletes(ctx, vhost)
	}
	j.Cancel(func(s rmqplan.Step) bool { return s.Kind == kind && slices.Contains(ownNames, s.To) })
	return errors.Join(err, saveJournal(ctx, j))
}

// FinishAll runs every step that no longer waits, after a write that can change any route.
func (rt *Runtime) FinishAll(ctx context.Context, vhost string, diags *diag.Diagnostics) {
	var names []string
	j, _ := rt.Journal(ctx, vhost) // an unreadable journal has no steps
	for _, s := range allSteps(j) {
		names = append(names, s.Name())
	}
	rt.FinishOrWarn(ctx, vhost, names, diags)
	rt.retryDeletes(ctx, vhost)
}

// forgetQueues cancels the steps of deleted queues, and runs the steps that waited for them.
func (rt *Runtime) forgetQueues(ctx context.Context, vhost string, queues []string, diags *diag.Diagnostics) error {
	if j, err := rt.Journal(ctx, vhost); err == nil {
		j.Cancel(func(s rmqplan.Step) bool {
			return s.Kind != rmqplan.Rename && s.Kind != rmqplan.NewExchange && slices.Contains(queues, s.To)
		})
	}
	return rt.FinishSteps(ctx, vhost, queues, diags)
}

// finisher holds the state of one call of [Runtime.FinishSteps].
type finisher struct {
	rt    *Runtime
	j     *journal.Journal
	vhost string
	// names selects the steps to run by their queues and exchanges. Each finished step adds its own objects.
	names        []string
	madeProgress bool
	diags        *diag.Diagnostics
}

func (f *finisher) steps(kinds ...rmqplan.Kind) []rmqplan.Step {
	return f.j.Steps(func(s rmqplan.Step) bool {
		return slices.Contains(kinds, s.Kind) && slices.ContainsFunc(s.Names(), func(name string) bool {
			return slices.Contains(f.names, name)
		})
	})
}

// mayRun is false if a step is inherited from an earlier run, and the provider's RabbitMQ user lacks the permissions to
// run it. Such a step may belong to another Terraform configuration, whose plan then shows it.
func (f *finisher) mayRun(ctx context.Context, s rmqplan.Step) bool {
	return !s.Inherited || checkRecordPermissions(ctx, f.rt.Admin, f.vhost, s) == nil
}

func (f *finisher) markFinished(ctx context.Context, s rmqplan.Step) error {
	f.j.Finish(s)
	f.names, f.madeProgress = append(f.names, s.Names()...), true
	return f.rt.deleteExchanges(ctx, f.vhost, s.Exchanges)
}

// finishQueues runs the steps that give a hold queue new settings (Update), or that move a queue's bindings and
// messages to another queue (Move). Work queues move first: their consumers use the other old queues until then.
func (f *finisher) finishQueues(ctx context.Context) error {
	var queues []string
	for _, s := range f.steps(rmqplan.Update, rmqplan.Move) {
		queues = append(queues, s.From, s.To)
	}
	if len(queues) == 0 {
		return nil
	}
	defer f.rt.Locks.Lock(QueueKeys(f.vhost, queues)...)()
	steps := slices.DeleteFunc(f.steps(rmqplan.Update, rmqplan.Move), func(s rmqplan.Step) bool {
		// Skip a step whose queue is not locked here. Another resource has just added that step, and will run it.
		return !slices.Contains(queues, s.From)
	})
	f.rt.announce(f.vhost, steps...)

	order := []topology.Role{topology.RoleWork, topology.RoleHold, topology.RoleDeadLetter, topology.RoleParked}
	slices.SortStableFunc(steps, func(a, b rmqplan.Step) int {
		updatesFirst := cmp.Compare(b.Kind, a.Kind)
		return cmp.Or(updatesFirst, slices.Index(order, a.Role)-slices.Index(order, b.Role))
	})
	view := f.rt.Admin.FreshView()
	for _, s := range steps {
		wait, err := f.j.Wait(ctx, view, s)
		switch {
		case err != nil:
			return err
		case wait.Blocked, wait.KeepOld && s.Inherited, !f.mayRun(ctx, s):
			continue
		case s.Kind == rmqplan.Update:
			err = f.rt.recreate(ctx, f.vhost, s, f.diags)
		default:
			err = f.rt.move(ctx, f.vhost, s, wait, f.diags)
			if away, isAway := errors.AsType[*rmqadmin.MemberAwayError](err); isAway { // the node left during the move
				err, wait.KeepOld, wait.AwayNode = nil, true, away.Node
			}
			if s.Options.WatchesName && errors.As(err, new(*migration.ByNameError)) {
				s.Options.KeepsName = true
				f.j.Add(s)
				err, wait = nil, journal.Wait{KeepOld: true, KeepsName: true}
			}
		}
		if err == nil && wait.Ready() {
			err = f.markFinished(ctx, s)
		}
		if err != nil {
			return err
		}
		if wait.AwayNode != "" {
			warnOfPending(f.vhost, s, journal.AwayReason(wait.AwayNode), f.diags)
		}
		if wait.KeepsName {
			f.rt.Write(f.diags, rmqplan.Findings{s.KeptName(f.vhost)})
		}
		view = f.rt.Admin.FreshView()
	}
	return nil
}

// finishRoutes removes bindings and old exchanges.
func (f *finisher) finishRoutes(ctx context.Context) error {
	// First remove the bindings that cannot carry dead letters, which is most of them. They need no snapshot of the
	// routes.
	for _, s := range f.steps(rmqplan.Unbind) {
		mayWait, err := f.j.MayWait(ctx, *s.Binding)
		if err == nil && !mayWait && f.mayRun(ctx, s) {
			unlock := f.rt.Locks.Lock(tfutil.ObjectKey("queue", f.vhost, s.Binding.Destination))
			err = f.remove(ctx, s)
			unlock()
		}
		if err != nil {
			return err
		}
	}

	// A step that is blocked takes no lock. The resource that unblocks it runs it.
	view := f.rt.Admin.FreshView()
	for _, s := range f.steps(rmqplan.Rename, rmqplan.Unbind) {
		wait, err := f.j.Wait(ctx, view, s)
		if err == nil && wait.Ready() && f.mayRun(ctx, s) {
			err = f.lockAndRemove(ctx, view, s)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// lockAndRemove checks a step again while its routes cannot change, and runs it. The view is from before the lock.
func (f *finisher) lockAndRemove(ctx context.Context, view *rmqadmin.View, s rmqplan.Step) error {
	find := func(view *rmqadmin.View) ([]string, error) { return f.rt.queuesAffectedBy(ctx, view, f.vhost, s) }
	expected, err := find(view)
	if err != nil {
		return err
	}

	view, unlock, err := f.rt.lockRoutes(f.vhost, expected, find)
	if err != nil {
		return err
	}
	defer unlock()

	// Another resource may have run or cancelled the step meanwhile.
	if !f.j.IsPending(s) {
		f.madeProgress = true
		return nil
	}

	wait, err := f.j.Wait(ctx, view, s)
	if err != nil || !wait.Ready() {
		return err
	}
	return f.remove(ctx, s)
}

// remove deletes the old exchange of a [rmqplan.Rename], or the binding of a [rmqplan.Unbind]. The caller holds the
// lock of the binding's destination.
func (f *finisher) remove(ctx context.Context, s rmqplan.Step) error {
	admin := f.rt.Admin
	var err error
	if s.Kind == rmqplan.Rename {
		err = admin.DeleteExchange(ctx, f.vhost, s.From)
	} else {
		// An interrupted migration has moved the queue's bindings to a temporary exchange, the switch, so remove the
		// binding there too.
		err = admin.Unbind(ctx, f.vhost, *s.Binding)
		if err == nil && s.Binding.DestinationType != rmqtopology.BindingToExchange {
			err = admin.Unbind(ctx, f.vhost, bindingToSwitch(*s.Binding))
		}
	}
	if err != nil {
		return err
	}
	return f.markFinished(ctx, s)
}
