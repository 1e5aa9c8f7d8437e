package command_test

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

var longWaits = topology.RetryPolicy{MaxRetries: 5, Delays: []time.Duration{10 * time.Minute, 20 * time.Minute}}

// incident is a sidecar whose application has failed five messages once: three with a database error, and two with a
// card error.
type incident struct {
	*bundle
	replica string

	mu       sync.Mutex
	isHealed bool
	handled  []string
}

func startIncident(b *bundle) *incident {
	b.t.Helper()
	in := &incident{bundle: b}
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		in.mu.Lock()
		defer in.mu.Unlock()
		switch {
		case strings.HasPrefix(string(body), "card"):
			http.Error(w, "card declined by https://shop:hunter2@bank.example", http.StatusInternalServerError)
		case !in.isHealed:
			http.Error(w, "database is down", http.StatusInternalServerError)
		default:
			in.handled = append(in.handled, string(body))
		}
	}))
	b.t.Cleanup(app.Close)
	b.write("token", []byte("s3cret"))
	var log lockedBuffer
	sidecar := b.command("consume", "orders.json", "--url", app.URL, "--listen", "127.0.0.1:0",
		"--action-token-file", "token")
	sidecar.Stdout, sidecar.Stderr = &log, &log
	testkit.Must(b.t, sidecar.Start())
	b.t.Cleanup(func() { _ = sidecar.Wait() }) // the test's context kills it
	testkit.WaitFor(b.t, func() (bool, string) {
		if match := regexp.MustCompile(`address=(127\.0\.0\.1:\d+)`).FindStringSubmatch(log.String()); match != nil {
			in.replica = match[1]
		}
		return in.replica != "", log.String()
	})
	for _, id := range []string{"db-1", "card-1", "db-2", "card-2", "db-3"} {
		b.run("publish", "orders.json", "--id", id, "--body", id).exits(0)
	}
	in.env = append(in.env, ops.EnvActionToken+"=s3cret")
	in.await(5, 1)
	return in
}

func (in *incident) retries(verb string, args ...string) result {
	in.t.Helper()
	return in.run(append([]string{"retries", verb, "orders.json", "--replica", in.replica}, args...)...)
}

// await waits until n retries wait, the latest after that many attempts.
func (in *incident) await(n, attempts int) (s ops.Summary) {
	in.t.Helper()
	testkit.WaitFor(in.t, func() (bool, string) {
		r := in.retries("summary", "-o", "json")
		if r.code != 0 {
			return false, r.out + r.err
		}
		s = decoded[ops.Summary](r)
		most, isSettled := 0, true
		for _, g := range s.Groups {
			most = max(most, g.Waits.MaxAttempts)
			isSettled = isSettled && g.Error != "" && g.Waits.NextDue != nil && time.Until(*g.Waits.NextDue) > time.Minute
		}
		return s.Found == n && s.Matched == n && most == attempts && isSettled, r.out
	})
	return s
}

// checkGroups returns the id of the group of database errors.
func (in *incident) checkGroups() string {
	in.t.Helper()
	groups := in.await(5, 1).Groups
	if len(groups) != 2 || groups[0].Count != 3 || !strings.Contains(groups[0].Error, "database is down") {
		in.t.Fatalf("groups: %+v", groups)
	}
	in.retries("summary").exits(0).says("5 messages", "attempts", "next due", "card declined").lacks("note:")
	in.retries("inspect", "--id", "card-1").exits(0).says("1 shown", "waits in", "card declined")
	return groups[0].ID
}

// resolve runs and dead-letters retries, and finds each message at its end.
func (in *incident) resolve() {
	in.t.Helper()
	group := in.checkGroups()
	in.retries("run", "--group", group, "--dry-run").exits(0).says("5 found, 3 would be retried, 2 skipped")
	in.retries("dead-letter").exits(2).says("would dead-letter 5 messages", "--yes")
	in.retries("run", "--id", "card-1").exits(0).says("1 retried")
	in.await(5, 2)

	in.mu.Lock()
	in.isHealed = true
	in.mu.Unlock()
	in.retries("run", "--group", group, "--action-log", "log").exits(0).says("5 found, 3 retried")
	testkit.WaitFor(in.t, func() (bool, string) {
		in.mu.Lock()
		defer in.mu.Unlock()
		return slices.Equal(slices.Sorted(slices.Values(in.handled)), []string{"db-1", "db-2", "db-3"}),
			strings.Join(in.handled, " ")
	})
	in.await(2, 2)
	in.retries("dead-letter", "--id", "card-1", "--action-log", "log").exits(0).says("2 found, 1 dead-lettered")
	in.await(1, 1)
	testkit.WaitFor(in.t, func() (bool, string) {
		r := in.run("dlq", "inspect", "orders.json")
		return strings.Contains(r.out, "1 message, 1 scanned") && strings.Contains(r.out, "| card-1"), r.out + r.err
	})
	log := string(must(os.ReadFile(filepath.Join(in.dir, "log")))(in.t))
	if strings.Count(log, `"action":"retry"`) != 5 || strings.Count(log, `"action":"dead-letter"`) != 3 {
		in.t.Errorf("the action log lacks lines:\n%s", log)
	}
}

