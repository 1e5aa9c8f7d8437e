package browser_test

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

// TestUIInBrowser is one long session, because starting a browser is slow.
func TestUIInBrowser(t *testing.T) {
	testtier.Full(t) // it tests the page's views
	b := setup(t)
	page := b.browser()
	const markup = `<img src=x onerror="document.title='run'"><script>document.title='run'</script>`
	failed := func(id, body, reason string) amqp091.Publishing {
		return amqp091.Publishing{MessageId: id, Body: []byte(body), Headers: amqp091.Table{"x-exception-message": reason, "<b>": markup}}
	}
	timeouts := []string{"t00000", "t00001", "t00002", "t00003", "t00004"}
	for _, id := range timeouts {
		b.send("orders-dlq", failed(id, "{}", "order "+id+" timed out"))
	}
	b.send("orders-dlq", failed("evil\u202egpj.exe", markup, markup), failed("second", "{}", markup))

	var down atomic.Bool
	management, _ := url.Parse(b.broker.ManagementURL())
	forward := httputil.NewSingleHostReverseProxy(management)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if down.Load() {
			http.Error(w, "cannot forward "+r.Header.Get("Authorization"), http.StatusBadGateway)
			return
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	b.connect(proxy.URL, "REDELIVER_RABBITMQ_MAX_RETRIES=0")
	link := b.ui(t, "orders.json", "--allow-writes")

	address, _, _ := strings.Cut(link, "#")
	page.do(chromedp.Navigate(address))
	page.shows("Open the link from your terminal")
	page.do(chromedp.Evaluate[chromedp.Void](fmt.Sprintf("location.href = %q", link)))
	page.shows("1 topic needs attention")
	page.waitFor("!location.href.includes('token') && localStorage.length === 1")

	// By keyboard to the topic.
	page.do(chromedp.KeyEvent("/nothing"))
	page.shows("No matches")
	page.do(chromedp.KeyEvent(strings.Repeat("\b", 8) + "orders-dlq\r")) // chromedp also types the slash
	page.shows("Retry schedule", "orders-hold-30s", "The broker matches the manifest")
	page.click(".tabs a:nth-child(2)")
	page.do(chromedp.Reload())
	page.shows("This queue has not been scanned")

	// The first poll of each job fails, and so does the first download.
	page.do(chromedp.Evaluate[chromedp.Void](`{
		const real = fetch, seen = new Set();
		window.fetch = (url, o) => o.method === 'GET' && url.includes('jobs/') && !seen.has(url) && seen.add(url) ? Promise.reject() : real(url, o);
		document.querySelector('#scan').focus();
	}`))
	page.click("#scan")
	page.shows("Scanned 7 of 7 messages", "order # timed out", markup)
	page.waitFor("document.activeElement.id === 'scan'")
	page.click(".groups tr:nth-child(2) button")
	page.shows("evilU+202Egpj.exe", "<b>")
	page.waitFor(fmt.Sprintf(`document.querySelector('.body').textContent === %q && !document.querySelector('main :is(img, script, b)') &&
		document.title !== 'run' && !document.body.textContent.includes('\u202e')`, markup))

	page.click("#export")
	page.click("#confirm")
	page.shows("The file was not saved")
	page.click("dialog .actions button")
	page.shows("Exported 7 messages", "Saved as")
	testkit.WaitFor(t, func() (bool, string) {
		files, _ := filepath.Glob(filepath.Join(b.Dir, "orders-dlq-*.jsonl"))
		content, _ := os.ReadFile(strings.Join(files, ""))
		return bytes.Count(content, []byte("\n")) == 7, fmt.Sprintf("the download %v has %q", files, content)
	})
	page.click("#purge-exported")
	page.shows("7 messages will be permanently deleted", "First check that your browser saved")
	page.do(chromedp.KeyEvent(kb.Escape))
	page.waitFor("!document.querySelector('dialog')")

	page.click(".messages tr:nth-child(2) input")
	page.click("#purge")
	page.shows("1 message will be permanently deleted")
	page.click("#confirm")
	page.shows("Purged 1 message")
	page.click("#close")

	page.click("#scan")
	page.click(".groups tr:nth-child(1) input")
	page.click("#replay")
	page.shows("5 messages will go back to topic orders")
	b.send("orders-dlq", failed("late", "{}", "order 9 timed out")) // in the group, but not in the preview
	page.click("#confirm")
	page.shows("Replayed 5 messages")
	b.waitDepth("orders", 5)
	b.waitDepth("orders-dlq", 2)
	b.drain("orders", timeouts...)
	page.click("#close")

	down.Store(true)
	page.shows("Cannot read from the broker", "The numbers below are from")
	page.waitFor(`!/Basic \w/.test(document.body.textContent)`)
	down.Store(false)

	// Without a manifest, and read-only.
	page.do(chromedp.Navigate(b.ui(t, "--vhost", b.vhost)))
	page.shows("Read-only", "Drift and the exact retry schedule need a manifest")
	page.click(".topics a.bad")
	page.click("#whole")
	page.click("#scan")
	page.waitFor("document.querySelector('#replay')?.disabled && document.querySelector('#purge').disabled")
	b.waitDepth("orders-dlq", 2)
	b.drain("orders-dlq", "evil\u202egpj.exe", "late")
}
