package redistopology

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The rules of hazards that an audit does not have. RuleExpiry is the plan's name for [RuleExpires].
const (
	RuleExpiry   topology.Rule = "redis-expiry"
	RuleUnusable topology.Rule = "redis-unusable-stream"
)

// The effects of changes to a queue.
const (
	DeletedGroupEffect = "No message is delivered, and retry counts start again. " + FirstEntryEffect
	// FirstEntryEffect is the effect of a group that starts without its predecessor's position.
	FirstEntryEffect = "The new group starts at the first entry, and repeats the acked entries that the stream still has."
	ExpiryEffect     = "Redis will delete the stream with all its messages and groups."
)

// DeletedStreamEffect says what the deletion of a queue's stream does to messages.
func DeletedStreamEffect(role topology.Role) string {
	const loss = "Its messages were deleted, evicted or lost in a restart, " +
		"or the URL names another server or database. "
	if role == topology.RoleWork {
		return loss + "Until it exists again with its group, no message is delivered."
	}
	return loss + "Until it exists again, the messages that should go to it stay pending in their topic."
}

// LiveQueue is a queue of a topic, with its stream on the server.
type LiveQueue struct {
	Role topology.Role
	Want topology.RedisQueue
	Live Stream
	// IsDiscovered is true if Want was inferred from the server.
	IsDiscovered bool
}

// Audit returns the findings about the queue's stream, its group, and other groups that keep the stream from being
// trimmed.
func (q LiveQueue) Audit() []topology.Finding {
	// Consumers trim only a work stream that is not managed elsewhere. For a discovered queue, the default group name
	// is taken as a sign of that.
	trimmingGroup := ""
	ownsStream := !q.Want.Existing || q.IsDiscovered && q.Want.Group == string(topology.Redeliver)
	if q.Role == topology.RoleWork && ownsStream {
		trimmingGroup = q.Want.Group
	}

	// A purge deletes unread dead letters, and a new group on an existing stream never needed the earlier entries.
	group, _ := q.Live.Group(q.Want.Group)
	mayMissEntries := q.Role != topology.RoleWork || q.Want.Existing && !q.IsDiscovered && group.NeverRead()

	return slices.DeleteFunc(AuditStream(q.Live, trimmingGroup), func(f topology.Finding) bool {
		if f.Object != GroupObject(q.Want.Stream, q.Want.Group) {
			return f.Object != q.Want.Stream && f.Rule != RuleForgottenGroup
		}
		return f.Rule == RuleUnreadTrimmed && mayMissEntries
	})
}

// Hazards returns the findings that no apply repairs. The plan and verify both show them.
func (q LiveQueue) Hazards() []topology.Finding {
	return HazardsOf(slices.DeleteFunc(q.Audit(), func(f topology.Finding) bool {
		return f.Rule == RuleExpires && !q.Want.Existing
	}))
}

// Tolerated has a sentence for each ordinary thing about the stream that the configuration does not own.
func (q LiveQueue) Tolerated() (notes []topology.Finding) {
	note := func(text string) { notes = append(notes, topology.Finding{Effect: text}) }

	for _, g := range q.Live.Groups {
		switch {
		case q.Want.Existing:
		case g.Name != q.Want.Group:
			note(fmt.Sprintf("Group %q also reads stream %q.", g.Name, q.Live.Name))
		case g.WasPositioned && g.AckedFirst && !g.Skips:
			note(fmt.Sprintf("Group %q of stream %q was created at or moved to entry %s, so it does "+
				"not receive the earlier entries.", g.Name, q.Live.Name, g.LastDeliveredID))
		}
	}
	return notes
}

// hazardKind describes the hazards of one audit rule.
type hazardKind struct {
	title string
	// change and effect are for the guide.
	change, effect string
}

var hazardKinds = map[topology.Rule]hazardKind{
	RuleEviction: {
		"Redis evicts streams",
		"`maxmemory` with an `allkeys` policy", "Redis deletes whole streams when its memory is full.",
	},
	RuleNoPersistence: {
		"Redis has no append-only file",
		"`appendonly no`", "A crash loses all messages and groups since the last snapshot.",
	},
	RuleExpiry: {
		"A stream expires",
		"A stream that is managed elsewhere gets an expiry", ExpiryEffect,
	},
	RuleGroupSkips: {
		"A group skips new messages",
		"A group is moved beyond the end of its stream", "It skips new messages.",
	},
	RulePendingTrimmed: {
		"A group has lost pending messages",
		"Pending entries are trimmed", "Messages in progress and waiting retries are lost.",
	},
	RuleUnreadTrimmed: {
		"A group has missed messages",
		"Unread entries of a topic are trimmed", "They are lost.",
	},
	RulePendingAbandoned: {
		"A group has abandoned messages",
		"Entries stay pending without a consumer", "They wait until a consumer claims them.",
	},
	RuleForgottenGroup: {
		"A group stops trimming",
		"Another group has no consumers", "The stream is not trimmed, and grows until Redis refuses publishes.",
	},
}

// HazardsOf converts the findings of [AuditServer] or [AuditStream].
func HazardsOf(findings []topology.Finding) (hazards []topology.Finding) {
	for _, f := range findings {
		if f.Rule == RuleExpires {
			f.Rule = RuleExpiry
		}

		f.Title = hazardKinds[f.Rule].title
		f.Loss = topology.LossIf(f.Rule != RulePendingAbandoned && f.Rule != RuleForgottenGroup)
		if f.Rule != RuleEviction && f.Rule != RuleNoPersistence { // a server's address changes in a failover
			f.Key = f.Object
		}
		hazards = append(hazards, f)
	}
	return hazards
}
