package rmqadmin

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// TestLiveViewTakesTheManagementTagAlone: every user of the management API may read all that a plan needs.
func TestLiveViewTakesTheManagementTagAlone(t *testing.T) {
	t.Parallel()
	admin, b, vhost := live(t, nil)
	makeQueue(t, admin, vhost, "q", rmqtopology.Quorum, nil)
	putPolicy(t, b, vhost, "p", `{"pattern":"^q$","apply-to":"queues","definition":{"max-length":10}}`)
	status, answer := rmqtest.Request(t, b, http.MethodPut, "/api/operator-policies/"+url.PathEscape(vhost)+"/op",
		map[string]any{"pattern": "^q$", "apply-to": "queues", "definition": map[string]any{"max-length": 9}})
	if status >= http.StatusMultipleChoices {
		t.Fatalf("operator policy: %d %s", status, answer)
	}
	channel := rmqtest.Channel(t, b, vhost)
	if _, err := channel.ConsumeWithContext(t.Context(), "q", "someone", false, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	user, password := rmqtest.User(t, b, vhost, ".*", ".*", ".*", "management")
	v := as(t, b, user, password).View()
	policies, err := v.Policies(t.Context(), vhost)
	if err != nil || len(policies) != 2 || policies[0].Name != "p" || policies[1].Name != "op" || !policies[1].Operator {
		t.Errorf("policies %+v, %v", policies, err)
	}
	awaitConsumer := func(c *Client, known func(Consumer) bool) {
		testkit.WaitFor(t, func() (bool, string) {
			all, err := c.listConsumers(t.Context(), vhost)
			testkit.Must(t, err)
			return len(all["q"]) == 1 && known(all["q"][0]), fmt.Sprintf("consumers %+v", all["q"])
		})
	}
	// The broker knows of a consumer before it knows its connection.
	awaitConsumer(admin, func(c Consumer) bool { return c.Tag == "someone" && c.Connection != "" })
	// A user who may not see connections still gets the number of consumers.
	awaitConsumer(as(t, b, user, password), func(c Consumer) bool { return c.Tag == "" })
	// Reading a single queue shows its consumers to every user.
	for _, c := range []*Client{as(t, b, user, password), liveClient(t, b, nil)} {
		got, err := c.View().Consumers(t.Context(), vhost, "q")
		if err != nil || len(got) != 1 || got[0].Queue != "q" || got[0].Tag != "someone" || got[0].Connection == "" {
			t.Errorf("consumers %+v, %v", got, err)
		}
		if n := c.Requests(); n != 1 {
			t.Errorf("%d requests for the consumers of one queue, want 1", n)
		}
	}
	vhostList, err := v.VHost(t.Context(), vhost)
	if err != nil || vhostList.Nodes != 1 {
		t.Errorf("vhost %+v, %v", vhostList, err)
	}
}

// TestLiveViewListsWhatSingleReadsSay compares both ways of reading.
func TestLiveViewListsWhatSingleReadsSay(t *testing.T) {
	t.Parallel()
	c, b, vhost := live(t, nil)
	makeExchange(t, c, vhost, "e", "topic")
	makeExchange(t, c, vhost, "f", "headers")
	for i := range 3 * singleQueueReads {
		name := fmt.Sprintf("q%d", i)
		makeQueue(t, c, vhost, name, []topology.QueueType{rmqtopology.Classic, rmqtopology.Quorum}[i%2], topology.Arguments{"x-message-ttl": int64(1000 + i)})
		bind(t, c, vhost, bindingTo("e", name, "a.*"))
	}
	bind(t, c, vhost, rmqtopology.Binding{Source: "e", Destination: "f", DestinationType: toExchange, RoutingKey: "#"})
	v := liveClient(t, b, nil).View()
	same := func(what string, got, want any) {
		t.Helper()
		if a, b := fmt.Sprintf("%+v", got), fmt.Sprintf("%+v", want); a != b {
			t.Errorf("%s in the view is\n%s\nand by itself\n%s", what, a, b)
		}
	}
	for i := range 3 * singleQueueReads {
		name := fmt.Sprintf("q%d", i)
		got, err := v.Queue(t.Context(), vhost, name)
		testkit.Must(t, err)
		want, err := c.Queue(t.Context(), vhost, name)
		testkit.Must(t, err)
		same("queue "+name, [3]any{got.Type, got.Durable, got.Arguments}, [3]any{want.Type, want.Durable, want.Arguments})
		gotBindings, err := v.QueueBindings(t.Context(), vhost, name)
		testkit.Must(t, err)
		wantBindings, err := c.QueueBindings(t.Context(), vhost, name)
		testkit.Must(t, err)
		same("bindings of "+name, gotBindings, wantBindings)
	}
	for _, name := range []string{"amq.direct", "amq.topic", "e", "f"} {
		got, err := v.Exchange(t.Context(), vhost, name)
		testkit.Must(t, err)
		want, err := c.Exchange(t.Context(), vhost, name)
		testkit.Must(t, err)
		same("exchange "+name, got, want)
		gotFrom, gotTo, err := v.ExchangeBindings(t.Context(), vhost, name)
		testkit.Must(t, err)
		wantFrom, wantTo, err := c.ExchangeBindings(t.Context(), vhost, name)
		testkit.Must(t, err)
		same("bindings of exchange "+name, [2]any{gotFrom, gotTo}, [2]any{wantFrom, wantTo})
	}
}

// TestLiveViewAfterWrites compares what a view knows after the client's writes with fresh reads.
func TestLiveViewAfterWrites(t *testing.T) {
	t.Parallel()
	c, b, vhost := live(t, nil)
	makeExchange(t, c, vhost, "e", "topic")
	makeExchange(t, c, vhost, "f", "topic")
	queues := []string{"kept", "redeclared", "deleted", "new"}
	for _, name := range queues[:3] {
		makeQueue(t, c, vhost, name, rmqtopology.Classic, topology.Arguments{"x-made-up": "was"})
		bind(t, c, vhost, bindingTo("e", name, "a"), bindingTo("f", name, "a"))
	}
	compare := func(when string) {
		t.Helper()
		fresh, v := liveClient(t, b, nil), c.View()
		same := func(what string, got, want any) {
			t.Helper()
			if a, b := fmt.Sprintf("%+v", got), fmt.Sprintf("%+v", want); a != b {
				t.Errorf("%s, %s in the view is\n%s\nand by itself\n%s", when, what, a, b)
			}
		}
		gotAll, err := v.Queues(t.Context(), vhost)
		testkit.Must(t, err)
		wantAll, err := fresh.Queues(t.Context(), vhost)
		testkit.Must(t, err)
		names := func(all []LiveQueue) (out []string) {
			for _, q := range all {
				out = append(out, fmt.Sprint(q.Name, q.Arguments))
			}
			slices.Sort(out)
			return out
		}
		same("the queues", names(gotAll), names(wantAll))
		for _, name := range queues {
			got, err := v.QueueBindings(t.Context(), vhost, name)
			testkit.Must(t, err)
			want, err := fresh.QueueBindings(t.Context(), vhost, name)
			testkit.Must(t, err)
			same("bindings of "+name, got, want)
		}
		for _, name := range []string{"e", "f"} {
			got, gotErr := v.Exchange(t.Context(), vhost, name)
			want, wantErr := fresh.Exchange(t.Context(), vhost, name)
			same("exchange "+name, [2]any{got, gotErr == nil}, [2]any{want, wantErr == nil})
			gotFrom, gotTo, err := v.ExchangeBindings(t.Context(), vhost, name)
			testkit.Must(t, err)
			wantFrom, wantTo, err := fresh.ExchangeBindings(t.Context(), vhost, name)
			testkit.Must(t, err)
			same("bindings of exchange "+name, [2]any{gotFrom, gotTo}, [2]any{wantFrom, wantTo})
		}
	}
	compare("before")
	// The broker compares no argument that it does not know: this succeeds and changes nothing.
	makeQueue(t, c, vhost, "redeclared", rmqtopology.Classic, topology.Arguments{"x-made-up": "is"})
	makeQueue(t, c, vhost, "new", rmqtopology.Quorum, nil)
	bind(t, c, vhost, rmqtopology.Binding{Source: "e", Destination: "new", RoutingKey: "b"},
		rmqtopology.Binding{Source: "f", Destination: "e", DestinationType: toExchange, RoutingKey: "#"})
	testkit.Must(t, c.Unbind(t.Context(), vhost, bindingTo("e", "kept", "a")))
	compare("after writes")
	testkit.Must(t, c.DeleteQueue(t.Context(), vhost, "deleted"))
	compare("without a queue")
	testkit.Must(t, c.DeleteExchange(t.Context(), vhost, "f"))
	compare("without an exchange")
}

func TestLiveDeadLetterCycles(t *testing.T) {
	t.Parallel()
	c, b, vhost := live(t, nil)
	makeExchange(t, c, vhost, "dlx", "direct")
	makeExchange(t, c, vhost, "onwards", "topic")
	dead := func(exchange, key string) topology.Arguments {
		args := topology.Arguments{rmqtopology.ArgDeadLetterExchange: exchange}
		if key != "" {
			args[rmqtopology.ArgDeadLetterKey] = key
		}
		return args
	}
	makeQueue(t, c, vhost, "straight", rmqtopology.Classic, dead("", "end"))
	makeQueue(t, c, vhost, "end", rmqtopology.Classic, nil)
	makeQueue(t, c, vhost, "self", rmqtopology.Classic, dead("", "self"))
	makeQueue(t, c, vhost, "a", rmqtopology.Classic, dead("dlx", "x.y"))
	makeQueue(t, c, vhost, "b", rmqtopology.Classic, dead("", "a"))
	makeQueue(t, c, vhost, "own-key", rmqtopology.Classic, dead("onwards", ""))
	makeQueue(t, c, vhost, "by-policy", rmqtopology.Classic, nil)
	bind(t, c, vhost, rmqtopology.Binding{Source: "dlx", Destination: "onwards", DestinationType: toExchange, RoutingKey: "x.y"},
		bindingTo("onwards", "b", "x.*"), bindingTo("onwards", "own-key", "z"))
	putPolicy(t, b, vhost, "p", `{"pattern":"^by-policy$","apply-to":"queues","definition":{"dead-letter-exchange":"","dead-letter-routing-key":"by-policy"}}`)
	m, settings, err := liveClient(t, b, nil).View().Follow(t.Context(), vhost)
	testkit.Must(t, err)
	for queue, want := range map[string][]string{
		"straight": nil, "end": nil, "missing": nil, "self": {"self"}, "a": {"a", "b"}, "b": {"b", "a"},
		"own-key": {"own-key"}, "by-policy": {"by-policy"},
	} {
		if got := m.Cycle(settings, queue); !slices.Equal(got, want) {
			t.Errorf("from %s: %v, want %v", queue, got, want)
		}
	}
}
