package rmqplan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Resets returns the changes that writing a policy would undo, although its plan did not show them. planned is the
// live policy as the plan saw it, in canonical form.
func Resets(want, live *rmqtopology.Policy, planned map[string]string) []topology.Difference {
	var liveValues map[string]string
	if live != nil {
		liveValues = live.Canonical()
	}
	return slices.DeleteFunc(rmqtopology.DiffPolicy(want, liveValues), func(d topology.Difference) bool {
		return d.Live == planned[d.Key]
	})
}

// Tightening is a queue's settings before and after a change of a policy.
type Tightening struct {
	Queue         string
	Before, After topology.Arguments
}

// Risk says what a lower limit does to a queue with this many messages, or returns "".
func (t Tightening) Risk(messages int64) string {
	lowered := func(key string) (int64, bool) {
		after, hasLimit := t.After[key].(int64)
		before, hadLimit := t.Before[key].(int64)
		return after, messages > 0 && hasLimit && (!hadLimit || after < before)
	}
	effect := "drops its oldest messages"
	if t.rejects() {
		effect = "refuses new messages"
	}
	if limit, isLower := lowered(rmqtopology.ArgMaxLength); isLower && messages >= limit {
		return fmt.Sprintf("at max-length = %d it %s", limit, effect)
	}
	if limit, isLower := lowered(rmqtopology.ArgMaxLengthBytes); isLower {
		return fmt.Sprintf("if they exceed max-length-bytes = %d, it %s", limit, effect)
	}
	if ttl, isLower := lowered(rmqtopology.ArgMessageTTL); isLower {
		return fmt.Sprintf("at message-ttl = %d messages may expire behind them", ttl)
	}
	return ""
}

func (t Tightening) rejects() bool {
	overflow, _ := t.After[rmqtopology.ArgOverflow].(string)
	return strings.HasPrefix(overflow, "reject-publish")
}

// CheckReset reports the resets of a policy. It refuses them if there are risks, unless these are accepted.
func CheckReset(vhost, policy string, resets []topology.Difference, risks []string, isAccepted bool) topology.Finding {
	summary := fmt.Sprintf("Policy %q was changed after the plan", policy)
	detail := fmt.Sprintf("In vhost %q it differs in a way that the plan did not show:\n%s\n", vhost,
		strings.Join(append([]string{DescribeDifferences(resets)}, risks...), "\n"))
	if len(risks) == 0 || isAccepted {
		return newWarning(summary, detail+"Apply restores the configured values.")
	}
	return newRefusal(summary, detail+"The policy was not changed. Plan again. To keep the new value, put it into the "+
		"configuration.")
}

// FullQueue is a queue with a backlog whose limit a planned policy lowers.
type FullQueue struct {
	VHost string
	Tightening
	// Ready counts the messages that the limit applies to. Depth describes the backlog.
	Ready int64
	Depth string
}

// checkFull warns that a planned limit stops a queue from taking messages.
func checkFull(queues []FullQueue) (found Findings) {
	for _, q := range queues {
		// The plan knows neither the messages' size nor their age.
		q.After = q.After.Clone()
		delete(q.After, rmqtopology.ArgMaxLengthBytes)
		delete(q.After, rmqtopology.ArgMessageTTL)

		if risk := q.Risk(q.Ready); risk != "" && q.rejects() {
			full := newWarning(fmt.Sprintf("Queue %q will be full", q.Queue),
				fmt.Sprintf("In vhost %q %s, and %s.", q.VHost, q.Depth, risk))
			full.Fix = "Let consumers drain it first, or set a higher limit."
			found = append(found, full)
		}
	}
	return found.asOneCause()
}
