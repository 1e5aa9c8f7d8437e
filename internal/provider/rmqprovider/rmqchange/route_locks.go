package rmqchange

import (
	"context"
	"slices"
	"sync"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// A migration can take minutes, and holds only the locks of its own queues. A step that relies on a snapshot of the
// routes first locks the queues that it concerns, and then the vhost. No one waits for a queue or a migration while it
// holds the vhost's lock, so changes of unrelated topics run side by side.

// routeLock is the lock of a vhost's routes. Take it after the locks of queues.
type routeLock struct {
	// mu is held for reading while bindings are added, and for writing while a step relies on a snapshot.
	mu sync.RWMutex

	stepsMu sync.Mutex
	// queueSteps has the changes of queues that this run has begun. A snapshot may not show their new settings yet.
	queueSteps []rmqplan.Step
}

// ShareRoutes lets the caller add bindings and steps, and returns a function that ends that.
func (rt *Runtime) ShareRoutes(vhost string) (unlock func()) {
	lock := &rt.changesOf(vhost).routes
	lock.mu.RLock()
	return lock.mu.RUnlock
}

// announce notes changes of queues before they check their routes. The caller holds the locks of those queues.
func (rt *Runtime) announce(vhost string, steps ...rmqplan.Step) {
	defer rt.ShareRoutes(vhost)()

	lock := &rt.changesOf(vhost).routes
	lock.stepsMu.Lock()
	defer lock.stepsMu.Unlock()
	lock.queueSteps = append(lock.queueSteps, steps...)
}

func (rt *Runtime) announcedSteps(vhost string) []rmqplan.Step {
	lock := &rt.changesOf(vhost).routes
	lock.stepsMu.Lock()
	defer lock.stepsMu.Unlock()
	return slices.Clone(lock.queueSteps)
}

// queueFinder returns the queues that must not change during a step.
type queueFinder func(*rmqadmin.View) ([]string, error)

// lockRoutes locks the queues that find returns, and then the vhost. It returns a view of the locked routes. The
// parameter expected may name queues that find is likely to return, which saves a read.
func (rt *Runtime) lockRoutes(
	vhost string, expected []string, find queueFinder,
) (view *rmqadmin.View, unlock func(), err error) {
	lock := &rt.changesOf(vhost).routes
	locked := rt.withOwners(vhost, expected)

	for {
		unlockQueues := rt.Locks.Lock(QueueKeys(vhost, locked)...)
		lock.mu.Lock()
		unlock = func() {
			lock.mu.Unlock()
			unlockQueues()
		}

		view = rt.Admin.FreshView()
		needed, err := find(view)
		if err != nil {
			unlock()
			return nil, nil, err
		}

		missing := slices.DeleteFunc(rt.withOwners(vhost, needed), func(q string) bool { return slices.Contains(locked, q) })
		if len(missing) == 0 {
			return view, unlock, nil
		}

		unlock()
		locked = append(locked, missing...)
	}
}

// withOwners adds the queues to which the temporary objects of migrations belong.
func (rt *Runtime) withOwners(vhost string, names []string) []string {
	queues := slices.Clone(names)
	for _, name := range names {
		queues = append(queues, rmqplan.MigratedFrom(name))
	}

	// The temporary objects of a very long name have a hash in its place.
	for _, s := range rt.announcedSteps(vhost) {
		temporary := rmqtopology.Queue{Name: s.From}.Migrating()
		if slices.Contains(names, temporary.Switch) || slices.Contains(names, temporary.Branch) {
			queues = append(queues, s.From)
		}
	}
	return queues
}

// LockExchanges keeps the bindings of exchanges stable, and the queues that dead-letter to them.
func (rt *Runtime) LockExchanges(ctx context.Context, vhost string, exchanges ...string) (unlock func(), err error) {
	// The bindings of an unfinished recreation are only in its backup.
	var expected []string
	j, _ := rt.Journal(ctx, vhost) // an unreadable journal has no backups
	for _, backup := range j.Backups(exchanges...) {
		for _, b := range backup.Bindings {
			expected = append(expected, b.Destination)
		}
	}

	_, unlock, err = rt.lockRoutes(vhost, expected, func(view *rmqadmin.View) ([]string, error) {
		return rt.queuesUsing(ctx, view, vhost, exchanges)
	})
	return unlock, err
}

// queuesUsing returns the queues that are bound to the exchanges, or that dead-letter to them now or after a change.
func (rt *Runtime) queuesUsing(
	ctx context.Context, view *rmqadmin.View, vhost string, exchanges []string,
) ([]string, error) {
	var queues []string
	for _, exchange := range exchanges {
		users, err := view.ExchangeUsers(ctx, vhost, exchange)
		if err != nil {
			return nil, err
		}

		for _, user := range users {
			if user.Binding != nil {
				queues = append(queues, user.Binding.Destination)
			} else if user.Queue != "" {
				queues = append(queues, user.Queue)
			}
		}
	}

	for _, s := range rt.announcedSteps(vhost) {
		target, _ := s.Queue().Settings()[rmqtopology.ArgDeadLetterExchange].(string)
		if slices.Contains(exchanges, target) {
			queues = append(queues, s.From)
		}
	}
	return queues, nil
}

// queuesAffectedBy returns the queues that must not change while an old exchange or binding is removed.
func (rt *Runtime) queuesAffectedBy(
	ctx context.Context, view *rmqadmin.View, vhost string, s rmqplan.Step,
) ([]string, error) {
	if s.Kind == rmqplan.Rename {
		return rt.queuesUsing(ctx, view, vhost, []string{s.From})
	}

	live, err := view.Routes(ctx, vhost)
	if err != nil {
		return nil, err
	}
	routing, settings, err := view.Follow(ctx, vhost)
	if err != nil {
		return nil, err
	}

	queues := []string{s.Binding.Destination}
	for _, q := range live.Queues {
		if routing.MayPass(*s.Binding, settings(q.Name)) {
			queues = append(queues, q.Name)
		}
	}
	for _, change := range rt.announcedSteps(vhost) {
		if routing.MayPass(*s.Binding, change.Queue().Settings()) {
			queues = append(queues, change.From)
		}
	}
	return queues, nil
}
