package rmqprovider_test

import (
	"bytes"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/terraform-plugin-log/tflogtest"
	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// migratingOrders is a topic whose queue is migrated, with its dead-letter queue.
func migratingOrders(more string) string {
	return pair(`on_argument_change = "migrate"
  bindings = [{ exchange = "amq.topic", routing_key = "order.*" }]
  ` + more)
}

// send publishes messages through the topic's exchange, from one number to the one before another.
func (b *bundle) send(from, to int) {
	b.t.Helper()
	b.sendTo("amq.topic", "order.made", from, to)
}

// sendTo fills the queue that the key names, if there is no exchange.
func (b *bundle) sendTo(exchange, key string, from, to int) {
	b.t.Helper()
	messages := make([]amqp091.Publishing, to-from)
	for i := range messages {
		messages[i] = amqp091.Publishing{MessageId: fmt.Sprint(from + i), DeliveryMode: amqp091.Persistent}
	}
	if exchange == "" {
		rmqtest.Fill(b.t, b.broker, b.vhost, key, messages...)
		return
	}
	rmqtest.Publish(b.t, b.broker, b.vhost, exchange, key, messages...)
}

// holdsEach checks that a queue holds the messages up to a number, each once.
func (b *bundle) holdsEach(queue string, n int) {
	b.t.Helper()
	rmqtest.WaitDepth(b.t, b.broker, b.vhost, queue, n)
	seen := map[string]int{}
	for _, d := range rmqtest.Drain(b.t, b.broker, b.vhost, queue) {
		seen[d.MessageId]++
	}
	for i := range n {
		if seen[fmt.Sprint(i)] != 1 {
			b.t.Errorf("message %d is there %d times", i, seen[fmt.Sprint(i)])
		}
	}
}

const migratingQueue, migratingSwitch = "queues/%s/orders-migrating", "exchanges/%s/orders-migrating"

func TestQueueIsMigratedWhileMessagesArePublished(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + migratingOrders("delivery_limit = 100"))
	c.Apply()
	before := b.objects()
	b.send(0, 1000)
	b.waitCounted("orders", 1000)
	c.Configure(b.provider + migratingOrders("delivery_limit = 200"))
	out := c.Plan()
	tftest.Expect(t, out, "will be updated in-place", `"x-delivery-limit" = "100" -> "200"`)
	tftest.Expect(t, out, `Queue "orders" will be recreated`,
		"RabbitMQ cannot change a queue's arguments", "changes x-delivery-limit from 100 to 200",
		"resets their delivery counts", `wait in queue "orders-migrating"`)
	tftest.ExpectNot(t, out, "must be replaced")

	sent, end, ended := 1000, make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		pace := time.NewTicker(50 * time.Millisecond)
		defer pace.Stop()
		for {
			select {
			case <-end:
				return
			case <-pace.C:
				b.send(sent, sent+20)
				sent += 20
			}
		}
	}()
	out = c.Apply()
	close(end)
	<-ended
	tftest.Expect(t, out, `Warning: Queue "orders" was migrated`, "messages were moved out of queue", "and", "back into it")
	if got := b.argumentsOf("orders")["x-delivery-limit"]; got != float64(200) {
		t.Errorf("the delivery limit is %v", got)
	}
	tftest.Expect(t, c.Plan(), "No changes")
	b.mustHave(before...)
	t.Logf("%d messages were published, %d of them after the first thousand", sent, sent-1000)
	b.holdsEach("orders", sent)
	c.Apply("-destroy")
	b.mustHave()
}

// interruptible is a kind of resource whose migration can be interrupted.
type interruptible struct {
	noun, queue, argument string
	exchange, key         string // what leads to the queue
	// config has that argument of the queue be n.
	config func(n int, more string) string
}

func interruptibles() []interruptible {
	failureQueue := func(noun, resource, queue string) interruptible {
		return interruptible{noun, queue, "x-max-length", "orders-retry", queue, func(n int, more string) string {
			return fmt.Sprintf("resource %q \"orders\" {\n topic = \"orders\"\n extra_arguments = { \"x-max-length\" = %d, \"x-overflow\" = \"reject-publish\" }\n %s\n}\n", resource, n, more)
		}}
	}
	return []interruptible{
		{"topic", "orders", "x-delivery-limit", "amq.topic", "order.made", func(n int, more string) string {
			return pair(fmt.Sprintf("delivery_limit = %d\n bindings = [{ exchange = \"amq.topic\", routing_key = \"order.*\" }]\n %s", n, more))
		}},
		failureQueue("dead-letter queue", "redeliver_rabbitmq_dead_letter_queue", "orders-dlq"),
		failureQueue("parked queue", "redeliver_rabbitmq_parked_queue", "orders-parked"),
	}
}

