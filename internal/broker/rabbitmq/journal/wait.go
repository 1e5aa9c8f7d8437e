package journal

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// Wait says whether a step, a postponed change to a queue, exchange or binding, may run. The zero value means that it
// may.
type Wait struct {
	// Blocked is true if the step must not start.
	Blocked bool
	// KeepOld is true if a [rmqplan.Move] may move bindings and messages, but must not delete its queue.
	KeepOld bool
	// KeepsName is true if the queue is kept because clients may publish to its name.
	KeepsName bool
	// AwayNode is set if the queue is kept because this node, which has one of its replicas, is away.
	AwayNode string
	// Reason explains Blocked or KeepOld. It is "" with KeepsName, and if the step only waits for another step.
	Reason string
	// HoldQueueMoves are the moves of hold queues (in which retries wait) that dead-letter to the old queue by name,
	// through the default exchange. These hold queues must be empty when the old queue is deleted.
	HoldQueueMoves []rmqplan.Step
}

// Ready reports whether the step can run to its end.
func (w Wait) Ready() bool { return !w.Blocked && !w.KeepOld }

// Wait decides whether a step may run now. It reads the broker's state through the given cache.
func (j *Journal) Wait(ctx context.Context, view *rmqadmin.View, s rmqplan.Step) (Wait, error) {
	switch s.Kind {
	case rmqplan.Update:
		return j.checkRoute(ctx, view, s)
	case rmqplan.Move:
		return j.checkMove(ctx, view, s)
	case rmqplan.Rename:
		return j.checkRename(ctx, view, s)
	case rmqplan.Unbind:
		return j.checkUnbind(ctx, view, s)
	default:
		return Wait{Blocked: true}, nil
	}
}

// checkRoute blocks the change of a hold queue whose new dead-letter route does not exist yet. Its messages would be
// lost when they expire.
func (j *Journal) checkRoute(ctx context.Context, view *rmqadmin.View, s rmqplan.Step) (Wait, error) {
	if s.Role != topology.RoleHold || s.Options.AllowMessageLoss {
		return Wait{}, nil
	}
	routing, settings, err := view.Follow(ctx, j.vhost)
	if err != nil {
		return Wait{}, err
	}
	reachesQueue := func(settings topology.Arguments) bool {
		route, hasRoute := routes.RouteOf(settings)
		return hasRoute && !routing.DeadLetters(s.From, route).IsEmpty()
	}
	if reachesQueue(routing.Settings(s.Queue(), "")) {
		return Wait{}, nil
	}

	// If the old route is broken too, only a recreation waits, and only for retries that are stuck on it.
	if !reachesQueue(settings(s.From)) {
		if s.Kind != rmqplan.Update || s.Options.Discard {
			return Wait{}, nil
		}

		depth, err := j.client.LatestDepth(ctx, j.vhost, s.From)
		if err != nil || depth.Waiting() == 0 {
			return Wait{}, err
		}
	}
	return Wait{Blocked: true, Reason: "its new dead-letter route reaches no queue, so retries would be lost"}, nil
}

// checkMove keeps the old queue while other queues dead-letter to it by name. A move cannot reroute such dead letters.
func (j *Journal) checkMove(ctx context.Context, view *rmqadmin.View, s rmqplan.Step) (Wait, error) {
	if _, found, err := view.FindQueue(ctx, j.vhost, s.To); !found {
		return Wait{Blocked: true}, err
	}
	wait, err := j.checkRoute(ctx, view, s)
	if err != nil || wait.Blocked {
		return wait, err
	}
	old, hasOld, err := view.FindQueue(ctx, j.vhost, s.From)
	if err != nil {
		return wait, err
	}
	if hasOld && s.Options.KeepsName {
		return Wait{KeepOld: true, KeepsName: true}, nil
	}
	sources, err := view.DeadLetteringByName(ctx, j.vhost, s.From)
	if err != nil {
		return wait, err
	}
	var users []string
	for _, source := range sources {
		moves := j.Steps(func(other rmqplan.Step) bool {
			return other.Kind == rmqplan.Move && other.From == source.Queue && other.Role == topology.RoleHold
		})
		if len(moves) > 0 && s.Role == topology.RoleWork {
			if other, err := j.checkRoute(ctx, view, moves[0]); err != nil {
				return wait, err
			} else if !other.Blocked {
				wait.HoldQueueMoves = append(wait.HoldQueueMoves, moves[0])
				continue
			}
		}
		users = append(users, source.Queue)
	}
	if len(users) > 0 {
		return Wait{KeepOld: true, Reason: "these queues dead-letter to it by name: " + topology.QuotedList(users)}, nil
	}
	if away := old.AwayMembers(); len(away) > 0 {
		wait.KeepOld, wait.AwayNode, wait.Reason = true, away[0], AwayReason(away[0])
	}
	return wait, nil
}

// AwayReason is the reason for keeping a quorum queue that has a replica on an absent node.
func AwayReason(node string) string { return "its replica on node " + node + " is away" }

// checkRename keeps the old exchange, with all its bindings, until nothing uses it except bindings that pending steps
// remove.
func (j *Journal) checkRename(ctx context.Context, view *rmqadmin.View, s rmqplan.Step) (Wait, error) {
	users, err := view.ExchangeUsers(ctx, j.vhost, s.From)
	var texts []string
	for _, user := range users {
		isLeaving := user.Binding != nil && j.WillUnbind(beforeMigration(*user.Binding))
		if !isLeaving {
			texts = append(texts, user.String())
		}
	}
	if len(texts) == 0 {
		return Wait{}, err
	}
	return Wait{Blocked: true, Reason: "it is used by " + strings.Join(texts, ", and by ")}, err
}

