package command_test

import (
	"bufio"
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

// ui starts the page and returns its link. When the test ends, Ctrl-C must stop it with exit code 0.
func (b *bundle) ui(args ...string) string {
	b.t.Helper()
	return b.uiUntil(os.Interrupt, args...)
}

func (b *bundle) uiUntil(stop os.Signal, args ...string) string {
	b.t.Helper()
	var stderr bytes.Buffer
	cmd := b.command(append([]string{"ui", "--interval", "500ms"}, args...)...)
	cmd.Stderr, cmd.Cancel = &stderr, func() error { return cmd.Process.Signal(stop) }
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		b.t.Fatal(err)
	}
	link, err := bufio.NewReader(out).ReadString('\n')
	link = strings.TrimSpace(link)
	b.t.Cleanup(func() {
		_ = cmd.Wait() // it reports the end of the test's context
		if _, token, _ := strings.Cut(link, "#token="); cmd.ProcessState.ExitCode() != 0 ||
			token != "" && strings.Contains(stderr.String(), token) {
			b.t.Errorf("redeliver ui: %v\n%s", cmd.ProcessState, &stderr)
		}
	})
	if err != nil || !strings.HasPrefix(link, "http://127.0.0.1:") && !slices.Contains(args, "--public-url") {
		b.t.Fatalf("the link is %q: %v", link, err)
	}
	return link
}

func TestUIListensOnLoopbackUnlessTold(t *testing.T) {
	b := offline(t)
	b.run("ui", "--listen", ":0").exits(2).says("not a loopback address", "--allow-remote")
	b.run("ui", "--listen", "8080").exits(2).says("HOST:PORT")
}

func TestUIStopsOnHangup(t *testing.T) {
	if signal.Ignored(syscall.SIGHUP) {
		t.Skip("SIGHUP is ignored, as under nohup")
	}
	byName(t, nil).uiUntil(syscall.SIGHUP)
}

func TestUIWholeQueueAndFreshGuards(t *testing.T) {
	b := byName(t, map[string]amqp091.Table{"dead": nil, "mail": deadLettersTo("dead"), "sms": deadLettersTo("dead")})
	b.publish("sms", "sms1")
	b.reject("sms", "dead", 1)
	b.publish("dead", "stray")
	b.waitDepth("dead", 2)
	queue, run := uiClient(t, b.ui("mail", "--allow-writes"))
	if job := run("jobs/"+run("jobs", `{`+queue+`,"action":"replay","whole":true}`).ID+"/confirm", ""); job.Count != 1 {
		t.Errorf("replay: %+v", job)
	}
	sameIDs(t, "sms", b.drained("sms"), "sms1")

	queue, run = uiClient(t, b.ui("dead", "--allow-writes", "--interval", "1h"))
	if job := run("jobs", `{`+queue+`,"action":"purge"}`); job.Count != 1 {
		t.Errorf("purge preview: %+v", job)
	}
	sameIDs(t, "dead", b.drained("dead"), "stray")
	ch := rmqtest.Channel(t, b.broker, b.vhost)
	must(ch.QueueDelete("dead", false, false, false))(t)
	must(ch.QueueDeclare("dead", true, false, false, false, amqp091.Table{"x-queue-type": "quorum", "x-delivery-limit": 0}))(t)
	b.publish("dead", "fragile")
	if job := run("jobs", `{`+queue+`,"action":"summary"}`); !strings.Contains(job.Error, "may lose messages") {
		t.Errorf("a scan after the limit was set: %+v", job)
	}
}

// TestUIInBrowser is one long session, because starting a browser is slow.
func TestUIInBrowser(t *testing.T) {
	b := setup(t)
	page := b.browser()
	b.provision(b.spec())
	const markup = `<img src=x onerror="document.title='run'"><script>document.title='run'</script>`
	failed := func(id, body, reason string) amqp091.Publishing {
		return amqp091.Publishing{MessageId: id, Body: []byte(body), Headers: amqp091.Table{"x-exception-message": reason, "<b>": markup}}
	}
	timeouts := numbered("t", 5)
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
	b.setenv("endpoints", proxy.URL)
	b.setenv("max_retries", "0")
	link := b.ui("orders.json", "--allow-writes")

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
		files, _ := filepath.Glob(filepath.Join(b.dir, "orders-dlq-*.jsonl"))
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
	if got := slices.Sorted(slices.Values(b.drained("orders"))); !slices.Equal(got, timeouts) {
		t.Errorf("the work queue has %q", got)
	}
	page.click("#close")

	down.Store(true)
	page.shows("Cannot read from the broker", "The numbers below are from")
	page.waitFor(`!/Basic \w/.test(document.body.textContent)`)
	down.Store(false)

	// Without a manifest, and read-only.
	page.do(chromedp.Navigate(b.ui("--vhost", b.vhost)))
	page.shows("Read-only", "Drift and the exact retry schedule need a manifest")
	page.click(".topics a.bad")
	page.click("#whole")
	page.click("#scan")
	page.waitFor("document.querySelector('#replay')?.disabled && document.querySelector('#purge').disabled")
	b.waitDepth("orders-dlq", 2)
	if got := slices.Sorted(slices.Values(b.drained("orders-dlq"))); !slices.Equal(got, []string{"evil\u202egpj.exe", "late"}) {
		t.Errorf("the dead-letter queue has %q", got)
	}
}
