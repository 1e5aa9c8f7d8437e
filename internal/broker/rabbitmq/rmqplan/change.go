package rmqplan

import (
	"maps"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Change is an update of a topic, a ladder of hold queues, or a dead-letter or parked queue. Terraform never replaces
// these within a vhost, because it would delete the old queue first. Plan and apply derive the same steps from a
// change. A step is one operation, such as recreating a queue or moving its bindings and messages to another queue.
// Steps that have to wait are stored on the broker, in a list called the journal.
type Change struct {
	VHost string
	// Before has the state's objects, and After the plan's.
	Before, After rmqtopology.Objects
	// Applied has the queues of the last apply with all their settings, which tell an edit from drift.
	Applied []rmqtopology.Queue
	// LiveArguments holds the arguments of the resource's live queues, by name.
	LiveArguments map[string]map[string]string
	// LivePolicies holds their own policies, as the plan saw them.
	LivePolicies map[string]map[string]string
	// LiveExchanges has the state's exchanges, in the form that [CheckExchange] takes.
	LiveExchanges []string
	Options       Options
	// Acknowledged is the value of acknowledge_warnings.
	Acknowledged []string
	// Surroundings make the explanations of differences exact. They are optional.
	Surroundings rmqtopology.Surroundings
	// MovesSettings is true if settings_via changes.
	MovesSettings bool
	// Unfinished is true if an earlier change was interrupted.
	Unfinished bool
	// KeepsBacklog is true if a queue may be recreated or renamed while it has a backlog, which is then moved.
	KeepsBacklog bool
	// MayDiscard is true if a backlog that cannot be moved is deleted.
	MayDiscard bool
	// ReferencedQueues lists the other queues that the resource refers to, before or after the change.
	ReferencedQueues []string
	// LeftoverExchanges lists the exchanges that an interrupted change may have created.
	LeftoverExchanges []string
}

// KeepRoutes makes the change remove no binding or exchange.
func (c *Change) KeepRoutes() { c.Before.Bindings, c.Before.Exchanges = nil, nil }

// MissingQueues returns the queues to create.
func (c Change) MissingQueues() []rmqtopology.Queue {
	return slices.DeleteFunc(slices.Clone(c.After.Queues), func(q rmqtopology.Queue) bool {
		return c.LiveArguments[q.Name] != nil
	})
}

// Differences returns the arguments for which a queue must be recreated.
func (c Change) Differences(q rmqtopology.Queue) []topology.Difference {
	if c.LiveArguments[q.Name] == nil {
		return nil
	}

	live := ParseStateArguments(q.Name, c.LiveArguments[q.Name])
	live.Surroundings = c.Surroundings
	return breakingDifferences(rmqtopology.DiffQueue(q, live), c.Options.Ignore)
}

// UpdateSteps returns a step for each queue that must be recreated.
func (c Change) UpdateSteps() []Step {
	var steps []Step
	for _, q := range c.After.Queues {
		if len(c.Differences(q)) > 0 {
			steps = append(steps, QueueStep(q.Name, q, c.Options))
		}
	}
	return steps
}

// MoveSteps returns a step for each queue that the resource no longer has. It leaves out a step if that step is
// already pending with the same delete_non_empty setting.
func (c Change) MoveSteps(pending []Step) []Step {
	var steps []Step
	names := QueueNames(c.After.Queues)
	for _, name := range slices.Sorted(maps.Keys(c.LiveArguments)) {
		isPending := slices.ContainsFunc(pending, func(s Step) bool {
			return s.Kind == Move && s.From == name && slices.Contains(names, s.To) &&
				s.Options.Discard == c.Options.Discard && s.Options.AllowOverflow == c.Options.AllowOverflow
		})
		if !isPending && !slices.Contains(names, name) {
			step := QueueStep(name, c.successor(name), c.Options)
			step.Exchanges = c.OldExchanges()
			steps = append(steps, step)
		}
	}
	return steps
}

// RefreshMoves returns the pending move steps, rebuilt with the resource's current settings.
func (c Change) RefreshMoves(pendingSteps []Step) []Step {
	var steps []Step
	for _, s := range pendingSteps {
		if i := slices.Index(QueueNames(c.After.Queues), s.To); i >= 0 && s.Kind == Move {
			step := QueueStep(s.From, c.After.Queues[i], c.Options)
			step.Exchanges = s.Exchanges
			step.Options.KeepsName = s.Options.KeepsName && c.MayKeepName(step)
			steps = append(steps, step)
		}
	}
	return steps
}

// successor returns the queue that takes over from an old queue. For a hold queue that is the queue with the shortest
// delay that is at least the old delay, or else the queue with the longest delay.
func (c Change) successor(name string) rmqtopology.Queue {
	var old rmqtopology.Queue
	if i := slices.Index(QueueNames(c.Before.Queues), name); i >= 0 {
		old = c.Before.Queues[i]
	}
	// The lowest rank wins. Prefer the same shard, then a delay that is long enough, then the closest delay.
	rank := func(q rmqtopology.Queue) []int64 {
		var shardMismatch int64
		if q.Shard != old.Shard {
			shardMismatch = 1
		}

		if q.Delay < old.Delay {
			return []int64{shardMismatch, 1, int64(-q.Delay)}
		}
		return []int64{shardMismatch, 0, int64(q.Delay)}
	}
	return slices.MinFunc(c.After.Queues, func(a, b rmqtopology.Queue) int { return slices.Compare(rank(a), rank(b)) })
}

// InheritedBindings returns the state's bindings, under the names that their queues will have.
func (c Change) InheritedBindings() []rmqtopology.Binding {
	bindings := c.Before.Bindings
	for _, q := range c.Before.Queues {
		if !slices.Contains(QueueNames(c.After.Queues), q.Name) {
			bindings = QueueStep(q.Name, c.successor(q.Name), c.Options).RenameBindings(bindings)
		}
	}
	return bindings
}

// RemovedBindings returns the bindings that the resource no longer has.
func (c Change) RemovedBindings() []rmqtopology.Binding {
	return SubtractBindings(c.InheritedBindings(), c.After.Bindings)
}

// DriftedExchanges returns the exchanges that the resource keeps, and for which the state notes a difference.
func (c Change) DriftedExchanges() []rmqtopology.Exchange {
	return slices.DeleteFunc(slices.Clone(c.After.Exchanges), func(e rmqtopology.Exchange) bool {
		return !hasDrifted(e, c.LiveExchanges)
	})
}

func hasDrifted(e rmqtopology.Exchange, stateExchanges []string) bool {
	return slices.ContainsFunc(stateExchanges, func(live string) bool { return strings.HasPrefix(live, e.Name+" (") })
}

// OldExchanges returns the convention's exchanges that the resource no longer needs.
func (c Change) OldExchanges() []string { return c.exchangesOnlyIn(c.Before, c.After) }

// NewExchanges returns the convention's exchanges that the state does not have.
func (c Change) NewExchanges() []string { return c.exchangesOnlyIn(c.After, c.Before) }

// exchangesOnlyIn returns the exchanges that are in a but not in b, without the exchanges that topics share. An
// exchange that an interrupted change has created counts as part of a.
func (c Change) exchangesOnlyIn(a, b rmqtopology.Objects) []string {
	names := slices.DeleteFunc(slices.Clone(c.LeftoverExchanges), func(name string) bool {
		return slices.Contains(ExchangeNames(b.Exchanges), name)
	})
	for _, e := range a.Exchanges {
		if !e.Shared && !slices.Contains(b.Exchanges, e) {
			names = append(names, e.Name)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// AffectedNames returns the queues and exchanges whose pending steps the change can unblock.
func (c Change) AffectedNames() []string {
	names := slices.Concat(c.ReferencedQueues, NamesOf(c.Before), NamesOf(c.After))
	for name, arguments := range c.LiveArguments {
		names = slices.Concat(names, []string{name}, DeadLetterNames(ParseStateArguments(name, arguments).Arguments))
	}
	return names
}

// The values of on_argument_change.
const (
	OnChangeReplace = "replace"
	OnChangeMigrate = "migrate"
)
