package natsprovider_test

import (
	"strconv"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// mirror recreates the stream "orders" as a mirror that holds one message.
func (w *workspace) mirror(originSubjects ...string) {
	w.t.Helper()
	config := w.info("orders").Config
	config.Subjects = nil
	config.Mirror = &jetstream.StreamSource{Name: "origin"}
	consumer, err := w.js.Consumer(w.t.Context(), "orders", "orders-consumer")
	w.Must(err)

	w.Must(w.js.DeleteStream(w.t.Context(), "orders"))
	w.stream(jetstream.StreamConfig{Name: "origin", Subjects: originSubjects})
	w.publish(originSubjects[0])

	_, err = w.js.CreateStream(w.t.Context(), config)
	w.Must(err)
	w.consumer("orders", consumer.CachedInfo().Config)
	testkit.WaitFor(w.t, func() (bool, string) {
		count := w.info("orders").State.Msgs
		return count == 1, strconv.FormatUint(count, 10) + " mirrored messages"
	})
}

func TestMirrorIsRemovedIfTheServerCan(t *testing.T) {
	w := setup(t)
	w.Configure(topic("orders")).Apply()
	w.mirror("origin")

	if !w.conn.HasVersion("2.12") {
		w.PlanIsEmpty().Says("nats-permanent-setting:mirror", "before 2.12", "delete_non_empty = true")
		w.Configure(topic("orders", "delete_non_empty = true")).Apply().Says("1 added, 0 changed, 1 destroyed")
		w.verify()
		return
	}

	// Only an update keeps the message, so delete_non_empty must not cause a replacement.
	w.Configure(topic("orders", "delete_non_empty = true")).Apply().
		Says("0 added, 1 changed, 0 destroyed", "takes no published messages", `stops copying stream "origin"`).
		Omits("recreate the stream", "nats-permanent-setting")

	w.publish("orders")
	w.holds(map[string]uint64{"origin": 1, "orders": 2})
	if got := w.next("orders", "orders-consumer").Subject(); got != "origin" {
		t.Errorf("the first message has the subject %q", got)
	}
	w.PlanIsEmpty()
	w.verify()
}

func TestAcknowledgedMirrorStays(t *testing.T) {
	w := setup(t)
	const acknowledged = `acknowledge_warnings = ["nats-permanent-setting:mirror"]`
	w.Configure(topic("orders", acknowledged)).Apply()
	w.mirror("origin")
	w.PlanIsEmpty().Omits("Warning")

	w.Configure(topic("orders", acknowledged, "max_messages = 100")).Apply()
	if w.info("orders").Config.Mirror == nil {
		t.Error("the apply removed the mirror")
	}
}

func TestMirrorStaysWhileItsOriginHasTheSubject(t *testing.T) {
	w := setup(t)
	if !w.conn.HasVersion("2.12") {
		t.Skip("this server cannot remove a mirror")
	}
	w.Configure(topic("orders")).Apply()
	w.mirror("orders", "origin")
	w.PlanFails().Says(`overlaps the subjects of stream "origin"`, "remove it from that stream")

	w.changeStream("origin", func(c *jetstream.StreamConfig) { c.Subjects = []string{"origin"} })
	w.Apply().Says("0 added, 1 changed, 0 destroyed")
	w.publish("orders")
	w.holds(map[string]uint64{"origin": 1, "orders": 2})
}
