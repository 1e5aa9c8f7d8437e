package rmqchange

import (
	"context"
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/journal"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Change is an update of a topic, a ladder, or a dead-letter or parked queue. Terraform never replaces these within a
// vhost, because it would delete the old queue first. Plan and apply derive the same steps from a change.
type Change struct {
	VHost string
	// Before has the state's objects, and After the plan's.
	Before, After rmqtopology.Objects
	// Have has the arguments of the resource's live queues, by name.
	Have    map[string]map[string]string
	Options journal.Options
	// Unfinished is true if an earlier change was interrupted.
	Unfinished bool
	// KeepsBacklog is true if the queues may have a backlog.
	KeepsBacklog bool
	// Uses lists the other queues that the resource refers to, before or after.
	Uses []string
	// built lists the exchanges that an interrupted change may have created.
	built []string
}

// KeepRoutes makes the change remove no binding or exchange.
func (c *Change) KeepRoutes() { c.Before.Bindings, c.Before.Exchanges = nil, nil }

// resume adds the queues that an earlier change has created or not yet deleted, and rereads them all.
func (c *Change) resume(ctx context.Context, view *rmqadmin.View, j *journal.Journal) error {
	known := slices.Concat(slices.Collect(maps.Keys(c.Have)), QueueNames(c.Before.Queues))
	known = slices.Compact(slices.Sorted(slices.Values(known)))
	family := j.Family(known, journal.NewQueue, journal.Move)
	if !c.Unfinished && len(family) == len(known) {
		return nil
	}
	for _, s := range j.Steps(func(s journal.Step) bool { return s.Kind == journal.NewQueue && slices.Contains(family, s.To) }) {
		c.built = append(c.built, s.Exchanges...)
	}
	live, err := ReadArguments(ctx, view, c.VHost, family)
	if err != nil {
		return err
	}
	for _, name := range family {
		if live[name] != nil {
			continue
		}
		if away, err := rmqadmin.IsMigrating(ctx, view, c.VHost, name); err != nil {
			return err
		} else if away {
			live[name] = map[string]string{} // the migration recreates it
		}
	}
	c.Have = live
	return nil
}

// missing returns the queues to create.
func (c Change) missing() []rmqtopology.Queue {
	return slices.DeleteFunc(slices.Clone(c.After.Queues), func(q rmqtopology.Queue) bool { return c.Have[q.Name] != nil })
}

// differences returns the arguments for which a queue must be recreated.
func (c Change) differences(q rmqtopology.Queue) []topology.Difference {
	return queueDifferences(q, c.Have[q.Name], c.Options.Ignore)
}

// updates returns a step for each queue that must be recreated.
func (c Change) updates() []journal.Step {
	var steps []journal.Step
	for _, q := range c.After.Queues {
		if len(c.differences(q)) > 0 {
			steps = append(steps, journal.QueueStep(q.Name, q, c.Options))
		}
	}
	return steps
}

// moves returns a step for each queue that the resource no longer has. It leaves out the steps that j already has,
// unless delete_non_empty has changed since.
func (c Change) moves(j *journal.Journal) []journal.Step {
	var steps []journal.Step
	names := QueueNames(c.After.Queues)
	for _, name := range slices.Sorted(maps.Keys(c.Have)) {
		pending := j != nil && j.Has(func(s journal.Step) bool {
			return s.Kind == journal.Move && s.From == name && slices.Contains(names, s.To) &&
				s.Options.Discard == c.Options.Discard && s.Options.AllowOverflow == c.Options.AllowOverflow
		})
		if !pending && !slices.Contains(names, name) {
			step := journal.QueueStep(name, c.successor(name), c.Options)
			step.Exchanges = c.OldExchanges()
			steps = append(steps, step)
		}
	}
	return steps
}

// refreshed returns the pending moves with the resource's current settings.
func (c Change) refreshed(pending []journal.Step) []journal.Step {
	var steps []journal.Step
	for _, s := range pending {
		if i := slices.Index(QueueNames(c.After.Queues), s.To); i >= 0 && s.Kind == journal.Move {
			step := journal.QueueStep(s.From, c.After.Queues[i], c.Options)
			step.Exchanges = s.Exchanges
			steps = append(steps, step)
		}
	}
	return steps
}

// successor returns the queue that takes over from an old queue. For a hold queue that is the shortest tier with at
// least the old delay, or else the longest.
func (c Change) successor(name string) rmqtopology.Queue {
	var old rmqtopology.Queue
	if i := slices.Index(QueueNames(c.Before.Queues), name); i >= 0 {
		old = c.Before.Queues[i]
	}
	rank := func(q rmqtopology.Queue) []int64 {
		shard := int64(min(1, max(q.Shard-old.Shard, old.Shard-q.Shard)))
		if q.Delay < old.Delay {
			return []int64{shard, 1, int64(-q.Delay)}
		}
		return []int64{shard, 0, int64(q.Delay)}
	}
	return slices.MinFunc(c.After.Queues, func(a, b rmqtopology.Queue) int { return slices.Compare(rank(a), rank(b)) })
}

// inherited returns the state's bindings, under the names that their queues will have.
func (c Change) inherited() []rmqtopology.Binding {
	bindings := c.Before.Bindings
	for _, q := range c.Before.Queues {
		if !slices.Contains(QueueNames(c.After.Queues), q.Name) {
			bindings = journal.QueueStep(q.Name, c.successor(q.Name), c.Options).Renamed(bindings)
		}
	}
	return bindings
}

// released returns the bindings that the resource no longer has.
func (c Change) released() []rmqtopology.Binding { return Without(c.inherited(), c.After.Bindings) }

// OldExchanges returns the convention's exchanges that the resource no longer needs.
func (c Change) OldExchanges() []string { return c.exchangesOnlyIn(c.Before, c.After) }

// newExchanges returns the convention's exchanges that the state does not have.
func (c Change) newExchanges() []string { return c.exchangesOnlyIn(c.After, c.Before) }

// exchangesOnlyIn returns the unshared exchanges that are in a or were created by an interrupted change, and are not in
// b.
func (c Change) exchangesOnlyIn(a, b rmqtopology.Objects) []string {
	names := slices.DeleteFunc(slices.Clone(c.built), func(name string) bool {
		return slices.Contains(ExchangeNames(b.Exchanges), name)
	})
	for _, e := range a.Exchanges {
		if !e.Shared && !slices.Contains(b.Exchanges, e) {
			names = append(names, e.Name)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// names returns the queues and exchanges whose pending steps the change can unblock.
func (c Change) names() []string {
	names := slices.Concat(c.Uses, NamesOf(c.Before), NamesOf(c.After))
	for name, arguments := range c.Have {
		names = slices.Concat(names, []string{name}, journal.DeadLetterNames(ParseMirror(name, arguments).Arguments))
	}
	return names
}

// NamesOf returns the queues and exchanges that objects consist of or refer to.
func NamesOf(objects rmqtopology.Objects) []string {
	names := ExchangeNames(objects.Exchanges)
	for _, q := range objects.Queues {
		names = slices.Concat(names, []string{q.Name}, journal.DeadLetterNames(q.Settings()))
	}
	for _, b := range objects.Bindings {
		names = append(names, b.Source, b.Destination)
	}
	return names
}

// migrationOf returns the migration that performs a step.
func migrationOf(ctx context.Context, client *rmqadmin.Client, vhost string, s journal.Step) migration.Options {
	o := migration.Options{
		Client: client, VHost: vhost, Queue: s.Queue(), Ignore: s.Options.Ignore, Feeders: s.Options.Feeders,
		Ordered: s.Options.Ordered, Discard: s.Options.Discard, AllowOverflow: s.Options.AllowOverflow,
		AllowDefaultExchangeLoss: s.Options.AllowDefaultExchangeLoss, Progress: LogProgress(ctx, s.From),
	}
	if s.Kind == journal.Move {
		o.From = s.From
	}
	return o
}

// The values of on_argument_change.
const (
	OnChangeReplace = "replace"
	OnChangeMigrate = "migrate"
)
