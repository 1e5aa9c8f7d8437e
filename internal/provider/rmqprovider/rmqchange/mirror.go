package rmqchange

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// BrokerReader reads a broker's objects. Plans and refreshes use the cached view that a run shares. Writes use the
// client, for fresh data.
type BrokerReader interface {
	Queue(ctx context.Context, vhost, name string) (rmqadmin.LiveQueue, error)
	Queues(ctx context.Context, vhost string) ([]rmqadmin.LiveQueue, error)
	Exchange(ctx context.Context, vhost, name string) (rmqadmin.LiveExchange, error)
	QueueBindings(ctx context.Context, vhost, queue string) ([]rmqtopology.Binding, error)
	ExchangeBindings(ctx context.Context, vhost, exchange string) (source, destination []rmqtopology.Binding, err error)
	Policies(ctx context.Context, vhost string) ([]rmqtopology.Policy, error)
}

var (
	_ BrokerReader = (*rmqadmin.Client)(nil)
	_ BrokerReader = (*rmqadmin.View)(nil)
)

// ReadArguments returns the [StateArguments] of the named queues. It leaves out missing queues.
func ReadArguments(
	ctx context.Context, admin BrokerReader, vhost string, names []string,
) (map[string]map[string]string, error) {
	argsByQueue := map[string]map[string]string{}
	for _, name := range names {
		live, err := admin.Queue(ctx, vhost, name)
		if errors.Is(err, rmqadmin.ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}
		argsByQueue[name] = StateArguments(live)
	}
	return argsByQueue, nil
}

// LiveQueues returns a vhost's queues, so that a topic's queues can be recognised. Each queue's arguments include the
// settings of the policy that the provider created for that queue.
func LiveQueues(ctx context.Context, admin BrokerReader, vhost string) ([]rmqtopology.Queue, error) {
	all, err := admin.Queues(ctx, vhost)
	if err != nil {
		return nil, err
	}
	policies, err := admin.Policies(ctx, vhost)
	if err != nil {
		return nil, err
	}
	ownPolicies := rmqtopology.OwnPolicies(policies)
	queues := make([]rmqtopology.Queue, len(all))
	for i, q := range all {
		queues[i] = rmqtopology.Queue{Name: q.Name, Arguments: q.Arguments}
		if p, ok := ownPolicies[q.Name]; ok {
			queues[i].Arguments = p.MergeWithArguments(q.Arguments)
		}
	}
	return queues, nil
}

// StateArguments returns a live queue's arguments as the state stores them, in canonical JSON. It includes the queue's
// type, even if the broker reports that separately. It also marks a transient, auto-delete or exclusive queue, which no
// convention declares.
func StateArguments(live rmqadmin.LiveQueue) map[string]string {
	liveArgs := live.Arguments.Canonical()
	if live.Type != "" {
		liveArgs[rmqtopology.ArgQueueType] = topology.CanonicalJSON(string(live.Type))
	}
	if !live.Durable {
		liveArgs[rmqtopology.KeyDurable] = "false"
	}
	if live.AutoDelete {
		liveArgs[rmqtopology.KeyAutoDelete] = "true"
	}
	if live.Exclusive {
		liveArgs[rmqtopology.KeyExclusive] = "true"
	}
	return liveArgs
}

// ParseStateArguments is the inverse of [StateArguments].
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

// queueDifferences returns the differences between a computed and a live queue that require a new queue. It returns
// none if liveArgs is nil, which means that the queue does not exist.
func queueDifferences(want rmqtopology.Queue, liveArgs map[string]string, ignore []string) []topology.Difference {
	if liveArgs == nil {
		return nil
	}
	return breakingDifferences(rmqtopology.DiffQueue(want, ParseStateArguments(want.Name, liveArgs)), ignore)
}

