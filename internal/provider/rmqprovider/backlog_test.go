package rmqprovider_test

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

func boundOrders(more string) string {
	return pair(`bindings = [{ exchange = "amq.topic", routing_key = "order.*" }]` + "\n" + more)
}

func TestABacklogIsMovedByDefault(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + boundOrders("delivery_limit = 100"))
	c.Apply()
	b.send(0, 5)
	c.Edit("delivery_limit = 100", "delivery_limit = 200")
	tftest.Expect(t, c.Apply(), "Its stored messages are moved")
	c.Edit("delivery_limit = 200", "delivery_limit = 300\ndelete_non_empty = true")
	tftest.Expect(t, c.Apply(), "Its stored messages are moved")
	b.limited(300)
	b.holdsEach("orders", 5)

	// Drift, which has also removed the binding.
	c.Edit("delete_non_empty = true", "delete_non_empty = false")
	b.remake("orders", map[string]any{"x-queue-type": "quorum"})
	b.sendTo("", "orders", 0, 5)
	c.Apply()
	b.limited(300)
	b.holdsEach("orders", 5)
	c.Edit("delete_non_empty = false", "delete_non_empty = true")

	// With delete_non_empty, an edit still applies if the backlog cannot be moved.
	b.send(0, 5)
	c.Edit("delivery_limit = 300", "sequenced = true")
	tftest.Expect(t, c.Plan(), "cannot be moved", "message order", "Its stored messages are deleted")
	c.Apply()
	rmqtest.WaitDepth(t, b.broker, b.vhost, "orders", 0)
}

func TestWaitingRetriesAreMovedDespiteDeleteNonEmpty(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + losing(`resource "redeliver_rabbitmq_hold_ladder" "orders" {
  topic  = "orders"
  delays = ["1h"]
}`))
	c.Apply()
	b.sendTo("", "orders-hold-3600s", 0, 5)
	c.Edit(`"1h"`, `"2h"`)
	c.Apply()
	b.holdsEach("orders-hold-7200s", 5)
}

func TestAMigrationRespectsAlarms(t *testing.T) {
	b := setup(t)
	b.broker = rmqtest.Dedicated(t, rmqtest.Options{})
	b.vhost = rmqtest.VHost(t, b.broker)
	p := newProxy(t, b.broker, "")
	c := b.commandLine(b.throughProxy(p) + boundOrders("delivery_limit = 100"))
	c.Apply()
	const backlog = 3000
	b.send(0, backlog)
	c.Edit("delivery_limit = 100", "delivery_limit = 200")

	// Other tests use the disk too, so the proxy reports its free space.
	reportFree := func(mebibytes int) {
		p.answer(func(w http.ResponseWriter, r *http.Request) bool {
			if !strings.Contains(r.URL.RawQuery, "disk_free") {
				return false
			}
			w.Header().Set("Content-Type", "application/json")
			_, _ = fmt.Fprintf(w, `[{"name":%q,"disk_free":%d,"disk_free_limit":%d}]`, b.broker.Name(), mebibytes<<20, 50<<20)
			return true
		})
	}
	reportFree(51)
	c.refuses(nil, `Queue "orders" cannot be migrated`, "has 1 MiB before its disk alarm")
	reportFree(60)
	c.Plan()
	reportFree(40) // the apply waits for the alarm's end
	c.Plan()

	// An alarm starts while all messages are in the temporary queue, and outlasts every timeout of a move.
	setWatermark := func(value string) {
		if _, err := b.broker.Control(t.Context(), "set_vm_memory_high_watermark", value); err != nil {
			t.Error(err)
		}
	}
	var alarm sync.WaitGroup
	defer alarm.Wait()
	p.madeAgain("orders", sync.OnceValue(func() bool {
		setWatermark("0")
		alarm.Go(func() {
			time.Sleep(time.Duration(testtier.Size(40, 150)) * time.Second)
			setWatermark("0.9")
		})
		return false
	}))
	tftest.ExpectNot(t, c.Apply(), "duplicated")
	b.limited(200)
	b.holdsEach("orders", backlog)
}

func TestSlipsAreReported(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + pair(`
  extra_arguments = { message-ttl = 5000, x-maxlength = 10, x-message-deduplication = true }
  bindings = [
    { exchange = redeliver_rabbitmq_exchange.events.name, routing_key = "", arguments = { kind = "order" } },
    { exchange = "amq.topic", routing_key = "order.*" },
  ]`) + `
resource "redeliver_rabbitmq_exchange" "events" {
  name            = "events"
  type            = "headers"
  extra_arguments = { x-alternate-exchange = "amq.fanout" }
}`)
	out := c.Apply()
	for _, argument := range []string{"x-message-ttl", "x-max-length", "alternate-exchange"} {
		tftest.Expect(t, out, "Did you mean "+strconv.Quote(argument))
	}
	tftest.Expect(t, out, `Exchange "events" routes by a binding's arguments`)
	tftest.ExpectNot(t, out, `Argument "x-message-deduplication"`, `Exchange "amq.topic" routes`)
	tftest.ExpectNot(t, c.Plan(), "headers exchange")

	c = b.commandLine(b.provider + `resource "redeliver_rabbitmq_topic" "jobs" {
  name               = "X` + strings.Repeat("j", 235) + `"
  convention         = "queuey"
  allow_message_loss = true
  retry              = { delays = ["5s"] }
}`)
	tftest.Expect(t, c.PlanFails(), "Shorten the name by 1")
	c.Edit(`"Xj`, `"j`)
	c.Plan()
}
