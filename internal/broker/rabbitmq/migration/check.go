package migration

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// ByNameError says that a queue receives messages through the default exchange, which a migration cannot reroute.
type ByNameError struct {
	Queue string
	// Senders says who sends them, and Fix how to stop that.
	Senders, Fix string
}

func (e *ByNameError) Error() string {
	return fmt.Sprintf("queue %q receives messages through the default exchange: %s. "+
		"They would be lost while the queue does not exist. %s", e.Queue, e.Senders, e.Fix)
}

// refusal is a reason not to migrate, as opposed to a failed request.
type refusal struct{ error }

func (r refusal) Unwrap() error { return r.error }

// IsRefusal reports whether a check has refused a migration.
func IsRefusal(err error) bool { return errors.As(err, &refusal{}) }

// busyError refuses a queue that must be idle.
type busyError struct{ error }

// NeedsIdle reports whether a migration was refused or stopped because clients use the queue.
func NeedsIdle(err error) bool {
	_, byName := errors.AsType[*ByNameError](err)
	return byName || errors.As(err, &busyError{})
}

func refusef(format string, args ...any) error { return refusal{fmt.Errorf(format, args...)} }

// reader is what the checks read from: the plan's shared view, or the broker.
type reader interface {
	QueueBindings(ctx context.Context, vhost, queue string) ([]rmqtopology.Binding, error)
	DeadLetteringByName(ctx context.Context, vhost, queue string) ([]rmqadmin.NameSource, error)
	Depths(ctx context.Context, vhost string, queues []string) ([]rmqadmin.Depth, error)
}

// exact reads from the broker. It also counts over AMQP, because a quorum queue's counts are some seconds old.
type exact struct{ *rmqadmin.Client }

func (e exact) Depths(ctx context.Context, vhost string, queues []string) ([]rmqadmin.Depth, error) {
	return e.ExactDepths(ctx, vhost, queues)
}

// Check returns the refusal that [Run] would return for a recreate. A redirect is checked only here, before its
// successor is created. live is the old queue.
func Check(ctx context.Context, o Options, live rmqadmin.LiveQueue) error {
	m := newRun(o, o.Client.View())
	if err := m.connect(ctx); err != nil {
		return err
	}
	if o.From == "" {
		m.keepIgnored(argumentsOf(live))
	}
	begun, err := rmqadmin.IsMigrating(ctx, o.Client.View(), o.VHost, o.old())
	if err != nil {
		return err
	}
	check := m.checkStart
	if begun {
		check = m.check
	}
	if check(ctx, live) == nil {
		return nil
	}
	m.reader = exact{o.Client} // the view may be stale
	return check(ctx, live)
}

// CheckPermissions returns an error unless the user may declare the migration's objects and move the queue's bindings.
func CheckPermissions(ctx context.Context, o Options) error {
	return newRun(o, exact{o.Client}).checkPermissions(ctx)
}

func (m *run) checkPermissions(ctx context.Context) error {
	if m.ReadOnly {
		return nil
	}
	for _, name := range []string{m.names.Switch, m.names.Branch} {
		if err := m.Client.CheckPermissions(ctx, m.VHost, name); err != nil {
			return fmt.Errorf("the migration needs the configure, write and read permissions on %q and %q: %w",
				m.names.Switch, m.names.Branch, err)
		}
	}
	bindings, err := m.reader.QueueBindings(ctx, m.VHost, m.old())
	if err != nil {
		return err
	}
	for _, b := range bindings {
		b.Destination = m.Queue.Name
		if err := m.Client.CheckBind(ctx, m.VHost, m.old(), b); err != nil {
			return err
		}
	}
	return nil
}

// checkStart is check for a run that is not resuming an interrupted run.
func (m *run) checkStart(ctx context.Context, live rmqadmin.LiveQueue) error {
	if err := m.checkPermissions(ctx); err != nil {
		return err
	}
	if err := m.check(ctx, live); err != nil {
		return err
	}
	if err := m.checkFull(ctx); err != nil {
		return err
	}
	return m.checkBound(ctx)
}

// check returns a [refusal] if the migration could lose, reorder or misroute messages.
func (m *run) check(ctx context.Context, live rmqadmin.LiveQueue) error {
	if live.Exclusive {
		return refusef("queue %q is exclusive: it is deleted when its connection closes", live.Name)
	}
	if m.Discard {
		return nil
	}
	if err := m.checkLength(ctx, live); err != nil {
		return err
	}
	if err := m.checkBytes(ctx); err != nil {
		return err
	}
	if err := m.checkIdle(ctx, live); err != nil {
		return err
	}
	return m.checkSources(ctx)
}

// checkIdle refuses a queue that is in use, if it can be migrated safely only while no messages flow.
func (m *run) checkIdle(ctx context.Context, live rmqadmin.LiveQueue) error {
	why, fix, err := m.needsIdle(ctx, live)
	if why == "" || err != nil {
		return err
	}
	use, err := m.inUse(ctx, m.old(), true)
	if use == "" && err == nil {
		use, err = m.feederInUse(ctx)
	}
	if use == "" || err != nil {
		return err
	}
	return refusal{busyError{fmt.Errorf("%s, and %s. Stop its publishers and consumers and drain it%s", use, why, fix)}}
}

