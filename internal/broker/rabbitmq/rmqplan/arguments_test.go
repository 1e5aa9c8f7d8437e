package rmqplan

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func quorum(args topology.Arguments) rmqtopology.Queue {
	args = maps.Clone(args)
	args["x-queue-type"] = "quorum"
	return rmqtopology.Queue{Name: "q", Type: rmqtopology.Quorum, Arguments: args}
}

func classic(args topology.Arguments) rmqtopology.Queue {
	args = maps.Clone(args)
	args["x-queue-type"] = "classic"
	return rmqtopology.Queue{Name: "q", Type: rmqtopology.Classic, Arguments: args}
}

func TestPlannedArguments(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		want   rmqtopology.Queue
		shown  map[string]string
		ignore []string
		// planned has the plan's arguments, and repaired has the arguments that require a new queue.
		planned  map[string]string
		repaired []string
	}{
		"nothing to compare with": {
			want:    quorum(topology.Arguments{"x-delivery-limit": int64(50)}),
			planned: map[string]string{"x-queue-type": `"quorum"`, "x-delivery-limit": "50"},
		},
		"equal": {
			want:    quorum(topology.Arguments{"x-delivery-limit": int64(50)}),
			shown:   map[string]string{"x-queue-type": `"quorum"`, "x-delivery-limit": "50"},
			planned: map[string]string{"x-queue-type": `"quorum"`, "x-delivery-limit": "50"},
		},
		"another value": {
			want:     quorum(topology.Arguments{"x-delivery-limit": int64(50)}),
			shown:    map[string]string{"x-queue-type": `"quorum"`, "x-delivery-limit": "20"},
			planned:  map[string]string{"x-queue-type": `"quorum"`, "x-delivery-limit": "50"},
			repaired: []string{"x-delivery-limit"},
		},
		"a string that looks like the number": {
			want:     quorum(topology.Arguments{"x-max-length": int64(5000)}),
			shown:    map[string]string{"x-queue-type": `"quorum"`, "x-max-length": `"5000"`},
			planned:  map[string]string{"x-queue-type": `"quorum"`, "x-max-length": "5000"},
			repaired: []string{"x-max-length"},
		},
		"missing and unknown ones": {
			want:     quorum(topology.Arguments{"x-delivery-limit": int64(50)}),
			shown:    map[string]string{"x-queue-type": `"quorum"`, "x-made-up": "true"},
			planned:  map[string]string{"x-queue-type": `"quorum"`, "x-delivery-limit": "50"},
			repaired: []string{"x-delivery-limit", "x-made-up"},
		},
		"accepted ones": {
			want:    quorum(topology.Arguments{"x-delivery-limit": int64(50)}),
			shown:   map[string]string{"x-queue-type": `"quorum"`, "x-made-up": "true"},
			ignore:  []string{"x-delivery-limit", "x-made-up"},
			planned: map[string]string{"x-queue-type": `"quorum"`, "x-made-up": "true"},
		},
		"equal in effect: where a classic queue keeps its messages": {
			want:    classic(topology.Arguments{}),
			shown:   map[string]string{"x-queue-type": `"classic"`, "x-queue-mode": `"lazy"`},
			planned: map[string]string{"x-queue-type": `"classic"`, "x-queue-mode": `"lazy"`},
		},
		"equal in effect: what a classic queue ignores": {
			want: classic(topology.Arguments{}),
			shown: map[string]string{
				"x-queue-type": `"classic"`, "x-delivery-limit": "5", "x-dead-letter-strategy": `"at-least-once"`,
			},
			planned: map[string]string{
				"x-queue-type": `"classic"`, "x-delivery-limit": "5", "x-dead-letter-strategy": `"at-least-once"`,
			},
		},
		"another type": {
			want:     quorum(topology.Arguments{}),
			shown:    map[string]string{"x-queue-type": `"classic"`},
			planned:  map[string]string{"x-queue-type": `"quorum"`},
			repaired: []string{"x-queue-type"},
		},
		"a transient queue": {
			want:     quorum(topology.Arguments{}),
			shown:    map[string]string{"x-queue-type": `"quorum"`, "durable": "false", "auto_delete": "true"},
			planned:  map[string]string{"x-queue-type": `"quorum"`},
			repaired: []string{"auto_delete", "durable"},
		},
		"state that another hand wrote": {
			want:     quorum(topology.Arguments{}),
			shown:    map[string]string{"x-queue-type": "quorum"},
			planned:  map[string]string{"x-queue-type": `"quorum"`},
			repaired: []string{"x-queue-type"},
		},
	} {
		differences := QueueDifferences(test.want, test.shown, test.ignore)
		var repaired []string
		for _, d := range differences {
			repaired = append(repaired, d.Key)
			if d.Explanation == "" {
				t.Errorf("%s: %s is not explained", name, d.Key)
			}
		}
		if !slices.Equal(repaired, test.repaired) {
			t.Errorf("%s: repairs %q, want %q", name, repaired, test.repaired)
		}
		if planned := PlannedArguments(test.want.Arguments, test.shown, differences); !maps.Equal(planned, test.planned) {
			t.Errorf("%s: plans %v, want %v", name, planned, test.planned)
		}
	}
}

func TestBeyondIsWhatAllQueuesHaveMore(t *testing.T) {
	t.Parallel()
	a, b := classic(topology.Arguments{"x-message-ttl": int64(1)}), classic(topology.Arguments{"x-message-ttl": int64(2)})
	a.Name, b.Name = "a", "b"
	shown := map[string]map[string]string{
		"a": {"x-queue-type": `"classic"`, "x-message-ttl": "1", "x-max-length": "5"},
		"b": {"x-queue-type": `"classic"`, "x-message-ttl": "7", "x-max-length": "5", "x-queue-mode": `"lazy"`},
	}
	if got := topology.CanonicalJSON(ExtraArguments([]rmqtopology.Queue{a, b}, shown)); got != `{"x-max-length":5}` {
		t.Errorf("beyond the contract: %s", got)
	}
	shown["b"]["x-max-length"] = "6"
	if got := ExtraArguments([]rmqtopology.Queue{a, b}, shown); len(got) > 0 {
		t.Errorf("no two queues agree, and yet: %v", got)
	}
}

func TestAnArgumentMovesToAPolicy(t *testing.T) {
	t.Parallel()
	q := quorum(topology.Arguments{"x-max-length": int64(5)}).ViaPolicy()
	for want, live := range map[string]map[string]string{
		"x-max-length moves to policy":    {"x-max-length": "5"},
		"at most 5 messages instead of 7": {"x-max-length": "7"},
		"The plan removes x-other":        {"x-other": "7"},
	} {
		live[rmqtopology.ArgQueueType] = `"quorum"`
		c := Change{LiveArguments: map[string]map[string]string{q.Name: live}, MovesSettings: true}

		got := indented(c.describeChanges(q))
		if !strings.Contains(got, want) || strings.Contains(got, " moves") != (live["x-max-length"] == "5") {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
