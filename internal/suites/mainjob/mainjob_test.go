package mainjob_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

func TestMain(m *testing.M) {
	testtier.MainPath()
	tftest.Main(m)
}

func TestMainJob(t *testing.T) {
	t.Parallel()
	j := newJob(t)

	t.Log("apply")
	tftest.Expect(t, j.terraform.Apply(), "2 added")
	j.terraform.Write("orders.json", j.terraform.Must("output", "-raw", "manifest"))
	j.converged()

	t.Log("drift")
	j.api(http.MethodDelete, "/api/queues/"+j.vhost+"/orders-dlq")
	j.redeliver(1, "verify", "orders.json")
	tftest.Expect(t, j.terraform.Plan(), "redeliver_rabbitmq_dead_letter_queue.orders", "1 to add")
	j.terraform.Apply()
	j.converged()

	t.Log("consume, retry and dead-letter")
	stop := j.consume()
	j.publish("good", "flaky", "bad")
	j.awaitAcks("good", "flaky")
	rmqtest.WaitDepth(t, j.broker, j.vhost, "orders-dlq", 1)
	if calls := j.callsOf("flaky"); len(calls) != 2 || calls[1].Sub(calls[0]) < 4*time.Second {
		t.Errorf("a message that fails once ran at %v, want twice and 5 s apart, less the jitter", calls)
	}
	tftest.Expect(t, j.redeliver(0, "dlq", "summary", "orders.json"), "no such article")

	t.Log("replay")
	j.fixed.Store(true)
	tftest.Expect(t, j.redeliver(0, "dlq", "replay", "orders.json"), "1 replayed")
	j.awaitAcks("bad")
	if got := fmt.Sprint(len(j.callsOf("good")), len(j.callsOf("bad"))); got != "1 2" {
		t.Errorf("the good and the replayed message ran %s times, want 1 and 2", got)
	}

	t.Log("change the live queue under traffic")
	// The replay has published by the queue's name, which the broker's statistics show after some seconds.
	j.terraform.Edit("dead_letter_queue = ",
		"delivery_limit = 77\nacknowledge_warnings = [\"unused_queue_name\"]\ndead_letter_queue = ")
	var ids []string
	var applyOutput string
	applied := make(chan error, 1)
	go func() {
		var err error
		applyOutput, err = j.terraform.Try("apply", "-no-color", "-auto-approve")
		applied <- err
	}()
	for len(applied) == 0 {
		ids = append(ids, fmt.Sprint("live-", len(ids)))
		j.publish(ids[len(ids)-1])
		time.Sleep(20 * time.Millisecond)
	}
	if err := <-applied; err != nil {
		t.Fatalf("%v\n%s", err, applyOutput)
	}
	j.publish("after")
	j.awaitAcks(append(ids, "after")...)
	t.Logf("%d messages were published during the apply, and all were acked", len(ids))
	tftest.Expect(t, j.api(http.MethodGet, "/api/queues/"+j.vhost+"/orders"), `"x-delivery-limit":77`)
	j.terraform.Write("orders.json", j.terraform.Must("output", "-raw", "manifest"))
	j.converged()

	t.Log("destroy, which refuses a queue that has messages")
	stop()
	tftest.Expect(t, j.terraform.Must("destroy", "-no-color", "-auto-approve"), "2 destroyed")
	if queues := j.api(http.MethodGet, "/api/queues/"+j.vhost); queues != "[]" {
		t.Errorf("queues are left: %s", queues)
	}
}

// TestDriftPlan adds the README's hold queues, changes one as the README says, and checks the README's summary.
func TestDriftPlan(t *testing.T) {
	t.Parallel()
	j := newJob(t)
	diff := readmeBlock(t, "diff")
	j.terraform.Edit(
		regexp.MustCompile(`(?m)^(\+.*\n|[- ])`).ReplaceAllString(diff, ""),
		regexp.MustCompile(`(?m)^(-.*\n|[+ ])`).ReplaceAllString(diff, ""),
	)
	j.terraform.Apply()

	path := "/api/queues/" + j.vhost + "/orders-hold-1s"
	var queue struct {
		Durable   bool                       `json:"durable"`
		Arguments map[string]json.RawMessage `json:"arguments"`
	}
	testkit.Must(t, json.Unmarshal([]byte(j.api(http.MethodGet, path)), &queue))
	queue.Arguments["x-message-ttl"] = json.RawMessage("1500")
	j.api(http.MethodDelete, path)
	if status, body := rmqtest.Request(t, j.broker, http.MethodPut, path, queue); status != http.StatusCreated {
		t.Fatalf("PUT %s: %d %s", path, status, body)
	}
	testkit.Must(t, j.channel.QueueBind("orders-hold-1s", "orders-hold-1s", "orders-retry", false, nil))

	tftest.Expect(t, j.terraform.Plan("-out=tfplan"), `"1500" -> "1000"`, `Queue "orders-hold-1s" will be recreated`)
	j.terraform.Write("plan.json", j.terraform.Must("show", "-json", "tfplan"))
	summary := strings.ReplaceAll(j.redeliver(0, "plan", "summary", "plan.json"), j.vhost, "/")

	// A line "..." in the README stands for omitted lines. Wrapping does not count.
	rest := strings.Join(strings.Fields(summary), " ")
	for _, part := range regexp.MustCompile(`(?m)^ *\.\.\.$`).Split(readmeBlock(t, "text"), -1) {
		var found bool
		if _, rest, found = strings.Cut(rest, strings.Join(strings.Fields(part), " ")); !found {
			t.Fatalf("the README has these lines:\n%s\nThe summary lacks them:\n%s", part, summary)
		}
	}
}

