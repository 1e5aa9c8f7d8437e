package migration

import (
	"context"
	"errors"
	"fmt"
	"slices"

	rabbitmqadmin "github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/admin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
)

// ByNameError says that queues dead-letter to a queue by its name, through the default exchange, and keep no message that
// comes while there is no such queue. Without By it is a work queue that applications can reach in no other way.
type ByNameError struct {
	Queue string
	By    []string
}

func (e *ByNameError) Error() string {
	if len(e.By) == 0 {
		return fmt.Sprintf("queue %q has no bindings for publishers, so they use the default exchange. "+
			"Messages sent that way are lost while the queue is recreated (about a second). Bind the queue and publish to that exchange, "+
			"or stop the publishers and accept the risk", e.Queue)
	}
	return fmt.Sprintf("queue %q receives dead letters through the default exchange from %q. "+
		"They are lost while the queue is recreated (about a second). Dead-letter to an exchange that the queue is bound to, "+
		"or drain those queues and accept the risk", e.Queue, e.By)
}

// refusal is a reason not to change a queue, in contrast to a broker that cannot be asked.
type refusal struct{ error }

func (r refusal) Unwrap() error { return r.error }

func refusef(format string, args ...any) error { return refusal{fmt.Errorf(format, args...)} }

// reader is where checks read: a run asks the broker anew, and a plan the view that it shares with all other resources.
type reader interface {
	QueueBindings(ctx context.Context, vhost, queue string) ([]rmqtopology.Binding, error)
	DeadLetteringByName(ctx context.Context, vhost, queue string) ([]string, error)
	Depths(ctx context.Context, vhost string, queues []string) ([]rabbitmqadmin.Depth, error)
}

// exact is the reader of a run. It counts over AMQP too, because the counts of a quorum queue are some seconds old.
type exact struct{ *rabbitmqadmin.Client }

func (e exact) Depths(ctx context.Context, vhost string, queues []string) ([]rabbitmqadmin.Depth, error) {
	return e.ExactDepths(ctx, vhost, queues)
}

// Check refuses what [Run] would refuse before it changes anything, as far as that can be told by reading. live is the
// queue as it is. What passes is read in the client's view alone.
func Check(ctx context.Context, o Options, live rabbitmqadmin.LiveQueue) error {
	m := &run{Options: o, names: o.Queue.Migrating(), reader: o.Client.View()}
	if _, err := Broker(o.Client, o.VHost); err != nil {
		return err
	}
	m.keepIgnored(argumentsOf(live))
	check := m.checkBeginning
	if begun, err := rabbitmqadmin.IsMigrating(ctx, o.Client.View(), o.VHost, o.Queue.Name); err != nil {
		return err
	} else if begun {
		check = m.check
	}
	if check(ctx, live) == nil {
		return nil
	}
	m.reader = exact{o.Client} // a queue that was drained a moment ago is not refused for what the view has of it
	return check(ctx, live)
}

// checkBeginning is check for a run that goes on with no other.
func (m *run) checkBeginning(ctx context.Context, live rabbitmqadmin.LiveQueue) error {
	if err := m.check(ctx, live); err != nil {
		return err
	}
	if err := m.checkFull(ctx); err != nil {
		return err
	}
	return m.checkBound(ctx)
}

// checkBound refuses a work queue whose publishers have to use the default exchange. Of one with bindings no broker tells
// whether some do.
func (m *run) checkBound(ctx context.Context) error {
	if m.AllowDefaultExchangeLoss || m.Queue.Role != topology.RoleWork {
		return nil
	}
	bindings, err := m.reader.QueueBindings(ctx, m.VHost, m.Queue.Name)
	if err == nil && !slices.ContainsFunc(bindings, func(b rmqtopology.Binding) bool { return !b.LeadsHome() }) {
		err = refusal{&ByNameError{Queue: m.Queue.Name}}
	}
	return err
}

// check refuses, by a [refusal], what would lose messages, in every run that is to replace the queue: what is wanted may
// be something else than when an interrupted run began.
func (m *run) check(ctx context.Context, live rabbitmqadmin.LiveQueue) error {
	if err := m.names.Validate(m.Queue.Name); err != nil {
		return refusal{err}
	}
	for _, args := range []topology.Arguments{live.Arguments, m.Queue.Arguments} {
		if args[rmqtopology.ArgSingleActiveConsumer] == true {
			return refusef("queue %q uses a single active consumer, and a migration would break the message order: replace it while it is empty", m.Queue.Name)
		}
	}
	if live.Exclusive {
		return refusef("queue %q is exclusive: it is deleted when its connection closes", m.Queue.Name)
	}
	if err := m.checkLength(ctx, live); err != nil {
		return err
	}
	if err := m.checkBytes(ctx); err != nil {
		return err
	}
	if err := m.checkSources(ctx); err != nil {
		return err
	}
	if err := m.checkPolicies(ctx); err != nil {
		return err
	}
	if m.AllowDefaultExchangeLoss {
		return nil
	}
	by, err := m.reader.DeadLetteringByName(ctx, m.VHost, m.Queue.Name)
	if err == nil && len(by) > 0 {
		err = refusal{&ByNameError{Queue: m.Queue.Name, By: by}}
	}
	return err
}

// checkSources refuses exchanges that do more than route to each binding by itself: what they do for others would
// change, or what they have sent before would come again.
func (m *run) checkSources(ctx context.Context) error {
	bindings, err := m.reader.QueueBindings(ctx, m.VHost, m.Queue.Name)
	if err != nil {
		return err
	}
	for _, b := range bindings {
		source, err := m.Client.View().Exchange(ctx, m.VHost, b.Source)
		if errors.Is(err, rabbitmqadmin.ErrNotFound) {
			continue
		}
		if err != nil {
			return err
		}
		if !slices.Contains([]string{"direct", fanout, "topic", "headers"}, source.Type) {
			return refusef("queue %q is bound to exchange %q of type %q, and cannot be rebound without changing its routing: "+
				"replace the queue while it is empty",
				m.Queue.Name, b.Source, source.Type)
		}
	}
	return nil
}

// checkPolicies refuses policies by which the migrating queue would lose messages.
func (m *run) checkPolicies(ctx context.Context) error {
	policies, err := m.Client.View().Policies(ctx, m.VHost)
	if err != nil {
		return err
	}
	temp := m.names.Queue
	for _, e := range temp.Hazards(policies) {
		return refusef("the migration keeps messages in queue %q, but %s: exclude that name from the policy, "+
			"for example with a $ at the end of its pattern", temp.Name, e)
	}
	return nil
}

// checkName refuses a migrating queue that somebody else has made, empty or not: without the switch it is none of a migration.
func (m *run) checkName(ctx context.Context) error {
	temp, err := m.find(ctx, m.names.Queue.Name)
	if err == nil && temp != nil {
		err = fmt.Errorf("queue %q already exists, and the migration needs that name: delete the queue", m.names.Queue.Name)
	}
	return err
}

// probe finds out whether the broker takes the new arguments, by a queue that nothing leads to.
func (m *run) probe(ctx context.Context) error {
	q := m.Queue
	q.Name = m.names.Queue.Name
	err := m.Client.CreateQueue(ctx, m.VHost, q)
	if err == nil {
		return m.Client.DeleteQueue(ctx, m.VHost, q.Name)
	}
	if refusesArguments(err) {
		err = fmt.Errorf("nothing was changed, because the broker refuses the new arguments: %w", err)
		return errors.Join(err, m.restore(ctx))
	}
	return err
}
