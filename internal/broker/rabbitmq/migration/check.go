package migration

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// ByNameError says that a queue receives messages through the default exchange, which a migration cannot reroute.
type ByNameError struct {
	Queue string
	// Senders describes the source of the messages, and Fix says how to stop them.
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
	return byName || errors.As(err, &busyError{}) || errors.As(err, new(*rmqplan.UsedNameError))
}

func refusef(format string, args ...any) error { return refusal{fmt.Errorf(format, args...)} }

// reader is the data source of the checks: the cached view that a Terraform plan shares, or the broker.
type reader interface {
	QueueBindings(ctx context.Context, vhost, queue string) ([]rmqtopology.Binding, error)
	DeadLetteringByName(ctx context.Context, vhost, queue string) ([]rmqadmin.NameSource, error)
	Depths(ctx context.Context, vhost string, queues []string) ([]rmqadmin.Depth, error)
}

// liveReader reads from the broker. It also counts over AMQP, because a quorum queue's counts are some seconds old.
type liveReader struct{ *rmqadmin.Client }

func (e liveReader) Depths(ctx context.Context, vhost string, queues []string) ([]rmqadmin.Depth, error) {
	return e.ExactDepths(ctx, vhost, queues)
}

// Check returns the refusal that [Run] would return for new arguments. A rename (Options.From) is checked only here,
// before the new queue is created. The parameter live describes the old queue.
func Check(ctx context.Context, o Options, live rmqadmin.LiveQueue) error {
	m := newRun(o, o.Client.View())
	if err := m.connect(ctx); err != nil {
		return err
	}
	if o.From == "" {
		m.keepIgnored(argumentsOf(live))
	}
	hasBegun, err := rmqadmin.IsMigrating(ctx, o.Client.View(), o.VHost, o.oldName())
	if err != nil {
		return err
	}
	check := m.checkStart
	if hasBegun {
		check = m.check
	}
	if check(ctx, live) == nil {
		return nil
	}
	// Repeat a failed check against the broker, because the cached view may be stale.
	m.reader = liveReader{o.Client}
	return withAutoDeleteAdvice(check(ctx, live), live)
}

// withAutoDeleteAdvice completes a refusal that advises to stop a queue's consumers.
func withAutoDeleteAdvice(err error, live rmqadmin.LiveQueue) error {
	if !live.AutoDelete || !NeedsIdle(err) {
		return err
	}
	return fmt.Errorf("%w. Queue %q is auto-delete, so let it drain before its last consumer stops", err, live.Name)
}

// CheckPermissions returns an error unless the user may declare the migration's objects and move the queue's bindings.
func CheckPermissions(ctx context.Context, o Options) error {
	return newRun(o, liveReader{o.Client}).checkPermissions(ctx)
}

func (m *run) checkPermissions(ctx context.Context) error {
	if m.ReadOnly {
		return nil
	}
	names := []string{m.names.Switch, m.names.Branch}
	if m.needsSpill() {
		names = append(names, m.names.Spill)
	}
	for _, name := range names {
		if err := m.Client.CheckPermissions(ctx, m.VHost, name); err != nil {
			return fmt.Errorf("the migration needs the configure, write and read permissions on %s: %w",
				topology.QuotedList(names), err)
		}
	}
	bindings, err := m.reader.QueueBindings(ctx, m.VHost, m.oldName())
	if err != nil {
		return err
	}
	for _, b := range bindings {
		b.Destination = m.Queue.Name
		if err := m.Client.CheckBind(ctx, m.VHost, m.oldName(), b); err != nil {
			return err
		}
	}
	return nil
}

// checkStart runs all checks for a new migration. A resumed migration repeats only those in [run.check].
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
	if err := m.checkBound(ctx); err != nil {
		return err
	}
	if err := m.checkUnusedName(ctx); err != nil {
		return err
	}
	if err := m.checkStuck(ctx); err != nil {
		return err
	}
	if err := m.checkDisk(ctx); err != nil {
		return err
	}
	return m.checkConnections(ctx)
}

