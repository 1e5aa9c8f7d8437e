package rmqprovider

import (
	"context"
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/journal"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// change is an update of a topic, a ladder, or a dead-letter or parked queue. Terraform never replaces these within a
// vhost, because it would delete the old queue first. Plan and apply derive the same steps from a change.
type change struct {
	vhost string
	// before has the state's objects, and after the plan's.
	before, after rmqtopology.Objects
	// have has the arguments of the resource's live queues, by name.
	have    map[string]map[string]string
	options journal.Options
	// unfinished is true if an earlier change was interrupted.
	unfinished bool
	// keepsBacklog is true if the queues may have a backlog.
	keepsBacklog bool
	// uses lists the other queues that the resource refers to, before or after.
	uses []string
	// built lists the exchanges that an interrupted change may have created.
	built []string
}

// newChange returns a change with the settings that all queue resources share.
func newChange(ctx context.Context, part *partModel, plan, state *changeModel, keepsBacklog bool) change {
	lose := part.DeleteNonEmpty.ValueBool()
	return change{
		vhost: part.VHost.ValueString(), unfinished: state.Migrating.ValueBool(), keepsBacklog: keepsBacklog,
		options: journal.Options{
			Ignore: tfutil.StringsOf(ctx, part.IgnoreArguments), MergePolicy: part.MergePolicy.ValueBool(),
			Discard: lose && !keepsBacklog, AllowOverflow: lose,
			AllowDefaultExchangeLoss: plan.AllowDefaultExchangeLoss.ValueBool(),
		},
	}
}

// keepRoutes makes the change remove no binding or exchange.
func (c *change) keepRoutes() { c.before.Bindings, c.before.Exchanges = nil, nil }

// resume adds the queues that an earlier change has created or not yet deleted, and rereads them all.
func (c *change) resume(ctx context.Context, view *rmqadmin.View, j *journal.Journal) error {
	known := slices.Concat(slices.Collect(maps.Keys(c.have)), queueNames(c.before.Queues))
	known = slices.Compact(slices.Sorted(slices.Values(known)))
	family := j.Family(known, journal.NewQueue, journal.Move)
	if !c.unfinished && len(family) == len(known) {
		return nil
	}
	for _, s := range j.Steps(func(s journal.Step) bool { return s.Kind == journal.NewQueue && slices.Contains(family, s.To) }) {
		c.built = append(c.built, s.Exchanges...)
	}
	live, err := readArguments(ctx, view, c.vhost, family)
	if err != nil {
		return err
	}
	for _, name := range family {
		if live[name] != nil {
			continue
		}
		if away, err := rmqadmin.IsMigrating(ctx, view, c.vhost, name); err != nil {
			return err
		} else if away {
			live[name] = map[string]string{} // the migration recreates it
		}
	}
	c.have = live
	return nil
}

// missing returns the queues to create.
func (c change) missing() []rmqtopology.Queue {
	return slices.DeleteFunc(slices.Clone(c.after.Queues), func(q rmqtopology.Queue) bool { return c.have[q.Name] != nil })
}

// differences returns the arguments for which a queue must be recreated.
func (c change) differences(q rmqtopology.Queue) []topology.Difference {
	return queueDifferences(q, c.have[q.Name], c.options.Ignore)
}

// updates returns a step for each queue that must be recreated.
func (c change) updates() []journal.Step {
	var steps []journal.Step
	for _, q := range c.after.Queues {
		if len(c.differences(q)) > 0 {
			steps = append(steps, journal.QueueStep(q.Name, q, c.options))
		}
	}
	return steps
}

// moves returns a step for each queue that the resource gives up. It leaves out those that j already has, unless
// delete_non_empty has changed since.
func (c change) moves(j *journal.Journal) []journal.Step {
	var steps []journal.Step
	names := queueNames(c.after.Queues)
	for _, name := range slices.Sorted(maps.Keys(c.have)) {
		pending := j != nil && j.Has(func(s journal.Step) bool {
			return s.Kind == journal.Move && s.From == name && slices.Contains(names, s.To) &&
				s.Options.Discard == c.options.Discard && s.Options.AllowOverflow == c.options.AllowOverflow
		})
		if !pending && !slices.Contains(names, name) {
			step := journal.QueueStep(name, c.successor(name), c.options)
			step.Exchanges = c.oldExchanges()
			steps = append(steps, step)
		}
	}
	return steps
}

// refreshed returns the pending moves with the resource's current settings.
func (c change) refreshed(pending []journal.Step) []journal.Step {
	var steps []journal.Step
	for _, s := range pending {
		if i := slices.Index(queueNames(c.after.Queues), s.To); i >= 0 && s.Kind == journal.Move {
			step := journal.QueueStep(s.From, c.after.Queues[i], c.options)
			step.Exchanges = s.Exchanges
			steps = append(steps, step)
		}
	}
	return steps
}

// successor returns the queue that takes over from an old one. For a hold queue that is the shortest tier that does not
// return a retry earlier, or else the longest.
func (c change) successor(name string) rmqtopology.Queue {
	var old rmqtopology.Queue
	if i := slices.Index(queueNames(c.before.Queues), name); i >= 0 {
		old = c.before.Queues[i]
	}
	rank := func(q rmqtopology.Queue) []int64 {
		shard := int64(min(1, max(q.Shard-old.Shard, old.Shard-q.Shard)))
		if q.Delay < old.Delay {
			return []int64{shard, 1, int64(-q.Delay)}
		}
		return []int64{shard, 0, int64(q.Delay)}
	}
	return slices.MinFunc(c.after.Queues, func(a, b rmqtopology.Queue) int { return slices.Compare(rank(a), rank(b)) })
}

// inherited returns the state's bindings, under the names that their queues will have.
func (c change) inherited() []rmqtopology.Binding {
	bindings := c.before.Bindings
	for _, q := range c.before.Queues {
		if !slices.Contains(queueNames(c.after.Queues), q.Name) {
			bindings = journal.QueueStep(q.Name, c.successor(q.Name), c.options).Renamed(bindings)
		}
	}
	return bindings
}

// released returns the bindings that the resource gives up.
func (c change) released() []rmqtopology.Binding { return without(c.inherited(), c.after.Bindings) }

// oldExchanges returns the convention's exchanges that the resource no longer needs.
func (c change) oldExchanges() []string { return c.exchangesOnlyIn(c.before, c.after) }

// newExchanges returns the convention's exchanges that the state does not have.
func (c change) newExchanges() []string { return c.exchangesOnlyIn(c.after, c.before) }

// exchangesOnlyIn returns the unshared exchanges that a has or an interrupted change has built, except those of b.
func (c change) exchangesOnlyIn(a, b rmqtopology.Objects) []string {
	names := slices.DeleteFunc(slices.Clone(c.built), func(name string) bool { return slices.Contains(exchangeNames(b.Exchanges), name) })
	for _, e := range a.Exchanges {
		if !e.Shared && !slices.Contains(b.Exchanges, e) {
			names = append(names, e.Name)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// names returns the queues and exchanges whose pending steps the change can unblock.
func (c change) names() []string {
	names := slices.Concat(c.uses, namesOf(c.before), namesOf(c.after))
	for name, arguments := range c.have {
		names = slices.Concat(names, []string{name}, journal.DeadLetterNames(mirrored(name, arguments).Arguments))
	}
	return names
}

// namesOf returns the queues and exchanges that objects consist of or refer to.
func namesOf(objects rmqtopology.Objects) []string {
	names := exchangeNames(objects.Exchanges)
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
