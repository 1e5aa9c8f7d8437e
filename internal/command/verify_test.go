package command_test

import (
	"encoding/json"
	"net/http"
	"net/url"
	"regexp"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/commandtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// request changes something by the management API.
func (b *bundle) request(method, kind, name string, body any) {
	b.t.Helper()
	path := "/api/" + kind + "/" + url.PathEscape(b.vhost) + "/" + name
	if status, answer := rmqtest.Request(b.t, b.broker, method, path, body); status >= http.StatusMultipleChoices {
		b.t.Fatalf("%s %s: %d %s", method, path, status, answer)
	}
}

func TestVerify(t *testing.T) {
	b := setup(t)
	b.manifest(b.spec())
	b.run("verify", "orders.json").exits(1).says("failed verification", "missing", "work queue")
	b.provision(b.spec())
	b.golden("verify_in_order", b.run("verify", "orders.json").exits(0))

	b.request("DELETE", "queues", "orders-parked", nil)
	b.request("DELETE", "queues", "orders-hold-5s", nil)
	b.request("PUT", "queues", "orders-hold-5s", map[string]any{"durable": true, "arguments": map[string]any{
		"x-queue-type": "quorum", "x-message-ttl": 7000, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "orders", "x-dead-letter-strategy": "at-least-once", "x-overflow": "reject-publish",
	}})
	b.request("PUT", "policies", "odd", map[string]any{"pattern": "^orders$", "apply-to": "queues", "definition": map[string]any{"max-length": 10}})
	ch := rmqtest.Channel(t, b.broker, b.vhost)
	if _, err := ch.Consume("orders-hold-30s", "curious", false, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	testkit.WaitFor(t, func() (bool, string) { // the statistics are late
		r := b.run("verify", "orders.json").exits(1)
		return contains(r.out, "hold queue orders-hold-30s"), r.out
	})
	b.golden("verify_findings", b.run("verify", "orders.json").exits(1))
	b.request("PUT", "operator-policies", "bounds", map[string]any{"pattern": "^orders$", "apply-to": "queues", "definition": map[string]any{"max-length": 5}})
	testkit.WaitFor(t, func() (bool, string) {
		r := b.run("verify", "-o", "json", "orders.json").exits(1)
		return contains(r.out, `"operator": true`), r.out
	})
	b.run("verify", "orders.json").exits(1).says(`Operator policy "bounds"`)
	var reports []struct {
		InOrder bool `json:"in_order"`
		Objects []struct{ Name, Status string }
	}
	if err := json.Unmarshal([]byte(b.run("verify", "-o", "json", "orders.json").exits(1).out), &reports); err != nil || len(reports) != 1 || reports[0].InOrder {
		t.Errorf("as JSON: %v, %+v", err, reports)
	}
}

func TestVerifyListsExtraBindings(t *testing.T) {
	b := setup(t)
	b.provision(b.spec())
	b.request("POST", "bindings", "e/amq.topic/q/orders", map[string]any{"routing_key": "#"})
	b.run("verify", "orders.json").exits(0).says(": OK (", "not in the manifest: binding amq.topic -> orders (#)")
	b.run("verify", "-o", "json", "orders.json").exits(0).
		says(`"in_order": true`, `"extra_bindings"`, `"routing_key": "#"`)
}

func TestStrictVerify(t *testing.T) {
	b := setup(t)
	b.provision(b.spec())
	b.request("POST", "bindings", "e/amq.topic/q/orders", map[string]string{"routing_key": "other.*"})
	b.run("verify", "--strict", "orders.json").exits(0)

	const id = "duplicate_route:orders-hold-5s:amq.topic=other.*"
	b.request("POST", "bindings", "e/amq.topic/q/orders-hold-5s", map[string]string{"routing_key": "other.*"})
	b.run("verify", "orders.json").exits(0).says("warning ", "at least twice")
	b.run("verify", "--strict", "orders.json").exits(1).says("--acknowledge '" + id + "'")
	b.run("verify", "--strict", "-o", "json", "orders.json").exits(1).says(`"in_order": true`, id)
	b.run("verify", "--strict", "--acknowledge", id, "orders.json").exits(0).lacks("warning ")

	for name, hazards := range map[string]string{id: "0", "policy": "1"} {
		exporter := commandtest.New(t, "").ListenWith(b.command("status", "--acknowledge", name, "orders.json"))
		exporter.Await("/metrics", `topic_hazards{.*} `+hazards+`$`)
	}

	b.request("PUT", "policies", "cap", map[string]any{"pattern": "dlq", "definition": map[string]int{"max-length": 5}})
	b.run("verify", "--acknowledge", "policy:cap:max-length=50", "orders.json").exits(1).
		says("To accept these hazards, add --acknowledge", "policy:cap:max-length=5").lacks("--acknowledge '" + id)
	b.run("verify", "--acknowledge", "policy:cap", "orders.json").exits(0).says("This hazard is acknowledged")
}

// TestVerifyWithoutPermission: what a user may not see is unknown, and never missing.
func TestVerifyWithoutPermission(t *testing.T) {
	b := setup(t)
	b.provision(b.spec())
	user, password := rmqtest.User(t, b.broker, b.vhost, "^$", "^$", "^orders$", "management")
	b.as(user, password)
	b.run("verify", "orders.json").exits(0).says(": OK (")
	user, password = rmqtest.User(t, b.broker, "/", "^$", "^$", "^$", "management")
	b.as(user, password)
	b.run("verify", "orders.json").exits(1).says("unknown", "not checked:").lacks("missing")
	if r := b.run("dlq", "list", "orders.json").exits(0); !contains(r.err, "not checked: ") || contains(r.out, "OLDEST") {
		t.Errorf("%s\n%s", r.out, r.err)
	}
	b.run("dlq", "list", "orders.json", "-o", "json").exits(0).says(`"messages": null`, `"unseen": "`)
	b.as(user, "wrong")
	b.run("verify", "orders.json").exits(2).says("RabbitMQ does not accept user")
}

// TestOperator: what permissions says for an operator is enough for everything.
func TestOperator(t *testing.T) {
	b := setup(t)
	m := b.provision(b.spec())
	may, err := rmqtopology.Permissions(m, topology.AccessOperator)
	if err != nil {
		t.Fatal(err)
	}
	user, password := rmqtest.User(t, b.broker, b.vhost, may.Configure, may.Write, may.Read, "management")
	b.as(user, password)
	b.deadOrders()
	b.run("verify", "orders.json").exits(0)
	testkit.WaitFor(t, func() (bool, string) { // counts are late
		r := b.run("status", "orders.json")
		return r.code == 1 && contains(r.out, `dead-letter queue "orders-dlq" has 4 messages`) && !contains(r.out, "not checked"), r.out
	})
	b.run("dlq", "list", "orders.json").exits(0)
	b.run("dlq", "inspect", "orders.json").exits(0).says("card declined")
	b.run("dlq", "replay", "orders.json", "--limit", "1").exits(0).says("1 replayed")
	b.run("dlq", "move", "orders.json", "--to", "orders-parked", "--limit", "1").exits(0).says("1 moved")
	b.run("dlq", "purge", "orders.json", "--yes").exits(0).says("2 messages deleted")
	b.run("import-config", "--vhost", b.vhost).exits(0)
	// And what it lacks is said.
	user, password = rmqtest.User(t, b.broker, b.vhost, "^$", "^$", "^orders-parked$", "management")
	b.as(user, password)
	b.run("parked", "replay", "orders.json").exits(2).says("may not write", "amq.default", "redeliver permissions --role operator")
}

// TestMessagesThatWaitForATarget: a dead-letter queue that is not there holds messages up in the queue that leads to it.
func TestMessagesThatWaitForATarget(t *testing.T) {
	b := setup(t)
	b.provision(b.spec(func(s *rmqtopology.Spec) { s.HoldDelays = []time.Duration{time.Second} }))
	b.request("DELETE", "queues", "orders-dlq", nil)
	b.publish("orders", "one", "two")
	ch := rmqtest.Channel(t, b.broker, b.vhost)
	for range 2 {
		d, ok, err := ch.Get("orders", false)
		if err != nil || !ok {
			t.Fatal(ok, err)
		}
		if err := d.Reject(false); err != nil {
			t.Fatal(err)
		}
	}
	testkit.WaitFor(t, func() (bool, string) { // the statistics are late
		r := b.run("verify", "orders.json")
		return r.code == 1 && contains(r.out, "has 2 messages in that state"), r.out
	})
	testkit.WaitFor(t, func() (bool, string) {
		r := b.run("status", "orders.json")
		return contains(r.out, "2 messages of queue \"orders\" wait to be dead-lettered"), r.out
	})
}

// settled waits until the broker's statistics, which are late, know of all queues, and of these many messages.
func (b *bundle) settled(depths map[string]int64) {
	b.t.Helper()
	testkit.WaitFor(b.t, func() (bool, string) {
		r := b.run("status", "-o", "json", "orders.json")
		var views []struct {
			Queues []struct {
				Name                                       string
				Messages, Ready, Unacknowledged, Consumers *int64
			}
		}
		if err := json.Unmarshal([]byte(r.out), &views); err != nil {
			b.t.Fatalf("%v: %s", err, r.out)
		}
		settled := true
		for _, q := range views[0].Queues {
			want := depths[q.Name]
			settled = settled && q.Messages != nil && *q.Messages == want && q.Ready != nil && *q.Ready == want && q.Unacknowledged != nil && q.Consumers != nil
		}
		return settled, r.out
	})
}

func TestStatus(t *testing.T) {
	b := setup(t)
	b.provision(b.spec())
	b.publish("orders", "a", "b", "c")
	b.publish("orders-dlq", "dead")
	b.settled(map[string]int64{"orders": 3, "orders-dlq": 1})
	r := b.run("status", "orders.json").exits(1)
	r.out = regexp.MustCompile(`(?m)( +(\d+\.\d|\S*(IN|OUT)/S\S*))+$`).ReplaceAllString(r.out, "") // the rates
	b.golden("status", r)
	b.request("DELETE", "queues", "orders-parked", nil)
	b.run("status", "orders.json").exits(1).says("orders-parked", "missing")
	b.run("status", "orders.json", "--interval", "1ms").exits(2).says("--interval 1ms is too short")
}

// TestOldest: classic queues tell how old the message at the head is.
func TestOldest(t *testing.T) {
	b := setup(t)
	b.provision(b.spec(func(s *rmqtopology.Spec) {
		s.Convention, s.DeadLetterQueue, s.ParkedQueue, s.Retry.Strategy = topology.Shove, "orders-dlq", "", topology.Republish
	}))
	b.send("orders-dlq", amqp091.Publishing{MessageId: "old", Timestamp: time.Now().Add(-2 * time.Hour)})
	testkit.WaitFor(t, func() (bool, string) {
		r := b.run("dlq", "list", "orders.json").exits(0)
		return contains(r.out, "2h"), r.out
	})
}
