package migration

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqtransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// A catch queue completes a wrong dead-letter route while the old queue is emptied. Its messages then take the new
// queue's route. Queues with the same wrong route share a catch queue, and each run takes only its own messages.

const (
	// stuckAfter is how long dead letters may wait on a sound route. It covers the interval at which a quorum queue
	// refreshes its counts.
	stuckAfter = 6 * time.Second
	// releaseInterval is the time between two attempts to free stuck dead letters.
	releaseInterval = 15 * time.Second
)

// catchRoute returns the catch queue of a route, and the binding that it needs unless the exchange is the default one.
func (m *run) catchRoute(route deadLetterRoute) (rmqtopology.Queue, rmqtopology.Binding) {
	if route.KeepsKey {
		route.Key = rmqtopology.Queue{Name: m.oldName()}.ReleaseName()
	}

	queue := rmqtopology.CatchQueue(route.Exchange, route.Key)
	b := binding(route.Exchange, queue.Name)
	b.RoutingKey = route.Key
	return queue, b
}

// checkCatch returns why a route cannot get a catch queue.
func (m *run) checkCatch(ctx context.Context, route deadLetterRoute) error {
	queue, b := m.catchRoute(route)
	if queue.Name == "" || strings.HasPrefix(queue.Name, "amq.") {
		return fmt.Errorf("no queue can be named %q", queue.Name)
	}

	exchange, err := m.Client.View().Exchange(ctx, m.VHost, route.Exchange)
	isMissing := err != nil && route.Exchange != ""
	if err == nil && !slices.Contains([]string{"direct", "topic", fanout}, exchange.Type) {
		return fmt.Errorf("an exchange of type %q does not route by key", exchange.Type)
	}
	if m.ReadOnly {
		return nil
	}

	if mayWrite, _ := m.Client.MayWritePolicies(ctx); route.KeepsKey && !mayWrite {
		return errors.New(`it needs the user tag "policymaker"`)
	}

	names := []string{queue.Name}
	if isMissing {
		names = append(names, route.Exchange)
	}
	for _, name := range names {
		if err := m.Client.CheckPermissions(ctx, m.VHost, name); err != nil {
			return fmt.Errorf("it needs the configure, write and read permissions on %q: %w", name, err)
		}
	}
	return m.Client.CheckBind(ctx, m.VHost, m.oldName(), b)
}

// releaseStuck frees the old queue's stuck dead letters, if depth shows any.
func (d *drain) releaseStuck(ctx context.Context, depth rmqadmin.Depth) error {
	if depth.Waiting() == 0 {
		d.nextReleaseAt = time.Time{}
		return nil
	}
	if time.Now().Before(d.nextReleaseAt) {
		return nil
	}

	view := d.Client.FreshView()
	route, err := d.readRoute(ctx, view)
	if err != nil {
		return err
	}

	isFirstSight := d.nextReleaseAt.IsZero()
	d.nextReleaseAt = time.Now().Add(releaseInterval)
	switch {
	case route.needsCatchQueue():
		if err := d.checkRoute(ctx, route); err != nil {
			return fmt.Errorf("%s, and %w", depth, err)
		}
		if err := d.declareCatchQueue(ctx, route); err != nil {
			return err
		}
	case !route.keepsDeadLetters, view.DelaysRetries(ctx, d.VHost, d.queue):
		return nil
	case isFirstSight:
		d.nextReleaseAt = time.Now().Add(stuckAfter)
		return nil
	}

	d.reportWaiting(depth)
	return d.retryDeadLetters(ctx, view, route.needsCatchQueue() && route.KeepsKey)
}

func (m *run) declareCatchQueue(ctx context.Context, route deadLetterRoute) error {
	queue, b := m.catchRoute(route)
	defer m.LockCatchQueue(queue.Name)()

	m.catchQueue = queue.Name
	if err := m.Client.CreateQueue(ctx, m.VHost, queue); err != nil || route.Exchange == "" {
		return err
	}

	if err := m.Client.Bind(ctx, m.VHost, b); !rmqadmin.IsMissingExchange(err) {
		return err
	}

	// The exchange is auto-delete, so that it goes with the catch queue.
	exchange := rmqadmin.LiveExchange{Name: route.Exchange, Type: "direct", Durable: true, AutoDelete: true}
	if err := m.Client.CreateExchange(ctx, m.VHost, exchange); err != nil {
		return err
	}
	return m.Client.Bind(ctx, m.VHost, b)
}

