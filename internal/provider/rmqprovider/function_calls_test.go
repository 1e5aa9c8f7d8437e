package rmqprovider_test

import (
	"strings"
	"testing"

	"github.com/hashicorp/terraform-plugin-testing/helper/resource"
	"github.com/hashicorp/terraform-plugin-testing/knownvalue"
	"github.com/hashicorp/terraform-plugin-testing/statecheck"
	"github.com/hashicorp/terraform-plugin-testing/tfjsonpath"
)

// TestFunctionsInAConfiguration calls every function the way a configuration does, on a manifest that is planned. Options that
// are null are for the unit tests: OpenTofu calls no function with a null that has no type, and returns null itself.
func TestFunctionsInAConfiguration(t *testing.T) {
	b := setup(t)
	output := func(name, path string, check knownvalue.Check) statecheck.StateCheck {
		return statecheck.ExpectKnownOutputValueAtPath(name, jsonPath(path), check)
	}
	b.run(resource.TestStep{
		Config: b.provider + losing(orders(`retry = { strategy = "hybrid" }`)) + `
output "names" { value = provider::redeliver::build_names("orders", "rabbitkit", { delays = ["5s", "30s"] }) }
output "bare" { value = provider::redeliver::build_names("orders", "redeliver", {}) }
output "schedule" { value = distinct(provider::redeliver::build_schedule("exponential", { attempts = 6, initial = "10s", max = "1m" })) }
output "consumer" { value = provider::redeliver::build_permissions(redeliver_rabbitmq_topic.orders.manifest, "consumer") }
output "operator" { value = provider::redeliver::build_permissions(redeliver_rabbitmq_topic.orders.manifest, "operator") }
output "graph" { value = provider::redeliver::render_graph(redeliver_rabbitmq_topic.orders.manifest) }
`,
		ConfigStateChecks: []statecheck.StateCheck{
			output("names", "hold_queues", knownvalue.ListExact([]knownvalue.Check{knownvalue.StringExact("orders.retry.1"), knownvalue.StringExact("orders.retry.2")})),
			output("bare", "parked_queue", knownvalue.StringExact("orders-parked")),
			statecheck.ExpectKnownOutputValue("schedule", knownvalue.ListSizeExact(4)),
			output("consumer", "configure", knownvalue.StringExact("^$")),
			output("consumer", "write", knownvalue.StringExact("^orders-retry$")),
			output("consumer", "read", knownvalue.StringExact("^orders$")),
			output("operator", "notes", knownvalue.ListSizeExact(3)),
			statecheck.ExpectKnownOutputValue("graph", knownvalue.StringFunc(func(graph string) error {
				return contains(graph, "flowchart", "orders-hold-120s", "orders-dlq", "orders-parked")
			})),
		},
	})
}

// jsonPath reads "a.b.c" as the path of nested fields.
func jsonPath(text string) tfjsonpath.Path {
	first, rest, _ := strings.Cut(text, ".")
	path := tfjsonpath.New(first)
	for rest != "" {
		first, rest, _ = strings.Cut(rest, ".")
		path = path.AtMapKey(first)
	}
	return path
}