// breakingDifferences leaves out the differences that need no repair.
func breakingDifferences(differences []topology.Difference, ignore []string) []topology.Difference {
	return slices.DeleteFunc(differences, func(d topology.Difference) bool { return !topology.Breaking([]topology.Difference{d}, ignore...) })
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

// DescribeDifferences lists differences for an error or a warning.
func DescribeDifferences(differences []topology.Difference) string {
	lines := make([]string, len(differences))
	for i, d := range differences {
		lines[i] = "  " + d.String()
	}
	return strings.Join(lines, "\n")
}

// describeQueue is [DescribeDifferences] for a queue that may have its own policy. An argument that moves to the policy
// is described as moved instead of removed.
func describeQueue(q rmqtopology.Queue, differences []topology.Difference) string {
	if q.Policy == nil {
		return DescribeDifferences(differences)
	}
	policyArgs := q.Policy.MergeWithArguments(nil)
	lines := make([]string, len(differences))
	for i, d := range differences {
		value, movesToPolicy := policyArgs[d.Key]
		switch {
		case !movesToPolicy || d.Want != "":
			lines[i] = "  " + d.String()
		case topology.CanonicalJSON(value) == d.Live:
			lines[i] = fmt.Sprintf("  %s: %s moves to policy %q", d.Key, d.Live, q.Policy.Name)
		default:
			lines[i] = fmt.Sprintf("  %s: moves to policy %q, as %s instead of %s", d.Key, q.Policy.Name, topology.CanonicalJSON(value), d.Live)
		}
	}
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

// exchangeStateText returns a live exchange as the state stores it: its name, and any differences from a convention's
// exchange of this type.
func exchangeStateText(live rmqadmin.LiveExchange, kind string) string {
	var differences []string
	if live.Type != kind {
		differences = append(differences, live.Type)
	}
	if !live.Durable {
		differences = append(differences, "transient")
	}
	if live.AutoDelete {
		differences = append(differences, "auto-delete")
	}
	if live.Internal {
		differences = append(differences, "internal")
	}
	if len(differences) == 0 {
		return live.Name
	}
	return fmt.Sprintf("%s (%s)", live.Name, strings.Join(differences, ", "))
}

// ReadRoutes reads which of a resource's exchanges and bindings exist. Exchanges have the form of
// [exchangeStateText].
func ReadRoutes(
	ctx context.Context, admin BrokerReader, vhost string, objects rmqtopology.Objects,
) (exchanges []string, bindings []rmqtopology.Binding, err error) {
	for _, e := range objects.Exchanges {
		live, err := admin.Exchange(ctx, vhost, e.Name)
		if errors.Is(err, rmqadmin.ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, nil, err
		}
		exchanges = append(exchanges, exchangeStateText(live, e.Type))
	}
	byDestination := map[string][]rmqtopology.Binding{}
	for _, b := range objects.Bindings {
		key := tfutil.ObjectKey(b.DestinationType, vhost, b.Destination)
		live, isCached := byDestination[key]
		if !isCached {
			if live, err = DestinationBindings(ctx, admin, vhost, b); err != nil {
				return nil, nil, err
			}
			byDestination[key] = live
		}
		bindings = append(bindings, IntersectBindings([]rmqtopology.Binding{b}, live)...)
	}
	return exchanges, bindings, nil
}

// DestinationBindings reads all bindings to b's destination. It returns none if the destination does not exist.
func DestinationBindings(
	ctx context.Context, admin BrokerReader, vhost string, b rmqtopology.Binding,
) (bindings []rmqtopology.Binding, err error) {
	if b.DestinationType == rmqtopology.BindingToExchange {
		_, bindings, err = admin.ExchangeBindings(ctx, vhost, b.Destination)
	} else {
		bindings, err = admin.QueueBindings(ctx, vhost, b.Destination)
	}
	if errors.Is(err, rmqadmin.ErrNotFound) {
		return nil, nil
	}
	return bindings, err
}

// IntersectBindings returns the bindings that are also in liveBindings.
func IntersectBindings(bindings, liveBindings []rmqtopology.Binding) []rmqtopology.Binding {
	return SubtractBindings(bindings, SubtractBindings(bindings, liveBindings))
}

// SubtractBindings returns the bindings that are not in exclusions.
func SubtractBindings(bindings, exclusions []rmqtopology.Binding) []rmqtopology.Binding {
	remainder, _ := rmqtopology.DiffBindings(bindings, exclusions)
	return remainder
}

// PlanArguments returns the planned arguments, by queue. stateArgs has the arguments in the state.
func PlanArguments(
	queues []rmqtopology.Queue, stateArgs map[string]map[string]string, ignore []string,
) map[string]map[string]string {
	plannedArgs := map[string]map[string]string{}
	for _, q := range queues {
		plannedArgs[q.Name] = PlannedArguments(q.Arguments, stateArgs[q.Name], queueDifferences(q, stateArgs[q.Name], ignore))
	}
	return plannedArgs
}
