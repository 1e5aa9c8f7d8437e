package commandsearch

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/commandtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/consumersearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// The first listed node is cut off. Then the other two lose each other.
func TestSearchWithANodeAway(t *testing.T) {
	t.Parallel()
	nodes := rmqtest.Cluster(t, 3, rmqtest.Options{Partitionable: true})
	all := []scenario{{Orders: 60, Command: "summary"}, {Orders: 12, Command: "replay", Library: true}}
	for _, seed := range consumersearch.Seeds(t, testtier.Size(2, 10)) {
		all = append(all, scenarios().Example(seed))
	}
	runs := make([]*run, len(all))
	for i, s := range all {
		s.Variant, s.Fault = 0, noFault
		runs[i] = newRunIn(t, newRabbitMQOn(t, s, nodes...), s)
	}
	s := scenario{Variant: 1, Orders: 12, Command: "summary"} // on RabbitMQ 4, its low delivery limit forbids a test read
	limited := newRunIn(t, newRabbitMQOn(t, s, nodes...), s)
	defer func() { // without a majority, the vhosts cannot be deleted
		for _, node := range nodes {
			_ = node.Sudden().Kill()
		}
	}()
	testkit.Must(t, nodes[0].Partition())
	for _, r := range runs {
		r.play()
	}
	limited.play()
	r := runs[0]
	r.expect("dlq summary orders.json", 0, "0 messages")
	r.expect("verify orders.json", 0)
	r.store(r.stored)
	limited.expect("dlq summary orders.json", 0, "0 messages")
	limited.store(limited.stored)
	ports, err := testproc.Ports(1)
	testkit.Must(t, err)
	withoutAPI := fmt.Sprint("dlq summary orders.json --management-url http://127.0.0.1:", ports[0])
	if got := limited.command(strings.Fields(withoutAPI), nil); !strings.Contains(got.text, "may lose messages") {
		t.Errorf("O7: without the management API, a scan does not find the messages and refuse:\n%s", got.text)
	}

	testkit.Must(t, nodes[1].Partition())
	limited.world.(*rabbitMQ).nodes = nodes[:1] // it is not the leader, so it counts nothing
	var both sync.WaitGroup
	both.Go(r.expectEveryCommandToFail)
	both.Go(limited.expectEveryCommandToFail)
	both.Wait()
}

func TestAnEmptyQueueWithALowDeliveryLimit(t *testing.T) {
	t.Parallel()
	w := newRabbitMQOn(t, scenario{}, rmqtest.Shared(t))
	q := w.m.DeadLetter
	q.Arguments[rmqtopology.ArgDeliveryLimit] = int64(4)
	w.m.Fingerprint = w.m.Digest()
	_, err := w.ch.QueueDelete(q.Name, false, false, false)
	testkit.Must(t, err)
	_, err = w.ch.QueueDeclare(q.Name, true, false, false, false, amqp091.Table(q.Arguments))
	testkit.Must(t, err)
	r := newRunIn(t, w, scenario{})
	if text := r.expect("dlq summary orders.json", 0, "0 messages"); strings.Contains(text, "seems empty") {
		t.Error("the management API has not confirmed the count")
	}
	ports, err := testproc.Ports(1)
	testkit.Must(t, err)
	r.expect(fmt.Sprint("dlq replay orders.json --management-url http://127.0.0.1:", ports[0]), 0, "seems empty")
}

func TestNoTestReadWarnsOnlyWithoutTheAPI(t *testing.T) {
	t.Parallel()
	r := newRunIn(t, newRabbitMQOn(t, scenario{}, rmqtest.Shared(t)), scenario{})
	ports, err := testproc.Ports(1)
	testkit.Must(t, err)
	noAPI := fmt.Sprint(" --management-url http://127.0.0.1:", ports[0])
	for _, c := range []struct {
		value, flags string
		warns, fails bool
	}{
		{flags: noAPI}, {value: "true"}, {value: "true", flags: noAPI, warns: true}, {value: "perhaps", fails: true},
	} {
		env := append(r.env(), "REDELIVER_RABBITMQ_NO_TEST_READ="+c.value)
		cmd := commandtest.Command(t, env, strings.Fields("dlq replay orders.json"+c.flags)...)
		cmd.Dir = r.dir
		out, err := cmd.CombinedOutput()
		if (err != nil) != c.fails || strings.Contains(string(out), "true or false") != c.fails ||
			strings.Contains(string(out), "seems empty") != c.warns {
			t.Errorf("%+v: %v\n%s", c, err, out)
		}
	}
}

func (r *run) expectEveryCommandToFail() {
	var commands sync.WaitGroup
	for _, line := range []string{
		"dlq summary orders.json", "dlq inspect orders.json", "dlq export orders.json backup", "dlq replay orders.json",
		"dlq purge orders.json --yes", "dlq purge orders.json --yes --other-topics", "dlq list orders.json",
		"status orders.json",
	} {
		commands.Go(func() {
			if got := r.command(strings.Fields(line), nil); got.code == 0 {
				r.t.Errorf("O7: %s exits with 0 without a majority:\n%s", line, got.text)
			}
		})
	}
	commands.Wait()
	if _, err := os.Stat(filepath.Join(r.dir, "backup")); err == nil {
		r.t.Error("O7: there is a backup")
	}
}

