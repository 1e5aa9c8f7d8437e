package browser_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestUIPauseInBrowser(t *testing.T) {
	b := setup(t)
	page := b.browser()
	handled := make(chan struct{}, 1)
	app := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { handled <- struct{}{} }))
	t.Cleanup(app.Close)
	b.Write("token", []byte("a-token-that-only-servers-know"))
	b.Write("shop.json", must(rmqtopology.Spec{
		Identity: rmqtopology.Identity{Topic: "shop", VHost: b.vhost}, DeadLetterQueue: "shop-dlq",
	}.Manifest())(t).Encode())
	b.Run("dev up shop.json", 0)

	ports := must(testproc.Ports(2))(t)
	replica, stopped := fmt.Sprint("127.0.0.1:", ports[0]), fmt.Sprint("127.0.0.1:", ports[1])
	sidecar := b.Command("consume shop.json --action-token-file token --url " + app.URL + " --listen " + replica)
	testkit.Must(t, sidecar.Start())
	t.Cleanup(func() { _ = sidecar.Wait() }) // the test's context kills it
	testkit.WaitFor(t, func() (bool, string) {
		answer := b.Get("http://" + replica + "/readyz")
		return strings.Contains(answer, `"ok"`), answer
	})

	page.do(chromedp.Navigate(b.ui(t, "shop.json", "--allow-writes", "--action-log", "actions.jsonl",
		"--replica", replica, "--replica", stopped, "--action-token-file", "token")))
	page.click(".topics [data-row]")
	page.click("#pause")
	page.do(chromedp.SendKeys("#length", "30"))
	page.click("#confirm")
	page.shows("The length is not valid")
	page.fits("pause-question")
	page.do(chromedp.SendKeys("#length", kb.End+"m"))
	page.click("#confirm")
	page.shows("Paused 1 instance until", "Missed 1 instance", stopped)
	page.fits("pause-result")
	page.click("#close")

	b.send("shop", amqp091.Publishing{MessageId: "order-1"})
	b.waitDepth("shop", 1)
	page.click("#resume")
	page.click("#confirm")
	page.shows("Resumed 1 instance")
	page.click("#close")
	<-handled

	page.click("#recent")
	page.shows("Pause", "for: 30m", "Resume", "1 instance, 1 missed")
	page.fits("pause-log")
}
