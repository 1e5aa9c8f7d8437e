package nats_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/nats/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testtier"
)

func TestLifecycle(t *testing.T) {
	t.Parallel()
	lifecycle(newWorkspace(t, natstest.Options{JetStream: "limits { max_request_batch: 500 }"}), "replicas = 1")
}

func TestLifecycleOnThreeNodes(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	lifecycle(newWorkspace(t, natstest.Options{Nodes: 3}), "replicas = 3")
}

func lifecycle(w *workspace, replicas string) {
	w.configure(dlq(replicas), orders(replicas, `parked_queue = "orders-parked"`), block("parked_queue", "orders", `topic = "orders"`, replicas)).
		apply().says("3 added", "$JS.API.CONSUMER.MSG.NEXT.orders.orders-consumer")
	w.publish("orders", "orders")
	w.changeStream("orders", func(c *jetstream.StreamConfig) {
		c.MaxAge, c.Discard, c.Description = time.Hour, jetstream.DiscardOld, "theirs"
	})
	w.changeConsumer("orders", "orders-consumer", func(c *jetstream.ConsumerConfig) { c.MaxDeliver, c.BackOff = 5, []time.Duration{time.Minute} })
	w.must(w.js.DeleteConsumer(w.t.Context(), "orders-dlq", "orders-dlq-consumer"))
	w.must(w.js.DeleteStream(w.t.Context(), "orders-parked"))
	w.apply().says("1 added, 2 changed, 0 destroyed", `- "max_age" = "1h" -> null`, `~ "discard" = "old" -> "new"`,
		"stream max_age: want absent, live 1h: The server deletes older messages", "consumer max_deliver: want absent, live 5: After this many",
		"consumer backoff: want absent", `consumer "orders-dlq-consumer" is missing`).omits("redeployed")
	w.planIsEmpty().omits("Warning")
	if got := w.info("orders").Config.Description; got != "theirs" {
		w.t.Errorf("the description is %q", got)
	}

	w.planFails("-destroy").says(`Stream "orders" holds 2 messages`, "delete_non_empty")
	w.holds(map[string]uint64{"orders": 2, "orders-dlq": 0, "orders-parked": 0})
	for range 2 {
		w.must(w.next("orders", "orders-consumer").DoubleAck(w.t.Context()))
	}
	for w.info("orders").State.Msgs > 0 { // the server deletes an acked message after it confirms the ack
		time.Sleep(10 * time.Millisecond)
	}
	w.apply("-destroy").says("3 destroyed").omits("Warning")
	w.holds(nil)
}

func TestConflictsFailThePlan(t *testing.T) {
	w := quick(t)
	w.stream(jetstream.StreamConfig{Name: "taken"})
	w.stream(jetstream.StreamConfig{Name: "brief", MaxAge: time.Minute})
	w.stream(jetstream.StreamConfig{Name: "jobs", Retention: jetstream.WorkQueuePolicy})
	w.consumer("jobs", jetstream.ConsumerConfig{Durable: "theirs"})
	w.consumer("taken", jetstream.ConsumerConfig{Durable: "a-consumer"})
	w.configure(
		topic("taken", `subjects = ["free"]`), topic("a", `existing_stream = "taken"`), topic("b", `subjects = ["taken.*"]`), topic("c", "replicas = 3"),
		topic("d", `existing_stream = "jobs"`, `deliver_policy = "new"`), topic("e", `existing_stream = "missing"`), block("dead_letter_queue", "f", `topic = "f.g"`),
		topic("h", `subjects = ["same.*"]`), topic("i", `subjects = ["same.x"]`), dlq(), block("dead_letter_queue", "twin", `topic = "orders"`),
		block("topic", "j", `name = "j"`, `existing_stream = "brief"`, "allow_message_loss = true", `retry = { delays = ["1m"] }`),
		block("topic", "k", `name = "k"`, `retry = { delays = ["1m"] }`), block("parked_queue", "l", `topic = "l"`, `convention = "shove"`),
	).planFails().says(
		`Stream "taken" exists`, `id = "taken/taken-consumer"`, `Consumer "a-consumer" of stream "taken" exists`, `overlaps the subjects of stream "taken"`,
		"cannot have 3 replicas", `already has "theirs"`, "Remove deliver_policy", `Stream "missing" does not exist`, "a name on NATS cannot",
		"Give each subject to one stream", `Two resources create "orders-dlq"`, `Stream "brief" deletes messages before their last retry`,
		`"k" has no dead-letter queue`, "has no parked queue")
}