const migrateIt, replaceIt = `on_argument_change = "migrate"`, `on_argument_change = "replace"` + "\n"

// interrupted is a resource whose migration was cut off at the worst moment, when there is no queue, with 500 messages.
type interrupted struct {
	*bundle
	interruptible
	p      *proxy
	c      *commandLine
	before []string
}

// throughProxy is the block of a provider that reaches the broker through a proxy, without trying again.
func (b *bundle) throughProxy(p *proxy) string {
	return b.blockAt(p.URL, b.broker.Username(), b.broker.Password(), fmt.Sprintf("max_retries = 0\n amqp_endpoints = [%q]", b.amqpEndpoint()))
}

// isOfQueue reports whether a request is about a queue itself.
func isOfQueue(r *http.Request, queue string) bool {
	return strings.HasPrefix(r.URL.Path, "/api/queues/") && strings.HasSuffix(r.URL.Path, "/"+queue)
}

// madeAgain calls what is to happen when a queue was deleted and is to be made again. Where that returns true nothing goes
// through from then on.
func (p *proxy) madeAgain(queue string, then func() (cut bool)) {
	var deleted, cut atomic.Bool
	p.answer(func(w http.ResponseWriter, r *http.Request) bool {
		if isOfQueue(r, queue) && r.Method == http.MethodPut && deleted.Load() && !cut.Load() {
			cut.Store(then())
		}
		deleted.Store(deleted.Load() || isOfQueue(r, queue) && r.Method == http.MethodDelete)
		if cut.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		return cut.Load()
	})
}

func interrupt(t *testing.T, kind interruptible) *interrupted {
	t.Helper()
	i := &interrupted{bundle: setup(t), interruptible: kind}
	i.p = newProxy(t, i.broker, "")
	i.c = i.commandLine("")
	i.configure(1000, migrateIt)
	i.c.Apply()
	i.before = i.objects()
	i.sendTo(i.exchange, i.key, 0, 500)
	i.p.madeAgain(i.queue, func() bool { return true })
	i.configure(2000, migrateIt)
	tftest.Expect(t, i.c.ApplyFails(), "Could not update the "+i.noun, fmt.Sprintf("Migrating queue %q", i.queue), "503", "500 messages were moved out of queue",
		fmt.Sprintf("Any remaining messages are in that queue or in %q", i.migrating()), "apply again to resume")
	i.p.answerNoMore()
	i.mustExist("queues/%s/"+i.migrating(), "exchanges/%s/"+i.migrating())
	i.mustBeGone("queues/%s/" + i.queue)
	return i
}

func (i *interrupted) migrating() string { return i.queue + "-migrating" }

func (i *interrupted) configure(n int, more string) {
	i.t.Helper()
	i.c.Configure(i.throughProxy(i.p) + i.config(n, more))
}

func (i *interrupted) is(n int) {
	i.t.Helper()
	if got := i.argumentsOf(i.queue)[i.argument]; got != float64(n) {
		i.t.Errorf("%s is %v, want %d", i.argument, got, n)
	}
}

// finished checks that nothing is left of the migration and that each of the messages is there, once.
func (i *interrupted) finished(n int) {
	i.t.Helper()
	i.mustBeGone("queues/%s/"+i.migrating(), "exchanges/%s/"+i.migrating())
	i.mustHave(i.before...)
	tftest.Expect(i.t, i.c.Plan(), "No changes")
	i.holdsEach(i.queue, n)
}

