package natsprovider_test

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
)

const fewerReplicas = "has fewer than three replicas"

func (w *workspace) hasReplicas(want int, streams ...string) {
	w.t.Helper()
	for _, name := range streams {
		if got := w.info(name).Config.Replicas; got != want {
			w.t.Errorf("stream %q has %d replicas, want %d", name, got, want)
		}
	}
}

func TestNewTopicSurvivesTheLossOfItsLeader(t *testing.T) {
	t.Parallel()
	w := newWorkspace(t, natstest.Options{Nodes: 3})
	parked := block("parked_queue", "orders", `topic = "orders"`)
	w.Configure(dlq(), parked, orders("parked_queue = redeliver_nats_parked_queue.orders.name"))
	w.Apply().Omits("Warning")
	w.PlanIsEmpty()
	w.verify()
	w.hasReplicas(3, "orders", "orders-dlq", "orders-parked")

	w.publish(slices.Repeat([]string{"orders"}, 100)...)
	leader, err := strconv.Atoi(strings.TrimPrefix(w.info("orders").Cluster.Leader, "n"))
	w.Must(err)
	w.Must(w.server.Kill(leader))
	w.Must(os.RemoveAll(w.server.StoreDir(leader)))
	w.Must(w.server.Restart(t.Context(), leader))

	if n := w.connect().info("orders").State.Msgs; n != 100 {
		t.Errorf("%d of 100 messages are left", n)
	}
}

func TestStreamsKeepTheirReplicas(t *testing.T) {
	t.Parallel()
	w := newWorkspace(t, natstest.Options{Nodes: 3})
	w.Configure(dlq("replicas = 1"), orders("replicas = 1"), topic("mails", "replicas = 2")).Apply().Omits("Warning")
	w.Configure(dlq(), orders(), topic("mails")).PlanIsEmpty()

	w.Configure(dlq("max_messages = 5"), orders("max_messages = 5"), topic("mails")).Apply()
	w.PlanIsEmpty()
	w.verify()
	w.hasReplicas(1, "orders", "orders-dlq")
	w.hasReplicas(2, "mails")

	// A replacement is a create, and gets its replicas even if its dead-letter queue has fewer.
	w.Run(true, "taint", "redeliver_nats_topic.mails")
	w.Apply("-replace=redeliver_nats_topic.orders")
	w.hasReplicas(3, "orders", "mails")
	w.PlanIsEmpty().Says(`Set replicas = 3 on "orders-dlq"`)

	w.Configure(dlq("max_messages = 5", "replicas = 3"), orders("max_messages = 5"), topic("mails")).Apply()
	w.PlanIsEmpty().Omits("Warning")
}

func TestOmittedReplicasAreReadFromTheStream(t *testing.T) {
	t.Parallel()
	w := newWorkspace(t, natstest.Options{Nodes: 3})
	w.Configure(dlq(), orders()).Apply()

	for _, replicas := range []int{2, 3} {
		for _, stream := range []string{"orders", "orders-dlq"} {
			w.changeStream(stream, func(c *jetstream.StreamConfig) { c.Replicas = replicas })
		}

		// Only the manifest changes.
		w.Apply().Says("1 changed").Omits("Warning")
		w.hasReplicas(replicas, "orders", "orders-dlq")
		w.PlanIsEmpty()
		w.verify()
	}

	// A configured number is repaired.
	w.Configure(dlq(), orders("replicas = 3")).PlanIsEmpty()
	w.changeStream("orders", func(c *jetstream.StreamConfig) { c.Replicas = 2 })
	report, err := natsadmin.Verify(t.Context(), w.conn, w.manifests()[0])
	if w.Must(err); report.Objects[0].Status != verify.Drifted {
		t.Errorf("verify reports %+v", report.Objects[0])
	}
	w.Apply().Says("differs from the configuration")
	w.hasReplicas(3, "orders")
}

