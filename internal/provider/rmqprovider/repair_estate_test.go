package rmqprovider_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// repair is a change by hand to one topic.
type repair struct {
	convention  topology.Convention
	settingsVia string
	change      func(*driftedTopic)
}

func (r repair) config(name string) string {
	common := fmt.Sprintf("convention = %q\nsettings_via = %q\ntimeouts = { update = \"5m\" }",
		r.convention.OrDefault(), cmp.Or(r.settingsVia, "arguments"))

	return fmt.Sprintf(`
resource "redeliver_rabbitmq_dead_letter_queue" %[1]q {
  topic = %[1]q
  %[2]s
}
resource "redeliver_rabbitmq_hold_ladder" %[1]q {
  topic  = %[1]q
  delays = ["1h"]
  %[2]s
}
resource "redeliver_rabbitmq_topic" %[1]q {
  name              = %[1]q
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.%[1]s.name
  hold_queues       = redeliver_rabbitmq_hold_ladder.%[1]s.queues
  bindings          = [{ exchange = "amq.direct", routing_key = %[1]q }]
  retry             = { strategy = "republish", max_retries = 1 }
  %[2]s
}
`, name, common)
}

// driftedTopic is a topic that a test changes by hand.
type driftedTopic struct {
	*bundle
	work, held, dead string
	// want has the number of messages in each queue after the repair.
	want map[string]int
	// stuck names the queues with messages that wait to be dead-lettered.
	stuck []string
}

func newDriftedTopic(b *bundle, name string, convention topology.Convention) *driftedTopic {
	spec := rmqtopology.Spec{Identity: rmqtopology.Identity{Topic: name, VHost: b.vhost, Convention: convention}}
	spec.HoldDelays = []time.Duration{time.Hour}
	ladder, err := spec.BuildLadder()
	testkit.Must(b.t, err)

	d := &driftedTopic{bundle: b, work: name, held: ladder.Queues[0].Name, dead: spec.DeadLetterQueueName()}
	d.want = map[string]int{d.work: 0, d.held: 0, d.dead: 0}
	return d
}

// repairAll makes each change to a topic of its own, and repairs all in one apply, whose output it returns.
func repairAll(t *testing.T, b *bundle, repairs map[string]repair) string {
	t.Helper()
	names := slices.Sorted(maps.Keys(repairs))
	var config strings.Builder
	for _, name := range names {
		config.WriteString(repairs[name].config(name))
	}

	c := b.commandLine(b.provider + config.String())
	c.Apply()
	objects := b.objects()
	policies := b.policyNames()

	want := map[string]int{}
	var stuck []string
	for _, name := range names {
		d := newDriftedTopic(b, name, repairs[name].convention)
		repairs[name].change(d)
		maps.Copy(want, d.want)
		stuck = append(stuck, d.stuck...)
	}
	for _, queue := range stuck {
		b.waitStuck(queue)
	}

	out := c.Apply("-parallelism=20")
	testkit.WaitFor(t, func() (bool, string) {
		var wrong []string
		for queue, n := range want {
			if got := rmqtest.Depth(t, b.broker, b.vhost, queue); got != n {
				wrong = append(wrong, fmt.Sprintf("queue %q has %d messages, want %d", queue, got, n))
			}
		}
		return len(wrong) == 0, strings.Join(wrong, "\n")
	})

	b.mustHave(objects...)
	if got := b.policyNames(); got != policies {
		t.Errorf("the policies are %q, want %q", got, policies)
	}
	tftest.Expect(t, c.Plan(), "No changes")
	return out
}

// waitStuck waits until the statistics show a queue's messages as stuck. An older count has them as ready or unacked.
func (b *bundle) waitStuck(queue string) {
	b.t.Helper()
	testkit.WaitFor(b.t, func() (bool, string) {
		var live struct {
			Total   int `json:"messages"`
			Ready   int `json:"messages_ready"`
			Unacked int `json:"messages_unacknowledged"`
		}
		testkit.Must(b.t, json.Unmarshal(b.request("GET", "queues/%s/"+queue, nil), &live))

		stuck := live.Total - live.Ready - live.Unacked
		return stuck == stuckCount, fmt.Sprintf("queue %q has %d stuck messages, want %d", queue, stuck, stuckCount)
	})
}

// fill publishes n messages that must stay in each queue.
func (d *driftedTopic) fill(n int, queues ...string) {
	for _, queue := range queues {
		d.publish(queue, n)
		d.want[queue] += n
	}
}

// set recreates a queue with some other arguments. A nil value removes its argument.
func (d *driftedTopic) set(queue string, changes topology.Arguments) {
	arguments := d.argumentsOf(queue)
	maps.Copy(arguments, changes)
	maps.DeleteFunc(arguments, func(_ string, value any) bool { return value == nil })
	d.remake(queue, arguments)
}

// redeclare recreates a queue as a classic queue with these properties.
func (d *driftedTopic) redeclare(queue string, isDurable, isAutoDelete bool) {
	d.request("DELETE", "queues/%s/"+queue, nil)
	d.request("PUT", "queues/%s/"+queue, map[string]any{"durable": isDurable, "auto_delete": isAutoDelete})
}

// remakeExchange recreates a direct exchange with another property, and binds the queues by their names.
func (b *bundle) remakeExchange(name, property string, value any, queues ...string) {
	settings := map[string]any{"type": "direct", "durable": true}
	settings[property] = value
	b.request("DELETE", "exchanges/%s/"+name, nil)
	b.request("PUT", "exchanges/%s/"+name, settings)

	for _, queue := range queues {
		b.request("POST", "bindings/%s/e/"+name+"/q/"+queue, map[string]string{"routing_key": queue})
	}
}

// stuckCount exceeds the 32 dead letters that RabbitMQ tries to route at a time.
const stuckCount = 40

// rejectSome rejects messages of the work queue, which must reach the dead-letter queue.
func (d *driftedTopic) rejectSome() {
	d.publish(d.work, stuckCount)
	channel := d.hold(d.work, stuckCount)
	testkit.Must(d.t, channel.Nack(stuckCount, true, false))
	testkit.Must(d.t, channel.Close())

	d.want[d.dead] += stuckCount
	d.stuck = append(d.stuck, d.work)
}

// expireSome lets messages expire in the hold queue, which must reach the work queue.
func (d *driftedTopic) expireSome() {
	message := amqp091.Publishing{DeliveryMode: amqp091.Persistent, Expiration: "1"}
	rmqtest.Publish(d.t, d.broker, d.vhost, "", d.held, slices.Repeat([]amqp091.Publishing{message}, stuckCount)...)

	d.want[d.work] += stuckCount
	d.stuck = append(d.stuck, d.held)
}
