package rmqadmin

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func deadLettersTo(exchange string, key ...string) topology.Arguments {
	args := topology.Arguments{rmqtopology.ArgDeadLetterExchange: exchange}
	if len(key) > 0 {
		args[rmqtopology.ArgDeadLetterKey] = key[0]
	}
	return args
}

func TestLivePointingAt(t *testing.T) {
	t.Parallel()
	c, b, vhost := live(t, nil)
	for name, kind := range map[string]string{"direct": "direct", "topic": "topic", "fanout": "fanout", "headers": "headers", "front": "direct", "unbound": "direct"} {
		makeExchange(t, c, vhost, name, kind)
	}
	testkit.Must(t, c.CreateExchange(t.Context(), vhost, LiveExchange{
		Name: "falls-through", Type: "direct", Durable: true, Arguments: topology.Arguments{"alternate-exchange": "fanout"},
	}))
	makeQueue(t, c, vhost, "dlq", rmqtopology.Classic, deadLettersTo("", "dlq")) // a route to itself does not count
	bind(t, c, vhost, bindingTo("direct", "dlq", "hit"), bindingTo("topic", "dlq", "a.*.#"), bindingTo("fanout", "dlq", ""), bindingTo("headers", "dlq", "whatever"),
		rmqtopology.Binding{Source: "front", Destination: "direct", DestinationType: "exchange", RoutingKey: "hit"},
		rmqtopology.Binding{Source: "front", Destination: "direct", DestinationType: "exchange", RoutingKey: "miss"},
		rmqtopology.Binding{Source: "direct", Destination: "front", DestinationType: "exchange", RoutingKey: "circle"})
	sources := map[string]struct {
		args   topology.Arguments
		points bool
	}{
		"default exchange":               {deadLettersTo("", "dlq"), true},
		"default exchange, other key":    {deadLettersTo("", "other"), false},
		"default exchange, own keys":     {deadLettersTo(""), false},
		"default exchange, such own key": {deadLettersTo(""), true}, // by the binding below
		"direct":                         {deadLettersTo("direct", "hit"), true},
		"direct, other key":              {deadLettersTo("direct", "miss"), false},
		"direct, in circles":             {deadLettersTo("direct", "circle"), false},
		"direct, own keys":               {deadLettersTo("direct"), true},
		"topic":                          {deadLettersTo("topic", "a.b"), true},
		"topic, more words":              {deadLettersTo("topic", "a.b.c.d"), true},
		"topic, other key":               {deadLettersTo("topic", "a"), false},
		"fanout":                         {deadLettersTo("fanout", "anything"), true},
		"headers":                        {deadLettersTo("headers", "anything"), true},
		"through another":                {deadLettersTo("front", "hit"), true},
		"through another, stopped":       {deadLettersTo("front", "miss"), false},
		"alternate":                      {deadLettersTo("falls-through", "anything"), true},
		"unbound":                        {deadLettersTo("unbound", "hit"), false},
		"missing exchange":               {deadLettersTo("missing", "hit"), false},
		"none":                           {nil, false},
		"by policy":                      {nil, true},
		"policy beside arguments":        {deadLettersTo("", "other"), false}, // arguments win
	}
	var want []string
	for name, source := range sources {
		makeQueue(t, c, vhost, name, rmqtopology.Classic, source.args)
		if source.points {
			want = append(want, name)
		}
	}
	slices.Sort(want)
	bind(t, c, vhost, bindingTo("topic", "default exchange, such own key", "dlq"))
	putPolicy(t, b, vhost, "dl", `{"pattern":"policy","apply-to":"queues","definition":{"dead-letter-exchange":"","dead-letter-routing-key":"dlq"}}`)

	got, err := c.DeadLetterSources(t.Context(), vhost, "dlq")
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%v\n got %q\nwant %q", err, got, want)
	}
	if got, err := c.DeadLetterSources(t.Context(), vhost, "does not exist"); err != nil || len(got) != 0 {
		t.Errorf("a queue that does not exist: %q, %v", got, err)
	}
}

func putPolicy(t *testing.T, b *rmqtest.Broker, vhost, name, definition string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPut, b.ManagementURL()+"/api/policies/"+url.PathEscape(vhost)+"/"+name, strings.NewReader(definition))
	testkit.Must(t, err)
	req.SetBasicAuth(b.Username(), b.Password())
	req.Close = true // RabbitMQ closes an idle connection after 5 s, which can fail the next write
	res, err := http.DefaultClient.Do(req)
	testkit.Must(t, err)
	defer res.Body.Close()
	if res.StatusCode >= 300 {
		t.Fatalf("policy: %s", res.Status)
	}
}

func TestLiveDeleteExchangeIfUnused(t *testing.T) {
	t.Parallel()
	c, b, vhost := live(t, nil)
	try := func(wantDeleted bool, wantUsedBy ...string) {
		t.Helper()
		deleted, usedBy, err := c.DeleteExchangeIfUnused(t.Context(), vhost, "e")
		testkit.Must(t, err)
		if deleted != wantDeleted || len(usedBy) != len(wantUsedBy) {
			t.Fatalf("deleted %v, used by %q, want %v, %q", deleted, usedBy, wantDeleted, wantUsedBy)
		}
		for i, want := range wantUsedBy {
			if !strings.Contains(usedBy[i], want) {
				t.Errorf("used by %q, want something about %q", usedBy[i], want)
			}
		}
	}
	makeExchange(t, c, vhost, "e", "direct")
	makeExchange(t, c, vhost, "other", "direct")
	makeQueue(t, c, vhost, "q", rmqtopology.Classic, nil)

	from := bindingTo("e", "q", "k")
	bind(t, c, vhost, from)
	try(false, `to queue "q" with routing key "k"`)
	testkit.Must(t, c.Unbind(t.Context(), vhost, from))

	to := rmqtopology.Binding{Source: "other", Destination: "e", DestinationType: "exchange", RoutingKey: "k"}
	bind(t, c, vhost, to)
	try(false, `from exchange "other" to exchange "e"`)
	testkit.Must(t, c.Unbind(t.Context(), vhost, to))

	makeQueue(t, c, vhost, "source", rmqtopology.Quorum, deadLettersTo("e", "k"))
	try(false, `queue "source", as its x-dead-letter-exchange`)
	testkit.Must(t, c.DeleteQueue(t.Context(), vhost, "source"))

	putPolicy(t, b, vhost, "dl", `{"pattern":"^q$","apply-to":"queues","definition":{"dead-letter-exchange":"e"}}`)
	try(false, `queue "q", as its x-dead-letter-exchange`)
	testkit.Must(t, c.DeleteQueue(t.Context(), vhost, "q"))

	testkit.Must(t, c.CreateExchange(t.Context(), vhost, LiveExchange{
		Name: "front", Type: "direct", Durable: true, Arguments: topology.Arguments{"alternate-exchange": "e"},
	}))
	try(false, `exchange "front", as its alternate-exchange`)
	testkit.Must(t, c.DeleteExchange(t.Context(), vhost, "front"))

	try(true)
	try(true) // it is gone already
	_, _, directErr := c.DeleteExchangeIfUnused(t.Context(), vhost, "amq.direct")
	for name, err := range map[string]error{"amq.direct": directErr, "": c.DeleteExchange(t.Context(), vhost, "")} {
		if err == nil || !strings.Contains(err.Error(), "it is built into RabbitMQ") {
			t.Errorf("exchange %q is not refused as built in: %v", name, err)
		}
	}
}
