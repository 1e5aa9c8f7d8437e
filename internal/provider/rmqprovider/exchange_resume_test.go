package rmqprovider_test

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// A recreation deletes the exchange, declares it, restores three bindings, and deletes their backup.
const (
	writeDeclare     = 2
	writeFirstBind   = 3
	recreationWrites = 6
)

// recreationOwners has configurations with the exchange "orders-retry" and one binding to "orders-dlq".
var recreationOwners = map[string]string{
	"convention": `resource "redeliver_rabbitmq_dead_letter_queue" "orders" { topic = "orders" }`,
	"resource": `
resource "redeliver_rabbitmq_exchange" "retry" {
  name          = "orders-retry"
  type          = "direct"
  delete_in_use = true
}
resource "redeliver_rabbitmq_binding" "dlq" {
  source      = redeliver_rabbitmq_exchange.retry.name
  destination = "orders-dlq"
  routing_key = "orders-dlq"
}`,
}

// recreation is a drifted exchange with another team's bindings from and to it.
type recreation struct {
	*commandLine
	proxy   *proxy
	objects []string
}

func newRecreation(t *testing.T, owner string) recreation {
	t.Helper()
	b := setup(t)
	b.request("PUT", "queues/%s/audit", map[string]bool{"durable": true})
	if owner == "resource" {
		b.request("PUT", "queues/%s/orders-dlq", map[string]bool{"durable": true})
	}

	p := newProxy(t, b.broker, "")
	c := b.commandLine(b.throughProxy(p) + recreationOwners[owner])
	c.Apply()

	b.remakeExchange("orders-retry", "internal", true, "orders-dlq", "audit")
	b.request("POST", "bindings/%s/e/amq.topic/e/orders-retry", map[string]string{"routing_key": "#"})
	return recreation{commandLine: c, proxy: p, objects: b.objects()}
}

// failWrite fails the nth write, counted from the exchange's deletion. If staysDown is set, all later requests fail
// too, which leaves the broker as a kill does.
func (r recreation) failWrite(n int32, staysDown bool) {
	var writes atomic.Int32
	r.proxy.answer(func(w http.ResponseWriter, req *http.Request) bool {
		isFirst := req.Method == http.MethodDelete && strings.HasSuffix(req.URL.Path, "/orders-retry")
		isCounted := isFirst || writes.Load() > 0 && req.Method != http.MethodGet

		fails := isCounted && writes.Add(1) == n || staysDown && writes.Load() >= n
		if fails {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		return fails
	})
}

func (r recreation) stopAt(write int32) {
	r.failWrite(write, true)
	r.ApplyFails()
	r.proxy.answerNoMore()
}

func (r recreation) mustRoute() {
	r.b.mustHave(r.objects...)
	r.b.sendTo("amq.topic", "audit", 0, 5)
	r.b.sendTo("orders-retry", "audit", 5, 10)
	r.b.holdsEach("audit", 10)
}

func TestNextApplyFinishesARecreation(t *testing.T) {
	t.Parallel()
	owners := slices.Sorted(maps.Keys(recreationOwners))
	for write := int32(1); write <= recreationWrites; write++ {
		// Both owners run the same steps, so CI stops each write once, and the owners take turns.
		for i := range testtier.Size(1, len(owners)) {
			owner := owners[(int(write)+i)%len(owners)]
			t.Run(fmt.Sprint(owner, write), func(t *testing.T) {
				r := newRecreation(t, owner)
				r.stopAt(write)

				out := r.Apply()
				r.mustRoute()
				tftest.Expect(t, out, `The recreation of exchange "orders-retry" is unfinished`)
				tftest.Expect(t, r.Plan(), "No changes")
			})
		}
	}
}

func TestRecreationOutlastsOneFailedRequest(t *testing.T) {
	r := newRecreation(t, "convention")
	r.failWrite(writeFirstBind, false)

	r.Apply()
	r.mustRoute()
}

func TestRecreationRestoresTheOldExchangeIfTheNewOneFails(t *testing.T) {
	r := newRecreation(t, "resource")
	r.failWrite(writeDeclare, false)

	r.ApplyFails()
	r.b.mustHave(r.objects...)

	r.Apply()
	r.mustRoute()
}

func TestRecreationSkipsAQueueThatWasDeletedSince(t *testing.T) {
	r := newRecreation(t, "convention")
	r.stopAt(writeFirstBind)
	r.b.request("DELETE", "queues/%s/audit", nil)

	r.Apply()
	tftest.Expect(t, r.Plan(), "No changes")
}

func TestDestroyAfterAStoppedRecreationKeepsForeignBindings(t *testing.T) {
	r := newRecreation(t, "convention")
	r.stopAt(writeDeclare)

	r.Apply("-destroy")
	r.b.sendTo("amq.topic", "audit", 0, 10)
	r.b.holdsEach("audit", 10)
	tftest.ExpectNot(t, strings.Join(r.b.objects(), " "), "-migrating")
}
