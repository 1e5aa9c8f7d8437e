package browser_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

func (p tab) run(script string) {
	p.t.Helper()
	p.do(chromedp.Evaluate[chromedp.Void](script))
}

// fill sets a field as if a user had typed or chosen its value.
func (p tab) fill(selector, value string) {
	p.t.Helper()
	p.waitFor(fmt.Sprintf(`(el => el && (el.value = %q, ['input', 'change'].map((e) => el.dispatchEvent(new Event(e)))))
		(document.querySelector(%q))`, value, selector))
}

func (p tab) has(selector, text string) {
	p.t.Helper()
	p.waitFor(fmt.Sprintf("document.querySelector(%q)?.textContent === %q", selector, text))
}

func TestUITriageInBrowser(t *testing.T) {
	testtier.Full(t) // it tests the page's views; TestUIActsOnWhatItShows has the actions
	b := setup(t)
	must(rmqtest.Channel(t, b.broker, b.vhost).QueueDeclare("review", true, false, false, false, nil))(t)
	page := b.browser()
	const markup = `<img src=x onerror="document.title='run'">`
	bodyOf := func(i int) string { return fmt.Sprintf(`{"order":%d,"shop":"s%d"}`, i, i%150) }
	var dead []amqp091.Publishing
	for i := range 600 {
		reason := []string{"charging order %d: the payment service timed out", "article %d does not exist"}[i%3/2]
		dead = append(dead, amqp091.Publishing{
			MessageId: fmt.Sprint("order-", i), Body: []byte(bodyOf(i)),
			Timestamp: time.Now().Add(-time.Duration(i) * time.Minute),
			Headers: amqp091.Table{
				"x-exception-message": fmt.Sprintf(reason, i), "tenant": []string{markup, "eu", "eu"}[i%3],
			},
		})
	}
	b.send("orders-dlq", dead...)
	b.waitDepth("orders-dlq", 600)
	page.do(chromedp.Navigate(b.ui(t, "orders.json", "--allow-writes")))
	page.shows("1 topic needs attention")
	page.fits("overview")
	page.click(".topics [data-row]")
	page.shows("The broker matches the manifest")
	page.fits("topic")
	page.has(".ladder .work + .arrows", "give up")
	page.click(".tabs a:nth-child(2)")
	page.shows("This queue has not been scanned")
	page.fits("unscanned")

	// Groupings and sorting.
	page.fill("#by", "header:")
	page.fill("#header", "tenant")
	page.click("#scan")
	page.has(".groups td.wide", "eu")
	page.click(".groups th:nth-child(2) button")
	page.click(".groups th:nth-child(2) button")
	page.has(".groups td.wide", markup)
	page.click(".groups td.wide bdi")
	page.shows("200 of 200: Header tenant: " + markup)
	page.waitFor("!document.querySelector('main img') && document.title !== 'run'")
	page.fill("#by", "")
	page.click("#scan")
	page.shows("article # does not exist")

	// Pages, and a second scan for the rest.
	page.click("#search")
	page.shows("The first 500 messages", "1 to 100 of 500")
	page.click(".pager .next")
	page.has(".messages [data-row]", "order-100")
	page.fits("list")
	page.do(chromedp.Focus(".messages [data-row]"), chromedp.KeyEvent("j\r\t\t\t\t\t"))
	page.has(".messages [aria-current]", "order-101")
	page.has(":focus", "Copy body")
	page.click("#more")
	page.shows("101 to 200 of 600")
	page.click(".messages th:nth-child(2) button")
	page.click(".messages th:nth-child(2) button")
	page.has(".messages [data-row]", "order-599")

	// A search by keyboard, and a copy of the body as it is stored.
	page.do(chromedp.Focus("#text"), chromedp.KeyEvent(`"shop": "S7"`+"\r"))
	page.shows("Only messages that contain", "4 messages")
	page.run(`{
		const write = navigator.clipboard.writeText.bind(navigator.clipboard);
		navigator.clipboard.writeText = (text) => write(text).then(() => { window.copiedText = text; });
	}`)
	page.do(chromedp.Focus("#copy"), chromedp.KeyEvent("\r"))
	page.waitFor(fmt.Sprintf("window.copiedText === %q", bodyOf(7)))

	// A replay of the matches to another queue, at a rate.
	page.click("#replay")
	page.shows("4 messages will go back to topic orders")
	page.fill("#to", "orders-dlq")
	page.waitFor("!document.querySelector('#confirm')")
	page.click("#preview")
	page.shows("is the source queue")
	page.fill("#to", "review")
	page.click("#preview")
	page.shows("4 messages will go to queue review")
	page.fill("#rate", "0")
	page.waitFor("document.querySelector('#confirm').disabled")
	page.fill("#rate", "2")
	page.fits("replay")
	b.send("orders-dlq", amqp091.Publishing{MessageId: "late", Body: []byte(bodyOf(7))})
	start := time.Now()
	page.click("#confirm")
	page.shows("Replayed 4 messages", "The target was queue review")
	if took := time.Since(start); took < time.Second {
		t.Errorf("4 messages at 2 a second took %v", took)
	}
	page.click("#close")

	// They fail again, and the page counts each replay.
	for replays := 1; replays <= 2; replays++ {
		target := []string{"review", "orders"}[replays-1]
		for _, d := range b.drain(target, "order-157", "order-307", "order-457", "order-7") {
			b.send("orders-dlq", amqp091.Publishing{MessageId: d.MessageId, Headers: d.Headers, Body: d.Body})
		}
		b.waitDepth("orders-dlq", 601)
		page.fill("#by", "header:x-redeliver-replays")
		page.click("#scan")
		page.has(".groups td.wide", fmt.Sprint(replays))
		page.click(".groups td button")
		page.shows(fmt.Sprintf("Replayed before%d time", replays))
		page.fits("search")
		page.click(".groups td input")
		page.click("#replay")
		page.click("#confirm")
		page.click("dialog:has(.notice.good) #close")
	}

	// A target that does not exist takes no message.
	page.click("#search")
	page.shows("late")
	page.click("#replay")
	page.fill("#to", "nowhere")
	page.click("#preview")
	page.shows("The preview failed")
	page.fits("refused")
	page.click("#close")
	b.waitDepth("orders-dlq", 597)

	// A scan, a preview and a result show the losses that the server reports.
	page.run(`{
		const json = Response.prototype.json;
		Response.prototype.json = async function () { return { ...await json.call(this), lost: 2, missed: 3 }; };
	}`)
	page.click("#search")
	page.shows("2 messages were lost", "3 messages could not be read")
	page.click("#purge")
	page.has("dialog .notice.bad", "2 messages were lost")
	page.click("#confirm")
	page.shows("Purged 1 message")
	page.has("dialog .notice.bad .notice.bad", "2 messages were lost")
	page.click("#close")
	b.waitDepth("orders-dlq", 596)

	// A hidden tab does not poll.
	page.run(`{
		const real = fetch;
		window.asked = 0;
		window.fetch = (...args) => (asked++, real(...args));
		Object.defineProperty(document, 'hidden', { value: true, configurable: true });
		document.dispatchEvent(new Event('visibilitychange'));
		setTimeout(() => { window.whileHidden = asked; }, 2500);
	}`)
	page.waitFor("window.whileHidden === 0")
	page.run("delete document.hidden; document.dispatchEvent(new Event('visibilitychange'))")
	page.waitFor("asked > 0")
}
