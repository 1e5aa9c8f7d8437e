package redistopology

import (
	"fmt"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Commands in ACL rules. A script needs the commands that it calls, and read and write access to its keys.
const (
	connecting = "+ping +select +cluster|slots +asking +command|info"
	inspecting = "+type +pttl +xlen +xinfo|groups"
	scripting  = "+eval +evalsha"
	consuming  = "+xreadgroup +xread +xack +xclaim +xpending +xinfo|consumers +xgroup|delconsumer"
)

// grant computes the rules for ACL SETUSER. Each selector in parentheses allows further commands on some keys only.
func grant(m topology.Manifest, role topology.AccessRole) (topology.Grant, error) {
	var (
		g       topology.Grant
		failure []string
	)
	for _, role := range []topology.Role{topology.RoleDeadLetter, topology.RoleParked} {
		if q := QueueOf(m, role); q != nil {
			failure = append(failure, "~"+q.Stream)
		}
	}
	work := []string{"~" + m.WorkQueue.Redis.Stream}
	only := func(keys []string, commands ...string) string {
		if len(keys) == 0 {
			return ""
		}
		return "(" + strings.Join(keys, " ") + " " + strings.Join(commands, " ") + ")"
	}
	all := strings.Join(append(work, failure...), " ")
	var rules []string
	switch role {
	case topology.AccessConsumer, topology.AccessConfirmingConsumer:
		commands := consuming
		if !m.WorkQueue.Redis.Existing {
			commands += " +xtrim +xdel"
		}
		rules = []string{all, connecting, inspecting, scripting, "+time", only(work, commands), only(failure, "+xadd")}
	case topology.AccessPublisher:
		rules = []string{work[0], connecting, inspecting, scripting, "+xadd"}
	case topology.AccessOperator:
		rules = []string{all, connecting, inspecting, scripting, "+time +xadd +xpending +xinfo|stream +xinfo|consumers", only(failure, consuming, "+xrange +xdel")}
		g.Notes = append(g.Notes, "To find topics without a manifest and to audit, also allow +scan, +info and reading all keys (%R~*).")
	default:
		return g, fmt.Errorf("role %q does not exist on Redis, where topic %q cannot delay a new message; use %q", role, m.Topic, topology.AccessPublisher)
	}
	g.Rules = strings.TrimSpace(strings.Join(rules, " "))
	g.Command = "redis-cli ACL SETUSER"
	g.Notes = append(g.Notes, "A new user also needs the rule on and a password. Run ACL SAVE afterwards, and repeat both on every node.")
	return g, nil
}
