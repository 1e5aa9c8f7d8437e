package rmqtopology

import (
	"cmp"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The functions of this file say what an edit does to messages. The plan and its summary both call them.

// Version is a queue before or after an edit.
type Version struct {
	Queue
	// Policies are the other policies that are known. IsComplete is true if the broker has no further ones.
	Policies   []Policy
	IsComplete bool
}

func (v Version) situation(brokerVersion string) situation {
	return situation{
		role: v.Role, kind: cmp.Or(v.Type, Classic), version: brokerVersion,
		settings: v.EffectiveSettings(v.Policies, "").Clone(),
		// A queue's own policy shuts out the others.
		isComplete: v.IsComplete || v.Policy != nil,
	}
}

// Edit compares the settings that apply to a queue before and after an edit, by argument name. Use
// [topology.Difference.Edit] on the result. A setting that only moves between the arguments and a policy is no
// difference. The parameter brokerVersion may be "".
func Edit(before, after Version, brokerVersion string) []topology.Difference {
	old, s := before.situation(brokerVersion), after.situation(brokerVersion)
	differences := slices.DeleteFunc(compareArguments(old.settings, s.settings), func(d topology.Difference) bool {
		return d.Key == ArgQueueType && old.kind == s.kind
	})

	for i, d := range differences {
		differences[i] = s.explain(d)
		if reason := knownSettings[d.Key].ignoredByClassic; reason != "" && old.kind == Classic && s.kind == Classic {
			differences[i] = d.Explained(reason)
		}
	}
	return differences
}

// Backlog has the facts that decide what happens to a queue's messages if an apply recreates or renames it.
type Backlog struct {
	Role     topology.Role
	IsStream bool
	// IsMoved is false if on_argument_change is "replace". The backlog is then deleted if IsDiscarded is true, and
	// otherwise refuses the apply.
	IsMoved, IsDiscarded bool
	// MayBeDiscarded is true if the apply deletes a backlog that it cannot move.
	MayBeDiscarded bool
	// MayLoseByName is true if allow_default_exchange_loss is set.
	MayLoseByName bool
	// HasUsedName is true if the queue is renamed, and clients may publish to the old name.
	HasUsedName bool
	// HasNewLimit is true if the new queue deletes messages that the old queue kept.
	HasNewLimit bool
}

// Effect says what happens to the messages. Its title has sentences for a diagnostic's title, or is "".
func (b Backlog) Effect() topology.Finding {
	var f topology.Finding
	switch {
	case b.IsDiscarded:
		return topology.Finding{
			Loss: topology.LossCertain, Title: "It loses its messages",
			Effect: "Its stored messages are deleted, because delete_non_empty is true.",
		}
	case !b.IsMoved:
		return topology.Finding{
			Title:  "It must be empty",
			Effect: `It must have no backlog, because on_argument_change is "replace".`,
		}
	case b.IsStream:
		f.Title = "Its stream is copied"
		f.Effect = "All messages of the stream are copied, including those that consumers have read. An " +
			"interrupted apply duplicates them."
	case b.Role == topology.RoleHold:
		f.Effect = "Its waiting retries are moved, and wait the new queue's full delay."
	default:
		f.Effect = "Its stored messages are moved, which resets their delivery counts and can change their order."
	}

	if b.HasNewLimit {
		f.Loss = topology.LossPossible
		f.Title = topology.Title(f.Title, "The new settings can delete messages")
		f.Effect += " The new settings then apply to them too, and can delete them."
	}

	switch {
	case b.MayBeDiscarded:
		f.Loss = topology.LossPossible
		f.Title = topology.Title(f.Title, "It may lose messages")
		f.Effect += " If they do not fit or cannot be moved, delete_non_empty lets apply delete all of them. The " +
			"plan warns of that. Messages that arrive through the default exchange can be lost too."
	case b.MayLoseByName:
		f.Loss = topology.LossPossible
		f.Title = topology.Title(f.Title, "It may lose messages that are sent by name")
		f.Effect += " allow_default_exchange_loss lets apply lose messages that are sent to it by name meanwhile."
	case b.HasUsedName:
		f.Effect += " If clients may publish to it by name, the old queue stays until you confirm that they have stopped."
	}
	return f
}

// SetLiveWorkQueue gives a manifest's work queue the settings that it has on the broker.
func SetLiveWorkQueue(m *topology.Manifest, live LiveQueue, ownPolicy Policy) {
	m.WorkQueue.Type = live.Type
	m.WorkQueue.Arguments = ownPolicy.MergeWithArguments(live.Arguments)
	m.Retry.ConsumerTimeout = topology.Duration(ConsumerTimeoutOf(m.WorkQueue.Arguments))
}
