package rmqprovider_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/terraform-plugin-go/tfprotov6"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// TestMoveState moves the states of the community provider's resources in, as moved blocks do, and finds nothing to change in
// the refresh that follows.
func TestMoveState(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + losing(orders(`bindings = [{ exchange = "amq.topic", routing_key = "order.*" }]`)) + `
resource "redeliver_rabbitmq_exchange" "events" {
  name = "events"
  type = "topic"
}
resource "redeliver_rabbitmq_binding" "typed" {
  source      = "amq.headers"
  destination = redeliver_rabbitmq_topic.orders.name
  arguments   = { "x-match" = "all", n = 5 }
}
`)
	c.Apply()
	p := b.protocol()
	move := func(address, from, to string, state map[string]any) (*tfprotov6.MoveResourceStateResponse, error) {
		text, err := json.Marshal(state)
		if err != nil {
			t.Fatal(err)
		}
		return p.Server.MoveResourceState(t.Context(), &tfprotov6.MoveResourceStateRequest{
			SourceProviderAddress: address, SourceTypeName: from, SourceState: &tfprotov6.RawState{JSON: text}, TargetTypeName: to,
		})
	}
	queue := func(name string, settings map[string]any) map[string]any {
		return map[string]any{"id": name + "@" + b.vhost, "name": name, "vhost": b.vhost, "settings": []any{settings}}
	}
	quorum := map[string]any{"durable": true, "auto_delete": false, "arguments": nil, "arguments_json": `{"x-queue-type":"quorum","x-delivery-limit":1000000}`}
	for name, test := range map[string]struct {
		address, from, to string
		state             map[string]any
		id                string
	}{
		"a topic": {
			"registry.terraform.io/cyrilgdn/rabbitmq", "rabbitmq_queue", "redeliver_rabbitmq_topic",
			queue("orders", map[string]any{"durable": true, "auto_delete": false, "arguments": map[string]string{
				"x-queue-type": "quorum", "x-dead-letter-exchange": "orders-retry", "x-dead-letter-routing-key": "orders-dlq",
			}, "arguments_json": ""}), b.idIn("orders"),
		},
		"a dead-letter queue": {"registry.opentofu.org/cyrilgdn/rabbitmq", "rabbitmq_queue", "redeliver_rabbitmq_dead_letter_queue", queue("orders-dlq", quorum), b.idIn("orders")},
		"a parked queue":      {"registry.terraform.io/cyrilgdn/rabbitmq", "rabbitmq_queue", "redeliver_rabbitmq_parked_queue", queue("orders-parked", quorum), b.idIn("orders")},
		"an exchange":         {"registry.terraform.io/cyrilgdn/rabbitmq", "rabbitmq_exchange", "redeliver_rabbitmq_exchange", queue("events", nil), b.idIn("events")},
		"a binding with arguments": {
			"registry.terraform.io/cyrilgdn/rabbitmq", "rabbitmq_binding", "redeliver_rabbitmq_binding", map[string]any{
				"id": "x", "vhost": b.vhost, "source": "amq.headers", "destination": "orders", "destination_type": "queue", "routing_key": "", "properties_key": "y",
				"arguments": nil, "arguments_json": `{"n":5,"x-match":"all"}`,
			}, b.idIn("amq.headers/queue/orders?arguments=%7B%22n%22%3A5%2C%22x-match%22%3A%22all%22%7D"),
		},
	} {
		got, err := move(test.address, test.from, test.to, test.state)
		if err != nil {
			t.Fatal(err)
		}
		p.NoErrors(got.Diagnostics)
		moved := p.Read(test.to, got.TargetState, got.TargetIdentity, got.TargetPrivate)
		if moved.State["id"] != test.id {
			t.Errorf("%s: the moved state has the id %v, want %s", name, moved.State["id"], test.id)
		}
		imported := p.ImportResource(test.to, test.id, nil)
		if a, z := p.PlainJSON(moved), p.PlainJSON(imported); a != z {
			t.Errorf("%s: moved it is\n%s, imported\n%s", name, a, z)
		}
	}
	// Other providers are none of this one's business.
	got, err := move("registry.terraform.io/hashicorp/aws", "rabbitmq_queue", "redeliver_rabbitmq_topic", queue("orders", quorum))
	if err != nil {
		t.Fatal(err)
	}
	p.ExpectError(got.Diagnostics, "Unable to Move Resource State")
	c.Apply("-destroy")
}

// TestMovedWithAnyNames has Terraform move queues whose names say nothing, or something else than the configuration.
func TestMovedWithAnyNames(t *testing.T) {
	for name, test := range map[string]struct{ dlq, deadLetterQueue, topic string }{
		"shove":  {"jobs.dlq", `topic = "jobs"` + "\n" + `convention = "shove"`, `convention = "shove"`},
		"custom": {"jobs_dlq", `convention = "custom"`, `convention = "custom"` + "\n" + `extra_arguments = { "x-dead-letter-exchange" = "", "x-dead-letter-routing-key" = "jobs_dlq" }`},
	} {
		t.Run(name, func(t *testing.T) {
			b := setup(t)
			arguments := map[string]map[string]string{"jobs": {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": test.dlq}, test.dlq: {}}
			var resources []string
			for label, queue := range map[string]string{"work": "jobs", "dead": test.dlq} {
				b.request("PUT", "queues/%s/"+queue, map[string]any{"durable": true, "arguments": arguments[queue]})
				b.publish(queue, 1)
				resources = append(resources, fmt.Sprintf(`{"mode": "managed", "type": "rabbitmq_queue", "name": %q,
					"provider": "provider[\"example.com/cyrilgdn/rabbitmq\"]",
					"instances": [{"schema_version": 0, "attributes": {"name": %q, "vhost": %q, "settings": [{"arguments": %s}]}}]}`,
					label, queue, b.vhost, topology.CanonicalJSON(arguments[queue])))
			}
			c := b.commandLine(b.provider + fmt.Sprintf(`
moved {
  from = rabbitmq_queue.dead
  to   = redeliver_rabbitmq_dead_letter_queue.jobs
}
moved {
  from = rabbitmq_queue.work
  to   = redeliver_rabbitmq_topic.jobs
}
resource "redeliver_rabbitmq_dead_letter_queue" "jobs" {
  name = %q
  %s
}
resource "redeliver_rabbitmq_topic" "jobs" {
  name              = "jobs"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.jobs.name
  retry             = { max_retries = 0 }
  %s
}`, test.dlq, test.deadLetterQueue, test.topic))
			// Terraform starts the source provider and asks it nothing about these resources, so any provider can stand in.
			c.Setenv()
			binary := tftest.ProviderBinary(t)
			if err := os.Symlink(binary, filepath.Join(c.Dir, "terraform-provider-rabbitmq")); err != nil {
				t.Fatal(err)
			}
			c.Write("cli.tfrc", fmt.Sprintf("provider_installation {\n  dev_overrides {\n    \"redeliver/redeliver\" = %q\n    \"example.com/cyrilgdn/rabbitmq\" = %q\n  }\n}\n", filepath.Dir(binary), c.Dir))
			c.Write("terraform.tfstate", `{"version": 4, "serial": 1, "lineage": "moved", "resources": [`+strings.Join(resources, ",")+`]}`)
			tftest.Expect(t, c.Apply(), "0 added", "0 destroyed")
			tftest.Expect(t, c.Plan(), "No changes")
			rmqtest.WaitDepth(t, b.broker, b.vhost, "jobs", 1)
			rmqtest.WaitDepth(t, b.broker, b.vhost, test.dlq, 1)
		})
	}
}
