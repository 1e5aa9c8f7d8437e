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
		{key: "message-ttl", want: "Warning[merge_policy]: A merged policy contradicts|sets it to 5|keeps message-ttl " +
			"= 60000"},
		{key: "message-ttl", acknowledged: WarningPolicy},
		{key: "max-length", want: "Error[merge_policy]: A policy cannot be merged"},
	} {
		r, f := planned(t, topology.RoleHold, "")
		policy(test.key, 5)(&r, &f)
		if strings.HasPrefix(test.want, "Error") {
			f.Policies.Value[0].Pattern = "^(?=t)" // Go cannot evaluate it
		}
		queues := r.Objects.ViaPolicy().Queues
		found := MergePolicies("/", queues, f.Policies.Value)
		expect(t, test.key, found.Unacknowledged([]string{test.acknowledged}), test.want)
		if test.want == "" && queues[0].Policy.Definition[test.key] == nil {
			t.Errorf("%s is not in %v", test.key, queues[0].Policy)
		}
	}
}

func editOfPolicies(queues, applied []rmqtopology.Queue, inState map[string]map[string]string) *Edit {
	return &Edit{
		Resource: Resource{Objects: rmqtopology.Objects{Queues: queues}, StateQueues: applied},
		Policies: OwnPolicies{IsKnown: true, InState: inState},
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
	const differs = `Warning[settings_via]: The policy of a hold queue will change|`
	for _, test := range []struct {
		queues []rmqtopology.Queue
		state  map[string]map[string]string
		want   string
	}{
		{own, nil, ""},
		{own, state("message-ttl", "60000"), ""},
		{own, state("max-length", "5"), differs + "Apply updates it in place."},
		{own, state("message-ttl", "5"), differs + "keep their old delay"},
		{plain, state("message-ttl", "60000"), differs + "Apply deletes it"},
	} {
		e := editOfPolicies(test.queues, test.queues, test.state)
		changed, found := e.ChangedPolicies(), e.explainOwnPolicies(rmqtopology.Surroundings{})
		if expect(t, fmt.Sprint(test.state), found, test.want); len(changed) != len(found) {
			t.Errorf("%v changes %v", test.state, changed)
		}
	}
}

func TestALengthLimitIsExplainedWithTheOperatorsOverflow(t *testing.T) {
	t.Parallel()
	withLimit := func(limit int64) []rmqtopology.Queue {
		q := rmqtopology.Queue{Name: "q", Type: rmqtopology.Quorum, Arguments: topology.Arguments{"x-max-length": limit}}
		return rmqtopology.Objects{Queues: []rmqtopology.Queue{q}}.ViaPolicy().Queues
	}
	state := map[string]map[string]string{"q": withLimit(50)[0].Policy.Canonical()}
	rejecting := rmqtopology.Policy{
		Name: "limits", Pattern: ".*", ApplyTo: "queues", Operator: true,
		Definition: topology.Arguments{"overflow": "reject-publish"},
	}

	for name, c := range map[string]struct {
		appliedLimit int64
		policies     []rmqtopology.Policy
		want         string
	}{
		"an edit":                  {50, nil, "its oldest ones"},
		"drift":                    {70, nil, "its oldest ones"},
		"an edit, with the policy": {50, []rmqtopology.Policy{rejecting}, "new ones"},
		"drift, with the policy":   {70, []rmqtopology.Policy{rejecting}, "new ones"},
	} {
		around := rmqtopology.Surroundings{Version: "4.3.0", Policies: c.policies}
		found := editOfPolicies(withLimit(70), withLimit(c.appliedLimit), state).explainOwnPolicies(around)
		expect(t, name, found, "Warning[settings_via]: The policy of|"+c.want)
	}
}

func TestOverflow(t *testing.T) {
	t.Parallel()
	counted := Overflow{Queue: "q", Loss: "5 too many", IsCounted: true}
	for want, found := range map[string]topology.Finding{
		`Error: Queue "q" would exceed|5 too many.|Let`:  counted.check("/", false),
		`Warning: Queue "q" would exceed|will be lost`:   counted.check("/", true),
		`Warning: Queue "q" would exceed|Apply fails if`: Overflow{Queue: "q", Loss: "no count"}.check("/", false),
	} {
		expect(t, "overflow", Findings{found}, want)
	}
}

func TestCapacityCut(t *testing.T) {
	t.Parallel()
	const length, bytes, rejects = "max-length", "max-length-bytes", "reject-publish"
	own := func(definition topology.Arguments) *rmqtopology.Policy {
		return &rmqtopology.Policy{
			Name: rmqtopology.OwnPolicyName("q"), Pattern: "^q$", ApplyTo: "queues", Definition: definition,
		}
	}
	type args = topology.Arguments
	for i, test := range []struct {
		before, after     args
		messages, unacked int64 // a negative count is unknown
		drops             bool
	}{
		{args{}, args{length: int64(2)}, 3, 0, true},
		{args{}, args{length: int64(2)}, 2, 0, false},
		{args{}, args{length: int64(2)}, -1, 0, true},
		{args{length: int64(1)}, args{length: int64(2)}, -1, 0, false},
		{args{}, args{length: int64(2), "overflow": rejects}, 3, 0, true},
		{args{"overflow": rejects}, args{length: int64(2), "overflow": rejects}, 3, 0, false},
		{args{}, args{bytes: int64(9)}, 3, 2, true},
		{args{}, args{bytes: int64(9)}, 3, 3, false},
	} {
		q := classic(args{})
		q.Policy = own(test.after)
		cut, isCut := CapacityCutOf(q, []rmqtopology.Policy{*own(test.before)})
		if drops := isCut && cut.Shortfall(test.messages, test.unacked, test.messages >= 0) != ""; drops != test.drops {
			t.Errorf("case %d: drops messages is %t", i, drops)
		}
	}
}
