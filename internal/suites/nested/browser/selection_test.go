package browser_test

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/rabbitmq/amqp091-go"
)

func TestUIActsOnWhatItShows(t *testing.T) {
	b := setup(t)
	page := b.browser()
	for id := 101; id <= 107; id++ {
		b.send("orders-dlq", amqp091.Publishing{MessageId: fmt.Sprint(id)})
	}
	b.waitDepth("orders-dlq", 7)
	page.do(chromedp.Navigate(b.ui(t, "orders.json", "--allow-writes")))
	page.click(".topics [data-row]")
	page.click(".tabs a:nth-child(2)")

	const offersNoAction = "document.querySelectorAll(':is(#replay, #export, #purge):disabled').length === 3"
	page.fill("#id_list", "101")
	page.click("#search")
	for _, field := range []string{"#text", "#newer_than", "#older_than", "#id_list"} {
		page.waitFor("document.querySelector('#purge:enabled') !== null")
		page.fill(field, "1h")
		page.waitFor(offersNoAction)
		page.fill(field, "")
	}

	// A refused list leaves the previous result on the page.
	page.fill("#id_list", "[102,103,104")
	page.click("#search")
	page.shows("cannot tell the ids", "The filter has changed")
	page.waitFor(offersNoAction)
	page.fits("changed-filter")

	page.fill("#id_list", "[102,103,104]")
	page.click("#search")
	page.click("#purge")
	page.has("dialog .selection li", `Only messages with the listed IDs: "102", "103", "104"`)
	page.click("#confirm")
	page.click("dialog:has(.notice.good) #close")

	// The first heading is empty.
	page.fill("#id_list", "\tid\n101\t105\n101\t106\n101\t107")
	page.click("#search")
	page.click("#replay")
	page.shows("3 messages will go")
	page.fill("#limit", "0")
	page.waitFor("document.querySelector('#preview:disabled') !== null && !document.querySelector('#confirm')")
	page.fill("#limit", "2")
	page.click("#preview")
	page.shows("2 messages will go", "Only 2 messages, and any others stay in the queue: 105, 106")
	page.fits("limit")
	page.click("#confirm")
	page.click("dialog:has(.notice.good) #close")
	b.waitDepth("orders", 2)

	page.click("#search")
	page.click("#replay")
	page.shows("1 message will go")
	page.click("#confirm")
	page.click("dialog:has(.notice.good) #close")
	b.drain("orders", "105", "106", "107")
	b.drain("orders-dlq", "101")
}
