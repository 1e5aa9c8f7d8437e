package rmqchange

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/ownpolicy"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// RollbackTimeout bounds the cleanup after a failure. Ctrl-C does not cancel the cleanup.
const RollbackTimeout = 60 * time.Second

// CreateRequest lists the objects that a resource creates.
type CreateRequest struct {
	VHost   string
	Objects rmqtopology.Objects
	// Existing says whether to take over existing queues that differ only in ignored arguments.
	rmqplan.Existing
	// Merge copies other matching policies into the queues' own policies.
	Merge  bool
	Ignore []string
	// Diags receives warnings.
	Diags *diag.Diagnostics
}

// create creates the missing exchanges, policies, queues and bindings, in that order. It checks all queues first.
// After a failure it deletes the objects that it created, and returns the queues that it had to leave because they
// hold messages.
func (rt *Runtime) create(ctx context.Context, req CreateRequest) (leftoverQueues []string, err error) {
	admin, err := rt.ClientForWrite()
	if err != nil {
		return nil, err
	}
	defer rt.Locks.Lock(QueueKeys(req.VHost, rmqplan.QueueNames(req.Objects.Queues))...)()

	c := creation{CreateRequest: req, rt: rt, admin: admin}
	for _, q := range req.Objects.Queues {
		c.savedBindings = append(c.savedBindings, rt.Deletions.TakeBindings(QueueObject(req.VHost, q.Name))...)
	}
	if err = c.findMissing(ctx); err == nil {
		if err = c.declare(ctx); err != nil {
			var rollbackErr error
			leftoverQueues, rollbackErr = c.rollback(ctx)
			err = errors.Join(err, rollbackErr)
		}
	}
	if err != nil {
		return leftoverQueues, err
	}
	for _, q := range req.Objects.Queues {
		o := QueueObject(req.VHost, q.Name)
		rt.Deletions.NoteRestored(o)
		if !slices.Contains(rmqplan.QueueNames(c.missingQueues), q.Name) {
			rt.NoteAdopted(o.Key())
		}
	}
	return nil, nil
}

// creation holds the progress of one call of [Runtime.create], so that it can be rolled back.
type creation struct {
	CreateRequest
	rt    *Runtime
	admin *rmqadmin.Client
	// missingQueues are the queues to create. The others are adopted.
	missingQueues []rmqtopology.Queue
	// savedBindings are the bindings of the queues that -replace has deleted.
	savedBindings []rmqtopology.Binding
	// createdObjects are the objects created so far.
	createdObjects rmqtopology.Objects
	// oldPolicies has the queues whose own policies were written so far, with their old policies.
	oldPolicies []rmqtopology.Queue
}

func (c *creation) policies() ownpolicy.Writer {
	return ownpolicy.Writer{Client: c.admin, VHost: c.VHost, Merge: c.Merge}
}

// findMissing finds the queues to create, and refuses an existing queue unless it may be adopted. The view may be
// stale, so the declaration checks again.
func (c *creation) findMissing(ctx context.Context) error {
	live := make([]*rmqadmin.LiveQueue, len(c.Objects.Queues))
	if err := forEachParallel(c.Objects.Queues, func(i int, q rmqtopology.Queue) error {
		if _, isListed, err := c.admin.View().FindQueue(ctx, c.VHost, q.Name); err != nil || !isListed {
			return err
		}
		queue, err := c.admin.Queue(ctx, c.VHost, q.Name)
		switch {
		case errors.Is(err, rmqadmin.ErrNotFound):
			return nil
		case err != nil:
			return err
		}
		live[i] = &queue
		return nil
	}); err != nil {
		return err
	}
	for i, q := range c.Objects.Queues {
		if live[i] == nil {
			c.missingQueues = append(c.missingQueues, q)
			continue
		}
		if c.rt.WasCreated(QueueObject(c.VHost, q.Name).Key()) && !c.Adopt {
			return fmt.Errorf("queue %q in vhost %q already exists. This apply created it for another resource with the "+
				"same name. Rename or remove one of them", q.Name, c.VHost)
		}

		liveArgs := map[string]map[string]string{q.Name: StateArguments(*live[i])}
		if err := c.OfQueues(c.VHost, c.Objects.Queues, liveArgs, c.Ignore).Check(true).Err(); err != nil {
			return err
		}
		if err := c.admin.RequireLeaders(ctx, c.VHost, q.Name); err != nil {
			return err
		}
	}
	return nil
}