func TestInterruptedMigrationIsFinished(t *testing.T) {
	for _, kind := range testtier.Sample(t, 1, interruptibles()) {
		ways := map[string]func(i *interrupted){
			"by the same configuration": func(i *interrupted) {
				tftest.Expect(i.t, i.c.Apply(), fmt.Sprintf("Warning: Queue %q was migrated", i.queue),
					"This run resumed an earlier attempt")
				i.is(2000)
			},
			"by one that was taken back": func(i *interrupted) {
				i.configure(1000, "")
				out := i.c.Plan()
				tftest.Expect(i.t, out, `migrating`, `true -> null`)
				tftest.Expect(i.t, i.c.Apply(), fmt.Sprintf("Warning: Queue %q was migrated", i.queue))
				i.is(1000)
			},
			"before a destroy, which is refused": func(i *interrupted) {
				tftest.Expect(i.t, i.c.ApplyFails("-destroy"), "Could not delete the "+i.noun, fmt.Sprintf("queue %q holds 600 messages", i.queue))
				i.is(1000) // as it was: nobody said that it is to be another one
				i.c.Apply()
				i.is(2000)
			},
		}
		for _, name := range testtier.Sample(t, 1, slices.Sorted(maps.Keys(ways))) {
			t.Run(kind.noun+"/"+name, func(t *testing.T) {
				i := interrupt(t, kind)
				out := i.c.Plan()
				tftest.Expect(t, out, fmt.Sprintf("An interrupted change of %q will be finished", i.queue))
				tftest.ExpectNot(t, out, "will be created")
				i.sendTo(i.exchange, i.key, 500, 600) // a queue takes it whatever is interrupted
				ways[name](i)
				i.finished(600)
			})
		}
	}
}

// TestUnreadableMigration: a queue that is not there is no reason to forget the resource, or to call it destroyed, while it
// cannot be told whether a migration has its messages elsewhere.
func TestUnreadableMigration(t *testing.T) {
	for _, kind := range interruptibles() {
		t.Run(kind.noun, func(t *testing.T) {
			i := interrupt(t, kind)
			i.p.answer(func(w http.ResponseWriter, r *http.Request) bool {
				// The list too: a provider reads one by one what it cannot list.
				unreadable := r.Method == http.MethodGet && strings.HasPrefix(r.URL.Path, "/api/exchanges/") && (strings.HasSuffix(r.URL.Path, "/"+i.migrating()) || strings.Count(r.URL.Path, "/") == 3)
				if unreadable {
					w.WriteHeader(http.StatusServiceUnavailable)
				}
				return unreadable
			})
			says := []string{fmt.Sprintf("check whether a migration of queue %q was interrupted", i.queue), i.migrating(), "503", "Nothing was changed"}
			known := len(i.c.State())
			tftest.Expect(t, i.c.PlanFails(), append([]string{"Could not read the " + i.noun}, says...)...)
			tftest.Expect(t, i.c.ApplyFails("-destroy", "-refresh=false"), append([]string{"Could not delete the " + i.noun}, says...)...)
			if got := len(i.c.State()); got != known {
				t.Errorf("%d resources are left in state, want %d", got, known)
			}
			i.p.answerNoMore()
			i.c.Apply()
			i.is(2000)
			i.finished(500)
		})
	}
}

// TestMigrationThatBeginsDuringADelete: the resource is kept when its queue was deleted under a migration of another apply.
func TestMigrationThatBeginsDuringADelete(t *testing.T) {
	b := setup(t)
	p := newProxy(t, b.broker, "")
	c := b.commandLine(b.throughProxy(p) + migratingOrders("delivery_limit = 100"))
	c.Apply()
	names := rmqtopology.Queue{Name: "orders"}.Migrating()
	arguments := names.SwitchArguments(topology.Arguments{"x-queue-type": "quorum", "x-delivery-limit": 100}, "")
	var began atomic.Bool
	p.answer(func(_ http.ResponseWriter, r *http.Request) bool {
		if isOfQueue(r, "orders") && r.Method == http.MethodDelete && !began.Swap(true) {
			b.request(http.MethodPut, "exchanges/%s/"+names.Switch, map[string]any{"type": "fanout", "durable": true, "arguments": arguments})
		}
		return false
	})
	tftest.Expect(t, c.ApplyFails("-destroy"), "Could not delete the topic", `Queue "orders" in vhost`, "while another apply started to migrate it", `queue "orders-migrating"`, "destroy again")
	if _, kept := c.State()["redeliver_rabbitmq_topic.orders"]; !kept {
		t.Error("the topic is not in the state any more")
	}
	b.mustBeGone("queues/%s/orders")
	c.Apply("-destroy")
	b.mustHave()
}

