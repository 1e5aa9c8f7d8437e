package rmqprovider_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

const connectedService = userConfig + `
resource "redeliver_rabbitmq_dead_letter_queue" "orders" { topic = "orders" }
resource "redeliver_rabbitmq_topic" "orders" {
  name              = "orders"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.orders.name
  retry             = { delays = ["1s"] }
}
resource "redeliver_rabbitmq_permissions" "service" {
  user   = redeliver_rabbitmq_user.service.name
  grants = [{ manifest = redeliver_rabbitmq_topic.orders.manifest, roles = ["consumer"] }]
}
`

// From 4.3.9 and 4.4.2, RabbitMQ closes a user's connections when its permissions change. The proxy reports such a
// version, and counts the writes.
func TestPermissionsIfTheirChangeClosesConnections(t *testing.T) {
	const closes = "closes the connections"
	b := setup(t)
	var (
		isNew  atomic.Bool
		writes atomic.Int64
	)
	p := newProxy(t, b.broker, "")
	p.answer(func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodPut && strings.HasPrefix(r.URL.Path, "/api/permissions/") {
			writes.Add(1)
		}
		if r.URL.Path != "/api/overview" {
			return false
		}

		var overview map[string]json.RawMessage
		_, text := rmqtest.Request(t, b.broker, http.MethodGet, r.URL.RequestURI(), nil)
		if err := json.Unmarshal(text, &overview); err != nil {
			t.Error(err)
		}
		if isNew.Load() {
			overview["rabbitmq_version"] = json.RawMessage(`"4.4.2"`)
		} else if rmqtest.HasVersion(b.broker, "4.3") {
			overview["rabbitmq_version"] = json.RawMessage(`"4.3.8"`)
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(overview) // the provider reports a short answer
		return true
	})
	b.provider = b.throughProxy(p)
	c := b.accessLine(connectedService)
	c.Apply()

	// The manifest changes, and the patterns do not.
	c.Edit(`["1s"]`, `["2s"]`)
	tftest.Expect(t, c.Apply(), "0 added, 2 changed")
	mustEqual(t, "writes of the permissions", writes.Load(), 1)

	c.Edit(`["consumer"]`, `["consumer", "operator"]`)
	isNew.Store(true)
	tftest.ExpectNot(t, c.Plan(), closes)

	conn, err := amqp091.Dial(b.broker.AMQPURLAs(b.vhost, b.service(), tftest.ServicePassword))
	testkit.Must(t, err)
	defer conn.Close()
	testkit.WaitFor(t, func() (bool, string) {
		plan := c.Plan()
		return strings.Contains(plan, closes), plan
	})

	isNew.Store(false)
	tftest.ExpectNot(t, c.Apply(), closes)
	mustEqual(t, "writes of the permissions", writes.Load(), 2)
}
