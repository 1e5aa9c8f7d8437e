package rmqprovider_test

import (
	"net/http"
	"regexp"
	"sync/atomic"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

// killBefore applies until a request matches, and leaves the broker and the state as a kill does.
func (c *commandLine) killBefore(p *proxy, request string) {
	c.b.t.Helper()
	pattern := regexp.MustCompile(request)
	var isKilled atomic.Bool
	p.answer(func(w http.ResponseWriter, r *http.Request) bool {
		if !isKilled.Load() && !pattern.MatchString(r.Method+" "+r.URL.Path) {
			return false
		}
		isKilled.Store(true)
		w.WriteHeader(http.StatusForbidden)
		return true
	})
	defer p.answerNoMore()

	state := c.Read("terraform.tfstate")
	c.ApplyFails()
	c.Write("terraform.tfstate", state)
}

func TestRevertedDelayLeavesNoBinding(t *testing.T) {
	for name, request := range map[string]string{
		"before the move": `PUT /api/exchanges/.*/orders-hold-1200s-migrating$`,
		"during the move": `DELETE /api/queues/.*/orders-hold-1200s$`,
		"after the move":  `DELETE /api/bindings/.*/e/orders-retry/q/orders-hold-1800s/`,
	} {
		t.Run(name, func(t *testing.T) {
			b := setup(t)
			p := newProxy(t, b.broker, "")
			ladder := func(delays string) string {
				return b.throughProxy(p) + `
resource "redeliver_rabbitmq_hold_ladder" "orders" {
  topic  = "orders"
  delays = [` + delays + `]
}`
			}
			b.request("PUT", "queues/%s/orders", map[string]bool{"durable": true})
			c := b.commandLine(ladder(`"10m", "20m"`))
			c.Apply()
			objects := b.objects()

			c.Configure(ladder(`"10m", "30m"`))
			c.killBefore(p, request)
			c.Configure(ladder(`"10m", "20m"`))
			c.Apply()
			b.mustHave(objects...)

			c.Configure(ladder(`"10m", "20m", "30m"`))
			c.Apply()
			queues := []string{"orders-hold-600s", "orders-hold-1200s", "orders-hold-1800s"}
			for _, queue := range queues {
				b.sendTo("orders-retry", queue, 0, 20)
			}
			var total int
			for _, queue := range queues {
				total += rmqtest.Depth(t, b.broker, b.vhost, queue)
			}
			mustEqual(t, "the retries", total, 60)
		})
	}
}