// TestTimeoutsBoundAMigration: somebody holds a message of the migrating queue, and so neither an apply nor a destroy can end.
func TestTimeoutsBoundAMigration(t *testing.T) {
	b := setup(t)
	p := newProxy(t, b.broker, "")
	config := func(limit int) string {
		return b.throughProxy(p) + migratingOrders(fmt.Sprintf("delivery_limit = %d\n timeouts = { update = \"60s\", delete = \"20s\" }", limit))
	}
	c := b.commandLine(config(100))
	c.Apply()
	before := b.objects()
	b.send(0, 100)
	ch := rmqtest.Channel(t, b.broker, b.vhost)
	var held amqp091.Delivery
	p.madeAgain("orders", func() bool {
		d, ok, err := ch.Get("orders-migrating", false)
		if !ok || err != nil {
			t.Errorf("no message is in the migrating queue: %v", err)
		}
		held = d
		return false
	})
	c.Configure(config(200))
	tftest.Expect(t, c.ApplyFails(), "Could not update the topic", `queue "orders-migrating" holds 1 message (0 ready, 1 unacknowledged)`, "its consumers must settle their unacknowledged messages",
		`100 messages were moved out of queue "orders" and 99 back into it`, `Any remaining messages are in that queue or in "orders-migrating"`, "apply again to resume", "timeouts attribute")
	p.answerNoMore()
	b.mustExist(migratingQueue, migratingSwitch, "queues/%s/orders")
	tftest.Expect(t, c.ApplyFails("-destroy"), `Error: Queue "orders" holds messages`, "holds 99 messages")
	drained := b.drainQuietly("orders")
	tftest.Expect(t, c.ApplyFails("-destroy"), "Could not delete the topic", "An interrupted migration must be finished before the queue is deleted", "holds 1 message", "timeouts attribute")
	for _, d := range drained {
		rmqtest.Publish(t, b.broker, b.vhost, "", "orders", amqp091.Publishing{MessageId: d.MessageId, Body: d.Body})
	}
	b.mustExist(migratingQueue, migratingSwitch, "queues/%s/orders")
	if err := ch.Reject(held.DeliveryTag, true); err != nil {
		t.Fatal(err)
	}
	tftest.Expect(t, c.Apply(), `Warning: Queue "orders" was migrated`, "0 messages were moved out", "1 back into it")
	b.limited(200)
	b.mustHave(before...)
	b.holdsEach("orders", 100)
}

// drainQuietly empties a queue, and waits until its statistics show no flow. A delete would otherwise spend its timeout
// on that wait. It takes the messages without acks, which count as a flow too.
func (b *bundle) drainQuietly(queue string) (drained []amqp091.Delivery) {
	b.t.Helper()
	ch := rmqtest.Channel(b.t, b.broker, b.vhost)
	for {
		d, ok, err := ch.Get(queue, true)
		testkit.Must(b.t, err)
		if !ok {
			break
		}
		drained = append(drained, d)
	}

	admin, err := rmqadmin.New(rmqadmin.Config{
		Endpoints: []string{b.broker.ManagementURL()}, Username: b.broker.Username(), Password: b.broker.Password(),
	})
	testkit.Must(b.t, err)
	defer admin.Close()
	testkit.Must(b.t, admin.AwaitQuiet(b.t.Context(), b.vhost, queue))
	return drained
}

