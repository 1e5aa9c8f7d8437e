package command_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/memory"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/actionlog"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

// fleet is three instances behind a load balancer. Each consumes the topics "orders" and "payments" in memory.
type fleet struct {
	*bundle
	broker           *memory.Broker
	balancer         string
	orders, payments []*consumer.Follower
	handled          chan string
}

// startFleet puts the further handlers behind the load balancer too.
func startFleet(t *testing.T, further ...http.Handler) *fleet {
	t.Helper()
	f := &fleet{bundle: offline(t), handled: make(chan string, 10)}
	f.write("token", []byte("s3cret"))
	var err error
	f.broker, err = memory.NewRealTime("4.3", topology.DefaultConsumerTimeout)
	testkit.Must(t, err)

	f.orders, f.payments = f.consume("orders"), f.consume("payments")
	backends := further
	for i := range f.orders {
		backends = append(backends, redeliver.HealthHandler(redeliver.NewGroup(f.orders[i], f.payments[i])))
	}

	var turn atomic.Int64
	balancer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		backends[int(turn.Add(1))%len(backends)].ServeHTTP(w, r)
	}))
	t.Cleanup(balancer.Close)
	f.balancer = balancer.URL + "/health/readyz"
	return f
}

func (f *fleet) consume(topic string) (followers []*consumer.Follower) {
	m := redelivertest.Manifest(f.t, redelivertest.Topic{Name: topic})
	f.write(topic+".json", m.Bytes())
	testkit.Must(f.t, f.broker.Provision(topology.ManifestOf(m)))

	o := consumer.Options{
		Config: redeliver.Config{
			Logger: slog.New(slog.DiscardHandler), ActionToken: func() (string, error) { return "s3cret", nil },
		},
		Handler: redeliver.HandlerFunc(func(_ context.Context, msg *redeliver.Message) redeliver.Outcome {
			f.handled <- msg.ID
			return redeliver.Ack()
		}),
	}
	for range 3 {
		follower, err := consumer.Follow(f.t.Context(), m, f.broker.Client().Attach(o))
		testkit.Must(f.t, err)
		go func() { _ = follower.Run(f.t.Context()) }() // Close returns the same
		f.t.Cleanup(func() { testkit.Must(f.t, follower.Close()) })
		followers = append(followers, follower)
	}
	return followers
}

func (f *fleet) operate(args ...string) result {
	f.t.Helper()
	return f.run(append(args, "--replica", f.balancer, "--action-token-file", "token")...)
}

func countPaused(followers []*consumer.Follower) (n int) {
	for _, follower := range followers {
		if follower.Health().Paused {
			n++
		}
	}
	return n
}

func TestPauseReachesEveryInstanceOfOneTopic(t *testing.T) {
	f := startFleet(t)
	f.operate("pause", "orders.json", "--for", "30m", "--action-log", "log").exits(0).
		says("topic orders: paused 3 instances until ", "set paused = true")
	if orders, payments := countPaused(f.orders), countPaused(f.payments); orders != 3 || payments != 0 {
		t.Errorf("%d consumers of orders are paused, and %d of payments", orders, payments)
	}

	for _, topic := range []string{"orders", "payments"} {
		testkit.Must(t, f.broker.Publish(topic, redeliver.Message{ID: topic}))
	}
	if id := <-f.handled; id != "payments" {
		t.Errorf("%q was handled during the pause", id)
	}

	f.orders[0].Pause()
	resumed := decoded[ops.PauseResult](f.operate("resume", "orders.json", "--action-log", "log", "-ojson").exits(0))
	if len(resumed.Topics[0].Instances) != 3 || len(resumed.Notes) != 1 ||
		!strings.Contains(resumed.Notes[0], "stays paused on 1 instance by the application") {
		t.Errorf("%+v", resumed)
	}
	f.orders[0].Resume()
	if id := <-f.handled; id != "orders" {
		t.Errorf("%q was handled twice", id)
	}

	log, err := actionlog.Open(filepath.Join(f.dir, "log"))
	testkit.Must(t, err)
	actions, skipped, err := log.Recent()
	if err != nil || skipped != 0 || len(actions) != 2 {
		t.Fatalf("%+v, %d skipped lines, %v", actions, skipped, err)
	}
	if a := actions[1]; a.Action != "pause" || a.Topic != "orders" || a.Result != "done" || len(a.Instances) != 3 ||
		!slices.Equal(a.Options["for"], []string{"30m"}) || actions[0].Action != "resume" {
		t.Errorf("%+v", actions)
	}
}

func TestPauseReportsAnOlderInstance(t *testing.T) {
	f := startFleet(t, http.NotFoundHandler())
	f.operate("pause", "orders.json", "payments.json", "--action-log", "log").exits(1).
		says("topic orders: paused 3 instances", "topic payments: paused 3 instances", "does not serve /pause; upgrade it")

	text, err := os.ReadFile(filepath.Join(f.dir, "log"))
	if err != nil || strings.Count(string(text), `"result":"partial"`) != 2 {
		t.Errorf("the log has %s: %v", text, err)
	}
}

func TestRefusedPauseChangesNothing(t *testing.T) {
	f := startFleet(t)
	f.write("wrong", []byte("guess"))
	f.write("other.json", redelivertest.Manifest(t, redelivertest.Topic{Name: "other"}).Bytes())

	f.run("pause", "orders.json", "--action-token-file", "token").exits(2).says("pass --replica")
	f.run("pause", "orders.json", "--replica", f.balancer).exits(2).says("needs its action token")
	f.run("pause", "orders.json", "--replica", f.balancer, "--action-token-file", "wrong").exits(1).
		says("paused 0 instances", "the token is missing or wrong").lacks("guess")
	f.operate("pause", "orders.json", "--for", "0s").exits(2).says("--for is not positive")
	f.operate("pause", "orders.json", "--action-log", "absent/log").exits(2).says("cannot write the action log")
	f.operate("pause", "other.json").exits(1).says(`none of the instances consumes topic "other"`)
	if n := countPaused(f.orders) + countPaused(f.payments); n != 0 {
		t.Errorf("%d consumers are paused", n)
	}
}
