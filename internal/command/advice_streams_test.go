package command_test

import (
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

func TestAdviceOnNATS(t *testing.T) {
	b := offline(t)
	server := natstest.New(t, natstest.Options{})
	_, js := server.Connect(t)
	b.env = append(b.env, natsadmin.EnvName("url")+"="+server.URL())
	spec := natstopology.Spec{DeadLetterQueue: "orders-dlq"}
	spec.Topic = "orders"
	server.Provision(t, spec)
	graveyard := jetstream.StreamConfig{Name: "graveyard", Retention: jetstream.WorkQueuePolicy}
	must(js.CreateStream(t.Context(), graveyard))(t)
	for id, header := range map[string]nats.Header{
		"stray":  nil,
		"known":  {topology.HeaderFailedIn: {"orders"}, topology.HeaderOriginalRoutingKey: {"orders.created"}},
		"orphan": {topology.HeaderFailedIn: {"gone"}, topology.HeaderOriginalRoutingKey: {"gone.created"}},
	} {
		must(js.PublishMsg(t.Context(), &nats.Msg{Subject: "graveyard", Data: []byte(id), Header: header}))(t)
	}
	first := b.run("dlq", "replay", "graveyard", "--nats").exits(1).says("0 replayed, 3 failed")
	b.follow(first, "another service", "orders").exits(0)
	b.follow(first, "does not record", "orders").exits(0)
	b.follow(first, "does not exist", "orders").exits(0)
	stream := must(js.Stream(t.Context(), "orders"))(t)
	var bodies []string
	for sequence := range stream.CachedInfo().State.Msgs {
		bodies = append(bodies, string(must(stream.GetMsg(t.Context(), sequence+1))(t).Data))
	}
	sameIDs(t, "orders", bodies, "known", "orphan", "stray")
}

func TestAdviceOnRedis(t *testing.T) {
	b := offline(t)
	server := redistest.New(t, redistest.Options{})
	conn := server.Connect(t)
	b.env = append(b.env, redisadmin.EnvName("url")+"="+server.URL())
	const graveyard = "{shop} grave*yard"
	for _, stream := range []string{"orders", graveyard} {
		must(conn.XGroupCreateMkStream(t.Context(), stream, "redeliver", "0").Result())(t)
	}
	for id, origin := range map[string]string{"stray": "", "known": "orders", "orphan": "gone"} {
		must(conn.Do(t.Context(), "xadd", graveyard, "*", "payload", id, topology.HeaderFailedIn, origin).Result())(t)
	}
	first := b.run("dlq", "replay", graveyard, "--redis").exits(1).says("1 replayed, 2 failed")
	b.follow(first, "does not record", "orders").exits(0)
	b.follow(first, "does not exist", "orders").exits(0)
	var bodies []string
	for _, entry := range must(conn.XRange(t.Context(), "orders", "-", "+").Result())(t) {
		bodies = append(bodies, topology.HeaderText(entry.Values["payload"]))
	}
	sameIDs(t, "orders", bodies, "known", "orphan", "stray")
}

func TestAdviceOfStatusNeedsOnlyTheOperatorRole(t *testing.T) {
	b := offline(t)
	server := redistest.New(t, redistest.Options{})
	spec := redistopology.Spec{DeadLetterQueue: "{orders}-dlq"}
	spec.Topic = "orders"
	m := server.Provision(t, spec)
	b.write("my orders.json", m.Encode())
	b.env = append(b.env, redisadmin.EnvName("url")+"="+server.URLForRole(t, m, topology.AccessOperator))
	must(server.Connect(t).Do(t.Context(), "xadd", spec.DeadLetterQueue, "*", "payload", "dead").Result())(t)
	b.run("status", "my orders.json").exits(1).says("redeliver dlq summary 'my orders.json'")
	b.run("dlq", "summary", "my orders.json").exits(0).says("1 message")
}