// TestProgressIsLogged: each step is, and how far it came, however short it was.
func TestProgressIsLogged(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	progress := rmqchange.LogProgress(tflogtest.RootLogger(t.Context(), &out), "orders")
	for _, p := range []migration.Progress{
		{Step: migration.StepEmpty, Left: 5},
		{Step: migration.StepEmpty, Moved: 2, Left: 3},
		{Step: migration.StepEmpty, Moved: 5},
		{Step: migration.StepReplace, Moved: 5},
		{Step: migration.StepReturn},
		{Step: migration.StepReturn, Moved: 4, Waiting: "one"},
	} {
		progress(p)
	}
	lines, err := tflogtest.MultilineJSONDecode(&out)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, line := range lines {
		got = append(got, fmt.Sprint(line["@level"], " ", line["@message"], " ", line["queue"], " ", line["moved"], " ", line["left"], line["waiting"]))
	}
	want := []string{
		"info migrating a queue: moving messages to the migrating queue orders 0 5",
		"info migrating a queue: moving messages to the migrating queue orders 5 0",
		"info migrating a queue: replacing the queue orders 5 0",
		"info migrating a queue: moving messages back orders 0 0",
	}
	if !slices.Equal(got, want) {
		t.Errorf("logged:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// TestMovedTopicIsRefusedWhileItHoldsMessages: messages move to another name only with "migrate", and never to another
// vhost.
func TestMovedTopicIsRefusedWhileItHoldsMessages(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ identity, on, refusal, applied string }{
		"to another name": {
			`name = "purchases"`, rmqplan.OnChangeReplace,
			"this plan recreates or renames it. Drain it first", "0 added, 1 changed, 0 destroyed",
		},
		"to another vhost": {
			"name = \"orders\"\n vhost = \"OTHER\"", rmqplan.OnChangeMigrate,
			"this plan replaces it. Drain it first, or set delete_non_empty = true", "1 added, 0 changed, 1 destroyed",
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := setup(t)
			config := func(identity string) string {
				return b.provider + fmt.Sprintf(`
resource "redeliver_rabbitmq_topic" "orders" {
  %s
  allow_message_loss = true
  retry              = { delays = ["5s"] }
  bindings           = [{ exchange = "amq.topic", routing_key = "order.*" }]
  on_argument_change = %q
}
`, identity, test.on)
			}
			c := b.commandLine(config(`name = "orders"`))
			c.Apply()
			b.send(0, 1)
			c.Configure(config(strings.Replace(test.identity, "OTHER", rmqtest.VHost(t, b.broker), 1)))
			c.refuses(nil, `Error: Queue "orders" holds messages`, "holds 1 message", test.refusal)
			b.send(1, 2) // its bindings are as they were
			b.holdsEach("orders", 2)
			tftest.Expect(t, c.Apply(), test.applied)
		})
	}
}

func (b *bundle) limited(want int) {
	b.t.Helper()
	if got := b.argumentsOf("orders")["x-delivery-limit"]; got != float64(want) {
		b.t.Errorf("the delivery limit is %v, want %d", got, want)
	}
}

func TestDriftIsRepairedByMigration(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + migratingOrders("delivery_limit = 100"))
	c.Apply()
	b.remake("orders", map[string]any{"x-queue-type": "classic", "x-max-length": 100000})
	b.request("POST", "bindings/%s/e/amq.topic/q/orders", map[string]any{"routing_key": "order.*"})
	b.send(0, 300)
	tftest.Expect(t, c.Plan(), `Queue "orders" will be recreated`, "x-queue-type")
	c.Apply()
	b.limited(100)
	tftest.Expect(t, c.Plan(), "No changes")
	b.holdsEach("orders", 300)
}

// TestDeadLetterQueueIsMigrated migrates it under the topic that points at it, by its exchange.
func TestDeadLetterQueueIsMigrated(t *testing.T) {
	b := setup(t)
	config := func(more string) string {
		return b.provider + `
resource "redeliver_rabbitmq_dead_letter_queue" "orders" {
  topic              = "orders"
  on_argument_change = "migrate"
  ` + more + `
}
resource "redeliver_rabbitmq_topic" "orders" {
  name              = "orders"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.orders.name
  retry             = { delays = ["5s"] }
}
`
	}
	c := b.commandLine(config(""))
	c.Apply()
	before := b.objects()
	rmqtest.Publish(t, b.broker, b.vhost, "orders-retry", "orders-dlq", amqp091.Publishing{MessageId: "0"}, amqp091.Publishing{MessageId: "1"})
	c.Configure(config(`extra_arguments = { "x-max-length" = 100000, "x-overflow" = "reject-publish" }`))
	tftest.Expect(t, c.Apply(), `Queue "orders-dlq" was migrated`)
	if got := b.argumentsOf("orders-dlq")["x-max-length"]; got != float64(100000) {
		t.Errorf("x-max-length is %v", got)
	}
	b.mustHave(before...)
	tftest.Expect(t, c.Plan(), "No changes")
	b.holdsEach("orders-dlq", 2)
}

