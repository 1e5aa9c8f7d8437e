package command_test

import (
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/commandtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestBacklogHasRunningMessagesAndNoHeldOnes(t *testing.T) {
	b := setup(t)
	m := b.provision(b.spec(func(s *rmqtopology.Spec) { s.HoldDelays = []time.Duration{time.Hour} }))
	b.provision(b.spec(func(s *rmqtopology.Spec) { s.Topic = "mails" }))
	b.as(rmqtest.User(t, b.broker, b.vhost, "^$", "^$", "^$", "management"))
	e := commandtest.New(t, "").ListenWith(b.command("status", "orders.json", "mails.json"))
	b.publish(m.HoldQueues[0].Name, numbered("held", 30)...)
	b.publish("orders", "running", "ready")
	ch := rmqtest.Channel(t, b.broker, b.vhost)
	if _, ok, err := ch.Get("orders", false); !ok {
		t.Fatalf("no message: %v", err)
	}
	e.Await("/metrics", `unacked{.*queue="orders".*} 1$`, `drifted_objects{.*"mails".*} 0$`)
	e.AwaitBacklog("orders", 2, 32)

	must(ch.QueueDelete("mails", false, false, false))(t)
	e.Await("/backlog/mails", "^503 .* is missing")
	e.Await("/metrics", `drifted_objects{.*"mails".*} [1-9]$`)
	e.AwaitBacklog("orders", 2, 32)
}
