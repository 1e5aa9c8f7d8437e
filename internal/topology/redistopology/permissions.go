package redistopology

import (
	"fmt"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Commands in ACL rules. A script needs the commands that it calls, and read and write access to its keys.
const (
	connectCommands = "+ping +select +cluster|slots +asking +command|info"
	inspectCommands = "+type +pttl +xlen +xinfo|groups"
	scriptCommands  = "+eval +evalsha"
	consumeCommands = "+xreadgroup +xread +xack +xclaim +xpending +xinfo|consumers +xgroup|delconsumer"
)

// RetryRule is the rule that an operator needs for the waiting retries of a stream. The role lacks it, because it
// allows reading and acking live messages.
func RetryRule(stream string) string { return "(~" + stream + " +xrange +xclaim +xack)" }

// WaitRule lets publishers and operators wait for the replicas. The roles lack it, because the rules of a manifest must
// not change. The provider adds it to a topic's attribute permissions.
const WaitRule = "+wait"

// WithWait adds [WaitRule] to a role's rules, before their selectors.
func WithWait(rules string) string {
	if root, selectors, found := strings.Cut(rules, " ("); found {
		return root + " " + WaitRule + " (" + selectors
	}
	return rules + " " + WaitRule
}

// grant computes the rules for ACL SETUSER. Each selector in parentheses allows further commands on some keys only.
func grant(m topology.Manifest, role topology.AccessRole) (topology.Grant, error) {
	var (
		g           topology.Grant
		failureKeys []string
	)
	for _, q := range m.FailureTargets() {
		failureKeys = append(failureKeys, "~"+q.Redis.Stream)
	}
	workKeys := []string{"~" + m.WorkQueue.Redis.Stream}
	selector := func(keys []string, commands ...string) string {
		if len(keys) == 0 {
			return ""
		}
		return "(" + strings.Join(keys, " ") + " " + strings.Join(commands, " ") + ")"
	}
	allKeys := strings.Join(append(workKeys, failureKeys...), " ")
	var rules []string
	switch role {
	case topology.AccessConsumer, topology.AccessConfirmingConsumer:
		commands := consumeCommands
		if !m.WorkQueue.Redis.Existing {
			commands += " +xtrim +xdel"
		}
		rules = []string{
			allKeys, connectCommands, inspectCommands, scriptCommands, "+time",
			selector(workKeys, commands), selector(failureKeys, "+xadd"),
		}
	case topology.AccessPublisher:
		rules = []string{workKeys[0], connectCommands, inspectCommands, scriptCommands, "+xadd"}
	case topology.AccessOperator:
		rules = []string{
			allKeys, connectCommands, inspectCommands, scriptCommands, "+time +xadd +xpending +xinfo|stream +xinfo|consumers",
			selector(failureKeys, consumeCommands, "+xrange +xdel"),
		}
		g.Notes = append(g.Notes,
			"To find topics without a manifest and to audit, also allow +scan, +info and reading all keys (%R~*).",
			fmt.Sprintf("To read, run and dead-letter waiting retries, also allow %q.", RetryRule(m.WorkQueue.Redis.Stream)))
	default:
		return g, fmt.Errorf("role %q does not exist on Redis, where topic %q cannot delay a new message; use %q", role, m.Topic, topology.AccessPublisher)
	}
	if role == topology.AccessPublisher || role == topology.AccessOperator {
		g.Notes = append(g.Notes, "With Sentinel, also allow "+WaitRule+". Without it, a failover can lose confirmed writes.")
	}
	g.Rules = strings.TrimSpace(strings.Join(rules, " "))
	g.Command = "redis-cli ACL SETUSER"
	g.Notes = append(g.Notes, "A new user also needs the rule on and a password. Save it with CONFIG REWRITE, or with "+
		"ACL SAVE if the server has an aclfile. Do both on every node.")
	return g, nil
}

// addGrants adds another role's rules as selectors, so that its commands do not apply to the first role's keys.
// Topics of the first role share the root rules, because a replay between them uses both keys in one script.
func addGrants(sum *topology.Grant, grants []topology.Grant) {
	var rules []string
	for _, g := range grants {
		root, _, _ := strings.Cut(g.Rules, " (")
		if g.For[0].Role != sum.For[0].Role {
			g.Rules = "(" + root + ")" + strings.TrimPrefix(g.Rules, root)
		}
		rules = append(rules, g.Rules)
	}
	sum.Rules = strings.Join(rules, " ")
}
