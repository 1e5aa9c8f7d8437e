package rmqplan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// The functions of this file tell an edit from drift, and describe each in its own way.

// describeChanges describes the arguments for which a queue must be recreated.
func (c Change) describeChanges(q rmqtopology.Queue) []topology.Finding {
	live := ParseStateArguments(q.Name, c.LiveArguments[q.Name])
	current := rmqtopology.Queue{Role: q.Role, Name: q.Name, Type: live.Type, Arguments: live.Arguments}
	if own, err := rmqtopology.ParsePolicy(c.LivePolicies[q.Name]); err == nil && own.Name != "" {
		current.Policy = &own
	}

	edits := editsOf(current, q, c.Surroundings)
	var found []topology.Finding
	for _, d := range c.Differences(q) {
		edit, changesSetting := edits[d.Key]

		switch {
		case !c.isEdited(q, d.Key):
			found = append(found, d.Drift())
		case changesSetting:
			found = append(found, edit)
		case q.Policy != nil && q.Policy.Definition[rmqtopology.PolicyKey(d.Key)] != nil:
			found = append(found, topology.Finding{Effect: fmt.Sprintf("%s moves to policy %q.", d.Key, q.Policy.Name)})
		default:
			found = append(found, reversed(d).Edit())
		}
	}
	return found
}

// drift describes the arguments for which a queue must be recreated, although its configuration has not changed them.
func (c Change) drift(q rmqtopology.Queue) (found []topology.Finding) {
	if len(c.LiveArguments[q.Name]) == 0 {
		return nil // an interrupted migration has deleted it
	}

	for _, d := range c.Differences(q) {
		if !c.isEdited(q, d.Key) {
			found = append(found, d.Drift())
		}
	}
	return found
}

// isEdited reports whether an argument differs from the broker's because the configuration has changed.
func (c Change) isEdited(q rmqtopology.Queue, key string) bool {
	applied := appliedVersion(q, c.Applied)
	planned := appliedVersion(q, c.After.Queues) // a step's queue does not know its limits
	becomesLimit := (applied.Limits[key] == nil) != (planned.Limits[key] == nil)

	return c.MovesSettings || becomesLimit || applied.Settings().Canonical()[key] != q.Settings().Canonical()[key]
}

// appliedVersion returns the queue as the last apply left it, or the queue itself if that is not known.
func appliedVersion(q rmqtopology.Queue, applied []rmqtopology.Queue) rmqtopology.Queue {
	if i := slices.IndexFunc(applied, func(old rmqtopology.Queue) bool { return old.Name == q.Name }); i >= 0 {
		return applied[i]
	}
	return q
}

// reversed returns a difference from the live value to the wanted value, without an effect.
func reversed(d topology.Difference) topology.Difference {
	return topology.Difference{Key: d.Key, Want: d.Live, Live: d.Want}
}

// editsOf describes the settings that change from one version of a queue to the next, by argument name.
func editsOf(before, after rmqtopology.Queue, around rmqtopology.Surroundings) map[string]topology.Finding {
	others := slices.DeleteFunc(slices.Clone(around.Policies), func(p rmqtopology.Policy) bool {
		return p.Name == rmqtopology.OwnPolicyName(after.Name)
	})
	version := func(q rmqtopology.Queue) rmqtopology.Version {
		return rmqtopology.Version{Queue: q, Policies: others, IsComplete: around.Version != ""}
	}

	edits := map[string]topology.Finding{}
	for _, d := range rmqtopology.Edit(version(before), version(after), around.Version) {
		edits[d.Key] = d.Edit()
	}
	return edits
}

// isLossyEdit is false for drift, whose loss ends with the apply.
func isLossyEdit(f topology.Finding) bool { return f.Severity == topology.SeverityNote && f.Loss != "" }

// titleOf lists the planned values of the arguments for which a queue must be recreated.
func (c Change) titleOf(q rmqtopology.Queue) string {
	return topology.TitleOf(q.Name, each.Map(c.Differences(q), reversed))
}

// describePolicy describes the differences of a queue's own policy from the policy in the state. applied is the queue
// as the last apply left it.
func describePolicy(
	q, applied rmqtopology.Queue, live map[string]string, around rmqtopology.Surroundings,
) string {
	current := q
	current.Policy = nil
	if own, err := rmqtopology.ParsePolicy(live); err == nil && own.Name != "" {
		current.Policy = &own
	}

	var found []topology.Finding
	hasDrifted := false

	edits := editsOf(current, q, around)
	for _, d := range q.DiffPolicy(live, around.Policies...) {
		argument := "x-" + d.Key
		isEdited := applied.Settings().Canonical()[argument] != q.Settings().Canonical()[argument]

		f := d.Drift()
		if isEdited {
			f = reversed(d).Edit()
			f.Effect, f.Loss = edits[argument].Effect, edits[argument].Loss
		}
		found = append(found, f)
		hasDrifted = hasDrifted || !isEdited
	}

	name := rmqtopology.OwnPolicyName(q.Name)
	if hasDrifted {
		return fmt.Sprintf("Policy %q differs from the configuration.\n%s", name, indented(found))
	}
	return fmt.Sprintf("Policy %q gets new settings.\n%s", name, indented(found))
}

func indented(found []topology.Finding) string {
	return strings.Join(each.Map(found, func(f topology.Finding) string { return "  " + f.String() }), "\n")
}