// beforeMigration returns the binding of a queue, if a migration has moved it to its temporary exchange.
func beforeMigration(b rmqtopology.Binding) rmqtopology.Binding {
	if queue := rmqplan.MigratedFrom(b.Destination); queue != b.Destination {
		b.Destination, b.DestinationType = queue, rmqtopology.BindingToQueue
	}
	return b
}

// WillUnbind reports whether a pending step removes a binding.
func (j *Journal) WillUnbind(b rmqtopology.Binding) bool {
	return j.Has(func(s rmqplan.Step) bool { return s.Changes(rmqtopology.Objects{Bindings: []rmqtopology.Binding{b}}) })
}

// checkUnbind keeps a binding that dead letters need, or that another step has yet to move or delete.
func (j *Journal) checkUnbind(ctx context.Context, view *rmqadmin.View, unbind rmqplan.Step) (Wait, error) {
	b := *unbind.Binding
	if j.awaitsRename(unbind) {
		// Keep the binding until the rename deletes the old exchange, which would otherwise accept messages and drop
		// them.
		return Wait{Blocked: true}, nil
	}
	pendingBindings, err := PendingBindings(ctx, view, j.vhost,
		j.Steps(func(s rmqplan.Step) bool { return s.To == b.Destination }))
	if missing, _ := rmqtopology.DiffBindings([]rmqtopology.Binding{b}, pendingBindings); len(missing) == 0 || err != nil {
		return Wait{Blocked: true}, err
	}
	dependentQueues, err := j.QueuesNeeding(ctx, view, b)
	if len(dependentQueues) == 0 {
		return Wait{}, err
	}
	return Wait{Blocked: true, Reason: "these queues dead-letter through it: " + topology.QuotedList(dependentQueues)}, err
}

// awaitsRename reports whether a binding is removed because its resource moves to the new name of an exchange.
func (j *Journal) awaitsRename(unbind rmqplan.Step) bool {
	if unbind.Transient {
		return false
	}

	b := *unbind.Binding
	renames := j.Steps(func(s rmqplan.Step) bool {
		return s.Kind == rmqplan.Rename && s.RenameBinding(b).Key() != b.Key()
	})

	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.ContainsFunc(renames, func(rename rmqplan.Step) bool {
		// Another configuration that still names the old exchange has really given the binding up.
		isSubscribersEdit := rename.Inherited && !unbind.Inherited && !j.namedObjects[rename.To]
		return !isSubscribersEdit
	})
}

// QueuesNeeding returns the queues whose dead letters need a binding.
func (j *Journal) QueuesNeeding(ctx context.Context, view *rmqadmin.View, b rmqtopology.Binding) ([]string, error) {
	if isOnRoute, err := j.passesDeadLetters(ctx, b.Source); !isOnRoute {
		return nil, err
	}
	routing, err := view.Routes(ctx, j.vhost)
	if err != nil {
		return nil, err
	}
	_, settings, err := view.Follow(ctx, j.vhost)
	if err != nil {
		return nil, err
	}
	return routing.QueuesNeeding(b, settings), nil
}

// MayWait reports whether the removal of a binding could have to wait. It reads the vhost only once in a Terraform run.
func (j *Journal) MayWait(ctx context.Context, b rmqtopology.Binding) (bool, error) {
	if j.Has(func(s rmqplan.Step) bool {
		return s.Kind == rmqplan.Rename || s.Kind == rmqplan.Move && s.To == b.Destination
	}) {
		return true, nil
	}
	return j.passesDeadLetters(ctx, b.Source)
}

// passesDeadLetters reports whether an exchange is on a dead-letter route. The routes are read at the first call, and
// then cached.
func (j *Journal) passesDeadLetters(ctx context.Context, exchange string) (bool, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.deadLetterExchanges == nil {
		view := j.client.FreshView()
		routing, err := view.Routes(ctx, j.vhost)
		if err != nil {
			return false, fmt.Errorf("checking whether dead letters pass exchange %q: %w", exchange, err)
		}
		_, settings, err := view.Follow(ctx, j.vhost)
		if err != nil {
			return false, err
		}
		j.deadLetterExchanges = routing.DeadLetterExchanges(settings)
	}
	return j.deadLetterExchanges[exchange], nil
}

// PendingBindings returns the bindings that pending Move steps will transfer from old queues to new queues. Creating
// such a binding now would deliver each message to both queues.
func PendingBindings(
	ctx context.Context, view *rmqadmin.View, vhost string, steps []rmqplan.Step,
) ([]rmqtopology.Binding, error) {
	var pendingBindings []rmqtopology.Binding
	for _, s := range steps {
		if s.Kind != rmqplan.Move {
			continue
		}
		directBindings, err := view.QueueBindings(ctx, vhost, s.From)
		if err != nil {
			return nil, err
		}
		_, divertedBindings, err := view.ExchangeBindings(ctx, vhost, rmqtopology.Queue{Name: s.From}.Migrating().Switch)
		if err != nil {
			return nil, err
		}
		for _, b := range slices.Concat(directBindings, divertedBindings) {
			b.Destination, b.DestinationType = s.To, rmqtopology.BindingToQueue
			pendingBindings = append(pendingBindings, b)
		}
	}
	return pendingBindings, nil
}
