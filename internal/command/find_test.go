package command_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// service is a sidecar whose application does what a message's body says: ack, fail, reject or hang.
type service struct {
	*bundle
	replica string
	log     lockedBuffer
	// isFixed makes the application ack what it would reject.
	isFixed atomic.Bool
}

func startService(b *bundle) *service {
	b.t.Helper()
	s := &service{bundle: b}
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch body, _ := io.ReadAll(r.Body); {
		case string(body) == "fail":
			http.Error(w, "no answer from https://shop:hunter2@bank.example", http.StatusInternalServerError)
		case string(body) == "reject" && !s.isFixed.Load():
			http.Error(w, "no such article", http.StatusUnprocessableEntity)
		case string(body) == "hang":
			<-r.Context().Done()
		}
	}))
	b.t.Cleanup(app.Close)

	b.write("token", []byte("s3cret"))
	sidecar := b.command("consume", "orders.json", "--url", app.URL, "--listen", "127.0.0.1:0",
		"--action-token-file", "token", "--reject-on", "422", "--timeout", "10m")
	sidecar.Stdout = &s.log
	sidecar.Stderr = &s.log
	testkit.Must(b.t, sidecar.Start())
	b.t.Cleanup(func() { _ = sidecar.Wait() }) // the test's context kills it

	s.replica = s.awaitLog(`address=(127\.0\.0\.1:\d+)`)
	s.awaitLog(`(subscribed)`)
	return s
}

// awaitLog returns the first group of a pattern in the sidecar's log.
func (s *service) awaitLog(pattern string) string {
	s.t.Helper()
	var match []string
	testkit.WaitFor(s.t, func() (bool, string) {
		match = regexp.MustCompile(pattern).FindStringSubmatch(s.log.String())
		return match != nil, s.log.String()
	})
	return match[1]
}

func (s *service) ask(args ...string) result {
	s.t.Helper()
	return s.run(append(args, "--replica", s.replica, "--action-token-file", "token")...)
}

// await waits until find reports a state, with these outcomes of the attempts.
func (s *service) await(id string, state ops.MessageState, outcomes string) (found ops.TopicTrace) {
	s.t.Helper()
	testkit.WaitFor(s.t, func() (bool, string) {
		r := s.ask("find", "orders.json", "--id", id, "-o", "json").lacks("hunter2")
		if r.code != 0 {
			return false, r.out + r.err
		}

		topics := decoded[ops.Trace](r).Topics
		found = topics[0]
		var got []string
		for _, a := range found.Attempts {
			if a.Instance == s.replica && a.Number > 0 && !a.Time.IsZero() {
				got = append(got, string(a.Outcome))
			}
		}
		isStored := found.Queue != "" || state != ops.StateDeadLettered
		return len(topics) == 1 && found.State == state && isStored && strings.Join(got, " ") == outcomes, r.out
	})
	return found
}

// findsEveryState follows four messages by their publisher's ids, and the dead letter also by its other ids.
func findsEveryState(b *bundle) *service {
	b.t.Helper()
	s := startService(b)
	for _, body := range []string{"ack", "fail", "reject", "hang"} {
		b.run("publish", "orders.json", "--id", body+"-1", "--body", body).exits(0)
	}

	s.await("ack-1", ops.StateAcked, "acked")
	s.await("hang-1", ops.StateRunning, "running")
	if retry := s.await("fail-1", ops.StateWaiting, "retried"); retry.DueAt.IsZero() {
		b.t.Errorf("the retry has no due time: %+v", retry)
	}
	s.ask("status", "orders.json").says("running calls: 1", "hang-1", s.replica)

	s.await("reject-1", ops.StateDeadLettered, "dead_lettered")
	loggedID := s.awaitLog(`message dead-lettered.* message_id=(\S+)`)
	deadLetters := b.run("dlq", "inspect", "orders.json", "-o", "json").out
	deadID := regexp.MustCompile(`"id": "(.*)"`).FindStringSubmatch(deadLetters)[1]
	ids := map[string]bool{"reject-1": true, loggedID: true, deadID: true}
	if deadID != "reject-1" {
		s.await(deadID, ops.StateDeadLettered, "dead_lettered")
	}

	s.isFixed.Store(true)
	b.run("dlq", "replay", "orders.json", "--id", "reject-1").exits(0)
	for id := range ids {
		s.await(id, ops.StateAcked, "dead_lettered acked")
	}
	return s
}

