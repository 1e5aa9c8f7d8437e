package natstopology

import (
	"fmt"
	"maps"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
)

// pinnedBy lists, for a permanent setting, the other settings that the server does not change while it is set.
var pinnedBy = map[string][]string{
	Sealed:         {MaxAge, Discard},
	Mirror:         {Subjects},
	PersistMode:    {Replicas},
	AllowCounter:   {Discard},
	AllowSchedules: {Discard, AllowRollup},
}

// Reachable returns the settings closest to want that an update can give a live stream.
func Reachable(want, live topology.JetStreamSettings) topology.JetStreamSettings {
	if len(want) == 0 || len(live) == 0 {
		return want
	}

	out := maps.Clone(want)
	for name, s := range Stream {
		if !s.isImmutable {
			continue
		}

		out[name] = live[name]
		if live[name] != "" {
			for _, pinned := range pinnedBy[name] {
				out[pinned] = live[pinned]
			}
		}
	}
	return withoutUnset(out)
}

// Planned is [Reachable] with the configured storage. A configuration can adopt or ignore another storage, so that
// stays a difference.
func Planned(want, live topology.JetStreamSettings) topology.JetStreamSettings {
	out := maps.Clone(Reachable(want, live))
	if want[Storage] != "" {
		out[Storage] = want[Storage]
	}
	return out
}

// isHarmless reports whether a stream's setting affects no message of a queue with this role. Only the commands for
// dead-letter and parked queues delete or purge messages.
func isHarmless(role topology.Role, name string) bool {
	return role == topology.RoleWork && (name == DenyDelete || name == DenyPurge)
}

// PermanentHazards reports the harmful differences of a queue's own stream that no update removes.
func PermanentHazards(role topology.Role, stream string, want, live topology.JetStreamSettings) []drift.Hazard {
	var hazards []drift.Hazard
	for _, d := range Stream.Diff(want, Planned(want, live)) {
		if !Stream.IsImmutable(d.Key) || isHarmless(role, d.Key) {
			continue
		}

		h := settingHazard(RulePermanent, fmt.Sprintf("Stream %q", stream), d)
		h.Fix = "NATS cannot change that back. To recreate the stream, stop its publishers, consume or export its " +
			"messages, and apply once with delete_non_empty = true."
		if d.Key == PersistMode {
			h.Rule = string(RuleMemoryStorage)
			h.Cause = ""
		}
		hazards = append(hazards, h)
	}
	return hazards
}