func TestImport(t *testing.T) {
	w := quick(t)
	w.stream(jetstream.StreamConfig{Name: "events"})
	resources := []string{
		dlq("max_messages = 9"), orders(`subjects = ["orders.*", "refunds"]`, `max_age = "1d"`, "max_ack_pending = -1"),
		block("topic", "billing", `name = "billing"`, `existing_stream = "events"`, `subjects = ["events.paid"]`, `deliver_policy = "new"`,
			`consumer = "BILL"`, `convention = "shove"`, "allow_message_loss = true", `retry = { delays = ["30s"] }`),
	}
	w.configure(resources...).apply()
	w.must(os.Remove(filepath.Join(w.dir, "terraform.tfstate")))
	imports := []string{
		importing("dead_letter_queue.orders", "orders-dlq"), importing("topic.orders", "orders"), importing("topic.billing", "events/BILL?convention=shove&topic=billing"),
	}
	w.configure(append(resources, imports...)...).run(true, "plan").says("3 to import, 0 to add, 0 to change, 0 to destroy").omits("differs", "redeployed")
	if testtier.IsFull() {
		w.configure(importing("topic.orders", "nothing"), topic("orders")).planFails().says("Could not import the topic", "stream not found")
		w.configure(importing("topic.orders", "a.b"), topic("orders")).planFails().says("Invalid import id")
		w.configure(strings.ReplaceAll(strings.Join(imports, ""), "{", "{\nprovider = redeliver")).run(true, "plan", "-generate-config-out=generated.tf")
		w.configure(imports...).apply().says("3 imported, 0 added, 0 changed, 0 destroyed")
		w.planIsEmpty()
	}
}

func TestHazardsAreReported(t *testing.T) {
	w := full(t)
	w.stream(jetstream.StreamConfig{Name: "events", Storage: jetstream.MemoryStorage, MaxAge: time.Hour, MaxMsgs: 10})
	w.publish("events.a")
	const existing = `existing_stream = "events"`
	w.configure(topic("a", existing, `subjects = ["events.a", "evnets.b"]`)).apply().
		says("nats-no-persistence", "nats-max-age", "nats-discard-old", `holds 1 message, and new consumer "a-consumer" receives`, `"evnets.b" matches none`)
	w.configure(topic("a", existing, `subjects = ["events.a", "evnets.b"]`, `acknowledge_warnings = ["nats-max-age"]`)).apply().
		says("nats-discard-old").omits("deletes messages after")
	w.must(w.js.DeleteConsumer(t.Context(), "events", "a-consumer"))
	w.apply().says("1 added")
	w.must(w.js.DeleteStream(t.Context(), "events"))
	w.planFails().says(`Stream "events" does not exist`)
	w.apply("-destroy", "-refresh=false") // as the guide says
}

func TestRedeployAdvice(t *testing.T) {
	w := full(t)
	plan := func(resources ...string) output { return w.configure(resources...).run(true, "plan") }
	w.configure(dlq(), orders(`max_age = "1d"`)).apply()
	plan(dlq(), orders(`max_age = "1d"`, "max_messages = 5")).omits("redeployed", "differs")
	plan(dlq(), orders()).says(`Consumers of topic "orders" must be redeployed`, "Apply first")
	plan(dlq(), orders(`max_age = "1h"`)).says("beyond the retention of 1h", "Redeploy the consumers with the new manifest first")
	plan(dlq(), orders(`max_age = "1d"`, `ack_wait = "5s"`)).says("Apply first")
	plan(dlq(), orders(`max_age = "1d"`, `consumer = "other"`)).says("Stop the consumers")
	plan(dlq(`name = "failed"`), orders(`max_age = "1d"`)).says("Stop the consumers", "write permissions")
}

func TestUnknownValues(t *testing.T) {
	w := full(t)
	w.stream(jetstream.StreamConfig{Name: "events"})
	value := func(name, input string) string {
		return `resource "terraform_data" "` + name + `" { input = ` + input + " }\n"
	}
	config := func(limit, name string) {
		w.configure(value("url", `"`+w.server.URL()+`"`), value("limit", limit), value("name", name), value("events", `"events"`), value("delay", `"5s"`),
			block("dead_letter_queue", "orders", "topic = terraform_data.name.output"), topic("a", "existing_stream = terraform_data.events.output"),
			block("topic", "orders", "name = terraform_data.name.output", "max_messages = terraform_data.limit.output", `subjects = ["x.${terraform_data.events.output}"]`,
				"retry = { delays = [terraform_data.delay.output] }", "dead_letter_queue = redeliver_nats_dead_letter_queue.orders.name"))
	}
	w.provider = "nats = { url = terraform_data.url.output }"
	config("5", `"orders"`)
	w.apply()
	w.publish("x.events", "x.events")
	config("1", `"orders"`)
	w.run(true, "plan", "-out=saved")
	w.run(false, "apply", "saved").says("max_messages = 1")
	config("7", `"orders"`)
	w.apply().says("0 destroyed")
	w.apply("-replace=terraform_data.url").says("was not checked against NATS", "1 added, 0 changed, 1 destroyed")
	w.planIsEmpty()
	config("7", `"renamed"`)
	w.planFails().says(`Stream "orders" holds 2 messages`)
	w.holds(map[string]uint64{"events": 0, "orders": 2, "orders-dlq": 0})
}

func TestFunctions(t *testing.T) {
	w := full(t)
	w.configure(dlq(), orders(), `output "names" { value = provider::redeliver::build_names("orders", "redeliver", { broker = "nats" }) }`,
		`output "graph" { value = provider::redeliver::render_graph(redeliver_nats_topic.orders.manifest) }`).
		run(true, "plan").says(`parked_queue = "orders-parked"`, "flowchart")
	w.configure(dlq(), orders(), `output "p" { value = provider::redeliver::build_permissions(redeliver_nats_topic.orders.manifest, "consumer") }`).
		planFails().says("use the topic's attribute permissions")
}
