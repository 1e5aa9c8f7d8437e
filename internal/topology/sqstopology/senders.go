package sqstopology

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// RuleRemovesSender accepts that a resource's first access policy ends the access of a sender.
const RuleRemovesSender topology.Rule = "policy-removes-sender"

// The condition keys that describe the resource for which an AWS service sends, in canonical form.
const (
	keySourceARN     = "aws:sourcearn"
	keySourceAccount = "aws:sourceaccount"
	keySourceOwner   = "aws:sourceowner"
)

// sender is a party that a statement allows to send.
type sender struct {
	// kind is the principal's type, such as "AWS" or "Service".
	kind      string
	principal string
	// source is the ARN of the resource for which the principal sends. It may be a pattern, or "" for any resource.
	source string
	// conditions are those of the statement, so the sender's requests meet them.
	conditions map[string]map[string][]string
}

// RemovedSenders returns a finding for each sender that a queue's live policy allows, and its next policy may not.
// Conditions on other keys than the source's are only compared, so a new one counts as ending the access.
func RemovedSenders(arn, live, next string) []topology.Finding {
	liveStatements := sendStatements(live, arn)
	nextStatements := sendStatements(next, arn)
	queue, name, _ := ParseARN(arn)

	var names []string
	for _, statement := range liveStatements {
		for _, s := range statement.senders(queue.Account) {
			if s.isAllowed(liveStatements, queue.Account) && !s.isAllowed(nextStatements, queue.Account) {
				names = append(names, cmp.Or(s.source, s.principal))
			}
		}
	}
	slices.Sort(names)

	var found []topology.Finding
	for _, sender := range slices.Compact(names) {
		found = append(found, topology.Finding{Rule: RuleRemovesSender, Key: sender, Object: name})
	}
	return found
}

// RefuseRemovedSenders explains the findings of [RemovedSenders] that are not acknowledged. It returns nil for none.
func RefuseRemovedSenders(removed []topology.Finding, acknowledged []string) error {
	var senders, ids []string
	for _, f := range removed {
		if !f.IsAcknowledged(acknowledged) {
			senders = append(senders, f.Key)
			ids = append(ids, f.ID())
		}
	}
	if len(senders) == 0 {
		return nil
	}

	return fmt.Errorf("the policy of queue %q would no longer allow messages from %s. "+
		"The queue has an access policy that this resource did not write, and policy replaces all of it. "+
		"Copy its statements into policy, and remove the resource that attached it without destroying it. "+
		"To end their access, add %s to acknowledge_warnings",
		removed[0].Object, topology.QuotedList(senders), topology.QuotedList(ids))
}

// sendStatements returns the statements that allow or deny sending to a queue.
func sendStatements(policy, arn string) []policyStatement {
	return slices.DeleteFunc(statementsOf(policy), func(s policyStatement) bool {
		return !s.coversAction(ActionSend) || !s.coversQueue(arn)
	})
}

// senders lists each principal of a statement with each of its sources. It leaves out the queue's own account, whose
// access depends on IAM alone.
func (s policyStatement) senders(queueAccount string) (senders []sender) {
	if s.Effect != "Allow" {
		return nil
	}

	var sources []string
	for operator, keys := range s.Condition {
		if !isNegated(operator) {
			sources = append(sources, keys[keySourceARN]...)
		}
	}
	if len(sources) == 0 {
		sources = []string{""}
	}

	for _, kind := range slices.Sorted(maps.Keys(s.Principal)) {
		for _, principal := range s.Principal[kind] {
			if principal == queueAccount {
				continue
			}
			for _, source := range sources {
				senders = append(senders, newSender(kind, principal, source, s.Condition))
			}
		}
	}
	return senders
}

func newSender(kind, principal, source string, conditions map[string]map[string][]string) sender {
	s := sender{kind: kind, principal: principal, source: source, conditions: conditions}

	// Older policies allow any principal, and name the service only in the source's ARN.
	if service := arnField(source, arnService); principal == "*" && slices.Contains(sendingServices, service) {
		s.kind = "Service"
		s.principal = service + ".amazonaws.com"
	}
	return s
}

// isAllowed reports whether a statement is certain to allow the sender, and none is certain to deny it.
func (s sender) isAllowed(statements []policyStatement, queueAccount string) bool {
	isAllowed := false
	for _, statement := range statements {
		if !s.isNamedBy(statement, queueAccount) || !s.meetsConditions(statement, queueAccount) {
			continue
		}
		if statement.Effect == "Deny" {
			return false
		}
		isAllowed = true
	}
	return isAllowed
}

func (s sender) isNamedBy(statement policyStatement, queueAccount string) bool {
	if statement.NotPrincipal != nil {
		return !slices.Contains(statement.NotPrincipal[s.kind], s.principal)
	}

	// Another account's role needs an IAM policy in any case. In the queue's account, it would need one from now on.
	account := arnField(s.principal, arnAccount)
	namesItsAccount := account != queueAccount && slices.Contains(statement.Principal["AWS"], account)

	return statement.namesEveryone() || slices.Contains(statement.Principal[s.kind], s.principal) || namesItsAccount
}

// meetsConditions reports whether every request of the sender meets the statement's conditions.
func (s sender) meetsConditions(statement policyStatement, queueAccount string) bool {
	for operator, keys := range statement.Condition {
		for key, values := range keys {
			if !s.meets(operator, key, values, queueAccount) {
				return false
			}
		}
	}
	return true
}

func (s sender) meets(operator, key string, values []string, queueAccount string) bool {
	var value string
	switch {
	case key == "aws:securetransport":
		value = "true"
	case key == keySourceARN:
		value = s.source
	case s.source != "" && (key == keySourceAccount || key == keySourceOwner):
		// A bucket's ARN has no account. Assume the stated one, or else the queue's.
		value = cmp.Or(arnField(s.source, arnAccount), s.statedAccount(), queueAccount)
	}
	if value != "" && operator != "Null" {
		return matchesAnyARN(values, value) != isNegated(operator)
	}

	// The sender's own condition implies one that accepts more values.
	own, isStated := s.conditions[operator][key]
	if isNegated(operator) {
		return isStated && isSubset(values, own)
	}
	return isStated && isSubset(own, values)
}

// statedAccount returns the source's account if the sender's conditions name exactly one.
func (s sender) statedAccount() string {
	accounts := slices.Concat(s.conditions["StringEquals"][keySourceAccount], s.conditions["StringEquals"][keySourceOwner])
	if len(accounts) != 1 {
		return ""
	}
	return accounts[0]
}

func isNegated(operator string) bool { return strings.Contains(operator, "Not") }

func isSubset(part, whole []string) bool {
	return !slices.ContainsFunc(part, func(value string) bool { return !slices.Contains(whole, value) })
}

// matchesAnyARN is [matchesAny] with wildcards that also match a slash.
func matchesAnyARN(patterns []string, arn string) bool {
	hideSlashes := strings.NewReplacer("/", " ").Replace
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		return matchesAny([]string{hideSlashes(pattern)}, hideSlashes(arn))
	})
}

// The positions of an ARN's fields.
const (
	arnService = 2
	arnAccount = 4
)

// arnField returns a field of an ARN, or "" if the text has none.
func arnField(arn string, position int) string {
	if fields := strings.Split(arn, ":"); position < len(fields) {
		return fields[position]
	}
	return ""
}