// declare creates the missing objects and records them for a rollback.
func (c *creation) declare(ctx context.Context) error {
	if err := c.declareExchanges(ctx); err != nil {
		return err
	}
	// A policy comes before its queue, which would have no dead-letter route without it.
	var err error
	if c.oldPolicies, err = c.policies().Put(ctx, c.Objects.Queues...); err != nil {
		return err
	}
	mayExist := make([]bool, len(c.missingQueues))
	err = forEachParallel(c.missingQueues, func(i int, q rmqtopology.Queue) error {
		outcome, err := c.admin.DeclareQueue(ctx, c.VHost, q)
		if err == nil && outcome == rmqadmin.Existed || isInequivalent(err) {
			// Another client has just created it, or its node is down. A rollback must not delete it.
			return fmt.Errorf("queue %q in vhost %q exists but was not in the broker's list: another client created it during this apply, "+
				"or its leader's node is down. The queue was not adopted, and the objects just created were removed. Check the "+
				"node, then apply again", q.Name, c.VHost)
		}
		mayExist[i] = !isRejected(err) // the queue may exist if the response was lost
		return err
	})
	for i, q := range c.missingQueues {
		if mayExist[i] {
			c.createdObjects.Queues = append(c.createdObjects.Queues, q)
			c.rt.NoteCreated(tfutil.ObjectKey("queue", c.VHost, q.Name))
		}
	}
	if err != nil {
		return err
	}
	// Declare the exchanges again. Another resource may have deleted one as unused before the queues referred to it.
	if err := c.declareExchanges(ctx); err != nil {
		return err
	}
	isNewBinding := make([]bool, len(c.Objects.Bindings))
	err = forEachParallel(c.Objects.Bindings, func(i int, b rmqtopology.Binding) (err error) {
		isNewBinding[i], err = c.bind(ctx, b)
		return err
	})
	for i, b := range c.Objects.Bindings {
		if isNewBinding[i] {
			c.createdObjects.Bindings = append(c.createdObjects.Bindings, b)
		}
	}
	if err != nil {
		return err
	}
	return c.restoreBindings(ctx)
}

func (c *creation) declareExchanges(ctx context.Context) error {
	for _, e := range c.Objects.Exchanges {
		created, err := c.rt.ensureExchange(ctx, c.admin, c.VHost, e)
		if err != nil {
			return err
		}
		if created {
			c.createdObjects.Exchanges = append(c.createdObjects.Exchanges, e)
		}
	}
	return nil
}

// bind creates a binding, and reports whether it may be new.
func (c *creation) bind(ctx context.Context, b rmqtopology.Binding) (mayBeNew bool, err error) {
	isToNewQueue := b.DestinationType != rmqtopology.BindingToExchange &&
		slices.ContainsFunc(c.missingQueues, func(q rmqtopology.Queue) bool { return q.Name == b.Destination })
	if !isToNewQueue {
		// An adopted queue or an exchange may have the binding already.
		liveBindings, err := DestinationBindings(ctx, c.admin, c.VHost, b)
		if err != nil {
			return false, err
		}
		if len(rmqplan.IntersectBindings([]rmqtopology.Binding{b}, liveBindings)) > 0 {
			return false, nil
		}
	}
	return true, c.rt.bind(ctx, c.admin, c.VHost, b, c.Objects.Exchanges)
}

// restoreBindings restores the bindings of the queue that -replace has deleted.
func (c *creation) restoreBindings(ctx context.Context) error {
	var lostBindings []rmqtopology.Binding
	for len(c.savedBindings) > 0 {
		err := c.admin.Bind(ctx, c.VHost, c.savedBindings[0])
		switch {
		case rmqadmin.IsMissingExchange(err):
			// The exchange was deleted since, perhaps automatically with its last binding.
			lostBindings = append(lostBindings, c.savedBindings[0])
		case err != nil:
			return fmt.Errorf("restoring the bindings of a replaced queue: %w", err)
		}
		c.savedBindings = c.savedBindings[1:]
	}
	if len(lostBindings) > 0 {
		c.Diags.AddWarning("Bindings of a replaced queue are gone",
			fmt.Sprintf("In vhost %q these bindings could not be restored, because their exchanges no longer exist:\n%s",
				c.VHost, rmqplan.ListBindings(lostBindings)))
	}
	return nil
}

