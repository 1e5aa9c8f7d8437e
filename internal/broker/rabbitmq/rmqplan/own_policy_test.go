package rmqplan

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestMergePolicies(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ key, acknowledged, want string }{
		{key: "max-length"},
		{key: "message-ttl", want: "Warning[merge_policy]: A merged policy contradicts|to 5, and|keeps 60000"},
		{key: "message-ttl", acknowledged: WarningPolicy},
		{key: "max-length", want: "Error[merge_policy]: A policy cannot be merged"},
	} {
		r, f := planned(t, topology.RoleHold, "")
		policy(test.key, 5)(&r, &f)
		if strings.HasPrefix(test.want, "Error") {
			f.Policies.Value[0].Pattern = "^(?=t)" // Go cannot evaluate it
		}
		queues := r.Objects.ViaPolicy().Queues
		expect(t, test.key, MergePolicies("/", queues, f.Policies.Value, []string{test.acknowledged}), test.want)
		if test.want == "" && queues[0].Policy.Definition[test.key] == nil {
			t.Errorf("%s is not in %v", test.key, queues[0].Policy)
		}
	}
}

func TestOwnPolicies(t *testing.T) {
	t.Parallel()
	r, _ := planned(t, topology.RoleHold, "")
	plain, own := r.Objects.Queues, r.Objects.ViaPolicy().Queues
	state := func(key, value string) map[string]map[string]string {
		p := own[0].Policy.Canonical()
		p[key] = value
		return map[string]map[string]string{own[0].Name: p}
	}
	const differs = `Warning[settings_via]: Policy "redeliver:t-hold-60s" differs|`
	for _, test := range []struct {
		queues []rmqtopology.Queue
		state  map[string]map[string]string
		want   string
	}{
		{own, nil, ""},
		{own, state("message-ttl", "60000"), ""},
		{own, state("max-length", "5"), differs + "keeps the queue's messages.\n"},
		{own, state("message-ttl", "5"), differs + "keep their old delay"},
		{plain, state("message-ttl", "60000"), differs + "Apply deletes it"},
	} {
		changed, found := CheckOwnPolicies(test.queues, test.state, test.queues[0].Policy != nil)
		if expect(t, fmt.Sprint(test.state), found, test.want); len(changed) != len(found) {
			t.Errorf("%v changes %v", test.state, changed)
		}
	}
}

func TestOverflow(t *testing.T) {
	t.Parallel()
	for want, found := range map[string]Findings{
		`Error: Queue "q" would exceed|5 too many. Drain.`: CheckOverflow("/", "q", "5 too many", "Drain", false, true),
		`Warning: Queue "q" would exceed|will be lost`:     CheckOverflow("/", "q", "5 too many", "Drain", true, true),
		`Warning: Queue "q" would exceed|Apply fails if`:   CheckOverflow("/", "q", "no count", "Drain", false, false),
		"": CheckOverflow("/", "q", "", "Drain", false, true),
	} {
		expect(t, "overflow", found, want)
	}
}
