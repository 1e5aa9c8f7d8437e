package browser_test

import (
	"fmt"
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// provision creates a topic with two hold queues, and writes its manifest.
func (b *bundle) provision(topic, deadLetterQueue string) rmqtopology.Objects {
	b.T.Helper()
	m := must(rmqtopology.Spec{
		Identity: rmqtopology.Identity{Topic: topic, VHost: b.vhost}, DeadLetterQueue: deadLetterQueue,
		HoldDelays: []time.Duration{5 * time.Second, 30 * time.Second},
		Retry:      topology.RetryPolicy{Strategy: topology.Hybrid, MaxRetries: 5},
	}.Manifest())(b.T)

	b.Write(topic+".json", m.Encode())
	b.Run("dev up "+topic+".json", 0)
	return rmqtopology.ObjectsOf(m)
}

// rowShows waits until the overview's row of a topic has these texts.
func (p tab) rowShows(topic string, texts ...string) {
	p.t.Helper()
	for _, text := range texts {
		p.waitFor(fmt.Sprintf("%s.textContent.includes(%q)", rowOf(topic), text))
	}
}

func rowOf(topic string) string {
	return fmt.Sprintf("[...document.querySelectorAll('[data-row]')].find((a) => a.textContent === %q).closest('tr')",
		topic)
}

func TestOverviewShowsBrokenTopics(t *testing.T) {
	b := setup(t)
	ch := rmqtest.Channel(t, b.broker, b.vhost)

	for _, binding := range b.provision("unbound", "unbound-dlq").Bindings {
		if binding.Destination == "unbound-dlq" {
			b.Must(ch.QueueUnbind(binding.Destination, binding.RoutingKey, binding.Source, nil))
		}
	}

	b.provision("wasting", "wasting-dlq")
	status, answer := rmqtest.Request(t, b.broker, http.MethodPut, "/api/policies/"+url.PathEscape(b.vhost)+"/cleanup",
		map[string]any{"pattern": "^wasting-dlq$", "definition": map[string]int{"message-ttl": 5000}})
	if status != http.StatusCreated {
		t.Fatalf("creating the policy: %d %s", status, answer)
	}

	for _, q := range b.provision("slow", "slow-dlq").Queues {
		if q.Name == "slow-hold-5s" {
			q.Arguments[rmqtopology.ArgMessageTTL] = int64(7000)
			must(ch.QueueDelete(q.Name, false, false, false))(t)
			must(ch.QueueDeclare(q.Name, true, false, false, false, amqp091.Table(q.Arguments)))(t)
		}
	}

	b.provision("mail", "dead")
	b.provision("sms", "dead")
	b.send("dead", amqp091.Publishing{MessageId: "a"})

	page := b.browser()
	page.do(chromedp.Navigate(b.ui(t, "orders.json")))
	page.shows("No problems found")

	page.do(chromedp.Navigate(b.ui(t, ".")))
	page.shows("5 topics need attention", "3 with drift or audit errors")
	page.rowShows("unbound", "Drift", "unbound-dlq")
	page.rowShows("wasting", "Drift", `"cleanup"`)
	page.rowShows("slow", "Drift", "7s")
	page.rowShows("mail", "shared")
	page.rowShows("orders", "OK")
	page.fits("overview-drift")

	page.run(rowOf("unbound") + ".querySelector('a').click()")
	page.waitFor("/Drift.*terraform apply.*Audit.*is bound/.test(document.querySelector('.problems').textContent)")
	page.fits("topic-drift")

	// Without manifests, only the audit and the queues' names show what is wrong.
	page.do(chromedp.Navigate(b.ui(t, "--vhost", b.vhost)))
	page.shows("3 topics need attention", "6 topics", "2 with warnings")
	page.rowShows("unbound", "Audit", "no queue is bound")
	page.rowShows("wasting", "discards its messages after 5s")
	page.rowShows("slow", `"slow-hold-5s"`, "7s")
	page.rowShows("sms", "shared")
	page.rowShows("orders", "OK")
	page.fits("overview-discovered")
}
