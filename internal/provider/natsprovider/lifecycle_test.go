package natsprovider_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

func TestLifecycle(t *testing.T) {
	t.Parallel()
	lifecycle(newWorkspace(t, natstest.Options{JetStream: "limits { max_request_batch: 500 }"}), "replicas = 1")
}

func TestLifecycleOnThreeNodes(t *testing.T) {
	t.Parallel()
	lifecycle(newWorkspace(t, natstest.Options{Nodes: 3}), "replicas = 3")
}

func lifecycle(w *workspace, replicas string) {
	w.Configure(dlq(replicas), orders(replicas, `parked_queue = "orders-parked"`), block("parked_queue", "orders", `topic = "orders"`, replicas)).
		Apply().Says("3 added", "$JS.API.CONSUMER.MSG.NEXT.orders.orders-consumer")
	w.publish("orders", "orders")
	w.changeStream("orders", func(c *jetstream.StreamConfig) {
		c.MaxAge, c.Discard, c.Description = time.Hour, jetstream.DiscardOld, "theirs"
	})
	w.changeConsumer("orders", "orders-consumer", func(c *jetstream.ConsumerConfig) { c.MaxDeliver, c.BackOff = 5, []time.Duration{time.Minute} })
	w.Must(w.js.DeleteConsumer(w.t.Context(), "orders-dlq", "orders-dlq-consumer"))
	w.Must(w.js.DeleteStream(w.t.Context(), "orders-parked"))
	w.Apply().Says("1 added, 2 changed, 0 destroyed", `- "max_age" = "1h" -> null`, `~ "discard" = "old" -> "new"`,
		"The stream has drifted. The server deletes messages after 1h", "The consumer has drifted. After this many",
		"backoff is 1m on the broker", `Consumer "orders-dlq-consumer" is missing`).Omits("redeployed", "loses messages")
	w.PlanIsEmpty().Omits("Warning")
	if got := w.info("orders").Config.Description; got != "theirs" {
		w.t.Errorf("the description is %q", got)
	}

	w.PlanFails("-destroy").Says(`Stream "orders" holds 2 messages`, "delete_non_empty")
	w.holds(map[string]uint64{"orders": 2, "orders-dlq": 0, "orders-parked": 0})
	for range 2 {
		w.Must(w.next("orders", "orders-consumer").DoubleAck(w.t.Context()))
	}
	for w.info("orders").State.Msgs > 0 { // the server deletes an acked message after it confirms the ack
		time.Sleep(10 * time.Millisecond)
	}
	w.Apply("-destroy").Says("3 destroyed", `"orders" is in use`).Omits("still be in use", "not checked")
	w.holds(nil)
}

func TestConflictsFailThePlan(t *testing.T) {
	w := setup(t)
	w.stream(jetstream.StreamConfig{Name: "taken"})
	w.stream(jetstream.StreamConfig{Name: "brief", MaxAge: time.Minute})
	w.stream(jetstream.StreamConfig{Name: "jobs", Retention: jetstream.WorkQueuePolicy})
	w.consumer("jobs", jetstream.ConsumerConfig{Durable: "theirs"})
	w.consumer("taken", jetstream.ConsumerConfig{Durable: "a-consumer"})
	w.Configure(
		topic("taken", `subjects = ["free"]`), topic("a", `existing_stream = "taken"`), topic("b", `subjects = ["taken.*"]`), topic("c", "replicas = 3"),
		topic("d", `existing_stream = "jobs"`, `deliver_policy = "new"`), topic("e", `existing_stream = "missing"`), block("dead_letter_queue", "f", `topic = "f.g"`),
		topic("h", `subjects = ["same.*"]`), topic("i", `subjects = ["same.x"]`), dlq(), block("dead_letter_queue", "twin", `topic = "orders"`),
		block("topic", "j", `name = "j"`, `existing_stream = "brief"`, "allow_message_loss = true", `retry = { delays = ["1m"] }`),
		block("topic", "k", `name = "k"`, `retry = { delays = ["1m"] }`), block("parked_queue", "l", `topic = "l"`, `convention = "shove"`),
	).PlanFails().Says(
		`Stream "taken" exists`, `id = "taken/taken-consumer"`, `Consumer "a-consumer" of stream "taken" exists`, `overlaps the subjects of stream "taken"`,
		"cannot have 3 replicas", `already has "theirs"`, "Remove deliver_policy",
		`Stream "missing" does not exist yet`, "a name on NATS cannot",
		"Give each subject to one stream", `Two resources create "orders-dlq"`, `Stream "brief" deletes messages before their last retry`,
		`"k" has no dead-letter queue`, "has no parked queue")
}