func TestSettingsMoveIntoAPolicyByMigration(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + migratingOrders("delivery_limit = 100"))
	c.Apply()
	b.send(0, 100)
	for _, via := range []string{"policy", "arguments"} {
		c.Configure(b.provider + migratingOrders("delivery_limit = 100\n settings_via = \""+via+"\""))
		tftest.Expect(t, c.Apply(), `Queue "orders" was migrated`)
		if _, has := b.argumentsOf("orders")["x-delivery-limit"]; has != (via == "arguments") {
			t.Errorf("settings_via = %q: the arguments are %v", via, b.argumentsOf("orders"))
		}
		tftest.Expect(t, c.Plan(), "No changes")
	}
	b.holdsEach("orders", 100)
}

func TestMigrationIsRefused(t *testing.T) {
	b := setup(t)
	shove := func(more string) string {
		return `
resource "redeliver_rabbitmq_dead_letter_queue" "orders" {
  topic      = "orders"
  convention = "shove"
}
resource "redeliver_rabbitmq_hold_ladder" "orders" {
  topic      = "orders"
  convention = "shove"
  delays     = ["5s"]
}
resource "redeliver_rabbitmq_topic" "orders" {
  name               = "orders"
  convention         = "shove"
  dead_letter_queue  = redeliver_rabbitmq_dead_letter_queue.orders.name
  hold_queues        = redeliver_rabbitmq_hold_ladder.orders.queues
  retry              = { strategy = "republish" }
  on_argument_change = "migrate"
  ` + more + `
}
`
	}
	c := b.commandLine(b.provider + shove(""))
	c.Apply()
	longer := `extra_arguments = { "x-max-length" = 100000 }`
	c.Configure(b.provider + shove(longer))
	tftest.Expect(t, c.Plan(), `Queue "orders" will be recreated`) // no message flows
	b.sendTo("", "orders", 0, 3)
	consumer := b.hold("orders", 3)
	c.refuses(nil, `Queue "orders" cannot be migrated`, `"orders" receives messages through the default exchange`,
		`queue "orders-hold-5s" dead-letters to it`, "set allow_default_exchange_loss = true")
	if err := consumer.Close(); err != nil {
		t.Fatal(err)
	}
	c.Configure(b.withoutAMQP() + shove(longer+"\n allow_default_exchange_loss = true"))
	out := c.PlanFails()
	tftest.Expect(t, out, `Queue "orders" cannot be migrated`, "moving messages needs AMQP", "amqp_endpoints")
	tftest.ExpectNot(t, out, "set allow_default_exchange_loss = true")
	c.Configure(b.provider + shove(longer+"\n allow_default_exchange_loss = true"))
	tftest.Expect(t, c.Apply(), `Queue "orders" was migrated`)
	tftest.Expect(t, c.Plan(), "No changes")
	c.Configure(b.provider + shove(longer+"\n allow_default_exchange_loss = true\n settings_via = \"policy\""))
	tftest.Expect(t, c.Plan(), `x-dead-letter-routing-key moves to policy "`, `x-max-length moves to policy "`)
	b.holdsEach("orders", 3)
}

func TestSequencedTopicInUseIsNotMigrated(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + migratingOrders("sequenced = true"))
	c.Apply()
	b.send(0, 3)
	c.Configure(b.provider + migratingOrders("sequenced = true\n delivery_limit = 200"))
	c.refuses(nil, `Queue "orders" cannot be migrated`, "holds 3 messages", "would break its message order")
	b.waitCounted("orders", 3)
}

