package rmqplan

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// ladder returns hold queues that are named after their delays in seconds.
func ladder(delays ...time.Duration) (objects rmqtopology.Objects) {
	for _, d := range delays {
		q := quorum(topology.Arguments{"x-message-ttl": int64(d) * 1000})
		q.Name, q.Role, q.Delay = fmt.Sprint(int64(d)), topology.RoleHold, d*time.Second
		objects.Queues = append(objects.Queues, q)
	}
	return objects
}

func changeOf(before, after rmqtopology.Objects) Change {
	return Change{Before: before, After: after, LiveArguments: PlanArguments(before.Queues, nil, nil)}
}

func TestSteps(t *testing.T) {
	t.Parallel()
	edited := ladder(5, 30)
	edited.Queues[0].Arguments["x-max-length"] = int64(1)
	moving := []Step{{Kind: Move, From: "5", To: "30"}}
	for _, test := range []struct {
		after   rmqtopology.Objects
		pending []Step
		want    string
	}{
		{ladder(5, 30), nil, ""},
		{ladder(5, 30, 60), nil, ""},
		{edited, nil, "update 5 5;"},
		{ladder(4, 10, 30), nil, "move 5 10;"}, // no retry comes early
		{ladder(2, 5), nil, "move 30 5;"},
		{ladder(30), moving, ""},
		{ladder(60), moving, "move 30 60;move 5 60;"},
	} {
		c := changeOf(ladder(5, 30), test.after)
		var got strings.Builder
		for _, s := range slices.Concat(c.UpdateSteps(), c.MoveSteps(test.pending)) {
			fmt.Fprintf(&got, "%s %s %s;", s.Kind, s.From, s.To)
		}
		if got.String() != test.want {
			t.Errorf("to %v: %q, want %q", QueueNames(test.after.Queues), got.String(), test.want)
		}
	}
}

func TestChangeWarnings(t *testing.T) {
	t.Parallel()
	c := changeOf(ladder(5), ladder(5, 30))
	move, update := Step{Kind: Move, From: "5", To: "30"}, Step{Kind: Update, From: "5", To: "5"}
	discard := Step{Kind: Update, From: "5", To: "5", Options: Options{Discard: true}}
	hold := Step{Kind: Move, From: "5", To: "30", Role: topology.RoleHold}
	migrating := c
	migrating.KeepsBacklog, migrating.Unfinished = true, true
	for i, test := range []struct {
		found Findings
		want  string
	}{
		{migrating.checkInterrupted(ChangeFacts{}), "Warning: An interrupted change"},
		{c.checkInterrupted(ChangeFacts{}), ""},
		{c.checkRevertedMoves([]Step{move}), `Warning: Queue "5" may get duplicates`},
		{c.checkRevertedMoves([]Step{{Kind: Move, From: "4", To: "5"}}), ""},
		{
			c.explain(move, RequeueingConsumers),
			`Warning: A work queue moves|"5" moves to "30"|no backlog|until they subscribe`,
		},
		{c.explain(update, OtherConsumers), `Warning[arguments]: A work queue will be recreated|20 seconds|other clients`},
		{migrating.explain(hold, NoConsumers), `Warning: A hold queue moves|wait the new queue's full delay`},
		{c.explain(discard, NoConsumers), `Warning[arguments]: A work queue will be recreated|messages are deleted`},
		{migrating.explain(update, NoConsumers), `Warning[arguments]: A work queue will be recreated|messages are moved`},
		{c.explain(Step{Kind: Update, From: "30", To: "30"}, NoConsumers), ""},
	} {
		expect(t, fmt.Sprint("case ", i), test.found, test.want)
	}
}

func TestStranded(t *testing.T) {
	t.Parallel()
	const refused = `Error: Queue "old" cannot be migrated|"hold"`
	stays, follows := deadLettering("hold", "", "old"), deadLettering("hold", "", "new")
	routed := deadLettering("hold", "x", "old")
	for name, test := range map[string]struct {
		source  Source
		pending []Step
		want    string
	}{
		"of another configuration": {want: refused},
		"unchanged":                {source: Source{Planned: &stays}, want: refused},
		"renamed too":              {source: Source{Planned: &follows}},
		"through an exchange":      {source: Source{Planned: &routed}},
		"destroyed":                {source: Source{Destroyed: true}},
		"waiting for the rename":   {pending: []Step{QueueStep("hold", follows, Options{})}},
	} {
		test.source.Name = "hold"
		expect(t, name, checkStranded("/", Step{From: "old", To: "new"}, []Source{test.source}, test.pending), test.want)
	}
}
