package redis

import (
	"fmt"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The audit rules of Redis.
const (
	RuleEviction      topology.AuditRule = "redis-eviction"
	RuleNoPersistence topology.AuditRule = "redis-no-persistence"
)

// AuditRules lists the audit rules of Redis.
func AuditRules() []topology.AuditRule { return []topology.AuditRule{RuleEviction, RuleNoPersistence} }

// ServerSettings are a server's settings that decide whether streams survive, by their names in redis.conf. One that the
// server does not show is absent.
type ServerSettings map[string]string

// The settings in [ServerSettings].
const (
	AppendOnly     = "appendonly"
	EvictionPolicy = "maxmemory-policy"
	MaxMemory      = "maxmemory"
)

// AuditServer reports the settings by which a server loses streams. The findings have no scope.
func AuditServer(address string, s ServerSettings) []topology.Finding {
	var out []topology.Finding
	if strings.HasPrefix(s[EvictionPolicy], "allkeys-") && s[MaxMemory] != "0" {
		out = append(out, topology.Finding{
			Rule: RuleEviction, Severity: topology.SeverityError, Object: address,
			Consequence: fmt.Sprintf("Redis at %s deletes whole streams when its memory is full, because %s is %q.", address, EvictionPolicy, s[EvictionPolicy]),
			Fix:         fmt.Sprintf("Set %s to noeviction.", EvictionPolicy),
		})
	}
	if s[AppendOnly] == "no" {
		out = append(out, topology.Finding{
			Rule: RuleNoPersistence, Severity: topology.SeverityWarning, Object: address,
			Consequence: fmt.Sprintf("Redis at %s has no append-only file, so a crash loses all messages and groups since its last snapshot.", address),
			Fix:         fmt.Sprintf("Set %s to yes.", AppendOnly),
		})
	}
	return out
}