// TestBindingOfAnInterruptedMigration: the binding of a resource of its own is at the switch, and belongs to that resource
// there too.
func TestBindingOfAnInterruptedMigration(t *testing.T) {
	b := setup(t)
	p := newProxy(t, b.broker, "")
	config := func(limit int, bindings ...string) string {
		text := b.throughProxy(p) + migratingOrders(fmt.Sprintf("delivery_limit = %d", limit))
		for _, key := range bindings {
			text += fmt.Sprintf(`
resource "redeliver_rabbitmq_binding" %q {
  source      = "amq.direct"
  destination = redeliver_rabbitmq_topic.orders.name
  routing_key = %q
}
`, key, key)
		}
		return text
	}
	c := b.commandLine(config(100, "stays", "goes"))
	c.Apply()
	p.answer(func(w http.ResponseWriter, r *http.Request) bool {
		cut := r.Method == http.MethodPut && isOfQueue(r, "orders")
		if cut {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		return cut
	})
	c.Configure(config(200, "stays", "goes"))
	c.ApplyFails()
	p.answerNoMore()
	b.mustExist(migratingSwitch)
	c.Configure(config(200, "stays"))
	tftest.Expect(t, c.Plan(), "0 to add, 1 to change, 1 to destroy")
	c.Apply()
	b.limited(200)
	b.mustHave("queue orders", "queue orders-dlq", "exchange orders-retry", "binding orders-retry -> orders-dlq (orders-dlq)",
		"binding amq.topic -> orders (order.*)", "binding amq.direct -> orders (stays)")
	tftest.Expect(t, c.Plan(), "No changes")
}

// TestRefusedMigrationWritesNoPolicy: the queue has outgrown, since the plan, the limit that its policy was to set.
func TestRefusedMigrationWritesNoPolicy(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + shovePair(""))
	c.Apply()
	c.Configure(b.provider + shovePair(`on_argument_change = "migrate"
  allow_default_exchange_loss = true
  settings_via    = "policy"
  extra_arguments = { "x-max-length" = 2 }
  bindings        = [{ exchange = redeliver_rabbitmq_exchange.first.name, routing_key = "" }]`) + `
resource "redeliver_rabbitmq_exchange" "first" { # after its first write an apply checks no plan
  name = "first"
  type = "fanout"
}`)
	c.Plan("-out=saved")
	b.sendTo("", "orders", 0, 5)
	tftest.Expect(t, c.ApplyFails("saved"), "Could not update", "would drop the oldest")
	if policies := b.policies(); len(policies) > 0 {
		t.Errorf("there are the policies %v", policies)
	}
	b.holdsEach("orders", 5)
}

func TestPlanOfAMigration(t *testing.T) {
	b := setup(t)
	bounded := `extra_arguments = { "x-max-length-bytes" = 16 }` + "\n"
	c := b.commandLine(b.provider + shovePair(bounded))
	c.Apply()
	b.publish("orders", 1)
	bounded += "max_priority = 5\n"
	c.Configure(b.provider + shovePair(bounded+`on_argument_change = "migrate"`))
	tftest.Expect(t, c.PlanFails(), "x-max-length-bytes = 16 the queue drops its oldest",
		"To accept an overflow, set delete_non_empty = true")
	overflowing := bounded + migrateIt + "\n delete_non_empty = true"
	c.Configure(b.provider + shovePair(overflowing))
	tftest.Expect(t, c.PlanFails(), "it has no bindings for publishers", "set allow_default_exchange_loss = true")
	c.Configure(b.provider + shovePair(overflowing+"\n allow_default_exchange_loss = true"))
	tftest.Expect(t, c.Plan(), "will be recreated")

	c.Configure(b.provider + shovePair(bounded+"on_argument_change = terraform_data.how.output") + `resource "terraform_data" "how" { input = "migrate" }`)
	tftest.Expect(t, c.PlanFails(), `Error: Queue "orders" cannot be migrated`) // it is planned like the default

	c.Configure(b.provider + shovePair(`timeouts = { update = "0s" }`))
	tftest.Expect(t, c.PlanFails(), "A timeout of 0s is too short")
}

func TestPlansOfMigrationsShareTheirReads(t *testing.T) {
	b := setup(t)
	p := newProxy(t, b.broker, "")
	var requests counting
	p.answer(requests.record)
	const topics = 24
	config := func(limit int) string {
		return b.throughProxy(p) + fmt.Sprintf(`
resource "redeliver_rabbitmq_dead_letter_queue" "many" {
  count              = %d
  topic              = "orders${count.index}"
  convention         = "shove"
  on_argument_change = "migrate"
  extra_arguments    = { "x-max-length" = %d }
}`, topics, limit)
	}
	c := b.commandLine(config(1000))
	c.Apply()
	c.Configure(config(500))
	requests.take()
	tftest.Expect(t, c.Plan(), fmt.Sprintf("%d to change", topics), "will be recreated")
	// What any plan reads, and two requests for each of the first six counts and one for all others.
	if seen := requests.take(); len(seen) > 20+13 {
		t.Errorf("%d requests to plan %d migrations:\n%s", len(seen), topics, strings.Join(seen, "\n"))
	}
}
