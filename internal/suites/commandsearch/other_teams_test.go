package commandsearch

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

func TestAllTopicsLeaveTheJobsOfATimer(t *testing.T) {
	t.Parallel()
	const timer, jobs = "checkout.unpaid", "checkout.cancel"
	r := newRun(t, "rabbitmq", scenario{Command: "replay"})
	w, _ := r.world.(*rabbitMQ)
	r.store(r.letters("", 2, 3))

	for name, arguments := range map[string]amqp091.Table{
		jobs: nil, timer: {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": jobs},
	} {
		_, err := w.ch.QueueDeclare(name, true, false, false, false, arguments)
		testkit.Must(t, err)
	}
	rmqtest.Publish(t, w.broker, w.vhost, "", timer, amqp091.Publishing{Expiration: "1"})
	rmqtest.WaitDepth(t, w.broker, w.vhost, jobs, 1)

	// The other topics have no consumers either.
	r.expectLine("dlq replay --all-topics --vhost "+w.vhost, 1, "5 replayed",
		`1 message expired in queue "checkout.unpaid", which has no consumers`, "redeliver dlq inspect checkout.cancel")
	r.expectDepths(2, 3)
	if r.depth(jobs) != 1 {
		t.Error("the job has left its queue")
	}

	r.expectLine("dlq replay checkout.cancel --vhost "+w.vhost, 0, "1 replayed", "may be a timer")
}

func TestAllTopicsReplayOneCopyOfADeadLetter(t *testing.T) {
	t.Parallel()
	const work, exchange, messages = "payments", "failures", 2
	r := newRun(t, "rabbitmq", scenario{Command: "replay"})
	w, _ := r.world.(*rabbitMQ)

	testkit.Must(t, w.ch.ExchangeDeclare(exchange, "fanout", true, false, false, false, nil))
	failureQueues := []string{"payments.dlq", "refunds.dlq"}
	for _, name := range failureQueues {
		_, err := w.ch.QueueDeclare(name, true, false, false, false, nil)
		testkit.Must(t, errors.Join(err, w.ch.QueueBind(name, "", exchange, false, nil)))
	}
	for _, name := range []string{work, "refunds"} {
		_, err := w.ch.QueueDeclare(name, true, false, false, false, amqp091.Table{"x-dead-letter-exchange": exchange})
		testkit.Must(t, err)
	}

	// The two messages are identical, and neither is a copy of the other.
	rmqtest.Publish(t, w.broker, w.vhost, "", work, make([]amqp091.Publishing, messages)...)
	for range messages {
		d, _, err := w.ch.Get(work, false)
		testkit.Must(t, errors.Join(err, d.Reject(false)))
	}
	for _, name := range failureQueues {
		rmqtest.WaitDepth(t, w.broker, w.vhost, name, messages)
	}

	r.expectLine("dlq replay --all-topics --vhost "+w.vhost, 1, "4 matched, 2 replayed", "takes one copy of each")
	if n := r.depth(work); n != messages {
		t.Errorf("the work queue has %d messages", n)
	}
}

func TestOneOutageIsOneCause(t *testing.T) {
	t.Parallel()
	r := newRun(t, "redis", scenario{Command: "replay"})
	w, _ := r.world.(*redisWorld)
	fail := func(topic, text string) {
		testkit.Must(t, w.client.Do(t.Context(), "xadd", w.queue(deadLetters), "*", "payload", "{}",
			topology.HeaderFailedIn, topic, w.manifest().Headers.OfDeadLetter().Error, text).Err())
	}
	for i := range 3 {
		fail(orders, fmt.Sprintf("save order %d: dial tcp 10.0.0.5:5432: connect: connection refused", i))
		fail(mails, "load template: query: dial tcp 10.0.0.5:5432: connect: connection refused")
	}
	fail(mails, "send: dial tcp 10.0.0.9:25: connect: connection refused")

	replayLargest := func(flags string, texts ...string) {
		_, advice, _ := strings.Cut(r.expectLine("dlq summary --all-topics manifests"+flags, 0, texts...), "--group ")
		r.expectLine("dlq replay --all-topics manifests --group "+strings.Fields(advice)[0], 0)
	}
	replayLargest("", "6 messages (86%)", "connection refused at 10.0.0.5:5432", "mails, orders")
	r.expectDepths(3, 3)

	replayLargest(" --by cause,error", "send: dial tcp")
	r.expectDepths(3, 4)
}

func TestAllTopicsSayEachNoteOnce(t *testing.T) {
	t.Parallel()
	const topics, messages = 20, 5
	r := newRun(t, "sqs", scenario{Command: "replay"})
	w, _ := r.world.(*sqsWorld)

	for i := range topics {
		name := fmt.Sprint("topic", i)
		w.service.CreateQueue(t, name+"-dlq", nil)
		w.provision(name, name+"-dlq", sqstopology.ViaSend)
		for j := range messages {
			w.store([]letter{{ID: fmt.Sprint(j), topic: name}})
		}
		testkit.Must(t, os.WriteFile(filepath.Join(r.dir, manifestDirectory, name+".json"), w.m.Encode(), 0o600))
	}

	text := r.expectLine("dlq replay --all-topics manifests", 0, "Replay 100 messages?", "100 replayed")
	if n := strings.Count(text, "SQS counts a scan as a receive"); n != 1 {
		t.Errorf("the note appears %d times", n)
	}
	for i := range topics {
		if n := r.depth(fmt.Sprint("topic", i)); n != messages {
			t.Errorf("topic %d has %d messages", i, n)
		}
	}
}