// readmeBlock returns the README's first code block in a language.
func readmeBlock(t *testing.T, language string) string {
	t.Helper()
	readme, err := os.ReadFile("../../../README.md")
	testkit.Must(t, err)
	block := regexp.MustCompile("(?s)```" + language + "\n(.*?)```").FindSubmatch(readme)
	if block == nil {
		t.Fatalf("the README has no %s block", language)
	}
	return string(block[1])
}

// job is a vhost, a directory with the README's configuration, and the calls of a service's handler.
type job struct {
	t         *testing.T
	broker    *rmqtest.Broker
	vhost     string
	channel   *amqp091.Channel
	terraform *tftest.CLI
	// fixed makes the handler accept the message "bad".
	fixed atomic.Bool

	mu    sync.Mutex
	calls map[string][]time.Time
	acked map[string]bool
}

func newJob(t *testing.T) *job {
	t.Helper()
	j := &job{t: t, broker: rmqtest.Shared(t), calls: map[string][]time.Time{}, acked: map[string]bool{}}
	j.vhost = rmqtest.VHost(t, j.broker)
	j.channel = rmqtest.Channel(t, j.broker, j.vhost)
	testkit.Must(t, j.channel.Confirm(false))
	j.terraform = tftest.NewCLI(t, "")
	j.terraform.Write("main.tf", readmeBlock(t, "hcl"))
	j.terraform.Setenv(
		"REDELIVER_RABBITMQ_ENDPOINTS="+j.broker.ManagementURL(), "REDELIVER_RABBITMQ_VHOST="+j.vhost,
		"REDELIVER_RABBITMQ_USERNAME="+j.broker.Username(), "REDELIVER_RABBITMQ_PASSWORD="+j.broker.Password(),
		"REDELIVER_RABBITMQ_AMQP_ENDPOINTS=amqp://"+j.broker.Address(),
	)
	return j
}

// redeliver runs the command, which must end with an exit code.
func (j *job) redeliver(code int, args ...string) string {
	j.t.Helper()
	cmd := exec.CommandContext(j.t.Context(), tftest.CommandBinary(j.t), args...)
	cmd.Dir, cmd.Env = j.terraform.Dir, j.terraform.Env
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code {
		j.t.Fatalf("redeliver %s: %v, want exit code %d\n%s", strings.Join(args, " "), err, code, out)
	}
	return string(out)
}

func (j *job) api(method, path string) string {
	j.t.Helper()
	status, body := rmqtest.Request(j.t, j.broker, method, path, nil)
	if status >= http.StatusMultipleChoices {
		j.t.Fatalf("%s %s: %d %s", method, path, status, body)
	}
	return string(body)
}

func (j *job) converged() {
	j.t.Helper()
	tftest.Expect(j.t, j.terraform.Plan("-detailed-exitcode"), "No changes")
	j.redeliver(0, "verify", "orders.json")
}

// publish waits for each message's confirm. It uses the topic's binding, as another team's service would.
func (j *job) publish(ids ...string) {
	j.t.Helper()
	for _, id := range ids {
		confirm, err := j.channel.PublishWithDeferredConfirmWithContext(j.t.Context(), "amq.topic", "order.placed",
			false, false, amqp091.Publishing{MessageId: id, Body: []byte("{}"), DeliveryMode: amqp091.Persistent})
		if err != nil || !confirm.Wait() {
			j.t.Fatalf("the broker did not confirm %s: %v", id, err)
		}
	}
}

func (j *job) consume() (stop func()) {
	j.t.Helper()
	manifest, err := redeliver.LoadManifest(filepath.Join(j.terraform.Dir, "orders.json"))
	testkit.Must(j.t, err)
	consumer, err := rabbitmq.Open(j.t.Context(), rabbitmq.Config{
		URL: j.broker.AMQPURL(j.vhost), Manifest: manifest, Handler: redeliver.HandlerFunc(j.handle),
		Consumer: redeliver.Config{Logger: slog.New(slog.NewTextHandler(j.t.Output(), nil))},
	})
	testkit.Must(j.t, err)
	done := make(chan error, 1)
	go func() { done <- consumer.Run(context.Background()) }()
	stop = sync.OnceFunc(func() {
		if err := errors.Join(consumer.Close(), <-done); err != nil {
			j.t.Error(err)
		}
	})
	j.t.Cleanup(stop)
	return stop
}

func (j *job) handle(_ context.Context, msg *redeliver.Message) redeliver.Outcome {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.calls[msg.ID] = append(j.calls[msg.ID], time.Now())
	switch {
	case msg.ID == "flaky" && msg.RetryCount == 0:
		return redeliver.Retry(errors.New("the warehouse is busy"))
	case msg.ID == "bad" && !j.fixed.Load():
		return redeliver.Reject(errors.New("no such article"))
	}
	j.acked[msg.ID] = true
	return redeliver.Ack()
}

func (j *job) callsOf(id string) []time.Time {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.calls[id]
}

func (j *job) awaitAcks(ids ...string) {
	j.t.Helper()
	testkit.WaitFor(j.t, func() (bool, string) {
		j.mu.Lock()
		defer j.mu.Unlock()
		missing := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return j.acked[id] })
		return len(missing) == 0, fmt.Sprint("the handler has not acked ", missing)
	})
}
