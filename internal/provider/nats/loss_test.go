package nats_test

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

const accept = "delete_non_empty = true"

func TestLossesFailThePlan(t *testing.T) {
	w := quick(t)
	w.stream(jetstream.StreamConfig{Name: "log"})
	w.stream(jetstream.StreamConfig{Name: "bus", Retention: jetstream.InterestPolicy})
	const log, bus = `existing_stream = "log"`, `existing_stream = "bus"`
	w.configure(topic("count"), topic("size"), topic("disk"), topic("forced"), topic("wide", `subjects = ["wide.*"]`), topic("busy"), topic("removed"),
		topic("replay", log, `subjects = ["log.r"]`), topic("filter", log), topic("skip", log), topic("gone", log), topic("interest", bus)).apply()
	w.publish("count", "count", "size", "disk", "forced", "wide.a", "wide.b", "wide.b", "busy", "removed", "log.r", "log.x", "bus.a")
	w.next("busy", "busy-consumer")
	w.must(w.next("log", "replay-consumer").DoubleAck(t.Context()))
	w.configure(topic("count", "max_messages = 1"), topic("size", "max_bytes = 10"), topic("disk", `storage = "memory"`), topic("forced"),
		topic("wide", `subjects = ["wide.a"]`), topic("busy", `consumer = "new"`), topic("replay", log, `subjects = ["log.r"]`, `consumer = "new"`),
		topic("filter", log, `subjects = ["log.r"]`), topic("skip", log, `deliver_policy = "new"`), topic("interest", bus, `deliver_policy = "new"`),
	).planFails("-replace=redeliver_nats_topic.forced").says(
		"At max_messages = 1", "At max_bytes = 10", `"disk" holds 1 message`, `"forced" holds 1 message`, `"removed" holds 1 message`,
		`"wide" holds 2 messages on subjects`, "resets retry counts", "repeat those that it has acked", "up to 1 message on subjects",
		"would skip", `"gone-consumer" of stream "log" has not acked 2 messages`, "an interest stream drops with the consumer", "missing for a moment")
}

func TestApplyChecksAgain(t *testing.T) {
	w := full(t)
	w.stream(jetstream.StreamConfig{Name: "log"})
	const log = `existing_stream = "log"`
	w.configure(topic("removed"), topic("count"), topic("disk"), topic("busy"), topic("gone", log)).apply()
	w.configure(topic("count", "max_messages = 1"), topic("disk", `storage = "memory"`), topic("busy", `consumer = "new"`), topic("late")).run(true, "plan", "-out=saved")
	w.stream(jetstream.StreamConfig{Name: "late"})
	w.publish("removed", "count", "count", "disk", "busy", "log.a")
	w.next("busy", "busy-consumer")
	w.run(false, "apply", "saved").says(`"removed" holds 1 message`, "max_messages = 1", `"disk" holds 1 message`, "resets retry counts", "has not acked 1 message", `Stream "late" exists`)
	w.holds(map[string]uint64{"removed": 1, "count": 2, "disk": 1, "busy": 1, "log": 1, "late": 0})
}

func TestAcceptedLosses(t *testing.T) {
	w := full(t)
	w.configure(topic("a"), topic("b")).apply()
	w.publish("a", "b", "b")
	w.run(true, "taint", "redeliver_nats_topic.a")
	w.planFails().says(`"a" holds 1 message`).omits("already exists")
	w.configure(topic("a", `storage = "memory"`) + topic("b", "max_messages = 1", accept)).planFails()
	w.run(true, "untaint", "redeliver_nats_topic.a")
	w.configure(topic("a", `storage = "memory"`, accept), topic("b", "max_messages = 1", accept)).apply().says("so the change is allowed")
	w.holds(map[string]uint64{"a": 0, "b": 2}) // 2.15 does not trim a stream that discards new messages
	w.apply("-destroy")
	w.holds(nil)
}

func TestMaxAgeBelowTheOldestMessage(t *testing.T) {
	w := full(t)
	w.configure(topic("a")).apply()
	w.publish("a")
	time.Sleep(time.Second) // the message ages
	w.configure(topic("a", `max_age = "1s"`)).planFails().says(`NATS deletes it at max_age = "1s"`)
	w.configure(topic("a", `max_age = "1d"`)).apply()
	w.holds(map[string]uint64{"a": 1})
	w.must(w.next("a", "a-consumer").NakWithDelay(2 * time.Hour))
	w.configure(topic("a", `max_age = "1h"`)).planFails().says("does not tell when a retry is due")
}

