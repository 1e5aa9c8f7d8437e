package rmqprovider_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// policyEstate has a topic whose dead-letter route is in a policy. The policy does not depend on the queue that
// completes its route.
const policyEstate = `
resource "redeliver_rabbitmq_exchange" "dlx" {
  name = "dlx"
  type = "fanout"
}
resource "redeliver_rabbitmq_dead_letter_queue" "failed" {
  convention = "custom"
  name       = "failed"
  bindings   = [{ exchange = redeliver_rabbitmq_exchange.dlx.name, routing_key = "" }]
}
resource "redeliver_rabbitmq_policy" "work" {
  name       = "work"
  pattern    = "^jobs$"
  priority   = 5
  definition = { "dead-letter-exchange" = redeliver_rabbitmq_exchange.dlx.name, "max-length" = 100 }
}
resource "redeliver_rabbitmq_topic" "jobs" {
  convention        = "custom"
  name              = "jobs"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.failed.name
  retry             = { max_retries = 0 }
  depends_on        = [redeliver_rabbitmq_policy.work]
}
`

func policyConfig(name, pattern string, priority int, definition string) string {
	return fmt.Sprintf(`
resource "redeliver_rabbitmq_policy" %[1]q {
  name       = %[1]q
  pattern    = %q
  priority   = %d
  definition = { %s }
}
`, name, pattern, priority, definition)
}

type wirePolicy struct {
	Name       string         `json:"name,omitempty"`
	Pattern    string         `json:"pattern"`
	Priority   int            `json:"priority"`
	Definition map[string]any `json:"definition"`
}

// policyNames lists the policies of the vhost.
func (b *bundle) policyNames() string {
	b.t.Helper()
	var policies []wirePolicy
	if err := json.Unmarshal(b.request("GET", "policies/%s?sort=name", nil), &policies); err != nil {
		b.t.Fatal(err)
	}
	var names []string
	for _, p := range policies {
		names = append(names, p.Name)
	}
	return strings.Join(names, " ")
}

// declareJobs declares the queues "jobs" and "failed", and the exchange "dlx" that routes to the second.
func (b *bundle) declareJobs() {
	b.t.Helper()
	b.declare(declared{
		queues: map[string]amqp091.Table{"jobs": nil, "failed": nil}, exchanges: map[string]string{"dlx": "fanout"},
		bindings: [][3]string{{"dlx", "", "failed"}},
	})
}

func TestPolicyLifecycle(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + policyEstate)
	tftest.ExpectNot(t, c.Apply(), "Warning")

	b.request("PUT", "policies/%s/work", wirePolicy{
		Pattern: "^jobs$", Priority: 5,
		Definition: map[string]any{"dead-letter-exchange": "dlx", "max-length": 7, "message-ttl": 60000},
	})
	c.Edit(`name       = "work"`, `name = "renamed"`)
	tftest.Expect(t, c.Apply(), `max-length = 7 -> 100`, `- message-ttl = 60000`, "0 added, 1 changed, 0 destroyed")
	mustEqual(t, "the policies", b.policyNames(), "renamed")
	c.Plan("-detailed-exitcode")

	c.Must("state", "rm", "redeliver_rabbitmq_policy.work")
	tftest.Expect(t, c.Plan(), "The policy exists and is adopted")
	c.Edit("priority   = 5", "priority = 6")
	tftest.Expect(t, c.PlanFails(), `RabbitMQ already has policy "renamed"`, "import {")
	c.Edit("priority = 6", "priority = 5")
	c.Write("import.tf", importing("redeliver_rabbitmq_policy.work", b.idIn("renamed")))
	tftest.Expect(t, c.Apply(), "1 imported, 0 added, 0 changed")
	tftest.Expect(t, c.PlanFails("-replace=redeliver_rabbitmq_policy.work"), "update it in place")
	c.Apply("-destroy")
	mustEqual(t, "the policies", b.policyNames(), "")
}

func TestPolicyRefusesLoss(t *testing.T) {
	b := setup(t)
	b.declareJobs()
	const route = `"dead-letter-exchange" = "dlx"`
	work := func(definition string) string { return b.provider + policyConfig("work", "^jobs$", 5, definition) }
	c := b.commandLine(work(route))
	c.Apply()

	c.Configure(work(route + `, "max-length" = 2`))
	c.Plan("-out=stale.tfplan")
	b.publish("jobs", 3)
	tftest.Expect(t, c.ApplyFails("stale.tfplan"), "Nothing was changed", `queue "jobs" holds 3 messages`)
	tftest.Expect(t, c.PlanFails(), "max-length = 2 drops the oldest messages", "delete_non_empty = true")

	c.Configure(work(route) + policyConfig("lazy", "jobs", 9, `"max-length" = 50, overflow = "reject-publish"`) +
		policyConfig("typo", "^x$", 0, `"max-count" = 1`))
	tftest.Expect(t, c.PlanFails(), `queue "jobs" loses its dead-letter route`, `policy "lazy" displaces policy "work"`,
		"RabbitMQ refuses the policy", `"max-count"`)
	c.Configure(b.provider)
	tftest.Expect(t, c.PlanFails(), `the deletion of policy "work"`, "apply allow_message_loss = true before")
	mustEqual(t, "the policies", b.policyNames(), "work")
	rmqtest.WaitDepth(t, b.broker, b.vhost, "jobs", 3)

	c.Configure(work(`"max-length" = 2`))
	c.Edit("priority ", "allow_message_loss = true\n delete_non_empty = true\n priority ")
	tftest.Expect(t, c.Apply(), "Warning: The change of a policy removes stored messages")
	rmqtest.WaitDepth(t, b.broker, b.vhost, "jobs", 2)
}

