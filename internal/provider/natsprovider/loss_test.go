package natsprovider_test

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

const accept = "delete_non_empty = true"

func TestLossesFailThePlan(t *testing.T) {
	w := setup(t)
	w.stream(jetstream.StreamConfig{Name: "log"})
	w.stream(jetstream.StreamConfig{Name: "bus", Retention: jetstream.InterestPolicy})
	const log, bus = `existing_stream = "log"`, `existing_stream = "bus"`
	w.Configure(topic("count"), topic("size"), topic("forced"), topic("wide", `subjects = ["wide.*"]`), topic("busy"),
		topic("removed"),
		topic("replay", log, `subjects = ["log.r"]`), topic("filter", log), topic("skip", log), topic("gone", log), topic("interest", bus)).Apply()
	w.publish("count", "count", "size", "forced", "wide.a", "wide.b", "wide.b", "busy", "removed", "log.r", "log.x",
		"bus.a")
	w.next("busy", "busy-consumer")
	w.Must(w.next("log", "replay-consumer").DoubleAck(t.Context()))
	w.Configure(topic("count", "max_messages = 1"), topic("size", "max_bytes = 10"), topic("forced"),
		topic("wide", `subjects = ["wide.a"]`), topic("busy"), topic("replay", log, `subjects = ["log.r"]`),
		topic("filter", log, `subjects = ["log.r"]`), topic("skip", log, `deliver_policy = "new"`),
		topic("interest", bus),
	).PlanFails("-replace=redeliver_nats_topic.forced", "-replace=redeliver_nats_topic.replay",
		"-replace=redeliver_nats_topic.skip",
		"-replace=redeliver_nats_topic.interest").Says(
		"At max_messages = 1", "At max_bytes = 10", `"forced" holds 1 message`, `"removed" holds 1 message`,
		`"wide" holds 2 messages on subjects`, "repeat those that it has acked", "up to 1 message on subjects",
		"would skip", `"gone-consumer" of stream "log" has not acked 2 messages`, "an interest stream drops with the consumer", "missing for a moment")
}

func TestADrainedQueueGetsOtherAdvice(t *testing.T) {
	w := setup(t)
	w.stream(jetstream.StreamConfig{Name: "log"})
	w.stream(jetstream.StreamConfig{Name: "bus", Retention: jetstream.InterestPolicy})
	w.publish("log.a")
	const log = `existing_stream = "log"`
	w.Configure(topic("replay", log), topic("skip", log, `deliver_policy = "new"`),
		topic("interest", `existing_stream = "bus"`)).Apply()
	w.Must(w.next("log", "replay-consumer").DoubleAck(t.Context()))
	for _, name := range []string{"replay", "skip", "interest"} {
		w.PlanFails("-replace=redeliver_nats_topic." + name).Says("Do not replace the resource, or set").Omits("Drain")
	}
}

func TestApplyChecksAgain(t *testing.T) {
	w := setup(t)
	w.stream(jetstream.StreamConfig{Name: "log"})
	const log = `existing_stream = "log"`
	w.Configure(topic("removed"), topic("count"), topic("gone", log)).Apply()
	w.Configure(topic("count", "max_messages = 1"), topic("late")).Run(true, "plan", "-out=saved")
	w.stream(jetstream.StreamConfig{Name: "late"})
	w.publish("removed", "count", "count", "log.a")
	w.Run(false, "apply", "saved").
		Says(`"removed" holds 1 message`, "max_messages = 1", "has not acked 1 message", `Stream "late" exists`)
	w.holds(map[string]uint64{"removed": 1, "count": 2, "log": 1, "late": 0})
}

func TestAcceptedLosses(t *testing.T) {
	w := setup(t)
	w.Configure(topic("a"), topic("b")).Apply()
	w.publish("a", "b", "b")
	w.Run(true, "taint", "redeliver_nats_topic.a")
	w.PlanFails().Says(`"a" holds 1 message`).Omits("already exists")
	w.Configure(topic("a", `storage = "memory"`) + topic("b", "max_messages = 1", accept)).PlanFails().
		Says(`"a" holds 1 message`)
	w.Run(true, "untaint", "redeliver_nats_topic.a")
	w.Configure(topic("a", `storage = "memory"`, accept), topic("b", "max_messages = 1", accept)).Apply().Says("so the change is allowed")
	w.holds(map[string]uint64{"a": 0, "b": 2}) // 2.15 does not trim a stream that discards new messages
	w.Apply("-destroy")
	w.holds(nil)
}