func TestNewConsumerAtTheEndHasAGap(t *testing.T) {
	w := full(t)
	w.stream(jetstream.StreamConfig{Name: "log"})
	w.configure(topic("a", `existing_stream = "log"`)).apply()
	w.configure(topic("a", `existing_stream = "log"`, `deliver_policy = "new"`)).planFails().says("skips those that arrive meanwhile")
}

func TestSafeChangesKeepMessages(t *testing.T) {
	w := full(t)
	w.stream(jetstream.StreamConfig{Name: "bus", Retention: jetstream.InterestPolicy})
	w.configure(topic("a", `subjects = ["a.*"]`), topic("b"), topic("c"), topic("d", `existing_stream = "bus"`)).apply()
	w.changeConsumer("a", "a-consumer", func(c *jetstream.ConsumerConfig) { c.FilterSubject = "a.y" })
	w.publish("a.x", "a.y", "b", "c")
	w.must(w.next("a", "a-consumer").DoubleAck(t.Context()))
	w.configure(topic("a", `subjects = ["a.>"]`), topic("b", `consumer = "new"`), topic("c", `existing_stream = "c"`), topic("d", `existing_stream = "bus"`, `consumer = "new"`)).
		apply().says("0 added, 4 changed, 0 destroyed")
	if got := w.next("a", "a-consumer").Subject(); got != "a.x" {
		t.Errorf("got %s, want the message that the filter had skipped", got)
	}
	w.next("b", "new")
	w.planIsEmpty()
	w.holds(map[string]uint64{"a": 1, "b": 1, "c": 1, "bus": 0})
	if n := w.info("bus").State.Consumers; n != 1 {
		t.Errorf("the stream has %d consumers", n)
	}
	w.configure(topic("c")).planFails("-target=redeliver_nats_topic.c").says(`Stream "c" exists`)
}

func TestDriftThatTheServerCannotUndo(t *testing.T) {
	w := full(t)
	w.configure(topic("a"), topic("b")).apply()
	w.changeStream("a", func(c *jetstream.StreamConfig) { c.DenyDelete = true })
	w.must(w.js.DeleteConsumer(t.Context(), "b", "b-consumer"))
	w.consumer("b", jetstream.ConsumerConfig{Durable: "b-consumer", ReplayPolicy: jetstream.ReplayOriginalPolicy})
	w.publish("a", "b")
	w.planFails().says(`"a" holds 1 message`, "a replay cannot remove them")
	stream, err := w.js.Stream(t.Context(), "a")
	w.must(err)
	w.must(stream.Purge(t.Context()))
	w.apply().says("forces replacement", "deleted and created again", "1 added, 1 changed, 1 destroyed")
	w.planIsEmpty()
	w.holds(map[string]uint64{"a": 0, "b": 1})
}

func TestStreamWithOtherConsumersStays(t *testing.T) {
	w := full(t)
	w.configure(topic("a", `subjects = ["a.*"]`, accept)).apply()
	w.run(true, "plan", "-destroy", "-out=saved")
	w.changeConsumer("a", "a-consumer", func(c *jetstream.ConsumerConfig) { c.FilterSubject = "a.x" })
	w.consumer("a", jetstream.ConsumerConfig{Durable: "theirs", FilterSubject: "a.y"})
	w.run(false, "apply", "saved").says("has other consumers", `"theirs"`)
	w.configure().planFails().says("has other consumers")
	w.holds(map[string]uint64{"a": 0})
}

func TestDeadLetterQueueInUseStays(t *testing.T) {
	w := full(t)
	spelled := block("topic", "orders", `name = "orders"`, `dead_letter_queue = "orders-dlq"`, "retry = { max_retries = 0 }", `timeouts = { create = "1m" }`)
	w.configure(spelled).run(false, "apply", "-auto-approve").says(`Stream "orders-dlq" does not exist`, "no stream has that name")
	w.holds(nil)
	w.configure(dlq(), orders()).apply()
	w.configure(spelled).planFails().says(`Stream "orders-dlq" is still in use`)
	w.configure(dlq(`name = "failed"`), spelled).planFails().says(`Stream "orders-dlq" is still in use`)
	w.configure(dlq(`name = "failed"`), orders()).apply()
	w.holds(map[string]uint64{"orders": 0, "failed": 0})
	w.configure("removed {\nfrom = redeliver_nats_topic.orders\nlifecycle { destroy = false }\n}", dlq(`name = "failed"`)).apply()
	w.configure().run(true, "plan").says(`Stream "failed" may still be in use`)
}
