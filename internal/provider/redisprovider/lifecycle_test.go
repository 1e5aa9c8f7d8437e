package redisprovider_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

func TestLifecycle(t *testing.T) {
	t.Parallel()
	redistest.ForEachBuild(t, func(t *testing.T, opts redistest.Options) {
		w := newWorkspace(t, opts)
		w.publish("log")
		w.Configure(dlq(), orders(`parked_queue = "{orders}-parked"`), block("parked_queue", "orders", `topic = "orders"`), topic("late", onLog, `start_at = "end"`),
			topic("reader", "existing_stream = redeliver_redis_topic.orders.stream")).Apply().Says("5 added", "+xreadgroup").Omits("Warning")
		w.receives("log", "late", 0)
		w.do("DEL orders", "DEL {orders}-parked", "EXPIRE {orders}-dlq 86400", "XGROUP DESTROY log late")
		w.publish("orders", "orders", "log")
		w.Apply().Says("0 added, 5 changed, 0 destroyed", `"expiry" = "present" -> "absent"`, `"type" = "none" -> "stream"`, `"group" = "absent" -> "present"`,
			"Redis will delete the stream", `Stream "{orders}-parked" is missing`, `Group "redeliver" is missing. No message`,
			"It receives the 2 messages in the stream, and repeats any").Omits("redeployed")
		w.handles("log", "late", 2)
		w.handles("orders", "reader", 2)
		pending := w.receives("orders", "redeliver", 2)
		w.PlanIsEmpty().Omits("Warning")
		w.PlanFails("-destroy").Says("0 unread, and 2 in progress", "delete_non_empty").Omits("other groups")
		w.do("XACK orders redeliver " + strings.Join(pending, " "))
		w.Apply("-destroy").Says("5 destroyed", `"orders" is in use`).Omits("still be in use", "not checked")
		w.holds(map[string]int64{"log": 2})
		w.hasGroups("log")
	})
}

func TestConflictsFailThePlan(t *testing.T) {
	w := setup(t)
	w.do("XGROUP CREATE taken theirs 0 MKSTREAM", "XGROUP CREATE log a 0 MKSTREAM", "SET text x")
	w.publish("early")
	w.Configure(topic("taken"), topic("early"), topic("text"), topic("a", onLog), topic("b", `existing_stream = "missing"`), topic("c", onLog, `keep_acked = "1h"`),
		topic("d", `lease = "2h"`), dlq(), block("dead_letter_queue", "twin", `topic = "orders"`), block("parked_queue", "e", `topic = "e"`, `convention = "shove"`),
	).PlanFails().Says(`Stream "taken" exists`, `Stream "early" with 1 message and no group`, `id = "early?existing=false"`, `Key "text" is a string`,
		`Group "a" of stream "log" exists`, `id = "log?topic=a"`,
		`Stream "missing" does not exist yet`, "never trimmed", "Lease 2h is out of range",
		`Two resources create "{orders}-dlq"`, "has no parked queue")
}

func TestWrongTypeIsNeverDeleted(t *testing.T) {
	w := setup(t)
	w.Configure(topic("a", accept), topic("b", accept)).Apply()
	w.do("SET a x", "SET b x")
	w.Configure(topic("a"), topic("b", accept)).PlanFails().Says(`Key "a" is a string, so nothing can be added`)
	w.do("RENAME a saved")
	w.Configure(topic("a")).Apply().Says("1 changed, 1 destroyed")
	w.holds(map[string]int64{"a": 0, "b": 0, "saved": 0})
	w.hasGroups("a", "redeliver")
}

func TestImport(t *testing.T) {
	w := setup(t)
	w.publish("log", "mine")
	rest := func(deadLetters string) string {
		w.do("XGROUP CREATE " + deadLetters + " redeliver 0 MKSTREAM")
		return `dead_letter_queue = "` + deadLetters + "\"\nretry = { delays = [\"30s\"] }"
	}
	resources := []string{
		dlq(), orders(), block("topic", "billing", `name = "billing"`, onLog, `group = "BILL"`, `convention = "shove"`, `body_field = "data"`, rest("billing-dlq")),
		block("parked_queue", "audit", `topic = "audit"`, onLog), block("topic", "own", `name = "own"`, `group = "g"`, rest("{own}-dlq")),
		block("topic", "mine", `name = "mine"`, `existing_stream = "mine"`, `group = "g"`, rest("{mine}-dlq")),
	}
	w.Configure(resources...).Apply()
	w.Must(os.Remove(filepath.Join(w.Dir, "terraform.tfstate")))
	imports := []string{
		importing("dead_letter_queue.orders", "{orders}-dlq"), importing("topic.orders", "orders"), importing("topic.own", "own?group=g&existing=false"),
		importing("topic.billing", "log?group=BILL&convention=shove&topic=billing&body_field=data"), importing("topic.mine", "mine?group=g"),
		importing("parked_queue.audit", "{log}-audit-parked?topic=audit&existing_stream=log"),
	}
	w.Configure(append(resources, imports...)...).Run(true, "plan").Says("6 to import, 0 to add, 0 to change, 0 to destroy").Omits("differs", "redeployed")
	w.Configure(importing("topic.a", "nothing"), topic("a"), importing("topic.b", "log"), topic("b"), importing("topic.c", "own?existing=maybe"), topic("c"),
		importing("topic.d", "own?topic=d&existing=false"), topic("d")).PlanFails().Says("its type is none", `has no group "redeliver"`, "Invalid import id", "cannot own")
	w.Configure(strings.ReplaceAll(strings.Join(imports, ""), "{\n", "{\nprovider = redeliver\n")).Run(true, "plan", "-generate-config-out=generated.tf")
	w.Configure(imports...).Apply().Says("6 imported, 0 added, 0 changed, 0 destroyed")
	w.publish("early")
	w.Configure(importing("topic.early", "early?existing=false"), topic("early", `start_at = "end"`)).Apply().Says("1 imported, 0 added, 1 changed")
	w.receives("early", "redeliver", 1)
	w.PlanIsEmpty()
}

