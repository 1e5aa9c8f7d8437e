package rmqplan

import (
	"maps"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// ParseStateArguments returns the queue that has these arguments in the state.
func ParseStateArguments(name string, liveArgs map[string]string) rmqtopology.LiveQueue {
	live := rmqtopology.LiveQueue{
		Name: name, Durable: liveArgs[rmqtopology.KeyDurable] != "false",
		AutoDelete: liveArgs[rmqtopology.KeyAutoDelete] == "true", Exclusive: liveArgs[rmqtopology.KeyExclusive] == "true",
	}
	arguments := maps.Clone(liveArgs)
	for _, key := range []string{rmqtopology.KeyDurable, rmqtopology.KeyAutoDelete, rmqtopology.KeyExclusive} {
		delete(arguments, key)
	}
	parsed, err := topology.ParseCanonical(arguments)
	if err != nil {
		// This provider did not write the value. Treat all arguments as missing, so that they show as drift.
		return live
	}
	live.Arguments = parsed
	kind, _ := parsed[rmqtopology.ArgQueueType].(string)
	live.Type = topology.QueueType(kind)
	return live
}

// QueueDifferences returns the differences between a computed and a live queue that require a new queue. It returns
// none if liveArgs is nil, which means that the queue does not exist.
func QueueDifferences(want rmqtopology.Queue, liveArgs map[string]string, ignore []string) []topology.Difference {
	if liveArgs == nil {
		return nil
	}
	return breakingDifferences(rmqtopology.DiffQueue(want, ParseStateArguments(want.Name, liveArgs)), ignore)
}

// breakingDifferences leaves out the differences that need no repair.
func breakingDifferences(differences []topology.Difference, ignore []string) []topology.Difference {
	return slices.DeleteFunc(differences, func(d topology.Difference) bool {
		return !topology.Breaking([]topology.Difference{d}, ignore...)
	})
}

// PlannedArguments returns the computed arguments for the plan. An argument of an existing queue keeps its live value
// unless repairs lists it.
func PlannedArguments(
	want topology.Arguments, liveArgs map[string]string, repairs []topology.Difference,
) map[string]string {
	plannedArgs := want.Canonical()
	if liveArgs == nil {
		return plannedArgs
	}
	isRepaired := func(key string) bool {
		return slices.ContainsFunc(repairs, func(d topology.Difference) bool { return d.Key == key })
	}
	for key := range plannedArgs {
		if _, isLive := liveArgs[key]; !isLive && !isRepaired(key) {
			delete(plannedArgs, key)
		}
	}
	for key, value := range liveArgs {
		if !isRepaired(key) {
			plannedArgs[key] = value
		}
	}
	return plannedArgs
}

// PlanArguments returns the planned arguments, by queue. stateArgs has the arguments in the state.
func PlanArguments(
	queues []rmqtopology.Queue, stateArgs map[string]map[string]string, ignore []string,
) map[string]map[string]string {
	plannedArgs := map[string]map[string]string{}
	for _, q := range queues {
		plannedArgs[q.Name] = PlannedArguments(q.Arguments, stateArgs[q.Name], QueueDifferences(q, stateArgs[q.Name], ignore))
	}
	return plannedArgs
}

// DescribeDifferences lists differences for an error or a warning.
func DescribeDifferences(differences []topology.Difference) string {
	lines := each.Map(differences, func(d topology.Difference) string { return "  " + d.String() })
	return strings.Join(lines, "\n")
}

// ExtraArguments infers extra_arguments: the live arguments that the convention does not compute. It returns nil if
// they differ between the queues.
func ExtraArguments(queues []rmqtopology.Queue, liveArgs map[string]map[string]string) topology.Arguments {
	var extra topology.Arguments
	for i, q := range queues {
		live := ParseStateArguments(q.Name, liveArgs[q.Name])
		queueExtra := topology.Arguments{}
		for _, d := range breakingDifferences(rmqtopology.DiffQueue(q, live), nil) {
			if value, ok := live.Arguments[d.Key]; ok && d.Want == "" {
				queueExtra[d.Key] = value
			}
		}
		if i > 0 && topology.CanonicalJSON(queueExtra) != topology.CanonicalJSON(extra) {
			return nil
		}
		extra = queueExtra
	}
	// The leader locator does not affect messages, so it is not a difference. A replacement queue should still get it.
	if locator := commonArgument(queues, liveArgs, rmqtopology.ArgLeaderLocator); locator != nil {
		extra[rmqtopology.ArgLeaderLocator] = locator
	}
	return extra
}

// commonArgument returns an argument's value if all live queues agree on it, and nil otherwise.
func commonArgument(queues []rmqtopology.Queue, liveArgs map[string]map[string]string, key string) any {
	var commonValue any
	for i, q := range queues {
		value := ParseStateArguments(q.Name, liveArgs[q.Name]).Arguments[key]
		if i > 0 && value != commonValue {
			return nil
		}
		commonValue = value
	}
	return commonValue
}
