package browser_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

const teamSecret = "0123456789abcdef"

// team is a shared page. Each of its users has a browser, and a proxy that names the user.
type team struct {
	*bundle
	address string
}

func setupTeam(t *testing.T) team {
	t.Helper()
	b := setup(t)
	b.Write("secret", []byte(teamSecret))
	return team{b, fmt.Sprintf("127.0.0.1:%d", must(testproc.Ports(1))(t)[0])}
}

// serve runs the page until t ends. It returns when the page has read its topic.
func (m team) serve(t *testing.T) {
	t.Helper()
	m.ui(t, "orders.json", "--allow-writes", "--listen", m.address, "--public-url", "http://"+m.address,
		"--user-header", "X-User", "--proxy-secret-file", "secret", "--action-log", "log")

	testkit.WaitFor(t, func() (bool, string) {
		r := must(http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+m.address+"/api/overview", nil))(t)
		r.Header = http.Header{"X-User": {"ana"}, "X-Redeliver-Proxy-Secret": {teamSecret}, "X-Redeliver-Token": {"none"}}
		response, err := http.DefaultClient.Do(r)
		testkit.Must(t, err)
		defer response.Body.Close()
		overview := string(must(io.ReadAll(response.Body))(t))
		return strings.Contains(overview, `"orders"`), overview
	})
}

func (m team) join(user string) tab {
	m.T.Helper()
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: m.address})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set("X-User", user)
		r.Header.Set("X-Redeliver-Proxy-Secret", teamSecret)
		proxy.ServeHTTP(w, r)
	}))
	m.T.Cleanup(server.Close)

	page := m.browser()
	page.do(chromedp.Navigate(server.URL))
	return page
}

// fail stores n messages of the topic in a queue, with the ids m000 and so on.
func (b *bundle) fail(queue string, n int) {
	b.T.Helper()
	messages := make([]amqp091.Publishing, n)
	for i := range messages {
		messages[i].MessageId = fmt.Sprintf("m%03d", i)
		messages[i].Headers = amqp091.Table{topology.HeaderFailedIn: "orders"}
	}
	b.send(queue, messages...)
	b.waitDepth(queue, n)
}

// openDeadLetters opens the only topic's dead letters, and lists them.
func (p tab) openDeadLetters() {
	p.t.Helper()
	p.run("location.hash = '#/'")
	p.click(".topics [data-row]")
	p.click(".tabs a:nth-child(2)")
	p.click("#search")
	p.waitFor("document.querySelector('.messages')")
}

// previews clicks a button, and waits until its preview can be confirmed.
func (p tab) previews(button, confirmation string) {
	p.t.Helper()
	p.click(button)
	p.has("#confirm", confirmation)
}

func TestUITwoUsersConfirmTheSameMessages(t *testing.T) {
	m := setupTeam(t)
	m.serve(t)
	m.fail("orders-dlq", 4)
	ana, bob := m.join("ana"), m.join("<b>bob</b>")
	ana.openDeadLetters()
	bob.openDeadLetters()
	ana.previews("#replay", "Replay 4 messages")
	bob.previews("#replay", "Replay 4 messages")
	ana.click("#confirm")
	ana.shows("Replayed 4 messages")

	// One message fails again before Bob confirms.
	ch := rmqtest.Channel(t, m.broker, m.vhost)
	again, _, err := ch.Get("orders", false)
	m.Must(err)
	m.Must(again.Reject(false))
	m.waitDepth("orders-dlq", 1)

	bob.click("#confirm")
	bob.shows("Replayed 0 of 4 messages")
	m.drain("orders", "m001", "m002", "m003")
	m.drain("orders-dlq", "m000")

	ana.click("#close")
	ana.click("#recent")
	ana.has(".log tbody tr:first-child .dot.warn", "Partial")
	ana.has(".log tbody tr:last-child .dot.good", "Done")
	ana.shows("0 of 4 done", "<b>bob</b>")
}

func TestUITwoUsersKeepTheirListsAndExports(t *testing.T) {
	m := setupTeam(t)
	m.serve(t)
	m.fail("orders-dlq", 800)
	ana, bob := m.join("ana"), m.join("bob")
	ana.openDeadLetters()
	ana.shows("The first 500 messages")
	bob.openDeadLetters()
	ana.click("#more")
	ana.waitFor("document.querySelector('.messages') && !document.querySelector('#more')")

	ana.previews("#export", "Export 800 messages")
	ana.click("#confirm")
	ana.shows("Saved as")
	bob.previews("#export", "Export 800 messages")
	bob.click("#close")
	ana.previews("#purge-exported", "Purge 800 messages")
	ana.click("#confirm")
	ana.shows("Purged 800 messages")
	m.waitDepth("orders-dlq", 0)
}

