package browser_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestUIAllTopicsInBrowser(t *testing.T) {
	b := setup(t)
	b.Write("mails.json", must(rmqtopology.Spec{
		Identity: rmqtopology.Identity{Topic: "mails", VHost: b.vhost}, DeadLetterQueue: "mails-dlq",
		Retry: topology.RetryPolicy{MaxRetries: 3, Delays: []time.Duration{time.Minute}},
	}.Manifest())(t).Encode())
	b.Run("dev up mails.json", 0)

	const outage = "the database is down"
	for _, topic := range []string{"orders", "mails"} {
		for i, reason := range []string{"unknown currency", outage, outage, outage} {
			b.send(topic+"-dlq", amqp091.Publishing{MessageId: fmt.Sprint(topic, i), Headers: amqp091.Table{
				"MT-Fault-Message": reason, "MT-Fault-InputAddress": "rabbitmq://host/" + topic, "MT-Reason": "fault",
				"MT-Fault-Timestamp": time.Now().Add(-time.Hour).Format(time.RFC3339),
			}})
		}
		b.waitDepth(topic+"-dlq", 4)
	}

	page := b.browser()
	page.do(chromedp.Navigate(b.ui(t, "--vhost", b.vhost, "--allow-writes", "--action-log", "actions.jsonl")))
	page.click("#recover")
	page.fill("#newer_than", "2h")
	page.click("#scan")
	page.shows("8 of 8 messages", outage)
	page.click(".groups [type=checkbox]")
	page.click("#preview")
	page.shows("6 messages will go back to 2 topics")

	// No action is offered while a field differs from the result.
	page.fill("#newer_than", "3h")
	page.waitFor("!document.querySelector('#preview, #confirm')")
	page.fill("#newer_than", "2h")
	page.shows("Replay 6 messages")
	page.fill("#limit", "4")
	page.waitFor("!document.querySelector('#confirm')")

	page.click("#preview")
	page.shows("4 messages will go back to 2 topics")
	page.fits("all-topics")
	page.click("#confirm")
	page.shows("Replayed 4 messages")
	b.drain("orders", "orders1", "orders2")
	b.drain("mails", "mails1", "mails2")

	page.click("#recent")
	page.shows("orders-dlq", "mails-dlq")
}