// rollback deletes the objects of a failed create, except queues that hold messages by now.
func (c *creation) rollback(ctx context.Context) (leftoverQueues []string, err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), RollbackTimeout)
	defer cancel()
	for _, q := range slices.Backward(c.createdObjects.Queues) {
		request := rmqadmin.SafeDelete{
			VHost: c.VHost, Queues: []string{q.Name}, OwnBindings: BindingsTo(c.createdObjects.Bindings, q.Name),
		}
		if _, deleteErr := c.admin.SafeDelete(ctx, request); deleteErr != nil {
			leftoverQueues = append(leftoverQueues, q.Name)
			err = errors.Join(err, fmt.Errorf("the objects that this apply created could not be removed: %w", deleteErr))
			continue
		}
		c.rt.ForgetCreated(tfutil.ObjectKey("queue", c.VHost, q.Name))
	}
	for _, q := range c.oldPolicies {
		if !slices.Contains(leftoverQueues, q.Name) {
			err = errors.Join(err, c.policies().Write(ctx, q))
		}
	}
	for _, b := range c.createdObjects.Bindings {
		if len(BindingsTo([]rmqtopology.Binding{b}, rmqplan.QueueNames(c.createdObjects.Queues)...)) == 0 {
			err = errors.Join(err, c.admin.Unbind(ctx, c.VHost, b))
		}
	}
	for _, e := range c.createdObjects.Exchanges {
		err = errors.Join(err, c.rt.deleteExchange(ctx, c.admin, c.VHost, e))
	}
	return leftoverQueues, err
}

// isInequivalent reports whether an object of the same name exists with other settings.
func isInequivalent(err error) bool { return errors.As(err, new(*rmqadmin.InequivalentError)) }

// isRejected reports whether the broker rejected a request, so that it created nothing.
func isRejected(err error) bool { return rmqadmin.StatusOf(err)/100 == 4 }

// remove deletes empty queues, their policies and their unused exchanges. It keeps their bindings for a -replace.
func (rt *Runtime) remove(ctx context.Context, request rmqadmin.SafeDelete, exchanges []rmqtopology.Exchange) error {
	admin := rt.Admin
	if admin.VHostGone(ctx, request.VHost) {
		return nil
	}
	keys := QueueKeys(request.VHost, request.Queues)
	defer rt.Locks.Lock(keys...)()
	isAdopted := func(queue string) bool { return rt.WasAdopted(tfutil.ObjectKey("queue", request.VHost, queue)) }
	if slices.ContainsFunc(request.Queues, isAdopted) {
		request.Queues = slices.DeleteFunc(slices.Clone(request.Queues), isAdopted)
		if len(request.Queues) == 0 {
			return nil
		}
		request.OwnBindings = BindingsTo(request.OwnBindings, request.Queues...)
	}
	policies := ownpolicy.Writer{Client: admin, VHost: request.VHost}
	queuesWithPolicy := policies.Owners(ctx, request.Queues...)
	if len(queuesWithPolicy) > 0 {
		if err := policies.RequirePolicymaker(ctx); err != nil {
			return err
		}
	}
	if err := admin.AwaitMembers(ctx, request.VHost, request.Queues...); err != nil {
		return err
	}
	result, err := admin.SafeDelete(ctx, request)
	// Save only other owners' bindings for a -replace. The new resource recreates its own bindings.
	foreignBindings := rmqplan.SubtractBindings(result.Bindings, request.OwnBindings)
	for _, q := range result.Deleted {
		rt.NoteDeleted(QueueObject(request.VHost, q), BindingsTo(foreignBindings, q))
		if slices.Contains(queuesWithPolicy, q) {
			if deleteErr := admin.DeletePolicy(ctx, request.VHost, rmqtopology.OwnPolicyName(q)); deleteErr != nil {
				err = errors.Join(err,
					fmt.Errorf("queue %q was deleted, but its policy remains and must be deleted by hand: %w", q, deleteErr))
			}
		}
	}
	if err != nil {
		return err
	}
	for _, b := range request.OwnBindings {
		// Bindings to queues were deleted with them.
		if b.DestinationType != rmqtopology.BindingToExchange {
			continue
		}
		if err := admin.Unbind(ctx, request.VHost, b); err != nil {
			return err
		}
	}
	for _, e := range exchanges {
		if err := rt.deleteExchange(ctx, admin, request.VHost, e); err != nil {
			return err
		}
	}
	return nil
}

// NamedQueues returns queues that have only a name.
func NamedQueues(names []string) []rmqtopology.Queue {
	queues := make([]rmqtopology.Queue, len(names))
	for i, name := range names {
		queues[i].Name = name
	}
	return queues
}

// QueueKeys returns the [Object.Key] of each queue.
func QueueKeys(vhost string, queues []string) []string {
	return each.Map(queues, func(q string) string { return tfutil.ObjectKey("queue", vhost, q) })
}

// BindingsTo returns the bindings whose destination is one of the queues.
func BindingsTo(bindings []rmqtopology.Binding, queues ...string) []rmqtopology.Binding {
	var out []rmqtopology.Binding
	for _, b := range bindings {
		if slices.Contains(queues, b.Destination) {
			out = append(out, b)
		}
	}
	return out
}