// needsIdle returns why a queue must be idle, or "". fix is an alternative to append to the advice to drain the queue.
func (m *run) needsIdle(ctx context.Context, live rmqadmin.LiveQueue) (why, fix string, err error) {
	single := rmqtopology.ArgSingleActiveConsumer
	switch {
	case m.Ordered, live.Arguments[single] == true, m.Queue.Arguments[single] == true:
		return "a migration would break its message order", "", nil
	// An old hold queue drains itself.
	case m.broker == nil && !m.ReadOnly && (m.From == "" || m.Queue.Role != topology.RoleHold):
		return "moving messages needs AMQP", ", or set the provider's rabbitmq.amqp_endpoints", nil
	}
	bindings, err := m.reader.QueueBindings(ctx, m.VHost, m.old())
	if err != nil {
		return "", "", err
	}
	for _, b := range bindings {
		source, err := m.Client.View().Exchange(ctx, m.VHost, b.Source)
		switch {
		case errors.Is(err, rmqadmin.ErrNotFound):
		case err != nil:
			return "", "", err
		case !slices.Contains([]string{"direct", fanout, "topic", "headers"}, source.Type):
			return fmt.Sprintf("it cannot be rebound to exchange %q of type %q without changing its routing",
				b.Source, source.Type), "", nil
		}
	}
	if m.From != "" {
		return "", "", nil
	}
	why, err = m.expectedTempHazard(ctx)
	return why, ", or have the policy's owner raise that limit or start its pattern with ^(?!.*-migrating$)", err
}

// checkSources refuses to recreate a queue while other queues can dead-letter to it by name. A redirect needs no such
// check, because its caller keeps the old queue for them.
func (m *run) checkSources(ctx context.Context) error {
	if m.AllowDefaultExchangeLoss || m.From != "" {
		return nil
	}
	sources, err := m.reader.DeadLetteringByName(ctx, m.VHost, m.Queue.Name)
	if err != nil {
		return err
	}
	work := m.Queue.Role == topology.RoleWork
	for _, source := range slices.Concat(sources, m.PlannedSources) {
		use, err := m.inUse(ctx, source.Queue, !source.AtLeastOnce && (work || source.Expires))
		if use == "" && err == nil && work && !source.AtLeastOnce { // the queue's consumers can fill the source
			use, err = m.inUse(ctx, m.Queue.Name, false)
		}
		if err != nil {
			return err
		}
		if use != "" {
			return refusal{&ByNameError{
				Queue: m.Queue.Name, Senders: fmt.Sprintf("queue %q dead-letters to it, and %s", source.Queue, use),
				Fix: "Stop the consumers and let the hold queues drain, or dead-letter through an exchange",
			}}
		}
	}
	return nil
}

// checkBound refuses a queue that is in use and has no binding, because its publishers must be using its name. RabbitMQ
// does not report whether a bound queue has such publishers too.
func (m *run) checkBound(ctx context.Context) error {
	work := m.Queue.Role == topology.RoleWork
	if !m.guardsByName() {
		return nil
	}
	bindings, err := m.reader.QueueBindings(ctx, m.VHost, m.old())
	if err != nil || slices.ContainsFunc(bindings, func(b rmqtopology.Binding) bool { return !b.LeadsHome() }) {
		return err
	}
	var use string
	fix := "Stop those consumers, which publish to it"
	if work {
		use, err = m.inUse(ctx, m.old(), true)
		fix = "Bind the queue and publish to that exchange, or stop its publishers and consumers and drain it"
	} else {
		use, err = m.feederInUse(ctx)
	}
	if use == "" || err != nil {
		return err
	}
	return refusal{&ByNameError{Queue: m.old(), Senders: "it has no bindings for publishers, and " + use, Fix: fix}}
}

// feederInUse describes the consumers that may publish to the queue. For a hold queue, they are the consumers of the
// queues that it dead-letters to.
func (m *run) feederInUse(ctx context.Context) (string, error) {
	feeders := m.Feeders
	if m.Queue.Role == topology.RoleHold {
		routing, settings, err := m.Client.View().Follow(ctx, m.VHost)
		if err != nil {
			return "", err
		}
		if route, routed := routes.RouteOf(settings(m.old())); routed {
			reached := routing.DeadLetters(m.old(), route)
			feeders = slices.Concat(reached.Certain, reached.Possible)
		}
	}
	for _, queue := range feeders {
		if use, err := m.inUse(ctx, queue, false); use != "" || err != nil {
			return use, err
		}
	}
	return "", nil
}

func (m *run) inUse(ctx context.Context, queue string, orMessages bool) (string, error) {
	return InUse(ctx, m.Client, m.VHost, queue, orMessages)
}

// InUse describes a queue's consumers or, if orMessages is set, its messages. It returns "" if there are none. A queue
// with neither has no active publisher.
func InUse(ctx context.Context, client *rmqadmin.Client, vhost, queue string, orMessages bool) (string, error) {
	consumers, err := client.ConsumerCount(ctx, vhost, queue)
	if consumers > 0 {
		return fmt.Sprintf("queue %q has consumers", queue), nil
	}
	if err != nil || !orMessages {
		return "", err
	}
	held, err := client.View().Held(ctx, vhost, []string{queue})
	if len(held) > 0 && held[0].Known {
		return held[0].String(), nil
	}
	return "", err
}
