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

	// The trial leaves its cause ticked, also after its last message has gone.
	for _, rest := range []string{"Replay 2 messages", "found no messages to replay"} {
		page.click("#scan")
		page.shows("Replay 1 cause…")
		page.click("#preview")
		page.shows(rest)
		if rest == "Replay 2 messages" {
			page.click("#confirm")
			page.shows("Replayed 2 messages")
		}
	}

	page.click("#recent")
	page.shows("orders-dlq", "mails-dlq")
}

func TestUICancelIsVisibleWithTwentyTopics(t *testing.T) {
	b := setup(t)
	const topics = 20
	files := "dev up"
	for i := range topics {
		name := fmt.Sprint("topic", i)
		b.Write(name+".json", must(rmqtopology.Spec{
			Identity: rmqtopology.Identity{Topic: name, VHost: b.vhost}, DeadLetterQueue: name + "-dlq",
			Retry: topology.RetryPolicy{MaxRetries: 3, Delays: []time.Duration{time.Minute}},
		}.Manifest())(t).Encode())
		files += " " + name + ".json"
	}
	b.Run(files, 0)
	for i := range topics {
		name := fmt.Sprint("topic", i)
		b.send(name+"-dlq", amqp091.Publishing{Headers: amqp091.Table{
			"MT-Fault-Message": name + ": the database is down", "MT-Fault-InputAddress": "rabbitmq://host/" + name,
		}})
	}

	page := b.browser()
	page.do(chromedp.EmulateViewport(1366, 768), chromedp.Navigate(b.ui(t, "--vhost", b.vhost, "--allow-writes")))
	page.click("#recover")
	page.click("#scan")
	page.shows("20 of 20 messages", "and 15 more")
	page.fill("#rate", "0.1")
	page.click("#preview")
	page.click("#confirm")
	page.shows("Replaying")

	page.waitFor(`(({ x, y }) => scrollY > 0 && document.elementFromPoint(x + 9, y + 9)?.textContent === 'Cancel')(
		document.querySelector('.running button').getBoundingClientRect())`)
	page.click(".running button")
	page.shows("Cancelled.")
}

func TestUIAllTopicsLeadsToTheMatchesOfATopic(t *testing.T) {
	b := setup(t)
	b.provision("mail", "dead")
	b.provision("sms", "dead")
	b.send("dead", failedIn("mail", "mail-1", "unknown customer c-17"), failedIn("sms", "sms-1", "unknown customer c-17"),
		failedIn("sms", "sms-2", "timeout"))
	b.waitDepth("dead", 3)

	page := b.browser()
	page.do(chromedp.Navigate(b.ui(t, "--vhost", b.vhost)))
	page.click("#recover")
	page.fill("#search", "c-17")
	page.click("#scan")
	page.click(".counts tr:nth-child(2) a")
	page.has("h1", "sms")
	page.click("#linked")
	page.has(".messages [aria-current]", "sms-1")
	page.shows("Only messages that contain c-17")
	page.waitFor("document.querySelectorAll('.messages tbody tr').length === 1")
}

func TestUIShowsAColleaguesReplayOfAllTopics(t *testing.T) {
	m := setupTeam(t)
	m.serve(t)
	m.fail("orders-dlq", 50)
	ana, bob := m.join("ana"), m.join("bob")
	ana.click("#recover")
	ana.click("#scan")
	ana.fill("#rate", "0.1")
	ana.click("#preview")
	ana.click("#confirm")

	bob.shows("Replaying", "started by ana")
	bob.fits("overview-running")
	bob.click(".topics a.bad")
	bob.click("#scan")
	bob.has(".notice.warn strong", "The scan did not start")
}
