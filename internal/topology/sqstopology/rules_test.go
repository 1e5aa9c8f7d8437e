package sqstopology

import (
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestGuideSaysThatVerifyMissesARemovedPolicy(t *testing.T) {
	t.Parallel()
	s := plain(t)
	s.Policy = `{"Statement":[{` + allowSNS + `}]}`
	if policy := subjectOf(t, s, topology.RoleWork, nil).work()[AttrPolicy]; policy != "" {
		t.Fatalf("the manifest has the policy %s", policy)
	}

	for _, rule := range DriftRules() {
		if rule.Change == "`Policy`" && strings.Contains(rule.Effect, "only the plan shows an edited or removed") {
			return
		}
	}
	t.Error("the row of Policy does not say that only the plan shows its removal")
}
