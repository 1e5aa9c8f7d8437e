package rmqprovider_test

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// operatorOf makes a user the operator of topics with four hold queues each.
func operatorOf(topics ...string) string {
	return fmt.Sprintf(`
resource "redeliver_rabbitmq_topic" "all" {
  for_each          = toset(["%s"])
  name              = each.key
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.all[each.key].name
  hold_queues       = redeliver_rabbitmq_hold_ladder.all[each.key].queues
  retry             = { strategy = "republish", delays = ["5s", "30s", "5m", "1h"] }
}
resource "redeliver_rabbitmq_dead_letter_queue" "all" {
  for_each = toset(["%[1]s"])
  topic    = each.key
}
resource "redeliver_rabbitmq_hold_ladder" "all" {
  for_each = toset(["%[1]s"])
  topic    = each.key
  delays   = ["5s", "30s", "5m", "1h"]
}
resource "redeliver_rabbitmq_user" "service" { name = "payments-service" }
resource "redeliver_rabbitmq_permissions" "service" {
  user   = redeliver_rabbitmq_user.service.name
  grants = [for topic in redeliver_rabbitmq_topic.all : { manifest = topic.manifest, roles = ["operator"] }]
}
`, strings.Join(topics, `", "`))
}

func TestLongPermissionPatterns(t *testing.T) {
	b := setup(t)
	c := b.accessLine(operatorOf("billing.invoices.created", "billing.invoices.sent", "shop.orders.cancelled",
		"shop.orders.placed", "shipping.labels.printed", "warehouse.stock.changed", "accounts.users.registered"))
	c.Apply()
	c.Plan("-detailed-exitcode")
	b.request("PUT", serviceUser, map[string]string{"password": "secret", "tags": ""})
	conn, err := amqp091.Dial(b.broker.AMQPURLAs(b.vhost, b.service(), "secret"))
	testkit.Must(t, err)
	defer conn.Close()
	b.request("PUT", "queues/%s/shop.orders.sent", map[string]bool{"durable": true})
	for queue, isGranted := range map[string]bool{"shop.orders.placed-hold-30s": true, "shop.orders.sent": false} {
		ch, err := conn.Channel()
		testkit.Must(t, err)
		if _, _, err := ch.Get(queue, false); isGranted != (err == nil) {
			t.Errorf("reading %q: %v", queue, err)
		}
	}

	var unlike []string
	for _, letter := range []string{"a", "b", "c", "d", "e", "f"} {
		unlike = append(unlike, strings.Repeat(letter, 200))
	}
	c = b.accessLine(strings.Replace(operatorOf(unlike...), "payments-service", "payments-other", 1))
	if rmqtest.HasVersion(b.broker, "4.3") {
		tftest.Expect(t, c.PlanFails(), "The permissions are too long", "accepts only 1024")
	} else {
		c.Plan()
	}
}

const ordersManifest = `
output "manifest" { value = redeliver_rabbitmq_topic.orders.manifest }
`

// redeliver runs the command with the manifest of [ordersManifest] as its input, and checks its exit code.
func (c *commandLine) redeliver(code int, args ...string) string {
	t := c.b.t
	t.Helper()
	cmd := c.b.command(args...)
	cmd.Stdin = strings.NewReader(c.Must("output", "-raw", "manifest"))
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code {
		t.Errorf("redeliver %v: %v, want exit code %d\n%s", args, err, code, out)
	}
	return strings.Join(strings.Fields(string(out)), " ")
}

func (b *bundle) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(b.t.Context(), tftest.CommandBinary(b.t), args...)
	cmd.Env = []string{
		"REDELIVER_RABBITMQ_ENDPOINTS=" + b.broker.ManagementURL(),
		"REDELIVER_RABBITMQ_USERNAME=" + b.broker.Username(),
		"REDELIVER_RABBITMQ_PASSWORD=" + b.broker.Password(),
	}
	return cmd
}

// reports checks that verify and status pass, and whether they and audit have a text.
func (c *commandLine) reports(isReported bool, text string) {
	c.b.t.Helper()
	c.b.waitCounted("orders", 0)
	c.b.waitCounted("dead", 0)
	auditCode := 0
	if isReported {
		auditCode = 1
	}
	for _, out := range []string{
		c.redeliver(0, "verify", "-"), c.redeliver(0, "status", "-"), c.redeliver(auditCode, "audit", "--vhost", c.b.vhost),
	} {
		if strings.Contains(out, text) != isReported {
			c.b.t.Errorf("want %q: %t, in %s", text, isReported, out)
		}
	}
}

