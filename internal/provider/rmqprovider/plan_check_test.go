package rmqprovider_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// policy makes a policy or, with kind "operator-policies", an operator policy for all queues whose names match.
func (b *bundle) policy(kind, name, pattern string, definition map[string]any) {
	b.t.Helper()
	b.request("PUT", kind+"/%s/"+name, map[string]any{"pattern": pattern, "apply-to": "queues", "priority": 1, "definition": definition})
}

// TestPlanOfAReplacementSaysNothingOfWhatItReplaces: the old queue is there, and goes first.
func TestPlanOfAReplacementSaysNothingOfWhatItReplaces(t *testing.T) {
	b := setup(t)
	const more = `
resource "redeliver_rabbitmq_binding" "more" {
  source      = "amq.topic"
  destination = redeliver_rabbitmq_topic.orders.name
  routing_key = "more"
}
`
	c := b.commandLine(b.provider + losing(orders("")) + more)
	tftest.ExpectNot(t, c.Apply(), "already exists")
	tftest.ExpectNot(t, c.Plan("-replace=redeliver_rabbitmq_topic.orders", "-replace=redeliver_rabbitmq_hold_ladder.orders"), "already exists")
	tftest.ExpectNot(t, c.Plan("-refresh=false", "-replace=redeliver_rabbitmq_topic.orders", "-replace=redeliver_rabbitmq_binding.more"), "already exists")
	// What is added to it is another matter.
	b.request("PUT", "queues/%s/orders-hold-60s", map[string]any{"durable": true, "arguments": map[string]any{"x-queue-type": "classic"}})
	c.Configure(b.provider + losing(strings.Replace(orders(""), `"2m"`, `"1m", "2m"`, 1)))
	tftest.Expect(t, c.PlanFails(), `Error: Queue "orders-hold-60s" already exists`, `The arguments of queue "orders-hold-60s" differ from the configuration`)
	c.Configure(b.provider + losing(orders("")) + more)
	c.Must("taint", "redeliver_rabbitmq_topic.orders")
	out := c.Apply()
	tftest.ExpectNot(t, out, "already exists")
	tftest.Expect(t, out, "1 added, 0 changed, 1 destroyed")
}

func TestPlanSaysWhichPoliciesContradict(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + orders(""))
	b.policy("policies", "mean", "^orders$", map[string]any{"overflow": "drop-head", "delivery-limit": 5, "dead-letter-exchange": "another-dlx"})
	b.policy("operator-policies", "cap", "^orders$", map[string]any{"max-length": 10})
	out := c.Apply()
	tftest.Expect(t, out, `Policy "mean" sets delivery-limit to 5`, `Policy "mean" sets overflow to "drop-head"`)
	tftest.Expect(t, out, `: operator policy "cap"`, "at most 10 messages", `Operator policy "cap" sets max-length to 10`)
	tftest.ExpectNot(t, out, "another-dlx") // the queue's own argument wins
	// Standing: a plan without changes says so too, until it is acknowledged.
	tftest.Expect(t, c.Plan(), "No changes", `Policy "mean" sets delivery-limit`)
	c.Configure(b.provider + orders(`acknowledge_warnings = ["policy"]`))
	tftest.ExpectNot(t, c.Plan(), "Warning: A policy")
}

func TestPlanSaysWhatAVHostsDefaultQueueTypeDoes(t *testing.T) {
	b := setup(t)
	b.request("PUT", "vhosts/%s", map[string]any{"default_queue_type": "quorum"})
	out := b.commandLine(b.provider + `
resource "redeliver_rabbitmq_dead_letter_queue" "orders" {
  topic      = "orders"
  convention = "shove"
}
`).Apply()
	if !rmqtest.HasVersion(b.broker, "4.0") {
		tftest.ExpectNot(t, out, "default queue type")
		return
	}
	tftest.Expect(t, out, "Warning: The vhost's default queue type is not classic", fmt.Sprintf("Vhost %q has the default queue type quorum", b.vhost),
		`queue "orders-dlq" is classic, because the provider sets x-queue-type`, "An application of the shove convention declares no type, so it fails", `acknowledge_warnings = ["default_queue_type"]`)
	// That is so.
	if got := b.argumentsOf("orders-dlq")["x-queue-type"]; got != "classic" {
		t.Errorf("the queue is %v", got)
	}
	status, answer := rmqtest.Request(t, b.broker, "PUT", b.path("queues/%s/orders-dlq"), map[string]any{"durable": true, "arguments": map[string]any{}})
	if status != http.StatusBadRequest {
		t.Errorf("declaring it without a type: %d %s, want a refusal", status, answer)
	}
}