func TestImport(t *testing.T) {
	w := setup(t)
	w.stream(jetstream.StreamConfig{Name: "events"})
	resources := []string{
		dlq("max_messages = 9"), orders(`subjects = ["orders.*", "refunds"]`, `max_age = "1d"`, "max_ack_pending = -1"),
		block("topic", "billing", `name = "billing"`, `existing_stream = "events"`, `subjects = ["events.paid"]`, `deliver_policy = "new"`,
			`consumer = "BILL"`, `convention = "shove"`, "allow_message_loss = true", `retry = { delays = ["30s"] }`),
	}
	w.Configure(resources...).Apply()
	w.Must(os.Remove(filepath.Join(w.Dir, "terraform.tfstate")))
	imports := []string{
		importing("dead_letter_queue.orders", "orders-dlq"), importing("topic.orders", "orders"), importing("topic.billing", "events/BILL?convention=shove&topic=billing"),
	}
	w.Configure(append(resources, imports...)...).Run(true, "plan").Says("3 to import, 0 to add, 0 to change, 0 to destroy").Omits("differs", "redeployed")
	w.Configure(importing("topic.orders", "nothing"), topic("orders")).PlanFails().
		Says("Could not import the topic", "stream not found")
	w.Configure(importing("topic.orders", "a.b"), topic("orders")).PlanFails().Says("Invalid import id")
	w.Configure(strings.ReplaceAll(strings.Join(imports, ""), "{", "{\nprovider = redeliver")).
		Run(true, "plan", "-generate-config-out=generated.tf")
	w.Configure(imports...).Apply().Says("3 imported, 0 added, 0 changed, 0 destroyed")
	w.PlanIsEmpty()
}

// The function pull_subscribe of nats.py gives a consumer the stream's subjects as its filter.
func TestImportOfAWorkQueueWithAFilter(t *testing.T) {
	w := setup(t)
	w.stream(jetstream.StreamConfig{Name: "jobs", Subjects: []string{"jobs.>"}, Retention: jetstream.WorkQueuePolicy})
	w.consumer("jobs", jetstream.ConsumerConfig{Durable: "worker", FilterSubject: "jobs.>"})
	jobs := topic("jobs", `subjects = ["jobs.>"]`, `consumer = "worker"`)
	const id = "jobs/worker?existing=false&topic=jobs"
	w.Configure(importing("topic.jobs", "jobs/worker"), jobs).PlanFails().Says(`existing_stream = "jobs"`, id)
	w.Configure(importing("topic.jobs", id), jobs).Apply().Says("1 imported")
	w.PlanIsEmpty()
}

func TestHazardsAreReported(t *testing.T) {
	w := setup(t)
	w.stream(jetstream.StreamConfig{Name: "events", Storage: jetstream.MemoryStorage, MaxAge: time.Hour, MaxMsgs: 10})
	w.publish("events.a")
	const existing = `existing_stream = "events"`
	w.Configure(topic("a", existing, `subjects = ["events.a", "evnets.b"]`)).Apply().
		Says("nats-no-persistence", "nats-max-age", "nats-discard-old", `holds 1 message, and new consumer "a-consumer" receives`, `"evnets.b" matches none`)
	w.Configure(topic("a", existing, `subjects = ["events.a", "evnets.b"]`, `acknowledge_warnings = ["nats-max-age"]`)).Apply().
		Says("nats-discard-old").Omits("deletes messages after")
	w.Must(w.js.DeleteConsumer(t.Context(), "events", "a-consumer"))
	w.Apply().Says("1 changed")
	w.Must(w.js.DeleteStream(t.Context(), "events"))
	w.PlanIsEmpty().Says(`Stream "events" does not exist`)
	w.Apply("-destroy")
}

