package browser_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

// follow opens a link in a page that has just loaded, and clicks its button.
func (p tab) follow(link string) {
	p.t.Helper()
	p.do(chromedp.Navigate("about:blank"), chromedp.Navigate(link))
	p.click("#linked")
}

// addressHas waits until a parameter of the address has a value.
func (p tab) addressHas(name, value string) {
	p.t.Helper()
	p.waitFor(fmt.Sprintf("new URLSearchParams(location.hash.split('?')[1]).get(%q) === %q", name, value))
}

func TestUILinkKeepsItsViewBesideTheMessage(t *testing.T) {
	b := setup(t)
	page := b.browser()
	b.fail("orders-dlq", 503)

	page.do(chromedp.Navigate(b.ui(t, "orders.json")))
	page.click(".topics a.bad")
	page.fill("#text", "orders")
	page.click("#scan")
	page.click(".groups td button")
	page.shows("500 of 503")

	// The first message opens by itself.
	page.addressHas("id", page.value("document.querySelector('.messages [aria-current]').textContent"))

	page.click("#more")
	page.shows("503 of 503")
	for range 5 {
		page.click(".pager .next")
	}
	page.click(".messages tr:last-child [data-row]")
	id := page.value("document.querySelector('.messages [aria-current]').textContent")
	link := page.value("document.querySelector('#link').textContent")

	page.do(chromedp.EmulateViewport(390, 700))
	page.follow(link)
	page.has(".messages [aria-current]", id)
	page.shows("Only messages that contain orders", "Scanned 503 of 503 messages", "500 of 503")
	page.waitFor(fmt.Sprintf("location.href === %q", link))
	page.waitFor(`(({ top }) => top >= 0 && top < innerHeight - 100)
		(document.querySelector('.message').getBoundingClientRect())`)
	page.fits("link-beside")

	// The list goes on, and has the message once.
	page.click("#more")
	page.shows("503 of 503", "1 to 100 of 503")
}

func TestUILinkTellsAHeldMessageFromOneThatHasLeft(t *testing.T) {
	b := setup(t)
	page := b.browser()
	b.fail("orders-dlq", 1)

	page.do(chromedp.Navigate(b.ui(t, "orders.json")))
	page.click(".topics a.bad")
	page.click("#search")
	page.has(".messages [aria-current]", "m000")
	link := page.value("document.querySelector('#link').textContent")
	queue, _, _ := strings.Cut(link, "?")

	b.waitDepth("orders-dlq", 1)
	reader, deliveries := rmqtest.Consume(t, b.broker, b.vhost, "orders-dlq")
	<-deliveries
	for _, address := range []string{queue + "?id=m000", link} {
		page.follow(address)
		page.shows("Another reader may hold")
		page.waitFor("!document.body.textContent.includes('no longer here')")
		page.addressHas("id", "m000")
	}
	page.fits("link-held")

	b.Must(reader.Close())
	b.waitDepth("orders-dlq", 1)
	page.click("#try-again")
	page.has(".messages [aria-current]", "m000")

	// The broker's statistics may still count the reader's message.
	page.follow(queue + "?id=absent")
	page.waitFor(`document.querySelector('#try-again:enabled')?.click() ||
		document.body.textContent.includes('The linked message is no longer here')`)
}

func TestUILinkSurvivesTheLogin(t *testing.T) {
	m := setupTeam(t)
	m.fail("orders-dlq", 1)
	page := m.browser()

	// The token's link opens in a page of its own, as from a terminal.
	withToken := m.ui(t, "orders.json")
	address, _, _ := strings.Cut(withToken, "#")
	page.do(chromedp.Navigate(address + "#/?search=orders&sort=Parked&order=ascending"))
	page.shows("Open the link from your terminal")
	page.do(chromedp.Navigate("about:blank"), chromedp.Navigate(withToken))
	page.has("[aria-sort=ascending]", "Parked")
	page.waitFor("document.querySelector('[type=search]').value === 'orders'")

	page.fill("[type=search]", "nothing")
	page.addressHas("search", "nothing")
	page.run("location.hash = '#/?search=dlq'")
	page.waitFor("document.querySelector('[type=search]').value === 'dlq' && !document.querySelector('[aria-sort]')")
	page.click(".topics th:first-child button")
	page.addressHas("sort", "Topic")

	// A proxy's login form returns to the address that the proxy has seen, which has no fragment.
	m.serve(t)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: m.address})
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, err := r.Cookie("session"); err != nil {
			w.Header().Set("Content-Type", "text/html")
			fmt.Fprintf(w, `<button id="login" onclick='document.cookie = "session=1"; location = %q'>`,
				r.URL.RequestURI())
			return
		}
		r.Header.Set("X-User", "ana")
		r.Header.Set("X-Redeliver-Proxy-Secret", teamSecret)
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(site.Close)

	page.do(chromedp.Navigate(site.URL))
	page.click("#login")
	page.shows("Writes allowed")
	page.openDeadLetters()
	link := page.value("document.querySelector('#link').textContent")

	page.run("document.cookie = 'session=; max-age=0'")
	page.do(chromedp.Navigate("about:blank"), chromedp.Navigate(link))
	page.waitFor("document.querySelector('#login')")
	page.waitFor("!location.hash")
	page.click("#login")
	page.click("#linked")
	page.has(".messages [aria-current]", "m000")
}

func TestUICountsAgreeOnASharedQueue(t *testing.T) {
	b := setup(t)
	b.provision("mail", "dead")
	b.provision("sms", "dead")
	latin1 := failedIn("mail", "mail-1", "timeout")
	latin1.ContentType = "text/plain; charset=ISO-8859-1"
	latin1.Body = []byte("M\xfcller")
	b.send("dead", latin1, failedIn("mail", "mail-2", "timeout"), failedIn("sms", "sms-1", "full"))
	b.waitDepth("dead", 3)

	page := b.browser()
	page.do(chromedp.Navigate(b.ui(t, "mail.json", "sms.json", "--allow-writes")))
	page.waitFor(rowOf("mail") + ".querySelector('a.bad').click() ?? true")
	page.has(".tabs [aria-current]", "Dead letters3 shared")
	page.click("#scan")
	page.has(".tabs [aria-current]", "Dead letters2 of 3")
	page.shows("2 belong to this topic")
	page.fits("shared-counts")

	page.fill("#text", "müller")
	page.click("#search")
	page.has(".body", "Müller")
	page.click("#replay")
	page.click("#confirm")
	page.shows("Replayed 1 message")
	page.has(".tabs [aria-current]", "Dead letters2 shared")
	if replayed := b.drain("mail", "mail-1"); len(replayed) == 1 && string(replayed[0].Body) != "M\xfcller" {
		t.Errorf("the replayed body is %q", replayed[0].Body)
	}
}
