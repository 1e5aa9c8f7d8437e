package command_test

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/adopt"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
)

// estate copies a definitions file with many shapes of topology into the test's directory.
func (b *bundle) estate() json.RawMessage {
	b.t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", "estate.json"))
	if err != nil {
		b.t.Fatal(err)
	}
	b.write("estate.json", text)
	return text
}

// define loads definitions into the test's vhost.
func (b *bundle) define(definitions json.RawMessage) {
	b.t.Helper()
	if status, answer := rmqtest.Request(b.t, b.broker, http.MethodPost, "/api/definitions/"+url.PathEscape(b.vhost), definitions); status >= http.StatusMultipleChoices {
		b.t.Fatalf("loading definitions: %d %s", status, answer)
	}
}

func TestImportConfigOfAFile(t *testing.T) {
	b := offline(t)
	b.estate()
	b.golden("import_estate", b.run("import-config", "--definitions", "estate.json").exits(0).says("20 of 22 queues"))
	b.runWith(`{"users": [{"name": "ann", "password_hash": "s3cret"}],
		"queues": [{"name": "a", "vhost": "x"}, {"name": "a", "vhost": "y"}, {"name": "b", "vhost": "y", "auto_delete": true}],
		"bindings": [{"vhost": "x", "source": "amq.topic", "destination": "gone", "destination_type": "queue"}]}`,
		"import-config", "--definitions", "-").exits(0).
		says(`"x/a?convention=custom"`, `"y/a?convention=custom"`, `queue "b" in vhost "y" is skipped`, `"gone"`, "2 of 3 queues").lacks("ann", "s3cret")
	b.run("import-config", "--definitions", "estate.json", "--sqs").exits(2).says("choose one source")
	b.run("import-config", "--definitions", "missing.json").exits(2).says("missing.json")
}

func TestImportConfigListsWhatItLeavesOut(t *testing.T) {
	b := offline(t)
	const definitions = `{
		"queues": [
			{"name": "jobs", "arguments": {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "jobs-dlq"}},
			{"name": "jobs-dlq"}, {"name": "mail"}, {"name": "reply", "auto_delete": true}],
		"exchanges": [{"name": "shop"}, {"name": "post"}, {"name": "idle"}],
		"bindings": [
			{"source": "shop", "destination": "jobs", "routing_key": "job"},
			{"source": "shop", "destination": "jobs-dlq", "routing_key": "dead"},
			{"source": "post", "destination": "mail", "routing_key": "letter"},
			{"source": "post", "destination": "reply", "routing_key": "answer"},
			{"source": "post", "destination": "amq.fanout", "routing_key": "copy"}],
		"policies": [
			{"name": "other", "pattern": "^other$", "definition": {"max-length": 1}},
			{"name": "OWN", "pattern": "^gone$", "definition": {"max-length": 1}}]}`
	orphan := rmqtopology.OwnPolicyName("gone")
	b.write("shop.json", []byte(strings.Replace(definitions, "OWN", orphan, 1)))

	all := b.run("import-config", "--definitions", "shop.json").exits(0)
	all.says(`# exchange "idle" is skipped`, `# exchange "shop" is skipped`, `# policy "`+orphan+`" is skipped`,
		`to queue "jobs-dlq" are skipped`, `"shop" with the key "dead"`,
		`to queue "reply" are skipped`, `to exchange "amq.fanout" are skipped`,
		"# Not read: the vhost's own settings, users, permissions")
	all.lacks(`exchange "post" is skipped`, `"amq.fanout" is skipped`, `policy "other" is skipped`,
		`the key "job"`, `the key "letter"`)

	b.run("import-config", "--definitions", "shop.json", "--convention", "shove").exits(0).
		says(`# exchange "post" is skipped`, `# policy "other" is skipped`, `to queue "mail" are skipped`)
}

// TestImportConfigOfAnEstate: the plan changes nothing, every manifest verifies, and verify notices a cut route.
func TestImportConfigOfAnEstate(t *testing.T) {
	testtier.Full(t) // it repeats TestImportConfig at scale
	b := setup(t)
	b.define(b.estate())
	live := b.run("import-config", "--vhost", b.vhost).exits(0).says("20 of 22 queues")
	lines := func(r result) []string { return slices.Sorted(strings.Lines(r.out)) }
	if file := b.run("import-config", "--definitions", "estate.json", "--vhost", b.vhost); !slices.Equal(lines(file), lines(live)) {
		t.Errorf("the file gives\n%s\nand the broker\n%s", file.out, live.out)
	}
	if out := b.plan(live.out); !strings.Contains(out, "Plan: 31 to import, 0 to add, 0 to change, 0 to destroy") {
		t.Errorf("%s\n%s", out, live.out)
	}
	vhost := adopt.New(b.snapshot())
	for _, name := range vhost.Names {
		if vhost.Role(name) == topology.RoleWork {
			b.manifest(vhost.Topic(name).Spec)
			b.run("verify", name+".json").exits(0)
			b.run("graph", name+".json").exits(0)
		}
	}
	b.request(http.MethodDelete, "policies", "dead%20letters", nil)
	b.run("verify", "pol.two.json").exits(1).says("no dead-letter exchange")
	b.request(http.MethodDelete, "exchanges", "again", nil)
	b.run("verify", "mail.json").exits(1).says("routes to no queue")
}

// TestReplayKeepsTheRoute: a replay by the queue's name changes the routing key, by which this queue dead-letters.
func TestReplayKeepsTheRoute(t *testing.T) {
	b := setup(t)
	b.define(json.RawMessage(`{
		"queues": [
			{"name": "jobs", "durable": true, "auto_delete": false, "arguments": {"x-dead-letter-exchange": "amq.direct"}},
			{"name": "failed", "durable": true, "auto_delete": false, "arguments": {}}],
		"bindings": [
			{"source": "amq.topic", "destination": "jobs", "destination_type": "queue", "routing_key": "run", "arguments": {}},
			{"source": "amq.direct", "destination": "failed", "destination_type": "queue", "routing_key": "run", "arguments": {}}]}`))
	b.manifest(adopt.New(b.snapshot()).Topic("jobs").Spec)
	rmqtest.Publish(t, b.broker, b.vhost, "amq.topic", "run", amqp091.Publishing{MessageId: "m"})
	b.reject("jobs", "failed", 1)
	b.run("verify", "jobs.json").exits(0).says("may not reach")
	b.run("dlq", "inspect", "jobs.json").exits(0).says("rejected")
	b.run("dlq", "replay", "jobs.json").exits(2).says("would be dropped")
	b.run("dlq", "replay", "jobs.json", "--to-exchange", "amq.topic").exits(0).says("1 replayed")
	b.reject("jobs", "failed", 1)
	b.declare(rmqtopology.Objects{Bindings: []rmqtopology.Binding{{Source: "amq.direct", Destination: "failed", RoutingKey: "jobs"}}})
	b.run("dlq", "replay", "jobs.json").exits(0).says("1 replayed")
	b.reject("jobs", "failed", 1)
}

func (b *bundle) snapshot() definitions.Snapshot {
	b.t.Helper()
	status, answer := rmqtest.Request(b.t, b.broker, http.MethodGet, "/api/definitions/"+url.PathEscape(b.vhost), nil)
	vhosts, err := definitions.Read(bytes.NewReader(answer))
	if err != nil {
		b.t.Fatalf("exporting definitions: %d %v", status, err)
	}
	vhosts[0].VHost = b.vhost
	return vhosts[0]
}
