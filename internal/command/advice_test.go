package command_test

import (
	"errors"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// follow has a shell run the command that ends the line with this text. target replaces its placeholder.
func (b *bundle) follow(r result, text, target string) result {
	b.t.Helper()
	match := regexp.MustCompile(regexp.QuoteMeta(text) + `.*, as in: redeliver (.*)`).FindStringSubmatch(r.out + r.err)
	if match == nil {
		b.t.Fatalf("no command follows %q in:\n%s%s", text, r.out, r.err)
	}
	line := strings.Replace(match[1], "--to QUEUE", "--to "+ops.ShellQuote(target), 1)
	cmd := exec.CommandContext(b.t.Context(), "sh", "-c", ops.ShellQuote(tftest.CommandBinary(b.t))+" "+line)
	cmd.Dir, cmd.Env = b.dir, b.env
	out, err := cmd.CombinedOutput()
	if exit := (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
		b.t.Fatal(err)
	}
	return result{b.t, string(out), line, cmd.ProcessState.ExitCode()}
}

func letter(id string, headers amqp091.Table) amqp091.Publishing {
	return amqp091.Publishing{MessageId: id, Body: []byte(id), Headers: headers}
}

func nServiceBusLetter(id, queue string) amqp091.Publishing {
	return letter(id, amqp091.Table{
		"NServiceBus.FailedQ": queue, "NServiceBus.ExceptionInfo.Message": "declined",
		"NServiceBus.TimeOfFailure": "2026-01-02 03:04:05:678901 Z",
		"x-death": []any{
			amqp091.Table{"queue": "nsb.v2.delay-level-00", "reason": "expired", "time": time.Unix(1, 0)},
		},
	})
}

func springLetter(id, exchange, key string) amqp091.Publishing {
	return letter(id, amqp091.Table{
		"x-exception-message": "no stock", "x-original-exchange": exchange, "x-original-routingKey": key,
	})
}

func (b *bundle) bind(exchange string, keys map[string]string) {
	b.t.Helper()
	ch := rmqtest.Channel(b.t, b.broker, b.vhost)
	for queue, key := range keys {
		if err := ch.QueueBind(queue, key, exchange, false, nil); err != nil {
			b.t.Fatal(err)
		}
	}
}

func TestAdviceForUnknownOrigins(t *testing.T) {
	for _, graveyard := range []string{"graveyard", `-it's a "$HOME" \ é`} {
		t.Run(graveyard[1:3], func(t *testing.T) {
			const gone, review = "gone `id` '\"\\\x1b", "to review"
			b := byName(t, map[string]amqp091.Table{graveyard: nil, "jobs": nil, "sales": nil, review: nil})
			b.publish(graveyard, "a", "b", "kept")
			b.send(graveyard, nServiceBusLetter("known", "sales"), nServiceBusLetter("orphan", gone))
			first := b.run("dlq", "replay", "--vhost", b.vhost, "--where", `id != "kept" || false`, "--rate", "500",
				"--", graveyard).exits(1).says("1 replayed", "not a work queue")
			b.send(graveyard, nServiceBusLetter("late", "sales"))
			b.follow(first, "does not record", "jobs").exits(0)
			b.follow(first, "does not exist", review).exits(0)
			sameIDs(t, "jobs", b.drained("jobs"), "a", "b")
			sameIDs(t, "sales", b.drained("sales"), "known")
			sameIDs(t, review, b.drained(review), "orphan")
			sameIDs(t, graveyard, b.drained(graveyard), "kept", "late")
		})
	}
}

func TestAdviceForAQueueInUse(t *testing.T) {
	b := byName(t, map[string]amqp091.Table{"video-dl": {"x-queue-type": "quorum"}, "jobs": nil})
	b.bind("amq.topic", map[string]string{"video-dl": "video.#"})
	b.publish("video-dl", "a", "b")
	ch := rmqtest.Channel(t, b.broker, b.vhost)
	if err := ch.Qos(1, 0, false); err != nil {
		t.Fatal(err)
	}
	<-must(ch.Consume("video-dl", "", false, false, false, false, nil))(t)
	for !strings.Contains(b.change("replay", "video-dl", "--dry-run", "--to", "jobs").err, "stop its consumers") {
		if deadline, _ := t.Deadline(); time.Until(deadline) < time.Minute && !deadline.IsZero() {
			t.Fatal("the consumer is not noticed")
		}
		time.Sleep(time.Second) // the management API counts consumers every few seconds
	}
	b.change("replay", "video-dl").exits(1).says("stop its consumers").lacks("--to")
	sameIDs(t, "jobs", b.drained("jobs"))
}

func TestAdviceForASharedErrorQueue(t *testing.T) {
	quorum := amqp091.Table{"x-queue-type": "quorum"}
	b := byName(t, map[string]amqp091.Table{"error": quorum, "Sales": quorum, "Billing": quorum})
	b.send("error", nServiceBusLetter("s1", "Sales"), nServiceBusLetter("b1", "Billing"),
		nServiceBusLetter("s2", "Sales"))
	b.run("dlq", "inspect", "error").exits(0).says("declined", "2026-01-02T03:04:05Z").lacks("delay-level")
	b.change("replay", "error", "--topic", "Sales").exits(2).says(`--where 'queue == "Sales"'`)
	b.follow(b.change("replay", "error", "--accept-loss").exits(2), "one topic at a time", "").exits(0)
	b.change("replay", "error", "--accept-loss").exits(0)
	sameIDs(t, "Sales", b.drained("Sales"), "s1", "s2")
	sameIDs(t, "Billing", b.drained("Billing"), "b1")
	b.waitDepth("error", 0)
}

func TestAdviceForMixedFrameworks(t *testing.T) {
	b := byName(t, map[string]amqp091.Table{
		"errors": nil, "stock": nil, "billing": nil, "audit": nil, "mailer": nil,
		"orders": deadLettersTo("orders-dlq"), "orders-dlq": nil, "sms": deadLettersTo("errors"),
	})
	b.bind("amq.topic", map[string]string{"stock": "order.*.created", "billing": "order.*.paid", "audit": "#.paid"})
	rejected := []any{amqp091.Table{"queue": "orders", "reason": "rejected", "exchange": "", "time": time.Unix(1, 0)}}
	once := springLetter("once-rejected", "amq.topic", "order.2.created")
	once.Headers["x-death"] = rejected
	b.send("sms", springLetter("later-rejected", "amq.topic", "order.3.created"))
	b.reject("sms", "errors", 1)
	b.send("errors", springLetter("created", "amq.topic", "order.1.created"), once,
		springLetter("paid1", "amq.topic", "order.1.paid"), springLetter("paid2", "amq.topic", "order.2.paid"),
		springLetter("by-name", "", "mailer"), springLetter("unbound", "amq.topic", "other"),
		letter("mt", amqp091.Table{
			"x-death": rejected, "MT-Reason": "fault", "MT-Fault-InputAddress": "rabbitmq://host/vhost/mailer",
			"MT-Fault-Timestamp": "2026-01-02T03:04:05.1234567Z",
		}))
	first := b.change("replay", "errors").exits(1).says("5 replayed, 3 failed", `all of the queues ["audit", "billing"]`)
	b.change("replay", "errors", "--to-exchange", "amq.topic", "--dry-run").says(`queues ["audit", "billing"]`)
	b.follow(first, "does not record", "orders").exits(0)
	b.follow(first, "all of the queues", "billing").exits(0)
	for queue, want := range map[string][]string{
		"stock": {"created", "once-rejected"}, "billing": {"paid1", "paid2"}, "mailer": {"by-name", "mt"},
		"sms": {"later-rejected"}, "orders": {"unbound"}, "audit": nil, "errors": nil,
	} {
		sameIDs(t, queue, b.drained(queue), want...)
	}
}

func TestAdviceOnSQS(t *testing.T) {
	b := setupSQS(t, sqstest.Faux(t))
	b.env = append(b.env, "AWS_REGION="+b.service.Region())
	name, work := b.spec.Topic+"-graveyard", b.m.WorkQueue
	b.makeQueue(name, nil)
	url, flags := b.service.QueueURL(name), []string{"--sqs", "--name-prefix", b.spec.Topic}
	b.putOne(url, "lambda", map[string]string{"RequestID": "1", "ErrorCode": "200", "ErrorMessage": "task timed out"})
	b.putOne(url, "nsb", map[string]string{
		"NServiceBus.AmazonSQS.Headers": `{"NServiceBus.FailedQ":"` + work.Name + `"}`,
	})
	b.run(append([]string{"dlq", "inspect", name}, flags...)...).exits(0).says("task timed out", "failed at")
	first := b.run(append([]string{"dlq", "replay", name}, flags...)...).exits(1).says("1 replayed")
	b.follow(first, "does not record", work.Name).exits(0)
	sameIDs(t, work.Name, b.taken(work.URL), "lambda", "nsb")
	sameIDs(t, name, b.taken(url))
}