// checkCountsWithoutToken: a client without the token gets the count and advice, but no error and no message id.
func (in *incident) checkCountsWithoutToken() {
	in.t.Helper()
	in.env = append(in.env, ops.EnvActionToken+"=")
	for _, verb := range []string{"summary", "inspect", "run"} {
		in.retries(verb).exits(1).says("count 5 messages", "--action-token-file").lacks("declined", "card-1")
	}
	in.env = append(in.env, ops.EnvActionToken+"=s3cret")
}

// checkOtherPolicy: status notes an instance that was not redeployed after an edit of the retries.
func (in *incident) checkOtherPolicy(m topology.Manifest) {
	in.t.Helper()
	in.run("status", "orders.json", "--replica", in.replica).lacks("another retry policy")

	m.Retry.MaxRetries--
	in.write("edited.json", m.Encode())
	in.run("status", "edited.json", "--replica", in.replica).exits(0).
		says("1 instance runs another retry policy", in.replica+": in_place, max_retries 5", "has: in_place, max_retries 4")
}

func TestRetriesInAConsumer(t *testing.T) {
	b := setup(t)
	b.provision(b.spec(func(s *rmqtopology.Spec) { s.HoldDelays, s.Retry = nil, longWaits }))
	b.run("retries", "summary", "orders.json").exits(2).says("only the consumers", "--replica")
	in := startIncident(b)
	in.checkCountsWithoutToken()
	in.retries("summary", "--search", "db-1").exits(0).says("1 message (100%)", "ids and errors").lacks("undecided")
	in.retries("summary", "--where", `attempts > 1 && body == "x"`).exits(0).says("0 groups")
	in.retries("summary", "--where", `body == "x" or error contains "card"`).exits(1).says("undecided: 3 messages")
	b.write("wrong", []byte("typo"))
	in.retries("run", "--dry-run", "--action-token-file", "wrong").exits(1).says("5 messages", "missing or wrong")
	in.retries("summary", "--replica", in.replica).exits(0).says("5 messages, 5 scanned").lacks("hunter2")

	broken := httptest.NewServer(http.NotFoundHandler())
	defer broken.Close()
	in.retries("summary", "--replica", broken.URL).exits(1).says("5 messages", "the result is incomplete")
	in.retries("summary", "--management-url", broken.URL).exits(1).says("5 messages", "cannot count")
	b.run("retries", "summary", "orders.json", "--replica", broken.URL).exits(2).lacks("0 messages")
	in.resolve()
}

func ladder(s *rmqtopology.Spec) {
	s.HoldDelays, s.Retry = longWaits.Delays, topology.RetryPolicy{Strategy: topology.Republish, MaxRetries: 5}
}