const refuses = "the broker refuses new messages"

func TestAnAlarmIsReportedAndOutlasted(t *testing.T) {
	t.Parallel()
	b := rmqtest.Dedicated(t, rmqtest.Options{})
	r := newRunIn(t, newRabbitMQOn(t, scenario{}, b), scenario{})
	r.store(r.letters("", 12, 0))
	shell := commandtest.New(t, b.Password())
	shell.Dir = r.dir
	shell.SetEnv(r.env()...)
	listener := shell.Listen("orders.json")
	if metrics := listener.Await("/metrics", "redeliver_status_up 1"); strings.Contains(metrics, "_refusing{") {
		t.Error("a healthy broker is said to refuse messages")
	}
	// An alarm does not stop a queue from dead-lettering, so this message can arrive during the wait.
	vhost := r.manifest().VHost
	ch := rmqtest.Channel(t, b, vhost)
	_, err := ch.QueueDeclare("late", true, false, false, false,
		amqp091.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": r.manifest().DeadLetter.Name})
	testkit.Must(t, err)
	rmqtest.Publish(t, b, vhost, "", "late", amqp091.Publishing{})
	late, _, err := ch.Get("late", false)
	testkit.Must(t, err)
	_, err = b.Control(t.Context(), "set_disk_free_limit", "1000000GB")
	testkit.Must(t, err)
	listener.Await("/metrics", `redeliver_topic_refusing\{.*\} 1`)
	r.expect("status orders.json", 1, refuses, "disk alarm")
	r.expect("dlq summary orders.json", 0, "12 messages")

	var out syncBuffer
	replay := shell.Command("dlq replay orders.json --other-topics")
	replay.Stdout, replay.Stderr = &out, &out
	testkit.Must(t, replay.Start())
	testkit.WaitFor(t, func() (bool, string) { return strings.Contains(out.String(), "waiting, because"), out.String() })
	testkit.Must(t, late.Reject(false))
	time.Sleep(15 * time.Second) // longer than every timeout of a publish
	_, err = b.Control(t.Context(), "set_disk_free_limit", "1MB")
	testkit.Must(t, err)
	if err := replay.Wait(); err != nil || r.depth(orders) != 12 || r.depth(deadLetters) != 1 {
		t.Errorf("the replay has not moved each message once: %v\n%s", err, out.String())
	}
}

func TestStatusOfARedisThatRefusesWrites(t *testing.T) {
	t.Parallel()
	r := newRun(t, "redis", scenario{})
	w := r.world.(*redisWorld)
	w.url = w.server.URLForRole(t, w.manifest(), topology.AccessOperator)
	for _, setting := range []string{"maxmemory", "min-replicas-to-write"} {
		testkit.Must(t, w.client.ConfigSet(t.Context(), setting, "1").Err())
		r.expect("status orders.json", 1, refuses, setting)
		testkit.Must(t, w.client.ConfigSet(t.Context(), setting, "0").Err())
		r.expect("status orders.json", 0, "no problems found")
	}
	settings := w.client.ConfigGet(t.Context(), "d*").Val()
	testkit.Must(t, os.Mkdir(filepath.Join(settings["dir"], settings["dbfilename"]), 0o700))
	testkit.Must(t, w.client.ConfigSet(t.Context(), "save", "3600 1").Err())
	testkit.Must(t, w.client.BgSave(t.Context()).Err())
	testkit.WaitFor(t, func() (bool, string) { return w.client.Del(t.Context(), "none").Err() != nil, "Redis writes" })
	r.expect("status orders.json", 1, refuses, "disk")
}

func TestStatusOfAFullNATS(t *testing.T) {
	t.Parallel()
	testtier.Slow(t)
	w := newNATSWith(t, scenario{}, natstest.Options{JetStream: "max_file_store: 1MB"})
	r := newRunIn(t, w, scenario{})
	subscriber, err := w.js.Conn().SubscribeSync(orders)
	testkit.Must(t, errors.Join(err, w.js.Conn().Flush()))
	r.expect("status orders.json", 0, "no problems found")
	if stored := w.depth(orders); stored > 0 {
		t.Error("the status has stored a message")
	} else if received, _, _ := subscriber.Pending(); received > 0 {
		t.Error("the status has delivered a message")
	}
	fill := func(subject string) {
		for err = nil; err == nil; {
			_, err = w.js.Publish(t.Context(), subject, make([]byte, 10_000))
		}
	}
	end := w.cause(fullTarget)
	fill(orders)
	r.expect("status orders.json", 1, refuses, `stream "orders" is full`)
	end()
	fill(mails)
	r.expect("status orders.json", 1, refuses, "max_file_store")
}

func TestNATSWithoutAMajority(t *testing.T) {
	t.Parallel()
	testtier.Slow(t)
	w := newNATSWith(t, scenario{}, natstest.Options{Nodes: 3})
	r := newRunIn(t, w, scenario{})
	r.store(r.letters("", 12, 0))
	r.expect("dlq summary orders.json", 0, "12 messages")
	testkit.Must(t, errors.Join(w.server.Sudden(1).Kill(), w.server.Kill(2)))
	r.expectEveryCommandToFail()
}
