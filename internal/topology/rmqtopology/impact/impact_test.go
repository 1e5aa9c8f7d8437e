package impact

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// policy takes the definition as the inside of a JSON object, with single quotes.
func policy(name, pattern string, priority int, definition string) rmqtopology.Policy {
	p := rmqtopology.Policy{Name: name, Pattern: pattern, ApplyTo: "all", Priority: priority}
	if err := p.Definition.UnmarshalJSON([]byte("{" + strings.ReplaceAll(definition, "'", `"`) + "}")); err != nil {
		panic(err)
	}
	return p
}

func put(name, pattern string, priority int, definition string) Change {
	return Change{Old: name, New: new(policy(name, pattern, priority, definition))}
}

func vhost(policies ...rmqtopology.Policy) VHost {
	v := routes.VHost{
		Exchanges: []routes.Exchange{
			{Name: "dlx", Type: "fanout"},
			{Name: "keyed", Type: "direct"},
			{Name: "both", Type: "fanout"},
			{Name: "shop", Type: "direct"},
		},
		Queues: []rmqtopology.Queue{
			{Name: "jobs", Type: rmqtopology.Classic},
			{Name: "failed", Type: rmqtopology.Classic},
			{Name: "ledger", Type: rmqtopology.Quorum},
			{Name: "log", Type: stream},
			{Name: "pause", Type: rmqtopology.Classic, Arguments: topology.Arguments{
				rmqtopology.ArgDeadLetterExchange: "", rmqtopology.ArgDeadLetterKey: "jobs",
			}},
		},
		Bindings: []rmqtopology.Binding{
			{Source: "dlx", Destination: "failed"},
			{Source: "keyed", Destination: "failed", RoutingKey: "a"},
			{Source: "both", Destination: "failed"},
			{Source: "both", Destination: "log"},
			{
				Source:      "shop",
				Destination: "jobs",
				RoutingKey:  "a",
			},
			{Source: "shop", Destination: "jobs", RoutingKey: "b"},
		},
	}
	return VHost{Version: "4.3.6", Routes: routes.New(v), Queues: v.Queues, Exchanges: v.Exchanges, Policies: policies}
}

