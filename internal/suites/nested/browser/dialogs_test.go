package browser_test

import (
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

func TestUISplitsARowAndSurvivesASecondEnter(t *testing.T) {
	b := setup(t)
	b.send("orders-dlq", failedIn("orders", "pay-1", "card gateway: connection refused"))
	for _, id := range []string{"db-1", "db-2", "db-3"} {
		b.send("orders-dlq", failedIn("orders", id, "postgres: connection refused"))
	}
	b.waitDepth("orders-dlq", 4)
	page := b.browser()
	page.do(chromedp.Navigate(b.ui(t, "--vhost", b.vhost, "--allow-writes", "--action-log", "log")))

	page.click("#recover")
	page.click("#scan")
	page.shows("2 different errors", "card gateway: connection refused", "postgres: connection refused")
	page.fits("several-errors")
	page.click("#split")
	page.click(".groups tr:nth-child(2) [type=checkbox]")
	page.waitFor("document.querySelector('#split').disabled")
	page.previews("#preview", "Replay 1 message")
	page.click("#confirm")
	page.shows("Replayed 1 message")
	b.drain("orders", "pay-1")

	// The rate keeps the replay running.
	page.openDeadLetters()
	for _, row := range []string{"1", "2", "3"} {
		page.click(".messages tr:nth-child(" + row + ") input")
	}
	page.previews("#replay", "Replay 3 messages")
	page.fill("#rate", "0.001")
	page.run("document.querySelector('#confirm').focus()")
	page.do(chromedp.KeyEvent(kb.Enter))
	page.shows("Replaying")
	page.waitFor("document.activeElement.id === 'dialog-title'")
	b.waitDepth("orders", 1)
	page.click("dialog .running button")
	page.click("dialog:has(.notice.warn) #close")

	page.click("#recent")
	page.shows("message db-1", "postgres: connection refused", "card gateway: connection refused")
	page.waitFor(`![...document.querySelectorAll('.log td:nth-child(3)')]
		.some((td) => /[0-9a-f]{12}/.test(td.textContent))`)
	page.fits("readable-log")
}

func TestUISaysWhatBlocksAFIFOGroup(t *testing.T) {
	b, _ := setupFIFO(t, 3)
	page := b.browser()
	page.do(chromedp.Navigate(b.ui(t, "orders.json", "--allow-writes")))
	page.openDeadLetters()
	page.waitFor("!document.body.textContent.includes('redeliver dlq replay')")

	page.run("location.hash = '#/all/dead_letter'")
	page.fill("#search", "m2")
	page.click("#scan")
	page.shows("2 messages are blocked in their FIFO groups by messages that are not selected", `in group "g"`)
	page.fits("blocked")
}
