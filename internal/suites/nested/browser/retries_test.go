package browser_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestUIRetriesInBrowser(t *testing.T) {
	b := setup(t)
	page := b.browser()
	var isDatabaseUp atomic.Bool
	var handled atomic.Int32
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch body, _ := io.ReadAll(r.Body); {
		case string(body) == "poison":
			http.Error(w, "no such article", http.StatusInternalServerError)
		case !isDatabaseUp.Load():
			http.Error(w, "the database is down", http.StatusInternalServerError)
		default:
			handled.Add(1)
		}
	}))
	t.Cleanup(app.Close)
	const token = "a-token-that-only-servers-know"
	b.Write("token", []byte(token))
	for name, strategy := range map[string]topology.Strategy{"here": topology.InPlace, "held": topology.Republish} {
		spec := rmqtopology.Spec{
			Identity: rmqtopology.Identity{Topic: name, VHost: b.vhost}, DeadLetterQueue: name + "-dlq",
			Retry: topology.RetryPolicy{Strategy: strategy, MaxRetries: 2},
		}
		if delays := []time.Duration{10 * time.Minute}; strategy == topology.InPlace {
			spec.Retry.Delays = delays
		} else {
			spec.HoldDelays = delays
		}
		b.Write(name+".json", must(spec.Manifest())(t).Encode())
		b.Run("dev up "+name+".json", 0)
	}
	ports := must(testproc.Ports(2))(t)
	replica, stopped := fmt.Sprint("127.0.0.1:", ports[0]), fmt.Sprint("127.0.0.1:", ports[1])
	sidecar := b.Command("consume here.json held.json --action-token-file token --url " + app.URL + " --listen " + replica)
	testkit.Must(t, sidecar.Start())
	t.Cleanup(func() { _ = sidecar.Wait() }) // the test's context kills it

	for i, name := range []string{"here", "held"} {
		isDatabaseUp.Store(false)
		for id, body := range map[string]string{"order-1": "{}", "order-2": "{}", "order-3": "poison"} {
			b.send(name, amqp091.Publishing{MessageId: id, Body: []byte(body)})
		}
		testkit.WaitFor(t, func() (bool, string) {
			summary := "retries summary " + name + ".json --action-token-file token --replica " + replica
			out, _ := b.Command(summary).CombinedOutput()
			return strings.Contains(string(out), "3 scanned, 2 groups"), string(out)
		})
		page.do(chromedp.Navigate(b.ui(t, name+".json", "--allow-writes", "--action-log", name+".jsonl",
			"--replica", replica, "--action-token-file", "token")))
		page.shows("3 retrying", "Subscriptions")
		page.click(".topics [data-row]")
		page.shows("Retry schedule")
		page.waitFor("!document.body.textContent.includes('In_place')")
		page.click(".tabs a[href$=waiting]")
		page.shows("See what is failing now")
		page.click("#scan")
		page.shows("Scanned 3 of 3 messages", "the database is down", "Next due")
		page.click(".groups tr:nth-child(2) button")
		page.shows("order-3", "Waits in")
		page.fits("retries-" + name)

		page.click(".messages input")
		page.click("#dead-letter")
		page.shows("1 message will get no more retries")
		page.fits("dead-letter-" + name)
		page.click("#confirm")
		page.click("dialog:has(.notice.good) #close")
		b.waitDepth(name+"-dlq", 1)
		b.drain(name+"-dlq", "order-3")

		isDatabaseUp.Store(true)
		page.click(".groups td input")
		page.click("#retry")
		page.shows("2 messages will run now")
		page.click("#confirm")
		page.click("dialog:has(.notice.good) #close")
		testkit.WaitFor(t, func() (bool, string) { return int(handled.Load()) == 2*(i+1), "the retries have not run" })
		page.has(".groups td.num", "handled")
		page.click("#recent")
		page.shows("Dead-letter", "2 done", "the database is down")
		page.fits("retries-log")
	}

	page.do(chromedp.Navigate(b.ui(t, "here.json", "--replica", replica, "--replica", stopped)))
	page.click(".topics [data-row]")
	page.click(".tabs a[href$=waiting]")
	page.click("#scan")
	page.shows("1 instance did not answer")
	page.fits("retries-unanswered")
}