// check returns a [refusal] if the migration could lose, reorder or misroute messages.
func (m *run) check(ctx context.Context, live rmqadmin.LiveQueue) error {
	if live.Exclusive {
		return refusef("queue %q is exclusive: it is deleted when its connection closes, and no other client can read "+
			"it. Let the client that declared it take its messages, stop that client, and apply again", live.Name)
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
	if err := m.checkIdle(ctx); err != nil {
		return err
	}
	if err := m.checkReadable(ctx, live); err != nil {
		return err
	}
	return m.checkSources(ctx)
}

// checkIdle refuses a queue that is in use, if it can be migrated safely only while no messages flow.
func (m *run) checkIdle(ctx context.Context) error {
	reason, fix, err := m.idleRequirement(ctx)
	if reason == "" || err != nil {
		return err
	}
	if broker, err := m.Client.Ping(ctx); err == nil && broker.StatisticsDisabled && m.broker == nil && !m.ReadOnly {
		return refusef("queue %q may be in use, and %s. This broker keeps no statistics, so only AMQP shows its "+
			"consumers: set the provider's rabbitmq.amqp_endpoints", m.oldName(), reason)
	}
	usage, err := m.describeUsage(ctx, m.oldName(), true)
	if usage == "" && err == nil {
		usage, err = m.describeFeederUsage(ctx)
	}
	if usage == "" || err != nil {
		return err
	}
	return refusal{busyError{fmt.Errorf("%s, and %s. Stop its publishers and consumers and drain it%s",
		usage, reason, fix)}}
}

// checkReadable refuses a queue that would deliver no message to the migration.
func (m *run) checkReadable(ctx context.Context, live rmqadmin.LiveQueue) error {
	if live.Type == rmqtopology.Stream && m.broker == nil && !m.ReadOnly {
		return refusef("queue %q is a stream, and %w", live.Name, ErrNoAMQP)
	}
	if live.Arguments[rmqtopology.ArgSingleActiveConsumer] != true {
		return nil
	}

	usage, err := m.describeUsage(ctx, live.Name, false)
	if usage == "" || err != nil {
		return err
	}
	return refusal{busyError{fmt.Errorf("%s, and only its single active consumer can read it. Stop its consumers", usage)}}
}

// idleRequirement returns why a queue must be idle, or "". The result fix describes an alternative to draining the
// queue, for the end of the error message.
func (m *run) idleRequirement(ctx context.Context) (reason, fix string, err error) {
	singleActiveArg := rmqtopology.ArgSingleActiveConsumer
	switch {
	case m.Ordered, m.Queue.Arguments[singleActiveArg] == true:
		return "a migration would break its message order", "", nil
	// Without AMQP no message can be moved. A renamed hold queue is exempt, because its messages leave by expiring.
	case m.broker == nil && !m.ReadOnly && (m.From == "" || m.Queue.Role != topology.RoleHold):
		return "moving messages needs AMQP", ", or set the provider's rabbitmq.amqp_endpoints", nil
	}
	bindings, err := m.reader.QueueBindings(ctx, m.VHost, m.oldName())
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
	reason, err = m.expectedTempQueueRisk(ctx)
	return reason, ", or have the policy's owner raise that limit or start its pattern with ^(?!.*-migrating$)", err
}

// checkSources refuses to recreate a queue while other queues can dead-letter to it by name. A rename needs no such
// check, because its caller keeps the old queue for them.
func (m *run) checkSources(ctx context.Context) error {
	if m.AllowDefaultExchangeLoss || m.From != "" {
		return nil
	}
	sources, err := m.reader.DeadLetteringByName(ctx, m.VHost, m.Queue.Name)
	if err != nil {
		return err
	}
	isWorkQueue := m.Queue.Role == topology.RoleWork
	for _, source := range slices.Concat(sources, m.PlannedSources) {
		usage, err := m.describeUsage(ctx, source.Queue, !source.AtLeastOnce && (isWorkQueue || source.Expires))
		// The source is idle now. Also check the work queue for consumers, which can publish retries to the source.
		if usage == "" && err == nil && isWorkQueue && !source.AtLeastOnce {
			usage, err = m.describeUsage(ctx, m.Queue.Name, false)
		}
		if err != nil {
			return err
		}
		if usage != "" {
			return refusal{&ByNameError{
				Queue: m.Queue.Name, Senders: fmt.Sprintf("queue %q dead-letters to it, and %s", source.Queue, usage),
				Fix: "Stop the consumers and let the hold queues drain, or dead-letter through an exchange",
			}}
		}
	}
	return nil
}

// checkBound refuses a queue that is in use and has no binding, because its publishers must be using its name. RabbitMQ
// does not report whether a bound queue has such publishers too.
func (m *run) checkBound(ctx context.Context) error {
	isWorkQueue := m.Queue.Role == topology.RoleWork
	if !m.guardsByName() || m.WasBound {
		return nil
	}
	bindings, err := m.reader.QueueBindings(ctx, m.VHost, m.oldName())
	if err != nil || slices.ContainsFunc(bindings, func(b rmqtopology.Binding) bool { return !b.ReturnsToWorkQueue() }) {
		return err
	}
	var usage string
	fix := "Stop those consumers, which publish to it"
	if isWorkQueue {
		usage, err = m.describeUsage(ctx, m.oldName(), true)
		fix = "Bind the queue and publish to that exchange, or stop its publishers and consumers and drain it"
	} else {
		usage, err = m.describeFeederUsage(ctx)
	}
	if usage == "" || err != nil {
		return err
	}
	return refusal{&ByNameError{Queue: m.oldName(), Senders: "it has no bindings for publishers, and " + usage, Fix: fix}}
}

// feeders returns the queues whose consumers may publish to the migrated queue. The feeders of a hold queue, in which
// retries wait, are the queues that it dead-letters to.
func (m *run) feeders(ctx context.Context) ([]string, error) {
	if m.Queue.Role != topology.RoleHold {
		return m.Feeders, nil
	}

	routing, settings, err := m.Client.View().Follow(ctx, m.VHost)
	if err != nil {
		return nil, err
	}
	route, hasRoute := routes.RouteOf(settings(m.oldName()))
	if !hasRoute {
		return m.Feeders, nil
	}

	targets := routing.DeadLetters(m.oldName(), route)
	return slices.Concat(targets.Certain, targets.Possible), nil
}

// describeFeederUsage describes a feeder that has consumers, or returns "".
func (m *run) describeFeederUsage(ctx context.Context) (string, error) {
	feeders, err := m.feeders(ctx)
	if err != nil {
		return "", err
	}
	for _, queue := range feeders {
		if usage, err := m.describeUsage(ctx, queue, false); usage != "" || err != nil {
			return usage, err
		}
	}
	return "", nil
}

func (m *run) describeUsage(ctx context.Context, queue string, includeMessages bool) (string, error) {
	return DescribeUsage(ctx, m.Client, m.VHost, queue, includeMessages)
}

// DescribeUsage describes a queue's consumers or, if includeMessages is set, its messages. It returns "" if there are
// none. A queue with neither has no active publisher.
func DescribeUsage(
	ctx context.Context, client *rmqadmin.Client, vhost, queue string, includeMessages bool,
) (string, error) {
	consumers, err := client.ConsumerCount(ctx, vhost, queue)
	if consumers > 0 {
		return fmt.Sprintf("queue %q has consumers", queue), nil
	}
	if err != nil || !includeMessages {
		return "", err
	}
	depths, err := client.View().NonEmptyQueues(ctx, vhost, []string{queue})
	if len(depths) > 0 && depths[0].Known {
		return depths[0].String(), nil
	}
	return "", err
}
