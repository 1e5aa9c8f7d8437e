package rmqprovider_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// onCluster returns a working directory for a vhost of its own, with all nodes as the provider's endpoints.
func onCluster(t *testing.T, nodes rmqtest.Nodes, config string) *commandLine {
	t.Helper()
	b := &bundle{t: t, broker: nodes[1], vhost: rmqtest.VHost(t, nodes[1])}
	var endpoints, amqpEndpoints []string
	for _, node := range nodes {
		endpoints = append(endpoints, fmt.Sprintf("%q", node.ManagementURL()))
		amqpEndpoints = append(amqpEndpoints, fmt.Sprintf("%q", "amqp://"+node.Address()))
	}
	b.provider = strings.Replace(b.block("amqp_endpoints = ["+strings.Join(amqpEndpoints, ", ")+"]"),
		endpoints[1], strings.Join(endpoints, ", "), 1)
	c := b.commandLine(b.provider + config)
	c.Apply()
	return c
}

// TestANodeIsAway cuts off the provider's first node, and then tries edits that delete queues and edits that do not.
func TestANodeIsAway(t *testing.T) {
	testtier.Full(t) // each case waits for a node to restart; the apply search has a sample for CI
	setup(t)
	nodes := rmqtest.Cluster(t, 3, rmqtest.Options{Partitionable: true})
	const settings = `
  delivery_limit  = 30
  bindings        = [{ exchange = "amq.topic", routing_key = "order.*" }]
  extra_arguments = { "x-quorum-initial-group-size" = 3 }`
	// There are few queues, because RabbitMQ 4.0 takes ten seconds for each to forget a node.
	const config = `
resource "redeliver_rabbitmq_dead_letter_queue" "orders" { topic = "orders" }
resource "redeliver_rabbitmq_topic" "orders" {
  name              = "orders"
  retry             = { delays = ["5s"] }
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.orders.name` + settings + `
}`
	refused := map[string]struct {
		from, to string
		args     []string
	}{
		"new arguments":    {from: "= 30", to: "= 40"},
		"delete_non_empty": {from: "= 30", to: "= 40\n  delete_non_empty = true"},
		"a new name":       {from: `name              = "orders"`, to: `name = "sales"`},
		"-replace":         {args: []string{"-replace=redeliver_rabbitmq_topic.orders"}},
		"-destroy":         {args: []string{"-destroy"}},
	}
	lines := map[string]*commandLine{}
	for name, edit := range refused {
		lines[name] = onCluster(t, nodes, config)
		if edit.from != "" {
			lines[name].Edit(edit.from, edit.to)
		}
	}
	lines["a new name"].Configure(lines["a new name"].b.provider + strings.ReplaceAll(config, `= "orders"`, `= "sales"`))
	classic := onCluster(t, nodes, `
resource "redeliver_rabbitmq_dead_letter_queue" "orders" {
  topic      = "orders"
  convention = "shove"
}`)
	saved := onCluster(t, nodes, config)
	safe := onCluster(t, nodes, orders(`  retry = { strategy = "republish", max_retries = 3 }`+settings))
	saved.Edit("= 30", "= 40")
	saved.Plan("-out=saved.tfplan")

	away := nodes[0]
	testkit.Must(t, away.Partition())
	refusal := []string{"node " + away.Name() + " is away", "rabbitmqctl forget_cluster_node " + away.Name()}
	t.Run("refused", func(t *testing.T) {
		for name, edit := range refused {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				tftest.Expect(t, lines[name].PlanFails(edit.args...), refusal...)
			})
		}
		t.Run("a classic queue on that node", func(t *testing.T) {
			t.Parallel()
			tftest.Expect(t, classic.PlanFails("-destroy"), `classic queue "orders-dlq"`, refusal[0])
		})
		t.Run("a saved plan", func(t *testing.T) {
			t.Parallel()
			tftest.Expect(t, saved.ApplyFails("saved.tfplan"), refusal...)
			saved.b.mustBeGone("exchanges/%s/orders-migrating", "queues/%s/orders-migrating")
		})
	})

	tftest.ExpectNot(t, safe.Plan("-detailed-exitcode"), "Warning")
	safe.Edit(`"order.*"`, `"order.#"`)
	safe.Edit(`"2m"]`, `"3m"]`)
	tftest.Expect(t, safe.Apply(), "is pending", "node "+away.Name()+" is away")
	oldHoldQueue := "queues/%s/orders-hold-120s"
	safe.b.mustExist(oldHoldQueue, "queues/%s/orders-hold-180s")
	tftest.Expect(t, safe.Plan("-detailed-exitcode"), "is pending")

	// Follow the advice for a node that is gone permanently.
	testkit.Must(t, away.Kill())
	_, err := nodes[1].Control(t.Context(), "forget_cluster_node", away.Name())
	testkit.Must(t, err)
	for _, c := range []*commandLine{safe, lines["new arguments"]} {
		c.Edit(`size" = 3`, `size" = 2`)
		c.Apply()
		c.Plan("-detailed-exitcode")
	}
	safe.b.mustBeGone(oldHoldQueue)
}
