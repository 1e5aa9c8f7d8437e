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

// TTLChange is a change of a queue's TTL or retention, which RabbitMQ applies only to new messages.
type TTLChange struct {
	Queue string
	// Depth describes the stored messages, such as `queue "orders-dlq" has 3 messages`. It is "" if there are none.
	Depth string

	// before and after are in milliseconds, or [rmqtopology.Unlimited].
	before, after int64
}

// TTLChangeOf reports whether writing a queue's own policy changes its TTL in a way that its stored messages would
// undermine. Consumers soon take the messages that are ahead of a work queue's shorter TTL.
func TTLChangeOf(q rmqtopology.Queue, policies []rmqtopology.Policy) (c TTLChange, matters bool) {
	c = TTLChange{Queue: q.Name, after: q.PlannedTTL(policies)}
	q.Policy = nil
	c.before = q.TTL(policies)

	switch q.Role {
	case topology.RoleHold:
		return c, false
	case topology.RoleWork:
		return c, c.after > c.before
	default:
		return c, c.after != c.before
	}
}

func (c TTLChange) check(vhost string) Findings {
	backlog := fmt.Sprintf("In vhost %q %s.", vhost, c.Depth)

	found := newWarning("Older messages keep the new retention from working", backlog)
	found.Cause = "RabbitMQ applies a retention only to new messages, and no message expires behind an older one."
	found.Fix = "Replay, export or purge the older messages."

	switch {
	case c.after > c.before:
		found = newWarning(fmt.Sprintf("Stored messages may still expire after %s", rmqtopology.FormatTTL(c.before)), backlog)
		found.Cause = "RabbitMQ fixes a message's expiry when it arrives, so this edit applies only to new messages."
		found.Fix = "To keep the stored messages, consume, export or replay them before they expire."
	case c.before != rmqtopology.Unlimited:
		found.Fix = fmt.Sprintf("They keep their retention of %s, unless you replay or purge them.",
			rmqtopology.FormatTTL(c.before))
	}

	found.Object = c.Queue
	return found.When(c.Depth != "")
}

// checkLowerArguments refuses a limit that would have no effect, because the queue keeps a lower argument.
func (e *Edit) checkLowerArguments() (found Findings) {
	for _, q := range e.Objects.Queues {
		kept := ParseStateArguments(q.Name, e.PlannedArguments[q.Name]).Arguments

		for key, attribute := range rmqtopology.LimitAttributes(q.Role) {
			limit, isSet := q.Limits[key].(int64)
			argument, isKept := kept[key].(int64)
			if !isSet || !isKept || argument >= limit {
				continue
			}

			refusal := newRefusal("An ignored argument is below the limit",
				fmt.Sprintf("Queue %q would keep its limit of %s.", q.Name, limitText(key, kept)))
			refusal.Cause = fmt.Sprintf("It has the argument %s, and %s can only lower that.", key, attribute)
			refusal.Fix = fmt.Sprintf("Remove %q from ignore_arguments, which recreates the queue once.", key)
			found = append(found, refusal.At(attribute))
		}
	}

	slices.SortFunc(found, func(a, b topology.Finding) int { return strings.Compare(a.String(), b.String()) })
	return found
}

// describeCopies says where the other keys of a policy for limits come from.
func describeCopies(q rmqtopology.Queue, policies []rmqtopology.Policy) string {
	if others := q.OtherPolicies(policies, ""); len(others) > 0 {
		return fmt.Sprintf("It copies the other keys from %s.", others[0])
	}
	return "It keeps only the queue's limits, because no other policy matches the queue."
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
