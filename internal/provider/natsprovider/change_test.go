package natsprovider_test

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

func TestRenameKeepsMessages(t *testing.T) {
	w := setup(t)
	named := func(name string) *workspace {
		const first = "lifecycle { create_before_destroy = true }"
		w.Configure(block("dead_letter_queue", "x", `topic = "`+name+`"`, first, "max_message_size = 10"),
			block("topic", "x", `name = "`+name+`"`, first, `retry = { delays = ["1s"] }`,
				"dead_letter_queue = redeliver_nats_dead_letter_queue.x.name"))
		return w
	}
	named("orders").Apply()
	w.publish("orders", "orders", "orders-dlq")
	w.next("orders", "orders-consumer")
	named("sales").Apply().Says("0 added, 2 changed, 0 destroyed", `moves its messages to stream "sales"`)
	w.holds(map[string]uint64{"sales": 2, "sales-dlq": 1})
	w.PlanIsEmpty()
	w.verify()
}

func TestChangesWithAGapFailThePlan(t *testing.T) {
	w := setup(t)
	w.stream(jetstream.StreamConfig{Name: "one"})
	w.stream(jetstream.StreamConfig{Name: "two"})
	named := func(name string) string {
		return block("topic", "x", `name = "`+name+`"`, `subjects = ["x"]`, "allow_message_loss = true",
			"retry = { max_retries = 0 }")
	}
	w.Configure(dlq(), named("x"), topic("a", `existing_stream = "one"`)).Apply()
	w.Configure(dlq(`storage = "memory"`), named("y"), topic("a", `existing_stream = "two"`)).PlanFails().
		Says(`cannot change storage of stream "orders-dlq"`, `cannot hand the subjects of stream "x"`,
			`cannot move consumer "a-consumer"`)
}

func TestNewConsumerKeepsThePosition(t *testing.T) {
	w := setup(t)
	w.stream(jetstream.StreamConfig{Name: "log"})
	w.stream(jetstream.StreamConfig{Name: "bus", Retention: jetstream.InterestPolicy})
	const log, bus = `existing_stream = "log"`, `existing_stream = "bus"`
	w.Configure(topic("a", log), topic("b", bus), topic("c", log)).Apply()
	w.publish("log.1", "log.2", "bus.1", "bus.2")
	w.Must(w.next("log", "a-consumer").DoubleAck(t.Context()))
	w.Must(w.next("bus", "b-consumer").DoubleAck(t.Context()))
	w.next("log", "a-consumer")
	w.Configure(topic("a", log, `consumer = "new"`), topic("b", bus, `consumer = "new"`),
		topic("c", log, `deliver_policy = "new"`)).Apply()
	for _, c := range [][3]string{{"log", "new", "log.2"}, {"bus", "new", "bus.2"}, {"log", "c-consumer", "log.1"}} {
		if got := w.next(c[0], c[1]).Subject(); got != c[2] {
			t.Errorf("consumer %s of %s starts at %s, want %s", c[1], c[0], got, c[2])
		}
	}
	w.PlanIsEmpty()
	w.verify()
}

func TestImportDeliversStrandedMessages(t *testing.T) {
	w := setup(t)
	w.stream(jetstream.StreamConfig{Name: "jobs", Subjects: []string{"jobs"}, Retention: jetstream.WorkQueuePolicy})
	w.consumer("jobs", jetstream.ConsumerConfig{Durable: "jobs-consumer", MaxDeliver: 1})
	w.publish("jobs", "jobs")
	// The nak must arrive before the next pull, which gives up on the message.
	_, err := w.js.Conn().RequestWithContext(t.Context(), w.next("jobs", "jobs-consumer").Reply(), []byte("-NAK"))
	w.Must(err)
	w.Must(w.next("jobs", "jobs-consumer").DoubleAck(t.Context()))
	w.stream(jetstream.StreamConfig{Name: "log"})
	w.consumer("log", jetstream.ConsumerConfig{
		Durable: "a-consumer", DeliverPolicy: jetstream.DeliverByStartTimePolicy, OptStartTime: new(time.Now()),
	})
	w.publish("log.a")
	w.next("log", "a-consumer")
	w.Configure(topic("jobs"), importing("topic.jobs", "jobs"), topic("a", `existing_stream = "log"`),
		importing("topic.a", "log/a-consumer")).
		Apply().Says("stranded_messages")
	w.next("jobs", "jobs-consumer")
	w.PlanIsEmpty()
}