func TestPlanSaysWhereDeadLettersGoInACircle(t *testing.T) {
	b := setup(t)
	circle := func(more string) string {
		return b.provider + strings.Replace(orders(""), `"redeliver_rabbitmq_dead_letter_queue" "orders" { topic = "orders" }`, `"redeliver_rabbitmq_dead_letter_queue" "orders" {
  topic           = "orders"
  extra_arguments = { "x-message-ttl" = 60000, "x-dead-letter-exchange" = "", "x-dead-letter-routing-key" = "orders" }
`+more+`
}`, 1)
	}
	// Planned, before any of it is there.
	c := b.commandLine(circle(""))
	tftest.Expect(t, c.Plan(), "Warning: Dead-lettering forms a cycle",
		"completes a cycle without a rejection",
		`dead letters of queue "orders" can return to it, through "orders", "orders-dlq"`,
		`acknowledge_warnings = ["dead_letter_cycle"]`)
	// There: by a policy, through an exchange.
	c.Configure(b.provider + orders(""))
	tftest.ExpectNot(t, c.Apply(), "forms a cycle")
	b.request("POST", "bindings/%s/e/amq.fanout/q/orders", map[string]any{"routing_key": ""})
	b.policy("policies", "again", "^orders-dlq$", map[string]any{"dead-letter-exchange": "amq.fanout"})
	out := c.Plan()
	tftest.Expect(t, out, "Warning: Dead-lettering forms a cycle")
	if n := strings.Count(out, "can return to it"); n != 1 {
		t.Errorf("it is said %d times:\n%s", n, out)
	}
}

// counting counts the requests of a run.
type counting struct {
	mu   sync.Mutex
	seen []string
}

func (c *counting) record(_ http.ResponseWriter, r *http.Request) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.seen = append(c.seen, r.Method+" "+r.URL.Path)
	return false
}

func (c *counting) take() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	seen := c.seen
	c.seen = nil
	return seen
}

func TestPlansTakeAFewRequestsWhateverTheirSize(t *testing.T) {
	b := setup(t)
	p := newProxy(t, b.broker, "")
	var requests counting
	p.answer(requests.record)
	topics := func(n int) string {
		config := b.blockAt(p.URL, b.broker.Username(), b.broker.Password(), "")
		for i := range n {
			config += strings.ReplaceAll(orders(`bindings = [{ exchange = "amq.topic", routing_key = "orders" }]`), "orders", fmt.Sprintf("orders%d", i))
		}
		return config
	}
	const most = 20
	c := b.commandLine(topics(12))
	c.Plan()                                         // of what is to be created
	if seen := requests.take(); len(seen) > most+1 { // new bindings also need the user's permissions
		t.Errorf("%d requests to plan 12 new topics, want at most %d:\n%s", len(seen), most+1, strings.Join(seen, "\n"))
	}
	c.Apply()
	requests.take()
	tftest.Expect(t, c.Plan(), "No changes")
	if seen := requests.take(); len(seen) > most {
		t.Errorf("%d requests to plan no change of 12 topics, want at most %d:\n%s", len(seen), most, strings.Join(seen, "\n"))
	}
	c.Plan("-destroy") // which the command line does in two runs: it refreshes by a plan of its own
	if seen := requests.take(); len(seen) > 2*most {
		t.Errorf("%d requests to plan a destroy of 12 topics, want at most %d:\n%s", len(seen), 2*most, strings.Join(seen, "\n"))
	}
	for _, target := range []string{"parked_queue", "hold_ladder"} {
		requests.take()
		tftest.Expect(t, c.Plan("-target=redeliver_rabbitmq_"+target+".orders3"), "No changes")
		seen := requests.take()
		if i := slices.Index(seen, "GET "+b.path("exchanges/%s")); i >= 0 { // one list finds the pending changes
			seen = slices.Delete(seen, i, i+1)
		}
		for _, request := range seen {
			if slices.Contains([]string{"GET " + b.path("queues/%s"), "GET " + b.path("bindings/%s"), "GET " + b.path("exchanges/%s"), "GET " + b.path("consumers/%s")}, request) {
				t.Errorf("a plan of one %s lists those of all: %s", target, request)
			}
		}
	}
	b.hold("orders3-hold-30s", 0)
	tftest.Expect(t, c.Plan("-target=redeliver_rabbitmq_hold_ladder.orders3"), `Warning: Hold queue "orders3-hold-30s" has consumers`, `has 1 consumer: "ctag`, `of connection "`)
}