func TestRetriesInHoldQueues(t *testing.T) {
	b := setup(t)
	m := b.provision(b.spec(ladder))
	b.publish(m.HoldQueues[1].Name, "scheduled")
	var retries []amqp091.Publishing
	for _, id := range []string{"a", "b", "c"} {
		retries = append(retries, amqp091.Publishing{MessageId: id, Headers: amqp091.Table{
			m.Headers.RetryCount: int32(2), m.Headers.Error: "timeout",
			topology.HeaderNotBefore: time.Now().Add(time.Hour).UnixMilli(),
		}})
	}
	b.send(m.HoldQueues[0].Name, retries...)
	p := must(rmqtopology.Permissions(m, topology.AccessOperator))(t)
	b.as(rmqtest.User(t, b.broker, b.vhost, p.Configure, p.Write, p.Read, "management"))

	b.run("retries", "summary", "orders", "--vhost", b.vhost).exits(0).
		says("3 messages", "left out: 1 message", "next due")
	b.run("retries", "dead-letter", "orders.json", "--id", "b").exits(0).says("3 found, 1 dead-lettered")
	b.run("dlq", "inspect", "orders.json").exits(0).says("dead-lettered by an operator: timeout")
	b.run("retries", "run", "orders.json").exits(0).says("2 found, 2 retried")
	for _, d := range rmqtest.Drain(t, b.broker, b.vhost, "orders") {
		retries = retries[1:]
		if d.Headers[m.Headers.RetryCount] != int32(2) || d.Headers[topology.HeaderNotBefore] != nil {
			t.Errorf("message %s has headers %v", d.MessageId, d.Headers)
		}
	}
	if len(retries) != 1 {
		t.Errorf("the work queue has %d messages, want 2", 3-len(retries))
	}
	b.waitDepth(m.HoldQueues[1].Name, 1)
	sameIDs(t, "the hold queue", b.drained(m.HoldQueues[1].Name), "scheduled")
}

func TestRetriesOfASidecarInHoldQueues(t *testing.T) {
	b := setup(t)
	b.provision(b.spec(ladder))
	if rmqtest.HasVersion(b.broker, "4.0") && !rmqtest.HasVersion(b.broker, "4.3") {
		t.Skip("this RabbitMQ allows only ten scans of a retry")
	}
	startIncident(b).resolve()
}

func TestRetriesInADeadLetterLoop(t *testing.T) {
	b := setup(t)
	b.provision(b.spec(func(s *rmqtopology.Spec) {
		s.Convention, s.HoldDelays = topology.Custom, nil
		s.Retry = topology.RetryPolicy{Strategy: topology.DeadLetterLoop, MaxRetries: 5}
		s.Extra = map[topology.Role]topology.Arguments{topology.RoleWork: {
			rmqtopology.ArgDeadLetterExchange: "", rmqtopology.ArgDeadLetterKey: "orders.wait.1",
		}}
		*s = s.WithExampleHolds(longWaits.Delays[:1])
	}))
	if rmqtest.HasVersion(b.broker, "4.0") && !rmqtest.HasVersion(b.broker, "4.3") {
		t.Skip("this RabbitMQ allows only ten scans of a retry")
	}
	startIncident(b).resolve()
}

// A message expires only at the head of its queue, so a scan must leave it ahead of the messages that it did not read.
func TestScansKeepTheOrderOfAHoldQueue(t *testing.T) {
	b := setup(t)
	m := b.provision(b.spec(ladder))
	hold, ids := m.HoldQueues[0].Name, numbered("m", 6)
	for _, id := range ids {
		b.send(hold, amqp091.Publishing{MessageId: id, Headers: amqp091.Table{m.Headers.RetryCount: int32(1)}})
	}
	b.run("retries", "run", "orders.json", "--id", ids[2], "--limit", "1").exits(0).says("1 retried")
	b.waitDepth(hold, 5)
	countsScans := rmqtest.HasVersion(b.broker, "4.0") && !rmqtest.HasVersion(b.broker, "4.3")
	for i := range 10 {
		if r := b.run("retries", "summary", "orders.json"); countsScans && i == 9 {
			r.exits(2).says("half of the limit of 20")
		} else {
			r.exits(0).says("5 messages, 5 scanned")
		}
		b.waitDepth(hold, 5)
	}
	if got, want := b.drained(hold), slices.Delete(ids, 2, 3); !countsScans && !slices.Equal(got, want) {
		t.Errorf("the hold queue has %v, want %v", got, want)
	}
}

func TestPartialScansKeepTheOrderOfAHoldQueue(t *testing.T) {
	b := setup(t)
	m := b.provision(b.spec(ladder))
	hold, ids := m.HoldQueues[0].Name, numbered("m", 700)
	retries := make([]amqp091.Publishing, len(ids))
	for i, id := range ids {
		retries[i] = amqp091.Publishing{MessageId: id, Headers: amqp091.Table{m.Headers.RetryCount: int32(1)}}
	}
	b.send(hold, retries[:600]...)
	b.run("retries", "summary", "orders.json").exits(0)
	b.send(hold, retries[600:]...)
	b.waitDepth(hold, 700)
	b.run("retries", "run", "orders.json", "--limit", "3", "--dry-run").exits(0).lacks("order may have changed")
	b.waitDepth(hold, 700)
	b.run("retries", "run", "orders.json", "--id", ids[10], "--limit", "1").exits(0).says("1 retried")
	b.waitDepth(hold, 699)
	if got := b.drained(hold); !slices.Equal(got, slices.Delete(ids, 10, 11)) {
		t.Errorf("the hold queue has %v", got)
	}
}