func TestRisks(t *testing.T) {
	t.Parallel()
	const (
		route   = `'dead-letter-exchange':'dlx'`
		toPause = `'dead-letter-exchange':'','dead-letter-routing-key':'pause'`
		rejects = `'overflow':'reject-publish'`
		once    = route + `,'dead-letter-strategy':'at-least-once',`
	)
	type policies = []rmqtopology.Policy
	routed := policy("p", "^jobs$", 5, route)
	loop := policies{policy("p", "^jobs$", 0, toPause), policy("w", "^pause$", 0, `'message-ttl':5`)}
	operator := policy("cap", "^jobs$", 0, `'max-length':3`)
	operator.Operator = true
	forStreams := func(pattern, definition string) Change {
		change := put("p", pattern, 0, definition)
		change.New.ApplyTo = "streams"
		return change
	}
	for name, test := range map[string]struct {
		before     policies
		change     Change
		concurrent []Change
		// want has one "kind:text" for each risk.
		want []string
	}{
		"a new route": {change: put("p", "^jobs$", 0, route)},
		"a rename": {
			before: policies{routed},
			change: Change{Old: "p", New: new(policy("q", "^jobs$", 5, route))},
		},
		"a shadowed policy":  {before: policies{routed}, change: put("q", "^jobs$", 1, `'expires':1`)},
		"an unsupported key": {change: put("p", "^jobs$", 0, `'delivery-limit':1,'expires':1`)},
		"a TTL with a route": {change: put("p", "^jobs$", 0, route+`,'message-ttl':5`)},
		"a higher TTL": {
			before: policies{policy("p", "^jobs$", 0, `'message-ttl':5`)},
			change: put("p", "^jobs$", 0, `'message-ttl':6`),
		},
		"a lower operator cap": {before: policies{operator}, change: put("p", "^jobs$", 0, `'max-length':4`)},
		"a quorum queue's cap": {change: put("p", "^ledger$", 0, rejects+`,'max-length':4`)},
		"a loop's delay":       {before: loop, change: put("w", "^pause$", 0, `'message-ttl':1`)},
		"a longer retention": {
			before: policies{policy("p", "^log$", 0, `'max-age':'2D'`)},
			change: put("p", "^log$", 0, `'max-age':'1M'`),
		},
		"a delete, with a twin": {
			before: policies{routed, policy("q", "^jobs$", 1, route)}, change: Change{Old: "p"},
		},
		"a policy for streams that matches only queues": {change: forStreams("^(jobs|ledger)$", `'max-length-bytes':1`)},

		"a retention for streams only": {
			change: forStreams(".*", `'max-age':'1h'`),
			want:   []string{`deletes 0:oldest messages of stream "log"`},
		},
		"a delete": {
			before: policies{routed},
			change: Change{Old: "p"},
			want:   []string{"discards:loses its dead-letter route"},
		},
		"a narrower pattern": {
			before: policies{routed},
			change: put("p", "^x$", 5, route),
			want:   []string{"discards:loses its"},
		},
		"a missing exchange": {
			change: put("p", "^jobs$", 0, `'dead-letter-exchange':'typo'`),
			want:   []string{"discards:reaches no queue"},
		},
		"an unbound key": {
			before: policies{routed}, change: put("p", "^jobs$", 5, `'dead-letter-exchange':'keyed'`),
			want: []string{`discards:routing key "b"`},
		},
		"a displacement": {
			before: policies{routed}, change: put("q", "^jobs$", 6, `'queue-mode':'lazy'`),
			want: []string{`discards:policy "q" displaces policy "p"`},
		},
		"an unreadable pattern": {
			before: policies{routed},
			change: put("q", `^\Kx`, 6, `'queue-mode':'lazy'`),
			want:   []string{"discards:displaces"},
		},
		"a lower priority": {
			before: policies{routed, policy("q", "^jobs$", 1, route+`,'max-length':4`)},
			change: put("p", "^jobs$", 0, route),
			want:   []string{`deletes 4:policy "q" applies instead`},
		},
		"a TTL": {
			change: put("p", "^jobs$", 0, `'message-ttl':5`),
			want:   []string{"discards:message-ttl = 5"},
		},
		"a TTL on all": {
			change: put("p", "^(jobs|failed)$", 0, route+`,'message-ttl':5`),
			want:   []string{`discards:queue "failed"`},
		},
		"an expiry": {
			change: put("p", "^jobs$", 0, route+`,'expires':5`),
			want:   []string{"deletes 0:can delete", "discards:unused"},
		},
		"a size limit": {
			change: put("p", "^jobs$", 0, route+`,'max-length-bytes':5`),
			want:   []string{"deletes 0:may drop"},
		},
		"a classic cap": {
			change: put("p", "^jobs$", 0, rejects+`,'max-length':4`),
			want:   []string{"deletes 4:", `discards:queue "pause" does not resend`},
		},
		"a lower age": {change: put("p", "^log$", 0, `'max-age':'1h'`), want: []string{"deletes 0:max-age"}},
		"a TTL in a loop": {
			before: loop,
			change: put("p", "^jobs$", 0, toPause+`,'message-ttl':9`),
			want:   []string{"discards:cycle"},
		},
		"a loop's end": {before: loop, change: Change{Old: "w"}, want: []string{"discards:forever"}},
		"the default delivery limit": {
			before: policies{policy("p", "^ledger$", 0, `'delivery-limit':1000000`)}, change: Change{Old: "p"},
			want: []string{"discards:delivery-limit = 20"},
		},
		"at most once": {
			before: policies{policy("p", "^ledger$", 0, once+rejects)},
			change: put("p", "^ledger$", 0, once+`'overflow':'drop-head'`),
			want:   []string{"discards:at least once"},
		},
		"an alternate exchange": {
			before: policies{policy("p", "^shop$", 0, `'alternate-exchange':'dlx'`)}, change: Change{Old: "p"},
			want: []string{"discards:loses its alternate exchange"},
		},
		"copies": {
			change: put("p", "^jobs$", 0, `'dead-letter-exchange':'both'`),
			want:   []string{`surprise:"failed", "log"`},
		},
		"a tie": {
			before: policies{routed},
			change: put("q", "^jobs$", 5, route+`,'message-ttl':5`),
			want:   []string{"tie:priority 5"},
		},
		"a tie that ends": {
			before: policies{routed}, change: put("q", "^jobs$", 5, route+`,'message-ttl':5`),
			concurrent: []Change{put("p", "^jobs$", 4, route)},
		},
		"a queue's own policy": {
			before: policies{policy("redeliver:jobs", "^jobs$", 1000, route)}, change: put("q", "^jobs$", 1000, route),
			want: []string{"conflict:its own"},
		},
		"two changes": {
			before:     policies{routed, policy("q", "^jobs$", 1, route)},
			change:     Change{Old: "q"},
			concurrent: []Change{{Old: "p"}},
			want:       []string{`discards:the deletion of policy "p" follows the deletion of policy "q"`},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			risks := vhost(test.before...).Risks(test.change, test.concurrent)
			if len(risks) != len(test.want) {
				t.Fatalf("got %+v, want %q", risks, test.want)
			}
			for i, r := range risks {
				kind, text, _ := strings.Cut(test.want[i], ":")
				kinds := map[Kind]string{
					Conflict: "conflict",
					Tie:      "tie",
					Discards: "discards",
					Deletes:  fmt.Sprint("deletes ", r.MaxMessages),
					Surprise: "surprise",
				}
				if kinds[r.Kind] != kind || !strings.Contains(r.Problem, text) || r.Accepted {
					t.Errorf("got %+v, want %q", r, test.want[i])
				}
				if (r.OtherPolicy == "p") != strings.Contains(r.Problem, `"p" follows`) {
					t.Errorf("the wrong policy would have to accept %+v", r)
				}
			}
		})
	}
}

func TestOneRiskNamesAllLimitsWithAFixForAll(t *testing.T) {
	t.Parallel()
	risks := vhost().Risks(put("p", "^failed$", 0, `'max-length':4,'message-ttl':5`), nil)

	i := slices.IndexFunc(risks, func(r Risk) bool { return r.Kind == Discards })
	if i < 0 || !strings.Contains(risks[i].Problem, "max-length = 4 and message-ttl = 5") ||
		strings.Contains(risks[i].Fix, "overflow") {
		t.Errorf("the risks are %+v", risks)
	}
}
