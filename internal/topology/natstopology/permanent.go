package natstopology

import (
	"fmt"
	"maps"
	"strconv"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// pinnedBy lists, for a permanent setting, the other settings that the server does not change while it is set.
var pinnedBy = map[string][]string{
	Sealed:         {MaxAge, Discard},
	Mirror:         {Subjects},
	PersistMode:    {Replicas},
	AllowCounter:   {Discard},
	AllowSchedules: {Discard, AllowRollup},
}

// mirrorRemovalLevel is the JetStream API level of NATS 2.12, the first server that removes a mirror in an update.
const mirrorRemovalLevel = 2

// HasRemovableMirror reports whether a stream is a mirror that an update can turn into an ordinary stream. Since 2.11,
// the server reports its API level in each stream's metadata.
func (c Config) HasRemovableMirror() bool {
	level, _ := strconv.Atoi(decode[map[string]string](c["metadata"])["_nats.level"])
	return level >= mirrorRemovalLevel && kindDocument.read(c[Mirror]) != ""
}

// Promoted returns a stream's settings after the removal of its mirror. The functions of this file take a mirror as
// permanent, so pass them this result for a removable one.
func Promoted(live topology.JetStreamSettings) topology.JetStreamSettings {
	out := maps.Clone(live)
	delete(out, Mirror)
	return out
}

// KeepsMirror reports whether one of these names accepts a mirror as permanent. An apply then leaves it on any server.
func KeepsMirror(acknowledged []string) bool {
	return topology.Finding{Rule: RulePermanent, Key: Mirror}.IsAcknowledged(acknowledged)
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

// cannotUndo starts the advice for a permanent setting.
func cannotUndo(name string) string {
	if name == Mirror {
		return "NATS before 2.12 cannot remove a mirror"
	}
	return "NATS cannot change that back"
}

// PermanentHazards reports the harmful differences of a queue's own stream that no update removes.
func PermanentHazards(role topology.Role, stream string, want, live topology.JetStreamSettings) []topology.Finding {
	var hazards []topology.Finding
	for _, d := range Stream.Diff(want, Planned(want, live)) {
		if !Stream.IsImmutable(d.Key) || isHarmless(role, d.Key) {
			continue
		}

		h := settingHazard(RulePermanent, fmt.Sprintf("Stream %q", stream), d)
		h.Fix = cannotUndo(d.Key) + ". To recreate the stream, stop its publishers, consume or export its " +
			"messages, and apply once with delete_non_empty = true."
		if d.Key == PersistMode {
			h.Rule = RuleMemoryStorage
			h.Key = ""
		}
		hazards = append(hazards, h)
	}
	return hazards
}
