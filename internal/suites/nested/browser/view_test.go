package browser_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func failedIn(queue, id, reason string) amqp091.Publishing {
	return amqp091.Publishing{
		MessageId: id, Headers: amqp091.Table{topology.HeaderFailedIn: queue, "x-exception-message": reason},
	}
}

func (p tab) value(expression string) string {
	p.t.Helper()
	return must(chromedp.Run(p.ctx, chromedp.Evaluate[string](expression)))(p.t)
}

func TestUILinkAndReloadShowTheSameView(t *testing.T) {
	b := setup(t)
	page := b.browser()
	must(chromedp.Call(page.ctx, emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{
		TimezoneID: "Asia/Kolkata",
	}))(t)

	first := failedIn("mail", "mail-1", "the mailbox is full")
	first.Priority = 7
	wanted := first
	wanted.MessageId = "mail-2"
	wanted.Timestamp = time.Date(2024, 3, 1, 14, 0, 0, 0, time.UTC)
	wanted.ReplyTo = "answers"
	wanted.Expiration = "86400000"
	wanted.UserId = b.broker.Username()
	b.send("orders-dlq", failedIn("orders", "order-1", "timeout"), first, wanted)
	b.waitDepth("orders-dlq", 3)

	page.do(chromedp.Navigate(b.ui(t, "--vhost", b.vhost)))
	page.click(".topics a.bad")
	page.click("#whole")
	page.fill("#text", "mailbox")
	page.click("#scan")
	page.shows("Scanned 3 of 3 messages", "; 2 match")
	page.click(".groups td button")
	page.click(".messages tr:nth-child(2) [data-row]")
	page.shows("Timestamp2024-03-01 19:30:00 +05:30", "Reply toanswers", "Priority7", "Expiration (ms)86400000",
		"User ID"+b.broker.Username())

	showsTheView := func() {
		t.Helper()
		page.shows("This link leads to message mail-2", "This queue has not been scanned")
		page.waitFor("document.querySelector('#whole').checked && document.querySelector('#text').value === 'mailbox'")
		page.click("#linked")
		page.has(".messages [aria-current]", "mail-2")
		page.shows("; 2 match", "2 of 2: the mailbox is full", "Only messages that contain mailbox")
	}
	link := page.value("document.querySelector('#link').textContent")
	page.do(chromedp.Reload())
	showsTheView()
	page.do(chromedp.Navigate("about:blank"), chromedp.Navigate(link))
	showsTheView()

	// A link also replaces the view of an open tab.
	page.click("#clear")
	page.fill("#text", "timeout")
	page.click("#search")
	page.has(".messages [aria-current]", "order-1")
	page.run(fmt.Sprintf("location.href = %q", link))
	showsTheView()

	// An end that yesterday would put before the start is today's. On a phone, the fields show a whole time.
	page.fill("#newer_than", "today 00:00")
	page.fill("#older_than", "23:59:59")
	page.click("#scan")
	page.waitFor(`/^(\S+) 00:00:00 \+05:30,\1 23:59:59 \+05:30$/
		.test([...document.querySelectorAll('.times time')].map((el) => el.textContent))`)
	page.do(chromedp.EmulateViewport(360, 800), chromedp.Reload())
	page.waitFor(`[...document.querySelectorAll('.times input')]
		.filter((el) => el.value.endsWith('+05:30') && el.scrollWidth <= el.clientWidth).length === 2`)
	page.fits("reloaded")
	b.drain("orders-dlq", "mail-1", "mail-2", "order-1")
}

func TestUIKeepsTheSelectionAfterATrial(t *testing.T) {
	b := setup(t)
	page := b.browser()
	for i := range 5 {
		b.send("orders-dlq", failedIn("orders", fmt.Sprint("slow-", i), "the payment service timed out"))
	}
	b.send("orders-dlq", failedIn("orders", "bad", "the article does not exist"))
	b.waitDepth("orders-dlq", 6)

	page.do(chromedp.Navigate(b.ui(t, "orders.json", "--allow-writes")))
	page.click(".topics a.bad")
	page.click("#scan")
	page.click(".groups td input")
	page.click("#replay")
	page.fill("#limit", "2")
	page.click("#preview")
	page.shows("2 messages will go")
	page.click("#confirm")
	page.click("dialog:has(.notice.good) #close")
	page.shows("1 group selected")
	page.has("#replay", "Replay…")

	// The page asks for another scan, which must not turn the button into "Replay all".
	page.click("#scan")
	page.shows("Scanned 4 of 4 messages")
	page.has("#replay", "Replay…")

	// The group keeps its row, because a message arrives after the preview.
	page.click("#purge")
	page.shows("3 messages will be permanently deleted")
	b.send("orders-dlq", failedIn("orders", "late", "the payment service timed out"))
	page.click("#confirm")
	page.click("dialog:has(.notice.good) #close")
	page.shows("the payment service timed out", "A handled group can have later arrivals")
	page.has(".groups td.num", "handled")
	page.fits("handled")

	b.drain("orders", "slow-0", "slow-1")
	b.drain("orders-dlq", "bad", "late")
}

func TestUIKeepsASelectedGroupThatAScanNoLongerFinds(t *testing.T) {
	b := setup(t)
	page := b.browser()
	b.send("orders-dlq", failedIn("orders", "slow", "the payment service timed out"))
	b.waitDepth("orders-dlq", 1)

	page.do(chromedp.Navigate(b.ui(t, "orders.json", "--allow-writes")))
	page.click(".topics a.bad")
	page.click("#scan")
	page.click(".groups td input")

	b.drain("orders-dlq", "slow")
	b.send("orders-dlq", failedIn("orders", "bad", "the article does not exist"))
	b.waitDepth("orders-dlq", 1)
	page.click("#scan")
	page.shows("the article does not exist", "the payment service timed out", "1 group selected")
	page.click("#purge")
	page.shows("There are no messages to purge")
	page.click("#close")

	// Another grouping has other groups.
	page.fill("#by", "cause")
	page.click("#scan")
	page.has("#purge", "Purge all…")
	b.drain("orders-dlq", "bad")
}