func TestRetriesOnRedis(t *testing.T) {
	b := offline(t)
	server := redistest.New(t, redistest.Options{})
	spec := redistopology.Spec{DeadLetterQueue: "orders-dlq", Retry: longWaits}
	spec.Topic = "orders"
	m := server.Provision(t, spec)
	b.write("orders.json", m.Encode())
	b.env = append(b.env, redisadmin.EnvName("url")+"="+server.URL())
	in := startIncident(b)
	b.run("status", "orders.json").says("retrying or delayed: 5\n", "redeliver retries summary orders.json")
	b.run("retries", "summary", "orders", "--redis").exits(0).says("5 messages", "only the consumers know")

	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(retrying.Report{Time: time.Now()})
	}))
	defer other.Close()
	b.run("retries", "summary", "orders.json", "--replica", other.URL).says("no instance knows the errors of 5 messages")

	b.env = append(b.env, redisadmin.EnvName("url")+"="+server.URLForRole(t, m, topology.AccessOperator))
	rule := redistopology.RetryRule(m.WorkQueue.Redis.Stream)
	in.retries("summary").exits(2).says(rule)
	conn := server.Connect(t)
	for _, user := range must(conn.Do(t.Context(), "acl", "users").StringSlice())(t) {
		testkit.Must(t, conn.Do(t.Context(), "acl", "setuser", user, rule).Err())
	}
	in.resolve()
	b.run("dlq", "inspect", "orders.json").says("dead-lettered by an operator", "card declined")
}

// runThroughReplica runs retries that the broker delays. They cannot be dead-lettered.
func (in *incident) runThroughReplica() {
	in.t.Helper()
	in.run("status", "orders.json", "--replica", in.replica).exits(0).says("retrying or delayed: 5\n")
	in.retries("dead-letter", "--yes").exits(1).says("0 dead-lettered, 5 failed", "can be retried now")
	in.retries("run", "--reason", "card").exits(0).says("5 found, 2 retried")
	groups := in.await(5, 2).Groups
	if db, card := groups[0].Waits, groups[1].Waits; db.MaxAttempts != 1 || card.MaxAttempts != 2 {
		in.t.Errorf("the attempts are %+v and %+v", db, card)
	}
}

func TestRetriesOnNATS(t *testing.T) {
	b := offline(t)
	server := natstest.New(t, natstest.Options{})
	spec := natstopology.Spec{DeadLetterQueue: "orders-dlq", Retry: longWaits}
	spec.Topic = "orders"
	m := server.Provision(t, spec)
	b.write("orders.json", m.Encode())
	b.env = append(b.env, natsadmin.EnvName("url")+"="+server.URL())
	in := startIncident(b)
	in.checkGroups()
	in.checkCountsWithoutToken()
	in.checkOtherPolicy(m)
	in.run("status", "orders.json").exits(0).says("retrying or delayed: 0 to 5",
		"PULL REQUESTS").lacks("no problems found")
	in.retries("summary").lacks("dead-letter a group")
	in.runThroughReplica()
	_, js := server.Connect(t)
	testkit.Must(t, js.DeleteStream(t.Context(), "orders"))
	if r := in.retries("summary"); r.code == 0 {
		t.Errorf("the broker cannot count, and the exit code is 0:\n%s", r.out)
	}
}

func TestRetriesInKafkaHoldTopics(t *testing.T) {
	b := offline(t)
	cluster := kafkatest.Shared(t)
	prefix := cluster.Name(t)
	spec := kafkatopology.Spec{DeadLetterQueue: prefix + "orders-dlq", Retry: longWaits}
	spec.Topic, spec.Partitions, spec.Retry.Strategy = prefix+"orders", 2, topology.Republish
	b.write("orders.json", cluster.Provision(t, spec).Encode())
	b.env = append(b.env, kafkaadmin.EnvName("brokers")+"="+cluster.Address())
	in := startIncident(b)
	in.checkGroups()
	b.run("retries", "summary", "orders.json").exits(0).says("5 messages", "next due", "postpone in an outage")
	in.retries("run", "--action-token-file", "token").exits(1).says("0 retried, 5 failed", "cannot leave it")
	in.await(5, 1)
}
