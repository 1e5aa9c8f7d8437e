package natsprovider_test

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
)

// limited starts a parallel test in an account with these limits.
func limited(t *testing.T, limits string) *workspace {
	t.Helper()
	t.Parallel()
	return newWorkspace(t, natstest.Options{
		NoUsers: true, Config: "no_auth_user: u\naccounts { A { users: [{user: u, password: p}], " +
			"jetstream {" + limits + "} } }",
	}).connect()
}

func TestDefaultsYieldToServerLimits(t *testing.T) {
	t.Parallel()
	w := newWorkspace(t, natstest.Options{JetStream: "limits { max_ack_pending: 5000, duplicate_window: 30s }"})
	w.stream(jetstream.StreamConfig{
		Name: "events", ConsumerLimits: jetstream.StreamConsumerLimits{MaxAckPending: 70, InactiveThreshold: time.Hour},
	})
	const events = `existing_stream = "events"`
	w.Configure(dlq(), orders(), topic("a", events, `subjects = ["*.orders.created"]`)).Apply().
		Says("max_ack_pending is 5000", "max_ack_pending is 70", "duplicate_window is 30s", "nats-consumer-expires")
	w.PlanIsEmpty()
	w.verify()
	w.Configure(dlq(`duplicate_window = "1m"`), topic("b", "max_ack_pending = 6000"),
		topic("a", events, "max_ack_pending = 71")).
		PlanFails().Says("limit of 30s", "limit of 5000", "limit of 70")
}

// The server's limit on max_ack_pending cannot be read while the account has no stream.
func TestFailedCreateLeavesNothing(t *testing.T) {
	t.Parallel()
	w := newWorkspace(t, natstest.Options{JetStream: "limits { max_ack_pending: 5000 }"})
	w.Configure(topic("a", "max_ack_pending = 6000")).Run(false, "apply", "-auto-approve").Says("limit of 5000")
	w.holds(nil)
	w.Configure(topic("a")).Apply().Says("1 added, 0 changed, 0 destroyed")
}

func TestAccountLimitsFailThePlan(t *testing.T) {
	w := limited(t, "max_streams: 3, max_consumers: 2, max_ack_pending: 5000, max_file: 1000, max_mem: 0, "+
		"max_bytes_required: true, disk_max_stream_bytes: 600")
	w.stream(jetstream.StreamConfig{Name: "events", MaxBytes: 100})
	const events = `existing_stream = "events"`
	w.Configure(
		topic("a"), topic("b", "max_bytes = 601"), topic("c", "max_bytes = 500", "max_ack_pending = 5001"),
		topic("d", "max_bytes = 1", `storage = "memory"`), topic("e", events), topic("f", events), topic("g", events),
	).PlanFails().Says("requires max_bytes", "at most 600 bytes", "limit of 5000", "allows 3 streams",
		"allows 2 consumers",
		"1000 bytes of file storage", "0 bytes of memory storage")
	w.Configure(topic("a", "max_bytes = 450"), topic("b", "max_bytes = 450"), topic("e", events), topic("f", events)).
		Apply()
	w.PlanIsEmpty()
	w.Configure(topic("a", "max_bytes = 451"), topic("b", "max_bytes = 450"), topic("e", events, `consumer = "new"`),
		topic("f", events)).
		PlanFails().Says("1000 bytes of file storage", "allows 2 consumers")
}

func TestServerStorageFailsThePlan(t *testing.T) {
	t.Parallel()
	w := newWorkspace(t, natstest.Options{JetStream: "max_file_store: 1000000"})
	w.Configure(topic("a", "max_bytes = 900000")).Apply()
	w.Configure(topic("a", "max_bytes = 1000001")).PlanFails().Says("insufficient storage")
	w.Configure(topic("a", "max_bytes = 900000"), topic("b", "max_bytes = 200000")).PlanFails().
		Says("insufficient storage")
	w.Configure(topic("a", "max_bytes = 950000")).Apply()
}

func TestFailureQueueWithFewerReplicas(t *testing.T) {
	t.Parallel()
	w := newWorkspace(t, natstest.Options{Nodes: 3})
	w.Configure(dlq("replicas = 1"), orders("replicas = 3")).Apply().Says("nats-fewer-replicas")
	w.Configure(dlq("replicas = 3"), orders("replicas = 3")).Run(true, "plan").Omits("nats-fewer-replicas")
}