func TestFindOnRabbitMQ(t *testing.T) {
	b := setup(t)
	m := b.provision(b.spec(func(s *rmqtopology.Spec) { s.HoldDelays, s.Retry = nil, longWaits }))
	s := findsEveryState(b)

	s.ask("find", "orders.json", "--id", "fail-1").exits(0).says("waiting", "due:", "bank.example", s.replica)
	s.ask("find", "--all-topics", "--vhost", b.vhost, "--id", "ack-1").exits(0).says("of topic orders", "acked")
	s.ask("find", "orders.json", "--id", "none").exits(1).
		says("was not found", "remember outcomes since", "work queue was not read")
	b.run("find", "orders.json", "--id", "").exits(2).says("empty")

	b.run("find", "orders.json", "--id", "fail-1", "--replica", s.replica).exits(1).
		says("--action-token-file").lacks("bank.example")
	b.run("status", "orders.json", "--replica", s.replica).says("running calls: 1, the oldest for").lacks("hang-1")

	b.send(m.Parked.Name, amqp091.Publishing{MessageId: "\x1b[2Jparked"})
	b.run("find", "orders.json", "--id", "\x1b[2Jparked").exits(0).says("parked queue", "only the instances").lacks("\x1b")
}

func TestFindReadsHoldQueuesOnlyOnRequest(t *testing.T) {
	b := setup(t)
	m := b.provision(b.spec(ladder))
	hold := m.HoldQueues[0].Name
	b.send(hold, amqp091.Publishing{
		MessageId: "order-1", Headers: amqp091.Table{m.Headers.RetryCount: int32(2), m.Headers.Error: "timeout"},
	})
	b.publish(m.WorkQueue.Name, "order-2")
	b.waitDepth(hold, 1)

	b.run("find", "orders.json", "--id", "order-1").exits(1).says("was not found", "--hold-queues")
	b.run("find", "orders.json", "--id", "order-1", "--hold-queues").exits(0).says("waiting", hold, "timeout")
	b.run("find", "orders.json", "--id", "order-2", "--hold-queues").exits(1).says("work queue was not read")
}

func TestFindOnSQS(t *testing.T) {
	findsEveryState(setupSQS(t, sqstest.Faux(t), func(s *sqstopology.Spec) {
		s.Retry = longWaits
		s.Retry.Strategy = topology.InPlace
		s.DeadLetterVia = sqstopology.ViaSend // each copy gets another id
	}).bundle)
}

func TestFindOnKafka(t *testing.T) {
	b := offline(t)
	cluster := kafkatest.Shared(t)
	prefix := cluster.Name(t)
	spec := kafkatopology.Spec{DeadLetterQueue: prefix + "orders-dlq", Retry: longWaits}
	spec.Topic = prefix + "orders"
	spec.Partitions = 2
	b.write("orders.json", cluster.Provision(t, spec).Encode())
	b.env = append(b.env, kafkaadmin.EnvName("brokers")+"="+cluster.Address())
	findsEveryState(b)
}

func TestFindOnNATS(t *testing.T) {
	b := offline(t)
	server := natstest.New(t, natstest.Options{})
	spec := natstopology.Spec{DeadLetterQueue: "orders-dlq", Retry: longWaits}
	spec.Topic = "orders"
	m := server.Provision(t, spec)
	b.write("orders.json", m.Encode())
	b.env = append(b.env, natsadmin.EnvName("url")+"="+server.URL())
	s := findsEveryState(b)

	// A message without an id is logged with the id that its dead letter would get.
	_, js := server.Connect(t)
	must(js.Publish(t.Context(), m.WorkQueue.JetStream.Subjects[0], []byte("fail")))(t)
	s.await(s.awaitLog(`will be retried.* message_id=(orders\.\S+)`), ops.StateWaiting, "retried")
}

func TestFindOnRedis(t *testing.T) {
	b := offline(t)
	server := redistest.New(t, redistest.Options{})
	spec := redistopology.Spec{DeadLetterQueue: "orders-dlq", Retry: longWaits}
	spec.Topic = "orders"
	m := server.Provision(t, spec)
	b.write("orders.json", m.Encode())
	b.env = append(b.env, redisadmin.EnvName("url")+"="+server.URL())
	findsEveryState(b)
}

func TestFindTellsTheGroupsOfASharedQueueApart(t *testing.T) {
	b := offline(t)
	server := redistest.New(t, redistest.Options{})
	spec := redistopology.Spec{DeadLetterQueue: "orders-dlq", Retry: longWaits}
	spec.Topic = "orders"
	spec.Group = "billing"
	m := server.Provision(t, spec)
	b.write("orders.json", m.Encode())
	spec.Group = "audit"
	b.write("audit.json", must(spec.Manifest())(t).Encode())
	b.env = append(b.env, redisadmin.EnvName("url")+"="+server.URL())

	s := startService(b)
	b.run("publish", "orders.json", "--id", "order-1", "--body", "reject").exits(0)
	s.await("order-1", ops.StateDeadLettered, "dead_lettered")

	b.run("find", "audit.json", "--id", "order-1").exits(1).says("was not found", "another group")
	b.run("find", "audit.json", "orders.json", "--all-topics", "--id", "order-1").exits(0).
		says("group billing: dead-lettered").lacks("audit")
}
