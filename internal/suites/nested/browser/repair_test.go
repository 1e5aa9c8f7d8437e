package browser_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

func TestUIRepairInBrowser(t *testing.T) {
	b := setup(t)
	page := b.browser()
	incident := time.Date(2024, 3, 1, 14, 0, 0, 0, time.UTC)
	const currency = "unknown currency"
	for i, reason := range []string{currency, currency, currency, "ledger is closed", "timeout"} {
		b.send("orders-dlq", amqp091.Publishing{
			MessageId: fmt.Sprint("order/", i), Body: []byte(`{"id":1234567890123456789,"currency":"EURO"}`),
			Headers: amqp091.Table{
				"MT-Fault-Message": reason, "MT-Fault-InputAddress": "rabbitmq://host/orders", "MT-Reason": "fault",
				"MT-Fault-Timestamp": incident.Add(time.Duration(i) * time.Hour).Format(time.RFC3339),
			},
		})
	}
	b.waitDepth("orders-dlq", 5)
	page.do(chromedp.Navigate(b.ui(t, "orders.json", "--allow-writes", "--action-log", "actions.jsonl")))
	page.click(".topics a.bad")

	// A range of times limits the scan and the export. CSV allows no purge.
	page.fill("#newer_than", "1/3/2024 15:30")
	page.click("#scan")
	page.shows("is not valid: write an age")
	page.fill("#newer_than", "2024-03-01 15:30 +0100")
	page.fill("#older_than", "Fri Mar  1 17:30:00 UTC 2024")
	page.click("#scan")
	page.shows("Only messages known to have failed from", "ledger is closed")
	page.waitFor("document.querySelectorAll('.groups tbody tr').length === 2")
	page.fits("times")
	page.click("#export")
	page.fill("#format", "csv")
	page.shows("3 messages will be saved as CSV")
	page.fits("csv")
	page.click("#confirm")
	page.shows("Saved as")
	page.waitFor("!document.querySelector('#purge-exported')")
	testkit.WaitFor(t, func() (bool, string) {
		files, _ := filepath.Glob(filepath.Join(b.Dir, "orders-dlq-*.csv"))
		content, _ := os.ReadFile(strings.Join(files, ""))
		return strings.Count(string(content), "\r\n") == 4, fmt.Sprintf("the download %v has %q", files, content)
	})
	page.click("#close")
	page.click("#clear")

	// A link leads to one message, and reads nothing before a click.
	page.click("#search")
	page.click(".messages tr:nth-child(4) [data-row]")
	link := must(chromedp.Run(page.ctx, chromedp.Evaluate[string]("document.querySelector('#link').textContent")))(t)
	page.do(chromedp.Navigate("about:blank"), chromedp.Navigate(link))
	page.shows("This link leads to message order/3", "This queue has not been scanned")
	page.fits("link")
	page.click("#linked")
	page.has(".messages [aria-current]", "order/3")
	page.shows("ledger is closed", "5 messages")
	page.fits("linked")

	// A patched replay of one group leaves the others on the page.
	page.click("#scan")
	page.click(".groups td input")
	page.click("#replay")
	page.shows("3 messages will go back")
	page.fill("#patch", `{"currency":EUR}`)
	page.click("#preview")
	page.shows("the patch is not valid JSON")
	page.fill("#patch", `{"currency":"EUR"}`)
	page.click("#preview")
	page.shows("The patch changes 3 messages", `− currency: "EURO"`, `+ currency: "EUR"`)
	page.fits("patch")
	page.click("#confirm")
	page.click("dialog:has(.notice.good) #close")
	page.shows("3 handled since", "ledger is closed")
	page.has(".groups td.num", "handled")
	page.fits("kept")
	for _, d := range b.drain("orders", "order/0", "order/1", "order/2") {
		if string(d.Body) != `{"id":1234567890123456789,"currency":"EUR"}` {
			t.Errorf("replayed %s", d.Body)
		}
	}
	page.click("#recent")
	page.shows("3 done", "unknown currency")
	page.fits("log")
}