// Three replicas are behind one address.
func TestUIRetriesOfThreeReplicas(t *testing.T) {
	testtier.Full(t) // it repeats TestUIRetriesInBrowser at scale
	b := setup(t)
	page := b.browser()
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		http.Error(w, string(body), http.StatusInternalServerError)
	}))
	t.Cleanup(app.Close)
	b.Write("token", []byte("a-token-that-only-servers-know"))
	b.Write("shop.json", must(rmqtopology.Spec{
		Identity: rmqtopology.Identity{Topic: "shop", VHost: b.vhost}, DeadLetterQueue: "shop-dlq",
		Retry: topology.RetryPolicy{MaxRetries: 5, Delays: []time.Duration{10 * time.Minute}},
	}.Manifest())(t).Encode())
	b.Run("dev up shop.json", 0)
	var replicas []string
	for _, port := range must(testproc.Ports(3))(t) {
		address := fmt.Sprint("127.0.0.1:", port)
		cmd := b.Command("consume shop.json --action-token-file token --url " + app.URL +
			" --listen " + address)
		testkit.Must(t, cmd.Start())
		t.Cleanup(func() { _ = cmd.Wait() }) // the test's context kills it
		testkit.WaitFor(t, func() (bool, string) {
			answer := b.Get("http://" + address + "/readyz")
			return strings.Contains(answer, `"ok"`), answer
		})
		replicas = append(replicas, address)
	}
	balancer := tcpproxy.New(t, "", nil)
	balancer.Balance(replicas...)
	for i := range 12 {
		body := []string{"the database is down", "the database is down", "the card was declined"}[i%3]
		b.send("shop", amqp091.Publishing{MessageId: fmt.Sprint("order-", i), Body: []byte(body)})
	}
	summary := "retries summary shop.json --replica " + balancer.Address()
	testkit.WaitFor(t, func() (bool, string) {
		out, _ := b.Command(summary + " --action-token-file token").CombinedOutput()
		return strings.Contains(string(out), "12 scanned, 2 groups"), string(out)
	})
	b.Run(summary, 1, "count 12 messages", "--action-token-file")
	scan := func(address string) {
		page.do(chromedp.Navigate(b.ui(t, "shop.json", "--allow-writes", "--action-token-file", "token",
			"--replica", address)))
		page.click(".topics [data-row]")
		page.click(".tabs a[href$=waiting]")
		page.click("#scan")
	}
	scan(replicas[0])
	page.shows("could not be read", "no instance accounts for")
	page.fits("replicas-one")
	scan(balancer.Address())
	page.shows("Scanned 12 of 12 messages")
	page.click(".groups th:nth-child(2) button")
	page.click(".groups th:nth-child(2) button")
	page.has(".groups td.wide", "HTTP 500 Internal Server Error: the card was declined")
	page.click(".groups td button")
	page.shows("An instance reports no bodies")
	page.click("#copy-link")
	page.fits("replicas-peek")
	link := must(chromedp.Run(page.ctx, chromedp.Evaluate[string]("document.querySelector('#link').textContent")))(t)
	page.do(chromedp.Navigate("about:blank"), chromedp.Navigate(link))
	page.click("#linked")
	page.shows("An instance reports no bodies", "the card was declined")
	page.fits("replicas-link")
	scan(balancer.Address())
	page.shows("Scanned 12 of 12 messages")
	page.do(chromedp.SendKeys("#newer_than", "1h"), chromedp.SendKeys("#older_than", "now"),
		chromedp.SendKeys(".tools select", "Error"))
	page.click("#scan")
	page.shows("Only messages known to have failed", "Scanned 12 of 12 messages")
	page.fits("replicas-times")
	page.click("#clear")
	page.do(chromedp.SendKeys("#text", "card"))
	page.click("#search")
	page.shows("4 messages", "ids and errors")
	page.fits("replicas-search")
	page.click("#dead-letter")
	page.shows("4 messages will get no more retries")
	page.click("#confirm")
	page.click("dialog:has(.notice.good) #close")
	b.waitDepth("shop-dlq", 4)
	page.click("#undecided")
	page.do(chromedp.SendKeys("#text", "\b\b\b\b"), chromedp.SendKeys("#id_list", "order-1\norder-2\nunknown"))
	page.click("#search")
	page.shows("Only messages with the listed IDs", `"unknown"`)
	page.fits("replicas-ids")
	page.click("#clear")
	page.do(chromedp.SendKeys("#text", "order-"))
	page.click("#search")
	page.click("#retry")
	page.shows("8 messages will run now", "Also the undecided messages")
	page.fits("replicas-retry")
	page.click("#confirm")
	page.click("dialog:has(.notice.good) #close")
}
