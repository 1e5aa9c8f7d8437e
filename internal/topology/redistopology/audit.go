package redistopology

import (
	"fmt"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The audit rules of Redis.
const (
	RuleEviction         topology.Rule = "redis-eviction"
	RuleNoPersistence    topology.Rule = "redis-no-persistence"
	RuleExpires          topology.Rule = "redis-stream-expires"
	RuleNoGroup          topology.Rule = "redis-no-group"
	RuleGroupSkips       topology.Rule = "redis-group-skips"
	RulePendingTrimmed   topology.Rule = "redis-pending-trimmed"
	RulePendingAbandoned topology.Rule = "redis-pending-abandoned"
	RuleUnreadTrimmed    topology.Rule = "redis-unread-trimmed"
	RuleForgottenGroup   topology.Rule = "redis-forgotten-group"
)

// AuditRules lists the audit rules of Redis.
func AuditRules() []topology.Rule {
	return []topology.Rule{
		RuleEviction, RuleNoPersistence, RuleExpires, RuleNoGroup, RuleGroupSkips, RulePendingTrimmed, RulePendingAbandoned,
		RuleUnreadTrimmed, RuleForgottenGroup,
	}
}

// ServerSettings are a server's settings that decide whether streams survive, by their names in redis.conf. A
// setting that the server does not show is absent.
type ServerSettings map[string]string

// The settings in [ServerSettings].
const (
	AppendOnly     = "appendonly"
	EvictionPolicy = "maxmemory-policy"
	MaxMemory      = "maxmemory"
)

// AuditServer reports the settings by which a server loses streams. The findings have no scope.
func AuditServer(address string, s ServerSettings) []topology.Finding {
	f := topology.Findings{Object: address}
	f.Add(strings.HasPrefix(s[EvictionPolicy], "allkeys-") && s[MaxMemory] != "0", RuleEviction, topology.SeverityError,
		fmt.Sprintf("Redis at %s deletes whole streams when its memory is full, because %s is %q.", address,
			EvictionPolicy, s[EvictionPolicy]),
		fmt.Sprintf("Set %s to noeviction.", EvictionPolicy))
	f.Add(s[AppendOnly] == "no", RuleNoPersistence, topology.SeverityWarning,
		fmt.Sprintf("Redis at %s has no append-only file, so a crash loses all messages and groups since its last snapshot.",
			address),
		fmt.Sprintf("Set %s to yes.", AppendOnly))
	return f.List
}

// StaleCountersNote describes entries that a group may have missed. It is "" if there are none.
func StaleCountersNote(s Stream, g Group) string {
	if g.MaybeMissed == 0 {
		return ""
	}
	return fmt.Sprintf("Group %q of stream %q may have missed %d trimmed messages, but a restart of Redis before 7.4 "+
		"leaves the same counters, also after an upgrade. Check that no client uses MAXLEN or XTRIM.",
		g.Name, s.Name, g.MaybeMissed)
}

// GroupObject is a group's name in findings and reports.
func GroupObject(stream, group string) string { return stream + "/" + group }

// AuditStream reports how a stream and its groups lose entries or leave them stuck. trimmingGroup is the group
// whose consumers trim the stream, or "".
func AuditStream(s Stream, trimmingGroup string) []topology.Finding {
	f := topology.Findings{Object: s.Name}
	f.Add(s.Expiry > 0, RuleExpires, topology.SeverityError,
		fmt.Sprintf("Stream %q expires in %s, with all its messages and groups.", s.Name,
			topology.FormatDuration(s.Expiry.Round(time.Second))),
		"Remove its expiry with PERSIST, and stop the client that sets it.")
	for _, g := range s.Groups {
		f.Object, f.Related = GroupObject(s.Name, g.Name), []string{s.Name, g.Name}
		add := func(applies bool, rule topology.Rule, severity topology.Severity, problem, fix string) {
			f.Add(applies, rule, severity, fmt.Sprintf("Group %q of stream %q %s.", g.Name, s.Name, problem), fix)
		}
		add(g.Trimmed > 0, RulePendingTrimmed, topology.SeverityError,
			fmt.Sprintf("has lost pending messages (at least %d), because the stream was trimmed before they were acked", g.Trimmed),
			"Remove MAXLEN from XADD and XTRIM, and trim only below the oldest pending entry.")
		severity := topology.SeverityError
		// Only warn about a group that has never read anything. It may have been created after the stream was trimmed.
		if g.NeverRead() {
			severity = topology.SeverityWarning
		}
		add(g.Missed > 0, RuleUnreadTrimmed, severity,
			fmt.Sprintf("has missed messages (at least %d), because the stream was trimmed before it read them", g.Missed),
			"Remove MAXLEN from XADD and XTRIM, and publish those messages again.")
		add(s.StopsTrimming(g, trimmingGroup), RuleForgottenGroup, topology.SeverityWarning,
			fmt.Sprintf("has no consumers and stops all trimming, so the stream grows (%d entries)", s.Length),
			"Start its consumers, or delete it with XGROUP DESTROY if it is no longer needed.")
		add(g.Abandoned > 0, RulePendingAbandoned, topology.SeverityWarning,
			fmt.Sprintf("has pending messages (at least %d) that no consumer has claimed for %s", g.Abandoned, topology.FormatDuration(AbandonedAfter)),
			"Start a consumer that claims idle entries; XGROUP DELCONSUMER would discard them.")
		add(g.Skips, RuleGroupSkips, topology.SeverityError, "is positioned beyond the end of the stream, so it skips new messages",
			"Move it back with XGROUP SETID.")
	}
	return f.List
}
