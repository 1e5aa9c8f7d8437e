package migration

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// A queue that dead-letters at least once keeps a dead letter until its route reaches a queue. No client can read such
// a stuck message, so the queue cannot be emptied until the route works.

// ErrNoRoute refuses a queue whose dead letters are stuck on the route that the new queue has too.
var ErrNoRoute = errors.New("its dead-letter route reaches no queue")

// deadLetterRoute is the route of the old queue's dead letters.
type deadLetterRoute struct {
	routes.Route
	// keepsDeadLetters is true if the queue dead-letters at least once.
	keepsDeadLetters bool
	// isBroken is true if a dead letter may reach no queue, and isChanged if the new queue has another route.
	isBroken, isChanged bool
	// isCycle is true if a hold queue's messages would return to it, which RabbitMQ refuses.
	isCycle bool
}

// needsCatchQueue reports whether only a temporary route can free the stuck messages.
func (r deadLetterRoute) needsCatchQueue() bool { return r.isBroken && r.isChanged }

func (m *run) readRoute(ctx context.Context, view *rmqadmin.View) (r deadLetterRoute, err error) {
	queue := m.oldName()
	routing, settings, err := view.Follow(ctx, m.VHost)
	if err != nil {
		return r, err
	}

	live, _, _ := view.FindQueue(ctx, m.VHost, queue) // Follow has read both lists
	policies, _ := view.Policies(ctx, m.VHost)
	route, hasRoute := routes.RouteOf(settings(queue))
	if !hasRoute || !live.AsSource(policies).AtLeastOnce {
		return r, nil
	}

	newRoute, hasNewRoute := routes.RouteOf(m.Queue.Settings())
	if !hasNewRoute {
		newRoute, _ = routes.RouteOf(routing.Settings(m.Queue, ""))
	}

	targets := routing.DeadLetters(queue, route)
	r = deadLetterRoute{Route: route, keepsDeadLetters: true, isChanged: route != newRoute}
	r.isCycle = m.Queue.Role == topology.RoleHold && slices.Equal(targets.Certain, []string{queue})
	r.isBroken = targets.IsEmpty() || r.isCycle || r.isChanged && r.KeepsKey && len(targets.Certain) == 0
	return r, nil
}

// WrongRoute describes the route on which the old queue's dead letters are stuck, if the migration frees them through
// a temporary route. Otherwise it returns "". It ignores errors, which [Check] reports.
func WrongRoute(ctx context.Context, o Options) string {
	view := o.Client.View()
	if depths, err := view.Depths(ctx, o.VHost, []string{o.oldName()}); err != nil || depths[0].Waiting() == 0 {
		return ""
	}

	route, _ := newRun(o, view).readRoute(ctx, view)
	if o.Discard || !route.needsCatchQueue() {
		return ""
	}
	return route.String()
}

// ChangesRoute reports whether the old queue is known to keep dead letters for another route than the new queue has.
func ChangesRoute(ctx context.Context, o Options) bool {
	route, _ := newRun(o, o.Client.View()).readRoute(ctx, o.Client.View())
	return route.isChanged
}

// checkStuck refuses a queue with stuck dead letters that the migration cannot free. It would pause the consumers until
// its timeout.
func (m *run) checkStuck(ctx context.Context) error {
	if m.Discard {
		return nil
	}
	view := m.Client.View()
	if depths, err := view.Depths(ctx, m.VHost, []string{m.oldName()}); err != nil || depths[0].Waiting() == 0 {
		return nil //nolint:nilerr // other checks report a failed count
	}

	route, err := m.readRoute(ctx, view)
	if err != nil || !route.isBroken {
		return err
	}
	obstacle := m.checkRoute(ctx, route)
	if obstacle == nil || view.DelaysRetries(ctx, m.VHost, m.oldName()) {
		return nil
	}

	backlog, _ := view.Backlog(ctx, m.VHost, []string{m.oldName()}) // this waits for a new count
	if len(backlog) == 0 || backlog[0].Waiting() == 0 {
		return nil
	}
	return refusef("%s, and %w", backlog[0], obstacle)
}

// checkRoute returns why the dead letters of a broken route would stay stuck, and what to do.
func (m *run) checkRoute(ctx context.Context, route deadLetterRoute) error {
	switch {
	case route.isCycle && !route.KeepsKey:
		return fmt.Errorf("it dead-letters to itself, through %s. RabbitMQ never delivers those messages. Route that key "+
			"to another queue, or set delete_non_empty = true to lose the queue's messages", route)
	case route.isChanged:
		if err := m.checkCatch(ctx, route); err != nil {
			return fmt.Errorf("it dead-letters to %s, which reaches no queue. A temporary route is impossible: %w. %s",
				route, err, routeAdvice(route.Route))
		}
		return nil
	case m.RouteIsPlanned, m.Queue.Role != topology.RoleWork: // the step of a hold queue waits for its work queue
		return nil
	default:
		return fmt.Errorf("%w: %s. %s", ErrNoRoute, route, routeAdvice(route.Route))
	}
}

// routeAdvice says how to complete a route by hand.
func routeAdvice(route routes.Route) string {
	const result = ". RabbitMQ moves the messages there within three minutes. Then apply again"
	switch {
	case route.KeepsKey:
		return "Give the queue a policy whose dead-letter-routing-key reaches a queue" + result
	case route.Exchange == "":
		return fmt.Sprintf("Declare a queue named %q", route.Key) + result
	default:
		return fmt.Sprintf("Declare exchange %q if it is missing, and bind a queue to it with the key %q",
			route.Exchange, route.Key) + result
	}
}