func TestRedeployAdvice(t *testing.T) {
	w := setup(t)
	plan := func(resources ...string) tftest.Output { return w.Configure(resources...).Run(true, "plan") }
	w.Configure(dlq(), orders(`max_age = "1d"`)).Apply()
	plan(dlq(), orders(`max_age = "1d"`, "max_messages = 5")).Omits("redeployed", "differs")
	plan(dlq(), orders()).Says("Consumers must be redeployed", "Apply first", `The topic is "orders"`)
	plan(dlq(), orders(`max_age = "1h"`)).Says("beyond the retention of 1h", "Redeploy the consumers with the new manifest first")
	plan(dlq(), orders(`max_age = "1d"`, `ack_wait = "5s"`)).Says("Apply first")
	plan(dlq(), orders(`max_age = "1d"`, `consumer = "other"`)).Says("Stop the consumers")
	plan(dlq(`name = "failed"`), orders(`max_age = "1d"`)).Says("Stop the consumers", "write permissions")
}

func TestUnknownValues(t *testing.T) {
	w := setup(t)
	w.stream(jetstream.StreamConfig{Name: "events"})
	value := func(name, input string) string {
		return `resource "terraform_data" "` + name + `" { input = ` + input + " }\n"
	}
	config := func(limit, name string) {
		w.Configure(value("url", `"`+w.server.URL()+`"`), value("limit", limit), value("name", name), value("events", `"events"`), value("delay", `"5s"`),
			block("dead_letter_queue", "orders", "topic = terraform_data.name.output"), topic("a", "existing_stream = terraform_data.events.output"),
			block("topic", "orders", "name = terraform_data.name.output", "max_messages = terraform_data.limit.output", `subjects = ["x.${terraform_data.events.output}"]`,
				"retry = { delays = [terraform_data.delay.output] }", "dead_letter_queue = redeliver_nats_dead_letter_queue.orders.name"))
	}
	w.Provider = "nats = { url = terraform_data.url.output }"
	config("5", `"orders"`)
	w.Apply()
	w.publish("x.events", "x.events")
	config("1", `"orders"`)
	w.Run(true, "plan", "-out=saved")
	w.Run(false, "apply", "saved").Says("max_messages = 1")
	config("7", `"orders"`)
	w.Apply().Says("0 destroyed")
	w.Apply("-replace=terraform_data.url").Says("was not checked against NATS", "1 added, 0 changed, 1 destroyed")
	w.PlanIsEmpty()
	config("7", `"renamed"`)
	w.Run(false, "apply", "-auto-approve").Says(`cannot hand the subjects of stream "orders"`)
	w.holds(map[string]uint64{"events": 0, "orders": 2, "renamed-dlq": 0})
}

func TestFunctions(t *testing.T) {
	w := setup(t)
	w.Configure(dlq(), orders(), `output "names" { value = provider::redeliver::build_names("orders", "redeliver", { broker = "nats" }) }`,
		`output "graph" { value = provider::redeliver::render_graph(redeliver_nats_topic.orders.manifest) }`).
		Run(true, "plan").Says(`parked_queue = "orders-parked"`, "flowchart")
	w.Configure(dlq(), orders(), `output "p" { value = provider::redeliver::build_permissions(redeliver_nats_topic.orders.manifest, "consumer") }`).
		PlanFails().Says("use the topic's attribute permissions")
}
