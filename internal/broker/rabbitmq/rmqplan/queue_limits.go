package rmqplan

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/findings"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// The checks of this file concern a queue's limits: max_length, max_length_bytes, message_ttl and retention.

// LimitAdvice names the attributes that have the step's effect without recreating its queue, or returns "".
func (s Step) LimitAdvice(liveArgs topology.Arguments) string {
	limits := s.Queue().LowerLimits(liveArgs)
	if len(limits) == 0 || s.Kind != Update {
		return ""
	}

	keys := slices.Sorted(maps.Keys(limits))
	lines := each.Map(keys, func(key string) string {
		return fmt.Sprintf("  %s = %s", rmqtopology.LimitAttributes(s.Role)[key], limitText(key, limits))
	})

	// The queue keeps an argument that it has, and the lower limit applies.
	kept := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return liveArgs[key] == nil })
	if len(kept) > 0 {
		lines = append(lines, fmt.Sprintf("  ignore_arguments = [%s]", quoteDistinct(append(kept, s.Options.Ignore...))))
	}

	return fmt.Sprintf("\nThis edit needs no new queue. Remove %s from extra_arguments, and set:\n%s",
		topology.QuotedList(keys), strings.Join(lines, "\n"))
}

func limitText(key string, limits topology.Arguments) string {
	number, _ := limits[key].(int64)
	if key == rmqtopology.ArgMessageTTL {
		return hclValue(rmqtopology.FormatTTL(number))
	}
	return fmt.Sprint(number)
}

// editsOnlyLimits reports whether a queue's own policy changes only because its limits were edited. The plan shows
// those attributes, so the change needs no warning. live is the policy in the state.
func editsOnlyLimits(q, applied rmqtopology.Queue, live map[string]string) bool {
	getsPolicy := q.HasPolicyForLimits() && len(applied.Limits) == 0 && len(live) == 0
	losesPolicy := q.Policy == nil && len(applied.Limits) > 0
	if getsPolicy || losesPolicy {
		return true
	}

	before, after := applied.Limits.Canonical(), q.Limits.Canonical()
	return !slices.ContainsFunc(q.DiffPolicy(live), func(d topology.Difference) bool {
		return before["x-"+d.Key] == after["x-"+d.Key]
	})
}

// ShortensRetention reports whether a dead-letter or parked queue gets a retention that its messages do not have.
func ShortensRetention(q rmqtopology.Queue, policies []rmqtopology.Policy) bool {
	retention, isSet := q.Limits[rmqtopology.ArgMessageTTL].(int64)
	if !isSet || q.Role == topology.RoleWork {
		return false
	}

	q.Policy = nil
	current, hasRetention := q.EffectiveSettings(policies, "")[rmqtopology.ArgMessageTTL].(int64)
	return !hasRetention || retention < current
}

// OlderMessages are the messages that a queue has when its retention gets shorter.
type OlderMessages struct {
	Queue string
	// Depth describes them, such as `queue "orders-dlq" has 3 messages`.
	Depth string
}

func (o OlderMessages) check(vhost string) Findings {
	found := newWarning("Older messages keep the new retention from working",
		fmt.Sprintf("In vhost %q %s.", vhost, o.Depth))
	found.Cause = "RabbitMQ applies a retention only to new messages, and no message expires behind an older one."
	found.Fix = "Replay, export or purge the older messages."
	found.Object = o.Queue

	return found.At("retention").When(o.Queue != "")
}

// Successors returns the queue that takes over from each queue that the change renames, by the old name.
func (c Change) Successors() map[string]string {
	successors := map[string]string{}
	for _, s := range c.MoveSteps(nil) {
		successors[s.From] = s.To
	}
	return successors
}

// checkEndingPolicies warns of the settings that a renamed queue loses, because a policy matches only its old name.
func (r Resource) checkEndingPolicies(f Facts) (found Findings) {
	for _, name := range slices.Sorted(maps.Keys(r.Successors)) {
		live := ParseStateArguments(name, r.StateArguments[name])
		old := rmqtopology.Queue{Name: name, Type: live.Type, Arguments: live.Arguments}
		q := r.Objects.Queues[slices.Index(QueueNames(r.Objects.Queues), r.Successors[name])]

		byPolicy := func(e rmqtopology.Effect) string { return e.Policy.String() }
		for _, effects := range findings.GroupBy(q.EndingSettings(old, f.Policies.Value), byPolicy) {
			found = append(found, endingPolicy(name, q, effects))
		}
	}
	return found.provisional()
}

func endingPolicy(oldName string, q rmqtopology.Queue, effects []rmqtopology.Effect) topology.Finding {
	policy := effects[0].Policy
	settings := each.Map(effects, func(e rmqtopology.Effect) string {
		return rmqtopology.PolicyKey(e.Key) + " = " + e.Effective
	})

	found := newWarning(fmt.Sprintf("A renamed queue leaves %s", policy),
		fmt.Sprintf("Queue %q will not have these settings of queue %q: %s.", q.Name, oldName, strings.Join(settings, ", ")))
	found.Cause = fmt.Sprintf("They come from %s, whose pattern %q does not match the new name.", policy, policy.Pattern)
	found.Fix = "To keep them, add the new name to the pattern."
	return found
}
