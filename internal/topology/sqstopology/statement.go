package sqstopology

import (
	"encoding/json"
	"maps"
	"path"
	"slices"
	"strings"
)

// policyStatement is one statement of an access policy, in canonical form.
type policyStatement struct {
	Effect                  string
	Action, NotAction       []string
	Resource, NotResource   []string
	Principal, NotPrincipal map[string][]string
	Condition               map[string]map[string][]string
}

// statementsOf returns the statements of an access policy. An invalid policy has none.
func statementsOf(document string) []policyStatement {
	var policy struct{ Statement []policyStatement }

	canonical, err := CanonicalPolicy(document)
	if err != nil || json.Unmarshal([]byte(canonical), &policy) != nil {
		return nil
	}
	return policy.Statement
}

func matchesAny(patterns []string, text string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		matches, _ := path.Match(pattern, text)
		return matches
	})
}

func (s policyStatement) coversAction(action string) bool {
	// In canonical form, only a pattern with a wildcard is in lower case.
	isIn := func(patterns []string) bool {
		return slices.Contains(patterns, action) || matchesAny(patterns, strings.ToLower(action))
	}

	if s.NotAction != nil {
		return !isIn(s.NotAction)
	}
	return isIn(s.Action)
}

func (s policyStatement) coversQueue(arn string) bool {
	if s.Resource == nil {
		return !matchesAny(s.NotResource, arn)
	}
	return matchesAny(s.Resource, arn)
}

// deniesClients reports whether the statement denies every request of the queue's own account. A named role, a
// condition or a NotPrincipal is the ordinary way to keep some callers out.
func (s policyStatement) deniesClients(arn string) bool {
	id, _, _ := ParseARN(arn)
	coversAccount := s.namesEveryone() || slices.Contains(s.Principal["AWS"], id.Account)

	return s.Effect == "Deny" && s.coversQueue(arn) && s.isUnconditional() && coversAccount
}

func (s policyStatement) namesEveryone() bool { return slices.Contains(s.Principal["AWS"], "*") }

// allowsOutsiders reports whether the statement allows an action to an AWS service or to another account.
func (s policyStatement) allowsOutsiders(arn, action string) bool {
	if s.Effect != "Allow" || !s.coversQueue(arn) || !s.coversAction(action) {
		return false
	}

	id, _, _ := ParseARN(arn)
	isOutsider := func(principal string) bool {
		return principal != id.Account && !strings.Contains(principal, "::"+id.Account+":")
	}
	return len(s.Principal["Service"]) > 0 || slices.ContainsFunc(s.Principal["AWS"], isOutsider)
}

// messageActions lists the statement's actions that messages need.
func (s policyStatement) messageActions() (actions []string) {
	for _, d := range denials {
		if s.coversAction(d.action) {
			actions = append(actions, d.action)
		}
	}
	return actions
}

// dependency says what decides whether a denial that is no hazard stops messages. It returns "" for other statements.
func (s policyStatement) dependency(arn string) string {
	if s.Effect != "Deny" || !s.coversQueue(arn) || len(s.messageActions()) == 0 {
		return ""
	}

	switch {
	case !s.isUnconditional():
		var keys []string
		for _, byKey := range s.Condition {
			keys = slices.AppendSeq(keys, maps.Keys(byKey))
		}
		slices.Sort(keys)
		return "Whether a denial stops a client depends on " + strings.Join(slices.Compact(keys), ", ") + "."

	case s.NotPrincipal != nil:
		return "A denial stops messages only if a publisher, consumer or operator is not among the exceptions."

	default:
		return "A denial stops messages only if a publisher, consumer or operator uses " + s.principals() + "."
	}
}

// isUnconditional reports whether the statement applies to every request that uses TLS.
func (s policyStatement) isUnconditional() bool {
	for operator, keys := range s.Condition {
		for key, values := range keys {
			if !strings.HasPrefix(operator, "Bool") || key != "aws:securetransport" || !slices.Contains(values, "true") {
				return false
			}
		}
	}
	return true
}

func (s policyStatement) principals() string {
	list := func(byKind map[string][]string) string {
		names := slices.Concat(slices.Collect(maps.Values(byKind))...)
		slices.Sort(names)
		return strings.Join(names, ", ")
	}

	switch {
	case s.NotPrincipal != nil:
		return "everyone except " + list(s.NotPrincipal)
	case s.Principal == nil:
		return "no principal"
	case s.namesEveryone():
		return "everyone"
	}
	return list(s.Principal)
}

// describeStatements puts each statement into words, such as "denies sqs:SendMessage to everyone".
func describeStatements(document string) []string {
	var texts []string
	for _, s := range statementsOf(document) {
		texts = append(texts, s.describe())
	}
	return texts
}

func (s policyStatement) describe() string {
	verb := "allows "
	if s.Effect == "Deny" {
		verb = "denies "
	}

	actions := strings.Join(s.Action, ", ")
	if s.NotAction != nil {
		actions = "everything except " + strings.Join(s.NotAction, ", ")
	}

	text := verb + actions + " to " + s.principals()
	if !s.isUnconditional() {
		text += " under a condition"
	}
	return text
}
