package browser_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestUIFindsAMessageInBrowser(t *testing.T) {
	b := setup(t)
	page := b.browser()
	hangs := make(chan struct{}, 1)
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch body, _ := io.ReadAll(r.Body); string(body) {
		case "poison":
			http.Error(w, "no <b>such</b> article", http.StatusUnprocessableEntity)
		case "hang":
			hangs <- struct{}{}
			<-r.Context().Done()
		}
	}))
	t.Cleanup(app.Close)

	spec := rmqtopology.Spec{Identity: rmqtopology.Identity{Topic: "orders", VHost: b.vhost}}
	spec.DeadLetterQueue = "orders-dlq"
	spec.Retry = topology.RetryPolicy{MaxRetries: 2, Delays: []time.Duration{time.Minute}}
	b.Write("orders.json", must(spec.Manifest())(t).Encode())
	b.Write("token", []byte("s3cret"))
	b.Run("dev up orders.json", 0)

	replica := fmt.Sprint("127.0.0.1:", must(testproc.Ports(1))(t)[0])
	sidecar := b.Command("consume orders.json --reject-on 422 --action-token-file token --url " + app.URL +
		" --listen " + replica)
	testkit.Must(t, sidecar.Start())
	t.Cleanup(func() { _ = sidecar.Wait() }) // the test's context kills it

	for _, body := range []string{"good", "poison", "hang"} {
		b.send("orders", amqp091.Publishing{MessageId: "<i>" + body, Body: []byte(body)})
	}
	<-hangs
	b.waitDepth("orders-dlq", 1)

	page.do(chromedp.Navigate(b.ui(t, "orders.json", "--replica", replica, "--action-token-file", "token")))
	page.do(chromedp.SendKeys("#message_id", "<i>poison"))
	page.click("#find")
	page.shows("Dead-lettered in topic orders", "no <b>such</b> article", replica)
	page.fits("find-all")

	page.click(".topics [data-row]")
	page.shows("Running calls", "<i>hang")
	page.click(".tabs a[href$=dead_letter]")
	page.do(chromedp.SendKeys("#id_list", "good"))
	page.click("#search")
	page.click("#find-elsewhere")
	page.shows("Message good was not found", "The work queue was not read", "Running calls")
	page.fits("find-topic")
}
