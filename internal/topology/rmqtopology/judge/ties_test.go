package judge

import (
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/findingtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestTies(t *testing.T) {
	t.Parallel()
	examples := findingtest.Collect(t, "RabbitMQ: policies")
	harmless := args{"max-length": high, "overflow": "reject-publish"}
	ttl := args{"message-ttl": low}
	const (
		known     = "A policy deletes|policy:b:message-ttl=3"
		undecided = "Policies have the|policy:b:message-ttl=3"
	)

	for name, test := range map[string]struct {
		role topology.Role
		a, b args
		// reported is the broker's current report, and stale the one in its statistics.
		reported, stale       string
		isOperator, isPlanned bool
		want                  string
	}{
		"the TTL wins":            {role: dead, a: harmless, b: ttl, reported: "b", want: known},
		"the TTL loses":           {role: dead, a: harmless, b: ttl, reported: "a"},
		"the statistics lag":      {role: dead, a: harmless, b: ttl, reported: "b", stale: "a", want: known},
		"an operator's TTL wins":  {role: dead, a: harmless, b: ttl, reported: "b", isOperator: true, want: known},
		"an operator's TTL loses": {role: dead, a: harmless, b: ttl, reported: "a", isOperator: true},
		"no report":               {role: dead, a: harmless, b: ttl, want: undecided},
		"no operator's report":    {role: dead, a: harmless, b: ttl, isOperator: true, want: undecided},
		"a planned policy":        {role: dead, a: harmless, b: ttl, reported: "a", isPlanned: true, want: undecided},
		"both are harmless":       {role: dead, a: harmless, b: args{"queue-mode": "lazy"}},
		"both are as harmful": {
			role: dead, a: ttl, b: ttl, reported: "b", isPlanned: true, want: "A policy deletes|message-ttl=3",
		},
		"one has the route": {
			role: work, a: harmless, b: args{"dead-letter-exchange": "x"},
			want: "Policies have the|policy:b:dead-letter-exchange=x",
		},
	} {
		report := rmqtopology.Report{Policy: test.reported}
		if test.isOperator {
			report = rmqtopology.Report{OperatorPolicy: test.reported}
		}
		reports := map[string]rmqtopology.Report{"q": report}

		a := rmqtopology.Policy{Name: "a", Pattern: "q", Definition: test.a, Operator: test.isOperator}.WithReports(reports)
		b := rmqtopology.Policy{Name: "b", Pattern: "q", Definition: test.b, Operator: test.isOperator}
		if !test.isPlanned {
			b = b.WithReports(reports)
		}

		// The order of the API's list says nothing.
		for _, policies := range [][]rmqtopology.Policy{{a, b}, {b, a}} {
			q := Queue{Around: rmqtopology.Surroundings{Version: "4.3.6", Policies: policies}, LivePolicy: test.stale}
			q.Queue = rmqtopology.Queue{Role: test.role, Name: "q", Type: rmqtopology.Classic, Custom: true}

			hazards := q.Ties()
			harmful, _ := q.PolicyEffects()
			for _, e := range harmful {
				hazards = append(hazards, e.Hazard("q"))
			}

			examples.Add(hazards...)
			title, id, wantsOne := strings.Cut(test.want, "|")
			isRight := len(hazards) == 1 && strings.HasPrefix(hazards[0].Title, title) && strings.HasSuffix(hazards[0].ID(), id)
			if wantsOne && !isRight || !wantsOne && len(hazards) > 0 {
				t.Errorf("%s: got %+v, want %q", name, hazards, test.want)
			}
		}
	}
}

func TestAnUndecidedTieHasTheWorstCapacity(t *testing.T) {
	t.Parallel()
	policies := []rmqtopology.Policy{
		{Name: "a", Pattern: "q", Definition: args{"queue-mode": "lazy"}},
		{Name: "b", Pattern: "q", Definition: args{"max-length": low}},
	}
	q := rmqtopology.Queue{Name: "q", Type: rmqtopology.Classic}

	if got := q.Capacity(policies); got.Messages != low || got.RejectsWhenFull {
		t.Errorf("without a report, the capacity is %+v", got)
	}

	for i, p := range policies {
		policies[i] = p.WithReports(map[string]rmqtopology.Report{"q": {Policy: "a"}})
	}
	if got := q.Capacity(policies); got != rmqtopology.UnlimitedCapacity() {
		t.Errorf("with a report, the capacity is %+v", got)
	}
}

func TestRejectingLimits(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		settings args
		want     []string
	}{
		{args{"x-max-length": int64(999_999), "x-overflow": "reject-publish"}, []string{"x-max-length"}},
		{args{"x-max-length-bytes": int64(1 << 20), "x-overflow": "reject-publish-dlx"}, []string{"x-max-length-bytes"}},
		{args{"x-max-length": int64(1_000_000), "x-max-length-bytes": int64(1 << 30), "x-overflow": "reject-publish"}, nil},
		{args{"x-max-length": low}, nil},
		{args{"x-max-length": low, "x-overflow": "reject-publish", "x-queue-type": "quorum"}, nil},
	} {
		if got := RejectingLimits(test.settings); !slices.Equal(got, test.want) {
			t.Errorf("%v: got %q, want %q", test.settings, got, test.want)
		}
	}
}