func TestAReplacementNamesItsLoss(t *testing.T) {
	w := setup(t)
	w.Configure(topic("a", accept), topic("empty", accept)).Apply()
	w.publish("a")

	const memory = `storage = "memory"`
	w.Configure(topic("a", memory, accept), topic("empty", memory, accept)).Run(true, "plan").
		Says(`"a" holds 1 message`).Omits(`stream "empty" are at risk`)
}

func TestMaxAgeBelowTheOldestMessage(t *testing.T) {
	w := setup(t)
	w.Configure(topic("a")).Apply()
	w.publish("a")
	time.Sleep(time.Second) // the message ages
	w.Configure(topic("a", `max_age = "1s"`)).PlanFails().Says(`NATS deletes it at max_age = "1s"`)
	w.Configure(topic("a", `max_age = "1d"`)).Apply()
	w.holds(map[string]uint64{"a": 1})
}

func TestMaxAgeWithAWaitingRetry(t *testing.T) {
	w := setup(t)
	retrying := func(delay string, lines ...string) string {
		return block("topic", "a", append(lines, `name = "a"`, "allow_message_loss = true",
			`retry = { max_retries = 1, delays = ["`+delay+`"] }`)...)
	}
	w.Configure(retrying("2h")).Apply()
	w.publish("a")
	w.Must(w.next("a", "a-consumer").NakWithDelay(2 * time.Hour))
	w.Configure(retrying("1m", `max_age = "1h"`)).PlanFails().Says("does not tell when a retry is due")
	w.Configure(retrying("2h", `max_age = "1d"`)).Apply().Says("nats-max-age")
	w.PlanIsEmpty().Omits("Warning")
}

func TestRemovingATopicInUseWarns(t *testing.T) {
	w := setup(t)
	w.Configure(topic("idle"), topic("fed"), topic("read")).Apply()
	w.publish("fed")
	w.Must(w.next("fed", "fed-consumer").DoubleAck(t.Context()))
	consumer, err := w.js.Consumer(t.Context(), "read", "read-consumer")
	w.Must(err)
	running, err := consumer.Consume(func(jetstream.Msg) {})
	w.Must(err)
	defer running.Stop()
	w.Configure().Run(true, "plan").Says(`"fed" is in use`, `"read" is in use`).Omits(`"idle" is in use`)
}

func TestNewConsumerAtTheEndHasAGap(t *testing.T) {
	w := setup(t)
	w.stream(jetstream.StreamConfig{Name: "log"})
	w.Configure(topic("a", `existing_stream = "log"`)).Apply()
	w.Configure(topic("a", `existing_stream = "log"`, `deliver_policy = "new"`)).
		PlanFails("-replace=redeliver_nats_topic.a").Says("skips those that arrive meanwhile")
}

func TestSafeChangesKeepMessages(t *testing.T) {
	w := setup(t)
	w.stream(jetstream.StreamConfig{Name: "bus", Retention: jetstream.InterestPolicy})
	w.Configure(topic("a", `subjects = ["a.*"]`), topic("b"), topic("c"), topic("d", `existing_stream = "bus"`)).Apply()
	w.changeConsumer("a", "a-consumer", func(c *jetstream.ConsumerConfig) { c.FilterSubject = "a.y" })
	w.publish("a.x", "a.y", "b", "c")
	w.Must(w.next("a", "a-consumer").DoubleAck(t.Context()))
	w.Configure(topic("a", `subjects = ["a.>"]`), topic("b", `consumer = "new"`), topic("c", `existing_stream = "c"`), topic("d", `existing_stream = "bus"`, `consumer = "new"`)).
		Apply().Says("0 added, 4 changed, 0 destroyed")
	if got := w.next("a", "a-consumer").Subject(); got != "a.x" {
		t.Errorf("got %s, want the message that the filter had skipped", got)
	}
	w.next("b", "new")
	w.PlanIsEmpty()
	w.holds(map[string]uint64{"a": 1, "b": 1, "c": 1, "bus": 0})
	if n := w.info("bus").State.Consumers; n != 1 {
		t.Errorf("the stream has %d consumers", n)
	}
	w.Configure(topic("c")).PlanFails("-target=redeliver_nats_topic.c").
		Says(`Stream "c" is not managed by this resource`)
}

