package command_test

import (
	"regexp"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestUnfinishedMigration(t *testing.T) {
	b := setup(t)
	b.provision(b.spec())
	b.request("PUT", "exchanges", "orders-migrating", map[string]any{"type": "fanout", "durable": true, "arguments": map[string]any{"x-redeliver-replacing": "{}"}})
	b.run("status", "orders.json").exits(1).says(`migration of queue "orders" is not finished`, "orders-migrating")
	b.run("verify", "orders.json").exits(1).says(`migration of queue "orders" is not finished`, "orders-migrating")
	b.request("PUT", "queues", "orders-migrating", map[string]bool{"durable": true})
	b.publish("orders-migrating", "one", "two")
	testkit.WaitFor(t, func() (bool, string) {
		r := b.run("status", "orders.json").exits(1)
		return contains(r.out, "and release 2 messages"), r.out
	})
	b.publish("orders-dlq", "one")
	b.run("dlq", "replay", "orders.json").exits(2).says("is not finished", "--accept-loss")

	b.request("PUT", "exchanges", "orders-dlq-migrating", map[string]any{"type": "fanout", "durable": true, "arguments": map[string]any{"x-redeliver-replacing": "{}"}})
	b.run("dlq", "list", "orders.json").says("orders-dlq-migrating")
	b.run("dlq", "move", "orders.json", "--to", "orders-parked").exits(0).says("1 moved", "orders-dlq-migrating")
}

// TestStatusOfDelayedRetries: they are only in the total, and need nobody. Before 4.3 nothing is delayed.
func TestStatusOfDelayedRetries(t *testing.T) {
	b := setup(t)
	b.provision(b.spec(func(s *rmqtopology.Spec) {
		s.HoldDelays, s.Retry = nil, topology.RetryPolicy{Strategy: topology.BrokerDelayed, MaxRetries: 3, DelayMin: time.Minute, DelayMax: time.Hour}
	}))
	b.publish("orders", "one")
	deliveries, err := rmqtest.Channel(t, b.broker, b.vhost).Consume("orders", "", false, false, false, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := (<-deliveries).Reject(true); err != nil {
		t.Fatal(err)
	}
	testkit.WaitFor(t, func() (bool, string) {
		r := b.run("status", "orders.json", "-o", "json").lacks("to be dead-lettered")
		return r.code == 0 && contains(r.out, `"messages": 1`), r.out
	})
}

// The statistics can count a message before its consumer. A client that polls a classic queue gives the same counts,
// and they last.
func TestStatusOfUnackedMessagesWithoutConsumers(t *testing.T) {
	b := setup(t)
	b.provision(b.spec(func(s *rmqtopology.Spec) {
		s.Convention, s.QueueType = topology.Custom, rmqtopology.Classic
		s.HoldDelays, s.Retry = nil, topology.RetryPolicy{MaxRetries: 1, Delays: []time.Duration{time.Second}}
	}))
	b.publish("orders", "one")
	_, isReceived, err := rmqtest.Channel(t, b.broker, b.vhost).Get("orders", false)
	if err != nil || !isReceived {
		t.Fatalf("got no message: %v", err)
	}

	var r result
	testkit.WaitFor(t, func() (bool, string) {
		r = b.run("status", "orders.json")
		return regexp.MustCompile(`work queue +orders +1 \D+ 1 +0\s`).MatchString(r.out), r.out
	})
	r.exits(0)

	b.publish("orders", "two")
	testkit.WaitFor(t, func() (bool, string) {
		r = b.run("status", "orders.json")
		return contains(r.out, "2 messages and no consumers"), r.out
	})
	r.exits(1)
}

func TestStatusRates(t *testing.T) {
	b := setup(t)
	b.provision(b.spec())
	deliveries, err := rmqtest.Channel(t, b.broker, b.vhost).Consume("orders", "", false, false, false, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	positive := regexp.MustCompile(`"(in|out|acked)_per_second": [0.]*[1-9]`)
	testkit.WaitFor(t, func() (bool, string) {
		b.publish("orders", "one")
		if err := (<-deliveries).Ack(false); err != nil {
			t.Fatal(err)
		}
		r := b.run("status", "orders.json", "-o", "json")
		return len(positive.FindAllString(r.out, -1)) == 3, r.out
	})
}