func TestImportKeepsTheManifestOfDefaultReplicas(t *testing.T) {
	t.Parallel()
	w := newWorkspace(t, natstest.Options{})
	w.Configure(dlq(), orders()).Apply()
	created := w.manifests()[0]

	_, err := w.Try("state", "rm", "redeliver_nats_topic.orders")
	w.Must(err)
	w.Run(true, "import", "redeliver_nats_topic.orders", "orders")
	w.Apply()
	if imported := w.manifests()[0]; imported.Fingerprint != created.Fingerprint {
		t.Errorf("the manifest has changed from\n%s\nto\n%s", created.Encode(), imported.Encode())
	}
}

func TestDefaultReplicasFollowTheCluster(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 2, 4} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			t.Parallel()
			w := newWorkspace(t, natstest.Options{Nodes: nodes})
			w.Configure(dlq(), orders()).Apply().Omits("Warning")
			w.PlanIsEmpty()
			w.verify()
			w.hasReplicas(min(nodes, 3), "orders", "orders-dlq")

			// The manifest stays, although it has the default and not the stream's number.
			w.Configure(dlq(), orders("lifecycle { ignore_changes = [replicas] }")).PlanIsEmpty().Omits("Warning")
			w.Configure(dlq(), orders()).Apply("-replace=redeliver_nats_topic.orders").Omits("Warning")
			w.PlanIsEmpty()
			w.hasReplicas(min(nodes, 3), "orders")
			report, err := natsadmin.Verify(t.Context(), w.conn, w.manifests()[0])
			if w.Must(err); len(report.Findings()) > 0 {
				t.Errorf("verify reports %+v", report.Findings())
			}
		})
	}
}

// The provider knows one server, and another one leaves between the plan and the apply.
func TestDefaultReplicasWithAServerAway(t *testing.T) {
	t.Parallel()
	w := newWorkspace(t, natstest.Options{Nodes: 3})
	w.Provider = `nats = { url = "` + strings.Split(w.server.URL(), ",")[0] + `" }`
	w.Configure(dlq(), orders("replicas = 3")).Run(true, "plan").Omits("Warning")
	w.Configure(dlq(), orders()).Run(true, "plan", "-out=saved")
	w.Must(w.server.Kill(2))

	w.Run(true, "apply", "saved").Omits("Warning")
	w.Configure(dlq(), orders(), topic("mails")).Apply().Omits("Warning")
	w.PlanIsEmpty()
	w.connect().hasReplicas(3, "orders", "orders-dlq", "mails")
}

func TestDefaultReplicasWithinLimits(t *testing.T) {
	t.Parallel()
	const limitedAccount = "accounts { shop { jetstream { max_file: 1000000 }, users: [{user: shop}] } }\n" +
		"no_auth_user: shop"
	w := newWorkspace(t, natstest.Options{Nodes: 3, NoUsers: true, Config: limitedAccount}).connect()
	testkit.WaitFor(t, func() (bool, string) {
		_, err := w.js.AccountInfo(t.Context())
		return err == nil, fmt.Sprint(err)
	})

	// Three replicas of the dead-letter queue would fit, and leave no room for the topic.
	w.Configure(topic("small", "max_bytes = 10000"), dlq("max_bytes = 300000"), orders("max_bytes = 600000"))
	w.Apply().Says(`Stream "orders-dlq" `+fewerReplicas, "1000000 bytes").Omits(`Stream "small"`)
	w.PlanIsEmpty()
	w.verify()
	w.hasReplicas(1, "orders", "orders-dlq")
	w.hasReplicas(3, "small")

	// The warning's advice works.
	w.Configure(topic("small", "max_bytes = 10000"), dlq("max_bytes = 1000", "replicas = 3"),
		orders("max_bytes = 1000", "replicas = 3")).Apply()
	w.PlanIsEmpty()
	w.verify()
	w.hasReplicas(3, "orders", "orders-dlq")
}

func TestDefaultReplicasThatTheServersRefuse(t *testing.T) {
	t.Parallel()
	w := newWorkspace(t, natstest.Options{Nodes: 3, JetStream: "limits { max_ha_assets: 3 }"})

	// Each stream and each consumer is an asset, so the second queue fails halfway.
	w.Configure(dlq(), orders()).Apply().Says(`Stream "orders" ` + fewerReplicas)
	w.PlanIsEmpty()
	w.verify()
	w.hasReplicas(3, "orders-dlq")
	w.hasReplicas(1, "orders")
}