// TestPolicyChangesAreSafeInAnyOrder removes a route from two policies, each of which could do without it alone.
func TestPolicyChangesAreSafeInAnyOrder(t *testing.T) {
	b := setup(t)
	b.declareJobs()
	const route = `"dead-letter-exchange" = "dlx"`
	c := b.commandLine(b.provider + policyConfig("high", "^jobs$", 2, route) + policyConfig("low", "^jobs$", 1, route))
	c.Apply()
	c.Configure(
		b.provider + policyConfig(
			"high",
			"^other$",
			2,
			route,
		) + policyConfig(
			"low",
			"^jobs$",
			1,
			`"queue-mode" = "lazy"`,
		),
	)
	tftest.Expect(t, c.PlanFails(), "loses its dead-letter route", "separate applies")

	// While two priorities move up, they are equal for a moment.
	c.Configure(
		b.provider + policyConfig(
			"high",
			"^jobs$",
			3,
			route+`, "max-length" = 9`,
		) + policyConfig(
			"low",
			"^jobs$",
			2,
			route,
		),
	)
	c.Apply()
	c.Edit("priority   = 2", "priority = 3")
	tftest.Expect(t, c.PlanFails(), "Two policies have the same priority")
}

func TestPolicyBesideAQueuesOwn(t *testing.T) {
	b := setup(t)
	const queue = `
resource "redeliver_rabbitmq_dead_letter_queue" "jobs" {
  topic        = "jobs"
  settings_via = "policy"
  merge_policy = true
  depends_on   = [redeliver_rabbitmq_policy.all]
}
`
	c := b.commandLine(b.provider + queue + policyConfig("all", ".*", 1, `"queue-leader-locator" = "balanced"`))
	c.Edit("merge_policy = true", "merge_policy = false")
	tftest.Expect(t, c.PlanFails(), "Another policy matches the queue")
	c.Edit("merge_policy = false", "merge_policy = true")
	c.Apply()
	c.Edit("balanced", "client-local")
	tftest.Expect(t, c.Apply(), "2 changed")
	c.Plan("-detailed-exitcode")
	c.Edit("priority   = 1", "priority = 1000")
	tftest.Expect(t, c.PlanFails(), `would lose the settings in its own policy "redeliver:jobs-dlq"`, "priority below 1000")
}

// TestPolicyGoesWithItsQueue removes a policy that depends on its queue, so that Terraform deletes it first.
func TestPolicyGoesWithItsQueue(t *testing.T) {
	for name, remove := range map[string]func(*commandLine){
		"destroy": func(c *commandLine) { c.Apply("-destroy") },
		"removal": func(c *commandLine) { c.Configure(c.b.provider); c.Apply() },
	} {
		t.Run(name, func(t *testing.T) {
			b := setup(t)
			c := b.commandLine(b.provider + losing(policyEstate))
			c.Edit("depends_on        = [redeliver_rabbitmq_policy.work]", "allow_message_loss = true")
			c.Edit(`"^jobs$"`, `"^${redeliver_rabbitmq_topic.jobs.name}$"`)
			c.Apply()
			remove(c)
			mustEqual(t, "the policies", b.policyNames(), "")
		})
	}
}

func TestPolicyRenameResumes(t *testing.T) {
	b := setup(t)
	b.declareJobs()
	target, err := url.Parse(b.broker.ManagementURL())
	if err != nil {
		t.Fatal(err)
	}
	var refuses atomic.Bool
	proxy := httputil.NewSingleHostReverseProxy(target)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete && refuses.Load() {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	defer server.Close()
	c := b.commandLine(b.blockAt(server.URL, b.broker.Username(), b.broker.Password(), "") +
		policyConfig("old", "^jobs$", 0, `"dead-letter-exchange" = "dlx"`))
	c.Apply()
	c.Edit(`name       = "old"`, `name = "new"`)
	refuses.Store(true)
	tftest.Expect(t, c.ApplyFails(), "Apply again to finish the rename")
	mustEqual(t, "the policies", b.policyNames(), "new old")
	refuses.Store(false)
	c.Apply()
	mustEqual(t, "the policies", b.policyNames(), "new")
}

// TestPolicyOnEveryKindOfQueue sets a limit on queues whose depth AMQP cannot tell, and in a vhost of the same run.
func TestPolicyOnEveryKindOfQueue(t *testing.T) {
	b := setup(t)
	b.declare(declared{queues: map[string]amqp091.Table{
		"stream": {"x-queue-type": "stream"}, "quorum": {"x-queue-type": "quorum"},
	}})
	if _, err := rmqtest.Channel(t, b.broker, b.vhost).QueueDeclare("", false, true, true, false, nil); err != nil {
		t.Fatal(err)
	}
	c := b.accessLine(policyConfig("all", "^(?!amq\\.direct)", 0, `"max-length-bytes" = 1000000`) + vhostConfig + `
resource "redeliver_rabbitmq_policy" "new" {
  vhost      = redeliver_rabbitmq_vhost.payments.name
  name       = "new"
  pattern    = "^jobs$"
  definition = { "max-length" = 5 }
}`)
	c.Edit("priority ", "allow_message_loss = true\n priority ")
	tftest.ExpectNot(t, c.Apply(), "not checked")
	c.Plan("-detailed-exitcode")
	c.Apply("-destroy")
}
