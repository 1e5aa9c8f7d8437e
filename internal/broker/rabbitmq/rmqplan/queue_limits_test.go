package rmqplan

import (
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestLimitAdvice(t *testing.T) {
	t.Parallel()
	const length, ttl = rmqtopology.ArgMaxLength, rmqtopology.ArgMessageTTL
	type args = topology.Arguments

	for name, test := range map[string]struct {
		role       topology.Role
		live, want args
		advice     string
	}{
		"a new limit":    {topology.RoleWork, args{}, args{length: int64(5)}, "and set:\n  max_length = 5"},
		"a TTL":          {topology.RoleWork, args{}, args{ttl: int64(60_000)}, `message_ttl = "1m"`},
		"a retention":    {topology.RoleParked, args{}, args{ttl: int64(60_000)}, `retention = "1m"`},
		"a hold queue":   {topology.RoleHold, args{}, args{length: int64(5)}, ""},
		"another change": {topology.RoleWork, args{}, args{length: int64(5), "x-delivery-limit": int64(5)}, ""},
		"a higher limit": {topology.RoleWork, args{length: int64(4)}, args{length: int64(5)}, ""},
		"a lower limit": {
			topology.RoleWork, args{length: int64(6)}, args{length: int64(5)}, `ignore_arguments = ["x-max-length"]`,
		},
	} {
		q := quorum(test.want)
		q.Role = test.role

		got := QueueStep(q.Name, q, Options{}).LimitAdvice(quorum(test.live).Arguments)
		if !strings.Contains(got, test.advice) || test.advice == "" && got != "" {
			t.Errorf("%s: the advice is %q, want %q", name, got, test.advice)
		}
	}
}

func TestEndingPolicies(t *testing.T) {
	t.Parallel()
	const warning = `Warning: A renamed queue leaves policy "limits"|max-length = 5.|"^old$"`

	for name, test := range map[string]struct {
		pattern string
		limits  topology.Arguments
		want    string
	}{
		"the old name":     {pattern: "^old$", want: warning},
		"both names":       {pattern: "^(old|q)$"},
		"neither name":     {pattern: "^other$"},
		"its own limit":    {pattern: "^old$", limits: topology.Arguments{rmqtopology.ArgMaxLength: int64(9)}},
		"a TTL":            {pattern: "^old$", limits: topology.Arguments{"x-message-ttl": int64(9)}, want: warning},
		"an Erlang regexp": {pattern: "^(?=old)"},
	} {
		q := quorum(topology.Arguments{})
		objects, err := rmqtopology.Objects{Queues: []rmqtopology.Queue{q}}.WithLimits(topology.Redeliver, test.limits)
		if err != nil {
			t.Fatal(err)
		}

		r := Resource{
			Objects:        objects.LimitsViaPolicy(),
			StateArguments: map[string]map[string]string{"old": q.Arguments.Canonical()},
			Successors:     map[string]string{"old": q.Name},
		}
		var f Facts
		f.Policies.Value = []rmqtopology.Policy{
			{Name: "limits", Pattern: test.pattern, Definition: topology.Arguments{"max-length": int64(5)}},
		}
		expect(t, name, r.checkEndingPolicies(f), test.want)
	}
}

// A policy for limits copies the other policy, and must not hide its hazards.
func TestPolicyForLimitsKeepsTheHazardsOfOtherPolicies(t *testing.T) {
	t.Parallel()
	for key, want := range map[string]string{
		"expires":     "Warning: A policy deletes messages",
		"message-ttl": "",
	} {
		r, f := planned(t, topology.RoleDeadLetter, "")
		policy(key, 5000)(&r, &f)

		objects, err := r.Objects.WithLimits(r.Convention, topology.Arguments{rmqtopology.ArgMessageTTL: int64(1000)})
		if err != nil {
			t.Fatal(err)
		}
		r.Objects = objects.LimitsViaPolicy()

		found := MergePolicies("/", r.Objects.Queues, f.Policies.Value)
		expect(t, key, append(append(found, r.checkDrops(f)...), r.checkPolicies(f)...), want)
	}
}