func TestClusterRefusesKeysInDifferentSlots(t *testing.T) {
	t.Parallel()
	w := newWorkspace(t, redistest.Options{Cluster: true})
	const shove = `convention = "shove"`
	w.Configure(dlq(shove), orders(shove)).PlanFails().Says(`"orders" and "orders-dlq" have different hash tags`)
	w.Configure(dlq(shove, `name = "{orders}-dlq"`), orders(shove)).Apply().Says(`must not share group "shove"`)
}

func TestHazardsAreReported(t *testing.T) {
	w := setup(t, "--appendonly", "no", "--maxmemory", "100mb", "--maxmemory-policy", "allkeys-lru")
	w.publish("log")
	w.do("EXPIRE log 86400")
	w.Configure(topic("a", onLog)).Apply().Says("redis-eviction", "redis-no-persistence", "redis-expiry", "receives the 1 message")
	w.Configure(topic("a", onLog, `acknowledge_warnings = ["redis-eviction"]`)).Apply().Says("redis-expiry").Omits("deletes whole streams")
}

func TestRedeployAdvice(t *testing.T) {
	w := setup(t)
	plan := func(resources ...string) tftest.Output { return w.Configure(resources...).Run(true, "plan") }
	w.Configure(dlq(), orders()).Apply()
	plan(dlq(), orders(`start_at = "end"`)).Omits("Warning")
	for _, change := range []string{`lease = "5s"`, `keep_acked = "1h"`, `body_field = "data"`} {
		plan(dlq(), orders(change)).Says("Consumers must be redeployed", "Apply first", `The topic is "orders"`)
	}
	plan(dlq(), orders(`existing_stream = "orders"`)).Says("trim a stream that is managed elsewhere", "new manifest first")
	plan(dlq(), orders(`group = "other"`)).Says("Stop the consumers")
	plan(dlq(`name = "failed"`), orders()).Says("Apply first", "write permissions")
}

func TestUnknownValues(t *testing.T) {
	w := setup(t)
	w.publish("log")
	value := func(name, input string) string {
		return `resource "terraform_data" "` + name + `" { input = "` + input + "\" }\n"
	}
	config := func(group, name string) {
		w.Configure(value("url", w.server.URL()), value("group", group), value("name", name), value("log", "log"), value("delay", "5s"),
			block("dead_letter_queue", "orders", "topic = terraform_data.name.output"), topic("a", "existing_stream = terraform_data.log.output"),
			block("topic", "orders", "name = terraform_data.name.output", "group = terraform_data.group.output", "lease = terraform_data.delay.output",
				"retry = { delays = [terraform_data.delay.output] }", "dead_letter_queue = redeliver_redis_dead_letter_queue.orders.name"))
	}
	w.Provider = "redis = { url = terraform_data.url.output }"
	config("g", "orders")
	w.Apply()
	w.publish("orders", "orders")
	config("h", "orders")
	w.Run(true, "plan", "-out=saved")
	w.Run(true, "apply", "saved")
	config("g", "orders")
	w.Apply().Says("0 destroyed")
	w.Apply("-replace=terraform_data.url").Says("was not checked against Redis", "1 added, 0 changed, 1 destroyed")
	config("g", "renamed")
	w.Apply().Omits("replaced")
	w.PlanIsEmpty().Says(`Stream "orders" is retired`, "2 unread")
	w.holds(map[string]int64{"log": 1, "orders": 2, "{orders}-dlq": 0, "renamed": 0, "{renamed}-dlq": 0})
}

func TestFunctions(t *testing.T) {
	w := setup(t)
	w.Configure(dlq(), orders(), `output "names" { value = provider::redeliver::build_names("a", "redeliver", { broker = "redis", existing_stream = "log" }) }`,
		`output "graph" { value = provider::redeliver::render_graph(redeliver_redis_topic.orders.manifest) }`).
		Run(true, "plan").Says(`parked_queue = "{log}-a-parked"`, "flowchart")
	w.Configure(dlq(), orders(), `output "p" { value = provider::redeliver::build_permissions(redeliver_redis_topic.orders.manifest, "consumer") }`).
		PlanFails().Says("use the topic's attribute permissions")
}