func TestUITwoUsersRecoverAllTopics(t *testing.T) {
	m := setupTeam(t)
	m.serve(t)
	m.fail("orders-dlq", 3)
	m.fail("orders-parked", 2)
	ana, bob := m.join("ana"), m.join("bob")
	preview := func(page tab, role, confirmation string) {
		page.run("location.hash = '#/all/" + role + "'")
		page.has(".tabs [aria-current]", map[string]string{"dead_letter": "Dead letters", "parked": "Parked"}[role])
		page.click("#scan")
		page.previews("#preview", confirmation)
	}

	// Bob's replay shows only on the tab of parked messages.
	preview(bob, "parked", "Replay 2 messages")
	bob.click("#confirm")
	bob.shows("Replayed 2 messages")
	ana.run("location.hash = '#/all/parked'")
	ana.shows("Replayed 2 messages", "Started by bob")
	ana.click(".tabs a:first-child")
	ana.shows("Find a common cause")

	// Bob cancels Ana's slow replay, and his own preview then replays the rest.
	preview(ana, "dead_letter", "Replay 3 messages")
	preview(bob, "dead_letter", "Replay 3 messages")
	ana.fill("#rate", "0.01")
	ana.click("#confirm")
	m.waitDepth("orders", 3)
	bob.shows("started by ana")
	bob.click(".running button")
	ana.shows("Cancelled. Replayed 1 of 3 messages", "Cancelled by bob")

	bob.click("#confirm")
	bob.shows("Replayed 2 of 3 messages")
	m.drain("orders", "m000", "m000", "m001", "m001", "m002")
	m.drain("orders-dlq")
	ana.click("#recent")
	ana.shows("cancelled by bob")
}

// A restart is the quickest way to make the server lose its previews, lists and exports.
func TestUIRefusalsOfferAnotherPreview(t *testing.T) {
	m := setupTeam(t)
	m.fail("orders-dlq", 501)
	var ana, bob, eve tab
	t.Run("before the restart", func(t *testing.T) {
		m.serve(t)
		ana, bob, eve = m.join("ana"), m.join("bob"), m.join("eve")
		ana.openDeadLetters()
		ana.previews("#replay", "Replay 501 messages")
		ana.fill("#limit", "2")
		ana.fill("#rate", "50")
		ana.previews("#preview", "Replay 2 messages")

		bob.openDeadLetters()
		bob.previews("#export", "Export 501 messages")
		bob.click("#confirm")
		bob.previews("#purge-exported", "Purge 501 messages")

		eve.click("#recover")
		eve.click("#scan")
		eve.fill("#limit", "3")
		eve.previews("#preview", "Replay 3 messages")
	})
	m.serve(t)

	const reason = "from before a restart"
	refuses := func(page tab, button, offer string) {
		page.click("#confirm")
		page.shows(reason)
		page.has(button, offer)
		page.waitFor("!document.querySelector('#confirm')")
	}
	refuses(bob, "#preview", "Export again")
	bob.previews("#preview", "Export 501 messages")
	bob.click("#close")
	bob.click("#more")
	bob.waitFor(fmt.Sprintf("document.querySelector('#list-again')?.parentNode.textContent.includes(%q)", reason))
	bob.click("#list-again")
	bob.waitFor("document.querySelector('#more')")

	refuses(ana, "#preview", "Preview again")
	ana.fits("refusal")
	ana.previews("#preview", "Replay 2 messages")
	ana.waitFor("document.querySelector('#rate').value === '50'")
	ana.click("#confirm")
	ana.shows("Replayed 2 messages")

	refuses(eve, "#preview-again", "Preview again")
	eve.fits("all-topics-refusal")
	eve.previews("#preview-again", "Replay 3 messages")
	eve.click("#confirm")
	eve.shows("Replayed 3 messages")
	m.waitDepth("orders", 5)
	m.waitDepth("orders-dlq", 496)
}

func TestUIBackClosesTheDialog(t *testing.T) {
	m := setupTeam(t)
	m.serve(t)
	m.fail("orders-dlq", 2)
	page := m.join("ana")
	page.openDeadLetters()
	page.previews("#purge", "Purge 2 messages")
	page.run("history.back()")
	page.waitFor("!document.querySelector('dialog, #purge')")

	// A confirmed action keeps its dialog while it runs.
	page.openDeadLetters()
	page.previews("#replay", "Replay 2 messages")
	page.fill("#rate", "0.01")
	page.click("#confirm")
	m.waitDepth("orders", 1)
	page.shows("Replaying")
	page.run("history.back()")
	page.waitFor("!document.querySelector('#purge')")
	page.click("dialog .running button")
	page.shows("Replayed 1 of 2 messages")
}