func TestBindingToATransientExchange(t *testing.T) {
	b := setup(t)
	b.request("PUT", "exchanges/%s/events", map[string]any{"type": "topic", "durable": false})
	c := b.commandLine(b.provider + boundTopic("shop", "orders", "dead", "") + ordersManifest)
	c.Edit(`["5s"] }`, `["5s"] }`+"\n"+`bindings = [{ exchange = "events", routing_key = "#" }]`)
	const text = `Exchange "events" is not durable`
	isDeleted := !rmqtest.HasVersion(b.broker, "4.3")
	mustEqual(t, "the plan warns", strings.Contains(c.Apply(), text), isDeleted)
	c.reports(isDeleted, text)

	b.request("DELETE", "exchanges/%s/events", nil)
	b.request("PUT", "exchanges/%s/events", map[string]any{"type": "topic", "durable": true})
	tftest.ExpectNot(t, c.Apply(), text, "one replica")
	c.reports(false, text)
}

func TestQuorumQueueWithOneReplica(t *testing.T) {
	b := setup(t)
	b.broker = rmqtest.Cluster(t, 2, rmqtest.Options{Settings: []string{"quorum_cluster_size 1"}})[0]
	const text = `has one replica on a cluster of 2 nodes`
	for size, isReported := range map[string]bool{"": true, "1": false, "2": false} {
		b.vhost = rmqtest.VHost(t, b.broker)
		more := ""
		if size != "" {
			more = `extra_arguments = { "x-quorum-initial-group-size" = ` + size + ` }`
		}
		c := b.commandLine(b.block("") + boundTopic("shop", "orders", "dead", "") + ordersManifest)
		c.Edit(`name  = "dead"`, `name = "dead"`+"\n"+more)
		c.Edit(`["5s"] }`, `["5s"] }`+"\n"+more)
		c.Apply()
		mustEqual(t, "the plan warns", strings.Contains(c.Plan("-detailed-exitcode"), "has one replica"), isReported)
		c.reports(isReported, text)
	}
}

func TestVHostQueueLimit(t *testing.T) {
	b := setup(t)
	limit := func(n int) { b.request("PUT", "vhost-limits/%s/max-queues", map[string]int{"value": n}) }
	c := b.commandLine(b.provider + migratingOrders(""))
	limit(1)
	c.refuses(nil, "has too many queues", "max-queues is 1", "the apply needs 2")
	limit(2)
	c.Apply()
	tftest.ExpectNot(t, c.Plan("-detailed-exitcode"), "Warning")

	c.Configure(b.provider + migratingOrders("delivery_limit = 30"))
	limit(3)
	tftest.Expect(t, c.PlanFails(), "the apply needs 4")
	limit(4)
	b.send(0, 3)
	c.Apply()
	b.holdsEach("orders", 3)
}