// TestAppliesReadNothingPerTopic: the plans inside an apply ask nothing once it writes, and what it creates it looks for in lists,
// so that it reads as much whatever the number of topics.
func TestAppliesReadNothingPerTopic(t *testing.T) {
	b := setup(t)
	p := newProxy(t, b.broker, "")
	var requests counting
	p.answer(requests.record)
	const topics = 12
	config := b.blockAt(p.URL, b.broker.Username(), b.broker.Password(), "")
	for i := range topics {
		config += strings.ReplaceAll(losing(orders(`bindings = [{ exchange = "amq.topic", routing_key = "orders" }]`)), "orders", fmt.Sprintf("orders%d", i))
	}
	c := b.commandLine(config)
	c.Must("plan", "-no-color", "-input=false", "-out=planned")
	requests.take()
	// One resource at a time: none is planned beside the first write.
	c.Must("apply", "-no-color", "-input=false", "-parallelism=1", "planned")
	seen := requests.take()
	first := slices.IndexFunc(seen, func(request string) bool { return strings.HasPrefix(request, "PUT ") })
	if first < 0 {
		t.Fatalf("nothing was created:\n%s", strings.Join(seen, "\n"))
	}
	isRead := func(request string) bool { return strings.HasPrefix(request, "GET ") }
	var before, after []string
	for i, request := range seen {
		switch {
		case !isRead(request):
		case i < first:
			before = append(before, request)
		default:
			after = append(after, request)
		}
	}
	// Of the plans inside the apply one comes before the first write. Creates look for queues and exchanges, the first few by
	// themselves and all others in a list each.
	const mostBefore, mostAfter = 12, 12
	if len(before) > mostBefore || len(after) > mostAfter {
		t.Errorf("%d reads before the first write of an apply of %d topics and %d after it, want at most %d and %d:\n%s", len(before), topics, len(after), mostBefore, mostAfter, strings.Join(seen, "\n"))
	}
	for _, request := range after {
		if !strings.HasPrefix(request, "GET "+b.path("queues/%s")) && !strings.HasPrefix(request, "GET "+b.path("exchanges/%s")) {
			t.Errorf("a plan inside an apply asks the broker: %s", request)
		}
	}
}

func TestAppliesAskNothingToPlan(t *testing.T) {
	t.Parallel()
	rt := rmqconfig.NewRuntime(tfutil.NewRun(types.StringNull(), types.StringNull()))
	if !rt.MayQueryBroker(false) || rt.MayQueryBroker(true) {
		t.Error("before anything: what is new is looked at, and what exists was not refreshed")
	}
	_, _ = rt.Reader(&diag.Diagnostics{})
	if !rt.MayQueryBroker(true) {
		t.Error("what was refreshed is not looked at")
	}
	_, _ = rt.ClientForWrite()
	if rt.MayQueryBroker(false) || rt.MayQueryBroker(true) {
		t.Error("an apply looks")
	}
}

func TestPlanWithoutABrokerSaysWhatItDidNotCheck(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.blockAt("http://127.0.0.1:1", "guest", "guest", "max_retries = 0") + orders(""))
	out := c.Plan()
	tftest.Expect(t, out, "Plan: 4 to add")
	tftest.Expect(t, out, "Warning: The plan was not checked against the broker", "no endpoint answers", "may not report existing objects, policies")
	if n := strings.Count(out, "The plan was not checked"); n != 1 {
		t.Errorf("it is said %d times:\n%s", n, out)
	}
	// An endpoint that another resource is about to tell.
	c.Configure(pending("broker", `"`+b.broker.ManagementURL()+`"`) + strings.Replace(b.block(""), fmt.Sprintf("[%q]", b.broker.ManagementURL()), "[terraform_data.broker.output]", 1) + orders(""))
	tftest.Expect(t, c.Plan(), "Warning: The plan was not checked against the broker", "configuration is not known yet")
	c.Apply()
	// A vhost that is not there yet.
	c = b.commandLine(strings.Replace(b.provider, fmt.Sprintf("%q", b.vhost), `"not-there-yet"`, 1) + orders(""))
	tftest.Expect(t, c.Plan(), `Warning: Vhost "not-there-yet" does not exist`, "Create the vhost first, or in the same run")
}

func TestPlanRefusesTheRoutingKeysThatTheBrokerRefuses(t *testing.T) {
	b := setup(t)
	c := b.commandLine("")

	for _, key := range []string{"#.a.#", "#.a.#.b.#", "#.#.#", "a#.b#.c#"} {
		status, _ := rmqtest.Request(t, b.broker, "POST", b.path("bindings/%s/e/amq.topic/e/amq.fanout"),
			map[string]string{"routing_key": key})

		c.Configure(b.provider + fmt.Sprintf(`
resource "redeliver_rabbitmq_binding" "wide" {
  source           = "amq.topic"
  destination      = "amq.direct"
  destination_type = "exchange"
  routing_key      = %q
}`, key))
		if status == http.StatusCreated {
			c.Plan()
		} else {
			tftest.Expect(t, c.PlanFails(), "RabbitMQ refuses the routing key")
		}
	}
}
