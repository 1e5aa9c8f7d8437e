package rmqprovider_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// rejectMany publishes n messages to a queue, and rejects them.
func (b *bundle) rejectMany(queue string, n int) {
	b.t.Helper()
	b.publish(queue, n)
	rmqtest.WaitDepth(b.t, b.broker, b.vhost, queue, n)

	ch := rmqtest.Channel(b.t, b.broker, b.vhost)
	for range n {
		d, _, err := ch.Get(queue, false)
		testkit.Must(b.t, err)
		testkit.Must(b.t, d.Reject(false))
	}
	testkit.Must(b.t, ch.Close())
}

// slowResource takes the given time to create, and then exits with the given code.
func slowResource(duration time.Duration, code int) string {
	return fmt.Sprintf(`
resource "terraform_data" "slow" {
  provisioner "local-exec" { command = "sleep %d; exit %d" }
}
`, int(duration.Seconds()), code)
}

// renamedWithRoute renames the topic "jobs", and gives it its route as an argument.
func renamedWithRoute(more string) string {
	return failedQueue + strings.Replace(jobsTopic(customWithDLQ+routeArgument+more), `= "jobs"`, `= "tasks"`, 1)
}

// routedByPolicy applies the topic "jobs", whose route is in a policy.
func routedByPolicy(b *bundle, provider, more string) *commandLine {
	estate := provider + failedQueue + policyConfig("route", "^jobs$", 0, routeSetting)
	c := b.commandLine(estate)
	c.Apply()
	c.Configure(estate + jobsTopic(customWithDLQ+more))
	c.Apply()
	return c
}

func TestPolicyOutlastsItsRenamedQueue(t *testing.T) {
	b := setup(t)
	p := newProxy(t, b.broker, "")
	c := routedByPolicy(b, b.throughProxy(p), "")

	// The new queue's declaration is the last moment at which the old queue certainly has its traffic.
	declares := make(chan struct{})
	rejected := make(chan struct{})
	p.answer(func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodPut && isOfQueue(r, "tasks") {
			close(declares)
			<-rejected
			p.answerNoMore()
		}
		return false
	})
	go func() {
		defer close(rejected)
		select {
		case <-declares:
			b.rejectMany("jobs", 20)
		case <-t.Context().Done():
		}
	}()

	c.Configure(b.throughProxy(p) + slowResource(2*time.Second, 0) +
		renamedWithRoute("depends_on = [terraform_data.slow]"))
	c.Apply()
	mustEqual(t, "the dead letters", rmqtest.Depth(t, b.broker, b.vhost, "failed"), 20)
	mustEqual(t, "the policies", b.policyNames(), "")
}

// Terraform deletes a policy before it updates a resource that depended on it, so waiting cannot help.
func TestPolicyThatARenamedQueueDependedOn(t *testing.T) {
	b := setup(t)
	c := routedByPolicy(b, b.provider, "depends_on = [redeliver_rabbitmq_policy.route]")

	c.Configure(b.provider + renamedWithRoute(""))
	tftest.Expect(t, c.ApplyFails(), `queue "jobs" loses its dead-letter route`, "put the policy back")
	mustEqual(t, "the policies", b.policyNames(), "route")

	c.Configure(b.provider + renamedWithRoute("") + policyConfig("route", "^jobs$", 0, routeSetting))
	c.Apply()
	c.Configure(b.provider + renamedWithRoute(""))
	c.Apply()
	mustEqual(t, "the policies", b.policyNames(), "")
}

func TestPoliciesOutlastAnUnboundFallback(t *testing.T) {
	b := setup(t)
	b.declareJobs()
	queues := []string{"jobs-a", "jobs-b", "jobs-c"}
	var policies string
	for _, queue := range queues {
		b.request("PUT", "queues/%s/"+queue, map[string]bool{"durable": true})
		policies += policyConfig(queue, "^"+queue+"$", 5, `"dead-letter-exchange" = "dlx"`)
	}
	p := newProxy(t, b.broker, "")
	c := b.commandLine(b.throughProxy(p) + policies)
	c.Apply()
	b.policy("policies", "fallback", "^jobs-", map[string]any{"dead-letter-exchange": "amq.fanout"})

	// The new queue's plan is slow, so the policies have to wait for its binding.
	p.answer(func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/archive-trial-") {
			time.Sleep(500 * time.Millisecond)
		}
		return false
	})
	fallback := b.throughProxy(p) + `
resource "redeliver_rabbitmq_dead_letter_queue" "archive" {
  convention      = "custom"
  name            = "archive"
  extra_arguments = { "x-max-priority" = 1 }
}
resource "redeliver_rabbitmq_binding" "fallback" {
  source      = "amq.fanout"
  destination = redeliver_rabbitmq_dead_letter_queue.archive.name
  depends_on  = [terraform_data.slow]
}`
	c.Configure(fallback + slowResource(0, 1))
	out := c.ApplyFails()
	for _, queue := range queues {
		b.rejectMany(queue, 10)
	}
	rmqtest.WaitDepth(t, b.broker, b.vhost, "failed", 30)
	tftest.Expect(t, out, "Could not delete the policy", "Apply again")

	c.Configure(fallback + slowResource(0, 0))
	c.Apply()
	mustEqual(t, "the policies", b.policyNames(), "fallback")
}

// Terraform deletes each policy before the queue that it refers to. A policy that waited for its queue would fail.
func TestPoliciesGoWithTheirQueues(t *testing.T) {
	const estate = `
resource "redeliver_rabbitmq_topic" "jobs" {
  count              = 30
  convention         = "custom"
  name               = "jobs-${count.index}"
  allow_message_loss = true
}
resource "redeliver_rabbitmq_policy" "route" {
  count      = 30
  name       = "route-${count.index}"
  pattern    = "^${redeliver_rabbitmq_topic.jobs[count.index].name}$"
  definition = { "dead-letter-exchange" = "dlx" }
}`
	for name, remove := range map[string]func(*commandLine){
		"destroy": func(c *commandLine) { c.Apply("-destroy") },
		"removal": func(c *commandLine) { c.Configure(c.b.provider); c.Apply() },
	} {
		t.Run(name, func(t *testing.T) {
			b := setup(t)
			b.declareJobs()
			c := b.commandLine(b.provider + estate)
			c.Apply()
			remove(c)
			mustEqual(t, "the policies", b.policyNames(), "")
		})
	}
}

// The rename is behind a resource that fails, so a policy that waited for it would stay.
func TestPolicyOfARenamedQueueGoesAtOnce(t *testing.T) {
	for name, policy := range map[string]string{
		"no route": policyConfig("p", "^jobs$", 0, `"max-length" = 1000, overflow = "reject-publish"`),
		"accepted loss": strings.Replace(policyConfig("p", "^jobs$", 0, routeSetting),
			"priority", "allow_message_loss = true\n priority", 1),
	} {
		t.Run(name, func(t *testing.T) {
			b := setup(t)
			c := b.commandLine(b.provider + failedQueue + jobsTopic(customWithoutDLQ))
			c.Apply()
			c.Configure(b.provider + failedQueue + jobsTopic(customWithoutDLQ) + policy)
			c.Apply()

			c.Configure(b.provider + slowResource(0, 1) + renamedWithRoute("depends_on = [terraform_data.slow]"))
			tftest.ExpectNot(t, c.ApplyFails(), "Could not delete the policy")
			mustEqual(t, "the policies", b.policyNames(), "")
		})
	}
}
