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

// BrokerReader reads a broker's objects. Plans and refreshes use the view that a run shares. Writes use the client, for
// fresh data.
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

// ReadArguments returns the [MirrorArguments] of the named queues. It leaves out missing queues.
func ReadArguments(
	ctx context.Context, admin BrokerReader, vhost string, names []string,
) (map[string]map[string]string, error) {
	found := map[string]map[string]string{}
	for _, name := range names {
		live, err := admin.Queue(ctx, vhost, name)
		if errors.Is(err, rmqadmin.ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}
		found[name] = MirrorArguments(live)
	}
	return found, nil
}

// LiveQueues returns a vhost's queues, so that a topic's queues can be recognised. Each queue's arguments include the
// settings of its own policy.
func LiveQueues(ctx context.Context, admin BrokerReader, vhost string) ([]rmqtopology.Queue, error) {
	all, err := admin.Queues(ctx, vhost)
	if err != nil {
		return nil, err
	}
	policies, err := admin.Policies(ctx, vhost)
	if err != nil {
		return nil, err
	}
	own := rmqtopology.OwnPolicies(policies)
	queues := make([]rmqtopology.Queue, len(all))
	for i, q := range all {
		queues[i] = rmqtopology.Queue{Name: q.Name, Arguments: q.Arguments}
		if p, ok := own[q.Name]; ok {
			queues[i].Arguments = p.Over(q.Arguments)
		}
	}
	return queues, nil
}

// MirrorArguments returns a live queue's arguments as the state stores them, in canonical JSON. It includes the queue's
// type, even if the broker reports that separately. It also marks a transient, auto-delete or exclusive queue, which no
// convention declares.
func MirrorArguments(live rmqadmin.LiveQueue) map[string]string {
	shown := live.Arguments.Canonical()
	if live.Type != "" {
		shown[rmqtopology.ArgQueueType] = topology.CanonicalJSON(string(live.Type))
	}
	if !live.Durable {
		shown[rmqtopology.KeyDurable] = "false"
	}
	if live.AutoDelete {
		shown[rmqtopology.KeyAutoDelete] = "true"
	}
	if live.Exclusive {
		shown[rmqtopology.KeyExclusive] = "true"
	}
	return shown
}

// ParseMirror is the inverse of [MirrorArguments].
func ParseMirror(name string, shown map[string]string) rmqtopology.LiveQueue {
	live := rmqtopology.LiveQueue{
		Name: name, Durable: shown[rmqtopology.KeyDurable] != "false",
		AutoDelete: shown[rmqtopology.KeyAutoDelete] == "true", Exclusive: shown[rmqtopology.KeyExclusive] == "true",
	}
	arguments := maps.Clone(shown)
	for _, key := range []string{rmqtopology.KeyDurable, rmqtopology.KeyAutoDelete, rmqtopology.KeyExclusive} {
		delete(arguments, key)
	}
	parsed, err := topology.ParseCanonical(arguments)
	if err != nil {
		return live // not written by this provider: everything is missing, and shows as drift
	}
	live.Arguments = parsed
	kind, _ := parsed[rmqtopology.ArgQueueType].(string)
	live.Type = topology.QueueType(kind)
	return live
}

// queueDifferences returns the differences between a computed and a live queue that require a new queue. It returns
// none if shown is nil, which means that the queue does not exist.
func queueDifferences(want rmqtopology.Queue, shown map[string]string, ignore []string) []topology.Difference {
	if shown == nil {
		return nil
	}
	return breaking(rmqtopology.DiffQueue(want, ParseMirror(want.Name, shown)), ignore)
}

// breaking leaves out the differences that need no repair.
func breaking(differences []topology.Difference, ignore []string) []topology.Difference {
	return slices.DeleteFunc(differences, func(d topology.Difference) bool { return !topology.Breaking([]topology.Difference{d}, ignore...) })
}

