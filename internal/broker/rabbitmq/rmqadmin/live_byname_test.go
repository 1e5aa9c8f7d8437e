package rmqadmin

import (
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestLiveDeadLetteringByName(t *testing.T) {
	t.Parallel()
	c, _, vhost := live(t, nil)
	makeQueue(t, c, vhost, "orders", rmqtopology.Classic, nil)
	makeExchange(t, c, vhost, "direct", "direct")
	bind(t, c, vhost, bindingTo("direct", "orders", "orders"))
	makeQueue(t, c, vhost, "to-another", rmqtopology.Classic, deadLettersTo("", "other"))
	makeQueue(t, c, vhost, "by-exchange", rmqtopology.Classic, deadLettersTo("direct", "orders"))
	sets := func(more ...string) topology.Arguments {
		args := topology.Arguments{}
		for i := 0; i < len(more); i += 2 {
			args[more[i]] = more[i+1]
		}
		return args
	}
	const strategy, overflow = "dead-letter-strategy", "overflow"
	var want []NameSource
	for name, test := range map[string]struct {
		kind              topology.QueueType
		arguments, policy topology.Arguments
		loses             bool
	}{
		"by-name":                         {rmqtopology.Classic, nil, nil, true},
		"keeps":                           {rmqtopology.Quorum, sets(strategy, "at-least-once", overflow, "reject-publish"), nil, false},
		"drops-head":                      {rmqtopology.Quorum, sets(strategy, "at-least-once"), nil, true},
		"keeps-by-policy":                 {rmqtopology.Quorum, nil, sets(strategy, "at-least-once", overflow, "reject-publish"), false},
		"keeps-by-both":                   {rmqtopology.Quorum, sets(strategy, "at-least-once"), sets(overflow, "reject-publish"), false},
		"drops-head-by-policy":            {rmqtopology.Quorum, sets(strategy, "at-least-once", overflow, "reject-publish"), sets(overflow, "drop-head"), true},
		"strategy-by-policy-without-room": {rmqtopology.Quorum, nil, sets(strategy, "at-least-once"), true},
		"the-argument-wins": {
			rmqtopology.Quorum, sets(strategy, "at-most-once", overflow, "reject-publish"),
			sets(strategy, "at-least-once"), true,
		},
	} {
		args := deadLettersTo("", "orders")
		for key, value := range test.arguments {
			args["x-"+key] = value
		}
		makeQueue(t, c, vhost, name, test.kind, args)
		if test.policy != nil {
			testkit.Must(t, c.PutPolicy(t.Context(), vhost, rmqtopology.Policy{
				Name: name, Pattern: "^" + name + "$", ApplyTo: "queues", Definition: test.policy,
			}))
		}
		want = append(want, NameSource{Queue: name, AtLeastOnce: !test.loses})
	}
	slices.SortFunc(want, func(a, b NameSource) int { return strings.Compare(a.Queue, b.Queue) })

	if got, err := c.DeadLetteringByName(t.Context(), vhost, "orders"); err != nil || !slices.Equal(got, want) {
		t.Errorf("%v, %v, want %v", got, err, want)
	}
	if got, err := c.DeadLetteringByName(t.Context(), vhost, "none"); err != nil || len(got) != 0 {
		t.Errorf("a queue that does not exist: %v, %v", got, err)
	}
}
