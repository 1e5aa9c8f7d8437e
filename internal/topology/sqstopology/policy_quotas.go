package sqstopology

import (
	"encoding/json"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The quotas of an access policy, from AWS's guide. Only the first is also known from a refusal by AWS.
const (
	maxStatementActions = 7
	maxStatements       = 20
	maxPrincipals       = 50
	maxPolicyBytes      = 8192
)

// CheckPolicyQuotas returns an error for an access policy that AWS refuses, and a sentence for each further quota that
// it exceeds. It ignores an invalid policy.
func CheckPolicyQuotas(document string) (excesses []string, err error) {
	var policy struct{ Statement any }
	if json.Unmarshal([]byte(document), &policy) != nil {
		return nil, nil //nolint:nilerr // the queue's validation reports it
	}

	statements := topology.AsList(policy.Statement)
	principals := map[string]bool{}
	for i, element := range statements {
		statement, _ := element.(map[string]any)
		if n := len(topology.AsList(statement["Action"])); n > maxStatementActions {
			return nil, fmt.Errorf("statement %d has %d actions, and SQS allows %d. Split it into several statements",
				i+1, n, maxStatementActions)
		}

		principalsByKind, _ := statement["Principal"].(map[string]any)
		for _, list := range principalsByKind {
			for _, principal := range topology.AsList(list) {
				principals[topology.CanonicalValue(principal)] = true
			}
		}
	}

	check := func(n, quota int, unit string) {
		if n > quota {
			excesses = append(excesses, fmt.Sprintf("The policy has %d %s, and AWS documents a quota of %d %[2]s.",
				n, unit, quota))
		}
	}
	check(len(statements), maxStatements, "statements")
	check(len(principals), maxPrincipals, "principals")
	check(len(PolicyToSend(document)), maxPolicyBytes, "bytes")
	return excesses, nil
}