// PlannedArguments returns the computed arguments for the plan. An accepted difference keeps its live value.
func PlannedArguments(want topology.Arguments, shown map[string]string, open []topology.Difference) map[string]string {
	planned := want.Canonical()
	if shown == nil {
		return planned
	}
	repaired := func(key string) bool {
		return slices.ContainsFunc(open, func(d topology.Difference) bool { return d.Key == key })
	}
	for key := range planned {
		if _, live := shown[key]; !live && !repaired(key) {
			delete(planned, key)
		}
	}
	for key, value := range shown {
		if !repaired(key) {
			planned[key] = value
		}
	}
	return planned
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
	set := q.Policy.Over(nil)
	lines := make([]string, len(differences))
	for i, d := range differences {
		value, moves := set[d.Key]
		switch {
		case !moves || d.Want != "":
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
func ExtraArguments(queues []rmqtopology.Queue, shown map[string]map[string]string) topology.Arguments {
	var extra topology.Arguments
	for i, q := range queues {
		live := ParseMirror(q.Name, shown[q.Name])
		own := topology.Arguments{}
		for _, d := range breaking(rmqtopology.DiffQueue(q, live), nil) {
			if value, ok := live.Arguments[d.Key]; ok && d.Want == "" {
				own[d.Key] = value
			}
		}
		if i > 0 && topology.CanonicalJSON(own) != topology.CanonicalJSON(extra) {
			return nil
		}
		extra = own
	}
	// The leader locator does not affect messages, so it is not a difference. A replacement queue should still get it.
	if locator := commonArgument(queues, shown, rmqtopology.ArgLeaderLocator); locator != nil {
		extra[rmqtopology.ArgLeaderLocator] = locator
	}
	return extra
}

// commonArgument returns an argument's value if all live queues agree on it, and nil otherwise.
func commonArgument(queues []rmqtopology.Queue, shown map[string]map[string]string, key string) any {
	var same any
	for i, q := range queues {
		value := ParseMirror(q.Name, shown[q.Name]).Arguments[key]
		if i > 0 && value != same {
			return nil
		}
		same = value
	}
	return same
}

// mirrorExchange returns a live exchange as the state stores it: its name, and any differences from a convention's
// exchange of this type.
func mirrorExchange(live rmqadmin.LiveExchange, kind string) string {
	var differs []string
	if live.Type != kind {
		differs = append(differs, live.Type)
	}
	if !live.Durable {
		differs = append(differs, "transient")
	}
	if live.AutoDelete {
		differs = append(differs, "auto-delete")
	}
	if live.Internal {
		differs = append(differs, "internal")
	}
	if len(differs) == 0 {
		return live.Name
	}
	return fmt.Sprintf("%s (%s)", live.Name, strings.Join(differs, ", "))
}

// MirrorRoutes reads which of a resource's exchanges and bindings exist. Exchanges have the form of [mirrorExchange].
func MirrorRoutes(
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
		exchanges = append(exchanges, mirrorExchange(live, e.Type))
	}
	have := map[string][]rmqtopology.Binding{}
	for _, b := range objects.Bindings {
		key := tfutil.ObjectKey(b.DestinationType, vhost, b.Destination)
		live, read := have[key]
		if !read {
			if live, err = DestinationBindings(ctx, admin, vhost, b); err != nil {
				return nil, nil, err
			}
			have[key] = live
		}
		bindings = append(bindings, Present([]rmqtopology.Binding{b}, live)...)
	}
	return exchanges, bindings, nil
}

// DestinationBindings reads all bindings to b's destination. It returns none if the destination does not exist.
func DestinationBindings(
	ctx context.Context, admin BrokerReader, vhost string, b rmqtopology.Binding,
) (found []rmqtopology.Binding, err error) {
	if b.DestinationType == rmqtopology.BindingToExchange {
		_, found, err = admin.ExchangeBindings(ctx, vhost, b.Destination)
	} else {
		found, err = admin.QueueBindings(ctx, vhost, b.Destination)
	}
	if errors.Is(err, rmqadmin.ErrNotFound) {
		return nil, nil
	}
	return found, err
}

// Present returns the bindings that are also in found.
func Present(bindings, found []rmqtopology.Binding) []rmqtopology.Binding {
	return Without(bindings, Without(bindings, found))
}

// Without returns the bindings that are not in out.
func Without(bindings, out []rmqtopology.Binding) []rmqtopology.Binding {
	kept, _ := rmqtopology.DiffBindings(bindings, out)
	return kept
}

// PlanArguments returns the planned arguments, by queue. have has the arguments in the state.
func PlanArguments(
	queues []rmqtopology.Queue, have map[string]map[string]string, ignore []string,
) map[string]map[string]string {
	planned := map[string]map[string]string{}
	for _, q := range queues {
		planned[q.Name] = PlannedArguments(q.Arguments, have[q.Name], queueDifferences(q, have[q.Name], ignore))
	}
	return planned
}
