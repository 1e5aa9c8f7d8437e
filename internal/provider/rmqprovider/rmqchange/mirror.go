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

// BrokerReader is where the objects of a broker are read: in the view that a run shares, or, by those who write, fresh from the client.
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

// ReadArguments reads how queues show; those that are gone are left out.
func ReadArguments(ctx context.Context, admin BrokerReader, vhost string, names []string) (map[string]map[string]string, error) {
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

// LiveQueues are the queues of a vhost, to recognise those of a topic among them. What their own policies set is among
// their arguments.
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

// MirrorArguments is how a live queue shows in state: its arguments in canonical JSON, its type among them even where
// the broker keeps that apart, and whatever no queue of the contract is.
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

// ParseMirror reads what [MirrorArguments] wrote.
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

// queueDifferences are the differences between a queue that is computed and what a broker shows that only a new queue
// can repair; none where there is no queue to compare with.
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

// PlannedArguments is what the plan shows: what is computed, with accepted differences left as the broker shows them.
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

// describeQueue is describe for a queue that may have a policy of its own: what moves there from the arguments does not go away.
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

// ExtraArguments are the arguments of live queues that the contract does not compute for them, where all of the queues have
// the same ones: what extra_arguments must have been.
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
	// Where a leader was placed is no difference to messages, and is asked for again with the queue that replaces this one.
	if locator := commonArgument(queues, shown, rmqtopology.ArgLeaderLocator); locator != nil {
		extra[rmqtopology.ArgLeaderLocator] = locator
	}
	return extra
}

// commonArgument is the value of an argument that all of the live queues have alike; nil where they do not.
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

// mirrorExchange is how a live exchange shows in state: its name, and whatever the exchange of the contract, which has
// this type, is not.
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

// MirrorRoutes reads which of a resource's exchanges and bindings exist. An exchange of another kind shows as what it
// is.
func MirrorRoutes(ctx context.Context, admin BrokerReader, vhost string, objects rmqtopology.Objects) (exchanges []string, bindings []rmqtopology.Binding, err error) {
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

// DestinationBindings reads all bindings that lead where b leads; none where that does not exist.
func DestinationBindings(ctx context.Context, admin BrokerReader, vhost string, b rmqtopology.Binding) (found []rmqtopology.Binding, err error) {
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

// Present returns those of the bindings that were found.
func Present(bindings, found []rmqtopology.Binding) []rmqtopology.Binding {
	return Without(bindings, Without(bindings, found))
}

// Without returns the bindings that are not among those left out.
func Without(bindings, out []rmqtopology.Binding) []rmqtopology.Binding {
	kept, _ := rmqtopology.DiffBindings(bindings, out)
	return kept
}

// PlanArguments returns the arguments that a plan shows, by queue. have has those in the state.
func PlanArguments(queues []rmqtopology.Queue, have map[string]map[string]string, ignore []string) map[string]map[string]string {
	planned := map[string]map[string]string{}
	for _, q := range queues {
		planned[q.Name] = PlannedArguments(q.Arguments, have[q.Name], queueDifferences(q, have[q.Name], ignore))
	}
	return planned
}
