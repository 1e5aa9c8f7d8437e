package natsadmin_test

import (
	"errors"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

func orders() natstopology.Spec {
	return natstopology.Spec{
		Names: topology.Names{Topic: "orders"}, DeadLetterQueue: "orders-dlq", ParkedQueue: "orders-parked",
		Retry: topology.RetryPolicy{MaxRetries: 3, Delays: []time.Duration{time.Second}},
	}
}

func drift(t *testing.T, conn *natsapi.Conn, q topology.JetStreamQueue) []topology.Difference {
	t.Helper()
	stream, err := conn.Stream(t.Context(), q.Stream)
	testkit.Must(t, err)
	consumer, err := conn.Consumer(t.Context(), q.Stream, q.Consumer)
	testkit.Must(t, err)
	return append(natstopology.Stream.Diff(q.StreamSettings, stream.Settings()), natstopology.Consumer.Diff(q.ConsumerSettings, consumer.Settings())...)
}

func TestApplyRepairsDriftAndKeepsOtherFields(t *testing.T) {
	t.Parallel()
	spec := orders()
	spec.Replicas = testtier.Size(1, 3)
	server := natstest.New(t, natstest.Options{Nodes: spec.Replicas})
	server.Provision(t, spec)
	conn, js := server.Connect(t)
	dlq := natstopology.FailureQueue{Name: "orders-dlq", StreamOptions: spec.StreamOptions}
	if d := append(drift(t, conn, spec.Queue()), drift(t, conn, dlq.Queue())...); len(d) > 0 {
		t.Fatalf("server defaults are drift: %v", d)
	}

	stream, err := js.Stream(t.Context(), "orders")
	testkit.Must(t, err)
	config := stream.CachedInfo().Config
	config.Description, config.MaxAge = "theirs", time.Hour
	_, err = js.UpdateStream(t.Context(), config)
	testkit.Must(t, err)
	consumer, err := js.Consumer(t.Context(), "orders", "orders-consumer")
	testkit.Must(t, err)
	changed := consumer.CachedInfo().Config
	changed.MaxDeliver, changed.BackOff = 5, []time.Duration{time.Second, time.Minute}
	_, err = js.UpdateConsumer(t.Context(), "orders", changed)
	testkit.Must(t, err)
	if d := drift(t, conn, spec.Queue()); len(d) != 4 {
		t.Errorf("want max_age, ack_wait, backoff and max_deliver, got %v", d)
	}

	testkit.Must(t, natsadmin.Apply(t.Context(), conn, spec.Queue()))
	if d := drift(t, conn, spec.Queue()); len(d) > 0 {
		t.Errorf("not repaired: %v", d)
	}
	if info, err := stream.Info(t.Context()); err != nil || info.Config.Description != "theirs" {
		t.Errorf("the description was reset: %v", err)
	}
}

func TestConsumerCannotChangeTopology(t *testing.T) {
	t.Parallel()
	server, spec := natstest.New(t, natstest.Options{}), orders()
	m := server.Provision(t, spec)
	conn, err := natsapi.Dial(t.Context(), natsapi.Config{
		URL:   server.URLForRole(t, m, topology.AccessConsumer),
		Inbox: natstopology.InboxPrefix(m.Topic, topology.AccessConsumer),
	})
	testkit.Must(t, err)
	defer conn.Close()
	spec.AckWait = time.Minute
	var denied *natsapi.PermissionError
	if err := natsadmin.Apply(t.Context(), conn, spec.Queue()); !errors.As(err, &denied) || denied.Subject != "$JS.API.CONSUMER.CREATE.orders.orders-consumer" {
		t.Errorf("got %v", err)
	}
}

// A message can arrive between a check and the delete.
func TestDeleteCountsAgainAndRestoresTheSubjects(t *testing.T) {
	t.Parallel()
	server, q := natstest.New(t, natstest.Options{}), orders().Queue()
	server.Provision(t, orders())
	conn, js := server.Connect(t)
	for range 2 {
		_, err := js.Publish(t.Context(), "orders", nil)
		testkit.Must(t, err)
		if _, err := natsadmin.Write(t.Context(), conn, natsadmin.Change{From: &q}); err == nil {
			t.Fatal("a stream with messages was deleted")
		}
	}
	if d := drift(t, conn, q); len(d) > 0 {
		t.Errorf("the stream was not restored: %v", d)
	}
}

func TestForbiddenInboxFailsEveryRequest(t *testing.T) {
	t.Parallel()
	server := natstest.New(t, natstest.Options{})
	m := server.Provision(t, orders())
	conn, err := natsapi.Dial(t.Context(), natsapi.Config{
		URL: server.URLForRole(t, m, topology.AccessConsumer), Inbox: "_INBOX.other",
	})
	testkit.Must(t, err)
	defer conn.Close()
	for range 2 {
		var denied *natsapi.PermissionError
		if _, err := conn.Stream(t.Context(), "orders"); !errors.As(err, &denied) || denied.Subject != "_INBOX.other.>" {
			t.Errorf("got %v", err)
		}
	}
}