// retryDeadLetters makes the old queue route its dead letters now. If the user may not write policies, the queue does
// that within three minutes. A policy that sets the routing key stays until the queue is empty.
func (m *run) retryDeadLetters(ctx context.Context, view *rmqadmin.View, setsKey bool) error {
	if mayWrite, _ := m.Client.MayWritePolicies(ctx); !mayWrite {
		return nil
	}

	live, _, _ := view.FindQueue(ctx, m.VHost, m.oldName()) // readRoute has read both lists
	policies, _ := view.Policies(ctx, m.VHost)
	policy := m.oldQueue(argumentsOf(live)).ReleasePolicy(policies, live.Policy, setsKey)
	if err := m.Client.PutPolicy(ctx, m.VHost, policy); err != nil || setsKey || live.Policy == policy.Name {
		return err
	}
	return m.Client.DeletePolicy(ctx, m.VHost, policy.Name)
}

// deleteReleasePolicy deletes the policy of [run.retryDeadLetters] or [drain.routeToSpill], if this or an interrupted
// run has left it.
func (m *run) deleteReleasePolicy(ctx context.Context) error {
	name := rmqtopology.Queue{Name: m.oldName()}.ReleaseName()
	policies, err := m.Client.View().Policies(ctx, m.VHost)
	if !slices.ContainsFunc(policies, func(p rmqtopology.Policy) bool { return p.Name == name }) {
		return err
	}
	return m.Client.DeletePolicy(ctx, m.VHost, name)
}

// emptyCatchQueues sends the old queue's caught dead letters along the route of the queue that now has its messages. It
// reads every catch queue, because another run may have declared the one that caught them.
func (m *run) emptyCatchQueues(ctx context.Context, successor string) error {
	queues, err := m.Client.View().Queues(ctx, m.VHost)
	if err != nil || m.broker == nil {
		return err
	}

	m.report.CatchQueues = nil
	for _, q := range queues {
		if !rmqtopology.IsCatchQueue(q.Arguments) {
			continue
		}
		if errors.Is(m.Client.CheckPermissions(ctx, m.VHost, q.Name), rmqadmin.ErrUnauthorized) {
			continue // it is another team's
		}
		if err := m.emptyCatchQueue(ctx, q.Name, successor); err != nil {
			return fmt.Errorf("moving dead letters out of queue %q: %w", q.Name, err)
		}
	}
	return nil
}

func (m *run) emptyCatchQueue(ctx context.Context, name, successor string) error {
	defer m.LockCatchQueue(name)()
	routing, settings, err := m.Client.FreshView().Follow(ctx, m.VHost)
	if err != nil || settings(name) == nil {
		return err
	}

	route, hasRoute := routes.RouteOf(settings(successor))
	targets := routing.DeadLetters(successor, route).Certain
	if hasRoute && slices.Contains(targets, name) {
		// After a rollback the queue still has the wrong route, and the next run takes the messages.
		m.report.CatchQueues = append(m.report.CatchQueues, name)
		return nil
	}
	if !hasRoute || len(targets) == 0 {
		route = routes.Route{Key: successor}
	}

	report, err := rmqtransfer.Move(ctx, m.catchOptions(name, route))
	m.report.Released += report.Moved
	m.report.Unconfirmed += report.Doubtful
	if err == nil && len(report.Failures) > 0 {
		err = report.Failures[0].Err
	}
	if isOwn := name == m.catchQueue || report.Moved > 0 || m.report.Resumed; err != nil || !isOwn {
		return err
	}

	_, err = m.Client.SafeDelete(ctx, rmqadmin.SafeDelete{VHost: m.VHost, Queues: []string{name}})
	if errors.As(err, new(*rmqadmin.NotEmptyError)) {
		m.report.CatchQueues = append(m.report.CatchQueues, name)
		return nil
	}
	return err
}

// catchOptions returns the options that move the old queue's dead letters from a catch queue along a route.
func (m *run) catchOptions(catchQueue string, route routes.Route) rmqtransfer.Options {
	o := rmqtransfer.Options{Dial: m.broker.Dial, Source: catchQueue, Exchange: route.Exchange}
	o.Filter = func(d *amqp091.Delivery) bool { return lastDeath(d).Queue == m.oldName() }

	o.Route = func(d *amqp091.Delivery) string {
		if keys := lastDeath(d).RoutingKeys; route.KeepsKey && len(keys) > 0 {
			return keys[0]
		}
		return route.Key
	}

	o.Edit = func(original *amqp091.Delivery, publishing *amqp091.Publishing) {
		publishing.Headers = movedHeaders(original)
		delete(publishing.Headers, topology.HeaderCC) // it would route the copy to other queues too
	}
	return o
}

func lastDeath(d *amqp091.Delivery) rmqtopology.Death {
	if deaths := rmqtopology.Deaths(amqp.PlainHeaders(d.Headers)); len(deaths) > 0 {
		return deaths[0]
	}
	return rmqtopology.Death{}
}