func TestDriftThatTheServerCannotUndo(t *testing.T) {
	w := setup(t)
	w.Configure(topic("a"), topic("b")).Apply()
	w.changeStream("a", func(c *jetstream.StreamConfig) { c.AllowMsgTTL = true })
	w.changeStream("b", func(c *jetstream.StreamConfig) { c.DenyPurge = true })
	w.Must(w.js.DeleteConsumer(t.Context(), "b", "b-consumer"))
	w.consumer("b", jetstream.ConsumerConfig{Durable: "b-consumer", ReplayPolicy: jetstream.ReplayOriginalPolicy})
	w.publish("a", "b")
	w.Run(true, "plan").Says("nats-permanent-setting:allow_msg_ttl", "1 to change").Omits(`"a" differs`, "deny_purge")
	stream, err := w.js.Stream(t.Context(), "a")
	w.Must(err)
	w.Must(stream.Purge(t.Context()))
	w.Configure(topic("a", accept), topic("b")).Apply().
		Says("forces replacement", "a new consumer continues", "1 added, 1 changed, 1 destroyed")
	w.PlanIsEmpty()
	w.holds(map[string]uint64{"a": 0, "b": 1})
}

func TestStreamWithOtherConsumersStays(t *testing.T) {
	w := setup(t)
	w.Configure(topic("a", `subjects = ["a.*"]`, accept)).Apply()
	w.Run(true, "plan", "-destroy", "-out=saved")
	w.changeConsumer("a", "a-consumer", func(c *jetstream.ConsumerConfig) { c.FilterSubject = "a.x" })
	w.consumer("a", jetstream.ConsumerConfig{Durable: "theirs", FilterSubject: "a.y"})
	w.Run(false, "apply", "saved").Says("has other consumers", `"theirs"`)
	w.Configure().PlanFails().Says("has other consumers")
	w.holds(map[string]uint64{"a": 0})
}

func TestDeadLetterQueueInUseStays(t *testing.T) {
	w := setup(t)
	spelled := block("topic", "orders", `name = "orders"`, `dead_letter_queue = "orders-dlq"`, "retry = { max_retries = 0 }", `timeouts = { create = "1m" }`)
	w.Configure(spelled).PlanFails().Says(`Stream "orders-dlq" does not exist`, "no stream has that name")
	w.holds(nil)
	w.Configure(dlq(), orders()).Apply()
	w.Configure(spelled).PlanFails().Says(`Stream "orders-dlq" is still in use`)
	w.Configure(dlq(`name = "failed"`), spelled).PlanFails().Says(`Stream "orders-dlq" is still in use`)
	w.Configure(dlq(`name = "failed"`), orders()).Apply()
	w.holds(map[string]uint64{"orders": 0, "failed": 0})
	w.Configure("removed {\nfrom = redeliver_nats_topic.orders\nlifecycle { destroy = false }\n}", dlq(`name = "failed"`)).Apply()
	w.Configure().Run(true, "plan").Says(`Stream "failed" may still be in use`)
}

func TestASettingThatStopsTheLibraryWarns(t *testing.T) {
	w := setup(t)
	w.Configure(topic("a")).Apply()
	w.Configure(topic("a", `extra_consumer_settings = { max_deliver = "9" }`)).Apply().Says("library refuse max_deliver")
	w.Configure(topic("a")).Apply().Omits("library refuse")
}

func TestAdoptedDriftThatDriftsBack(t *testing.T) {
	w := setup(t)
	w.Configure(dlq("max_messages = 5")).Apply()
	w.changeStream("orders-dlq", func(c *jetstream.StreamConfig) { c.MaxMsgs = 9 })
	w.Configure(dlq("max_messages = 9")).Apply()

	w.changeStream("orders-dlq", func(c *jetstream.StreamConfig) { c.MaxMsgs = 5 })
	w.Apply().Says("refuses new messages", "is 5 on the broker, and 9 in")
	w.Configure(dlq()).Apply().Omits("differs")
}
