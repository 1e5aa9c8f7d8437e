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

// deniesClients reports whether the statement denies every request of some principals of the queue's own account. A
// condition or a NotPrincipal is the ordinary way to keep strangers out.
func (s policyStatement) deniesClients(arn string) bool {
	id, _, _ := ParseARN(arn)
	isOwn := func(principal string) bool { return principal == "*" || strings.Contains(principal, id.Account) }

	return s.Effect == "Deny" && s.coversQueue(arn) && s.isUnconditional() &&
		slices.ContainsFunc(s.Principal["AWS"], isOwn)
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
	case slices.Contains(s.Principal["AWS"], "*"):
		return "everyone"
	}
	return list(s.Principal)
}

// describeStatements puts each statement into words, such as "denies sqs:SendMessage to everyone".
func describeStatements(document string) []string {
	var texts []string
	for _, s := range statementsOf(document) {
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
		texts = append(texts, text)
	}
	return texts
}
