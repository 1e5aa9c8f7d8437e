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

// CheckFull warns that a planned limit stops a queue from taking messages. depth describes the queue's backlog.
func CheckFull(vhost string, t Tightening, depth string, messages int64) Findings {
	t.After = t.After.Clone()
	delete(t.After, rmqtopology.ArgMaxLengthBytes) // the plan knows neither the messages' size nor their age
	delete(t.After, rmqtopology.ArgMessageTTL)
	risk := t.Risk(messages)
	return newWarning(fmt.Sprintf("Queue %q will be full", t.Queue), fmt.Sprintf("In vhost %q %s, and %s. Let consumers "+
		"drain it first, or set a higher limit.", vhost, depth, risk)).When(risk != "" && t.rejects())
}
