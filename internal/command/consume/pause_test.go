package consume

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/commandtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// operate runs pause or resume, and expects success and a text.
func (f *fixture) operate(want string, args ...string) {
	f.t.Helper()
	cmd := commandtest.Command(f.t, f.env, append(args, "orders.json", "--replica", f.monitor)...)
	cmd.Dir = f.dir
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), want) {
		f.t.Fatalf("%q: %v, want %q:\n%s\n%s", args, err, want, out, tail(f.log()))
	}
}

// secondInstance returns a fixture for another sidecar of the same topic and application.
func (f *fixture) secondInstance() *fixture {
	ports, err := testproc.Ports(1)
	testkit.Must(f.t, err)
	second := &fixture{t: f.t, topic: f.topic, dir: f.t.TempDir(), address: f.address}
	second.monitor = fmt.Sprint("127.0.0.1:", ports[0])
	testkit.Must(f.t, os.WriteFile(filepath.Join(second.dir, "orders.json"), f.manifest.Bytes(), 0o600))
	return second
}

func TestPauseOfTwoSidecarsLosesNothing(t *testing.T) {
	t.Parallel()
	onEachBroker(t, func(t *testing.T, on broker) {
		const backlog = 60
		f := newFixture(t, on, spec{retries: 3})
		f.env = append(f.env, ops.EnvActionToken+"="+rand.Text())
		second := f.secondInstance()
		both := []*fixture{f, second}
		sum := func(metric string) int { return f.metric(metric) + second.metric(metric) }

		answerNow := make(chan struct{})
		answer := func(_ http.ResponseWriter, r request) {
			if r.body != "" && !strings.HasPrefix(r.body, "quick") {
				<-answerNow
			}
		}
		f.serve(answer)
		for _, in := range both {
			in.start("--workers=2", "--drain-timeout=4s", "--release-after=1ms")
			in.untilReadiness(http.StatusOK)
		}

		// Quick calls make the sidecars prefetch. Both must have had some, because Kafka would otherwise still move a
		// partition, whose calls then get only the drain timeout.
		var quick []string
		f.until("both sidecars have work", func() bool {
			round := len(quick)
			for _, n := range numbers(round, round+20) {
				quick = append(quick, "quick"+n)
			}
			f.publish(quick[round:]...)
			f.until("the quick messages are done", func() bool { return sum("acked_total") == len(quick) })
			return f.metric("acked_total") > 0 && second.metric("acked_total") > 0
		})
		f.publish(numbers(0, backlog)...)
		f.until("calls are running", func() bool { return len(f.seen()) >= len(quick)+2 })

		f.operate("paused 2 instances; ", "pause", "--replica", second.monitor)
		pausedAt := time.Now()
		f.until("every running call has arrived", func() bool { return len(f.seen()) == sum("handled_total") })
		calls := len(f.seen())
		f.until("the drain timeout has passed", func() bool { return time.Since(pausedAt) > 4*time.Second })
		close(answerNow)
		for _, in := range both {
			in.untilLog("unsubscribed for the pause")
			in.untilReadiness(http.StatusOK)
			in.untilMetric("paused", 1)
		}
		if acked := sum("acked_total"); acked != calls {
			t.Errorf("%d acks for %d calls", acked, calls)
		}
		requeued := sum("handed_back_total")

		f.crash()
		for _, in := range both {
			in.untilLog("the application is still down")
		}
		f.serve(answer)
		for _, in := range both {
			in.untilReadiness(http.StatusOK)
			if _, body := in.get("/readyz"); !strings.Contains(body, "an operator has paused") {
				t.Errorf("after the application's restart: %s", body)
			}
		}
		if n := len(f.seen()); n != calls {
			t.Errorf("%d requests during the pause", n-calls)
		}

		f.operate("resumed 2 instances", "resume", "--replica", second.monitor)
		f.until("all messages are done", func() bool { return sum("acked_total") >= len(quick)+backlog })
		spent := 0
		for _, id := range numbers(0, backlog) {
			attempts := f.attempts(id)
			if len(attempts) != 1 || attempts[0] > 2 {
				t.Fatalf("message %q had the attempts %v", id, attempts)
			}
			spent += attempts[0] - 1
		}
		t.Logf("%d running calls, %d messages requeued, %d retries spent", calls-len(quick), requeued, spent)
		if spent > requeued {
			t.Errorf("%d retries were spent on %d requeued messages", spent, requeued)
		}
		f.untilDead()
		f.stop()
		second.stop()
	})
}