// TestSecondBroker starts one broker for two purposes: it is another cluster, and it keeps no statistics.
func TestSecondBroker(t *testing.T) {
	first := setup(t)
	second := &bundle{broker: rmqtest.Dedicated(t, rmqtest.Options{
		DefaultStatistics: true, Config: []string{"management_agent.disable_metrics_collector = true"},
	})}
	t.Run("the AMQP endpoints of another cluster", func(t *testing.T) {
		t.Parallel()
		b, other := *first, *second
		b.t, other.t, other.vhost = t, t, first.vhost
		// The other cluster has the same user, vhost and queues.
		user, password := rmqtest.User(t, b.broker, b.vhost, ".*", ".*", ".*", "management")
		rmqtest.Request(t, other.broker, "PUT", "/api/users/"+user, map[string]string{"password": password, "tags": ""})
		other.request("PUT", "vhosts/%s", struct{}{})
		other.request("PUT", "permissions/%s/"+user, allowAll)
		other.request("PUT", "permissions/%s/"+other.broker.Username(), allowAll)
		other.request("PUT", "queues/%s/orders", map[string]bool{"durable": true})

		inheriting := b.blockAt(b.broker.ManagementURL(), user, password, "")
		c := b.commandLine(inheriting + migratingOrders(""))
		c.Setenv("REDELIVER_RABBITMQ_AMQP_ENDPOINTS=" + other.amqpEndpoint())
		c.Apply()
		texts := []string{"reach different brokers", other.amqpEndpoint(), "REDELIVER_RABBITMQ_AMQP_ENDPOINTS"}
		tftest.Expect(t, c.PlanFails("-destroy"), texts...)
		b.send(0, 3)
		c.Configure(inheriting + migratingOrders("delivery_limit = 30"))
		tftest.Expect(t, c.ApplyFails(), texts...)
		c.Configure(b.provider + migratingOrders("delivery_limit = 30"))
		c.Apply()
		b.holdsEach("orders", 3)
	})
	t.Run("no statistics", func(t *testing.T) {
		t.Parallel()
		b := &bundle{t: t, broker: second.broker, vhost: rmqtest.VHost(t, second.broker)}
		withAMQP := b.block(fmt.Sprintf("amqp_endpoints = [%q]", b.amqpEndpoint()))
		config := func(more string) string {
			return orders(`retry = { strategy = "republish" }
bindings = [{ exchange = "amq.topic", routing_key = "order.*" }]
`+more) + ordersManifest + `
data "redeliver_rabbitmq_queue" "orders" { name = redeliver_rabbitmq_topic.orders.name }
data "redeliver_rabbitmq_topology" "orders" { manifest = redeliver_rabbitmq_topic.orders.manifest }
output "seen" {
  value = [data.redeliver_rabbitmq_queue.orders.consumers == null, data.redeliver_rabbitmq_topology.orders.in_order]
}
`
		}
		c := b.commandLine(b.block("") + config(""))
		c.Apply()
		mustEqual(t, "the data sources", strings.TrimSpace(c.Must("output", "-json", "seen")), "[true,true]")
		tftest.ExpectNot(t, c.Plan("-detailed-exitcode"), "Warning")
		tftest.Expect(t, c.redeliver(0, "verify", "-"), "not checked: consumers: the broker keeps no statistics")
		c.redeliver(0, "status", "-")
		c.redeliver(0, "audit", "--vhost", b.vhost)

		// Each piece of a refusal's advice lets the edit pass.
		const migrate = "on_argument_change = \"migrate\"\n"
		consumer := rmqtest.Channel(t, b.broker, b.vhost)
		_, err := consumer.Consume("orders", "", false, false, false, false, nil)
		testkit.Must(t, err)
		c.Configure(b.block("") + config(migrate+"delivery_limit = 30"))
		tftest.Expect(t, c.PlanFails(), "set the provider's rabbitmq.amqp_endpoints, and stop the queue's consumers",
			`set delete_non_empty = true without on_argument_change = "migrate"`)
		testkit.Must(t, consumer.Close())
		b.send(0, 3)
		c.Configure(withAMQP + config(migrate+"delivery_limit = 30"))
		c.Apply()
		b.holdsEach("orders", 3)

		// A consumer that comes after the plan ends the migration, and does not block it.
		c.Configure(withAMQP + config(migrate+"delivery_limit = 35"))
		c.Plan("-out=plan")
		b.subscribeToOrders()
		tftest.Expect(t, c.MustFail("apply", "-no-color", "plan"), "stop the queue's consumers")
		b.mustBeGone("queues/%s/orders-migrating")
		b.subscribeToOrders()
		c.Configure(withAMQP + config("delete_non_empty = true\ndelivery_limit = 40"))
		c.Apply()
	})
	t.Run("no statistics and no AMQP", func(t *testing.T) {
		t.Parallel()
		b := &bundle{t: t, broker: second.broker, vhost: rmqtest.VHost(t, second.broker)}
		config := func(limit string) string {
			return `resource "redeliver_rabbitmq_dead_letter_queue" "orders" {
  topic           = "orders"
  convention      = "shove"
  extra_arguments = { "x-max-length" = ` + limit + ` }
}`
		}
		c := b.commandLine(b.block("") + config("1000"))
		c.Apply()
		c.Configure(b.block("") + config("2000"))
		tftest.Expect(t, c.PlanFails(), "only AMQP shows its consumers")
		c.Configure(b.block(fmt.Sprintf("amqp_endpoints = [%q]", b.amqpEndpoint())) + config("2000"))
		c.Apply()
		if !rmqtest.HasVersion(b.broker, "4.3") {
			return
		}
		b.vhost = rmqtest.VHost(t, b.broker)
		c = b.commandLine(b.block("") + delayed("1s", "2s", ""))
		c.Apply()
		tftest.Expect(t, c.PlanFails("-destroy"), "wait for a delayed retry", "disable_metrics_collector")
	})
}
