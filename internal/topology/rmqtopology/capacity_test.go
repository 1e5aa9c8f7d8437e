package rmqtopology

import (
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestShortfall(t *testing.T) {
	t.Parallel()
	length := func(n int64, overflow string) topology.Arguments {
		return topology.Arguments{ArgMaxLength: n, ArgOverflow: overflow}
	}
	five := []Policy{{Name: "five", Pattern: ".*", Definition: topology.Arguments{"max-length": int64(5)}}}
	for name, tc := range map[string]struct {
		before, after topology.Arguments
		policies      []Policy
		want          string // of 10 messages
	}{
		"no limit":          {},
		"just enough":       {after: length(10, "drop-head")},
		"one too few":       {after: length(9, "drop-head"), want: "would drop"},
		"none at all":       {after: topology.Arguments{ArgMaxLength: int64(0)}, want: "would drop"},
		"refuses":           {after: length(9, "reject-publish-dlx"), want: "would reject"},
		"unchanged":         {before: length(9, "drop-head"), after: length(9, "drop-head")},
		"drops from now on": {before: length(9, "reject-publish"), after: length(9, "drop-head"), want: "would drop"},
		"a policy is lower": {after: length(9, "drop-head"), policies: five},
		"bytes":             {after: topology.Arguments{ArgMaxLengthBytes: int64(1 << 30)}, want: "may drop"},
		"bytes, refuses":    {after: topology.Arguments{ArgMaxLengthBytes: int64(1 << 30), ArgOverflow: "reject-publish"}},
	} {
		of := func(args topology.Arguments) Capacity {
			return Queue{Name: "q", Type: Classic, Arguments: args}.Capacity(tc.policies)
		}
		if got := of(tc.after).Shortfall(of(tc.before), 10); !strings.Contains(got, tc.want) || (got == "") != (tc.want == "") {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}

// TestPlannedCapacity: without its own policy a queue is under the one that was displaced.
func TestPlannedCapacity(t *testing.T) {
	t.Parallel()
	q := Queue{Name: "q", Type: Classic}
	policies := []Policy{
		{
			Name: OwnPolicyName("q"), Pattern: exactPattern([]string{"q"}), Priority: 1,
			Definition: topology.Arguments{"overflow": "reject-publish"},
		},
		{Name: "five", Pattern: ".*", Definition: topology.Arguments{"max-length": int64(5)}},
	}
	if now, then := q.Capacity(policies), q.PlannedCapacity(policies); now != (Capacity{Unlimited, Unlimited, true}) || then != (Capacity{5, Unlimited, false}) {
		t.Errorf("now %+v, then %+v", now, then)
	}
}