// The call outlasts its lease, the other instance's departure, and the new subscriptions.
func TestResumeDuringACallDoesNotRepeatIt(t *testing.T) {
	t.Parallel()
	testtier.Full(t) // it waits for several leases
	onEachBroker(t, func(t *testing.T, on broker) {
		const lease = 5 * time.Second
		f := newFixture(t, on, spec{retries: 3, lease: lease})
		f.env = append(f.env, ops.EnvActionToken+"="+rand.Text())
		second := f.secondInstance()
		acked := func() int { return f.metric("acked_total") + second.metric("acked_total") }

		answerNow := make(chan struct{})
		f.serve(func(_ http.ResponseWriter, r request) {
			if r.body == "long" {
				<-answerNow
			}
		})
		for _, in := range []*fixture{f, second} {
			in.start("--timeout=2m", "--drain-timeout=4s")
			in.untilReadiness(http.StatusOK)
		}
		f.publish("long")
		f.until("the call runs", func() bool { return len(f.seen()) > 0 })

		f.operate("1 call is still running", "pause", "--replica", second.monitor)
		f.publish(numbers(0, 20)...)
		f.operate("resumed 2 instances", "resume", "--replica", second.monitor)
		resumedAt := time.Now()
		f.until("three leases have passed", func() bool { return time.Since(resumedAt) > 3*lease })
		f.until("the other messages are done", func() bool { return acked() >= 20 })

		close(answerNow)
		f.until("all messages are done", func() bool { return acked() >= 21 })
		f.stop()
		second.stop()

		// After a resume, a call keeps its partition only for the drain timeout.
		if topology.ManifestOf(f.manifest).Broker != kafkatopology.Name {
			f.wantAttempts("long", 1)
		}
	})
}

// SQS dead-letters a message that is requeued on its last delivery.
func TestPauseKeepsALastDeliveryWhileTheApplicationIsDown(t *testing.T) {
	t.Parallel()
	f := newFixture(t, onSQS, spec{retries: 1})
	f.env = append(f.env, ops.EnvActionToken+"="+rand.Text())
	f.serve(func(w http.ResponseWriter, r request) {
		switch r.attempt {
		case 1:
			w.WriteHeader(http.StatusInternalServerError)
		case 2:
			f.crash()
		}
	})
	f.publish("last")
	f.start("--drain-timeout=4s")
	f.untilLog("the application is down")

	f.operate("1 call is still running", "pause")
	f.serve(accept)
	f.untilLog("unsubscribed for the pause")
	f.wantAttempts("last", 1, 2, 2)
	f.untilMetric("acked_total", 1)
	f.stop()
}

func TestSidecarFollowsItsFileByDefault(t *testing.T) {
	t.Parallel()
	f := newFixture(t, onRedis, spec{retries: 3})
	unfollowing := f.secondInstance()
	f.serve(accept)
	f.start()
	unfollowing.start("--follow=false")
	f.untilReadiness(http.StatusOK)
	unfollowing.untilReadiness(http.StatusOK)

	paused := topology.ManifestOf(f.manifest)
	paused.Paused = true
	testkit.Must(t, os.WriteFile(filepath.Join(unfollowing.dir, "orders.json"), paused.Encode(), 0o600))

	file := filepath.Join(f.dir, "orders.json")
	testkit.Must(t, os.Remove(file))
	f.untilLog("cannot be used")
	if _, body := f.get("/readyz"); !strings.Contains(body, `"status":"ok"`) {
		t.Errorf("without the file: %s", body)
	}

	testkit.Must(t, os.WriteFile(file, paused.Encode(), 0o600))
	f.untilMetric("paused", 1)
	f.untilLog("shut down")
	f.publish(numbers(0, 20)...)
	unfollowing.untilMetric("acked_total", 20)
	if n := f.metric("handled_total"); n != 0 || strings.Count(f.log(), "cannot be used") != 1 {
		t.Errorf("%d calls during the pause:\n%s", n, f.log())
	}
}
