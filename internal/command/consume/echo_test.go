package consume

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
)

const missingEcho = "the application does not echo request ids"

func withoutID(w http.ResponseWriter, _ request) { w.Header().Del(requestID) }

// A placeholder page answers 200 to everything. With no retries, any attempt that it costs is a dead letter.
func TestSuccessWithoutTheIDKeepsTheBacklog(t *testing.T) {
	t.Parallel()
	onEachBroker(t, func(t *testing.T, on broker) {
		const messages, workers = 40, 8
		f := newFixture(t, on, spec{retries: 0})
		f.publish(numbers(0, messages)...)
		f.serve(withoutID)
		f.start("--timeout", "10m", "--release-after", "0s")
		f.until("all workers have an answer", func() bool { return len(f.seen()) >= workers })
		f.until("it reacts", func() bool { return f.metric("acked_total") > 0 || strings.Contains(f.log(), missingEcho) })
		if _, health := f.get("/readyz"); f.metric("acked_total") != 0 || !strings.Contains(health, requestID) {
			t.Fatalf("%d messages were acked, and the health is %s", f.metric("acked_total"), health)
		}
		f.crash()
		f.untilLog("the application is down")
		f.serve(accept)
		f.untilMetric("acked_total", messages)
		f.until("it is healthy", func() bool { return f.metric("health_ratio") == 0 })
		f.stop()
		if len(f.seen()) != messages+workers || len(f.dead()) > 0 || f.left() > 0 {
			t.Errorf("%d requests, %d dead letters, %d left", len(f.seen()), len(f.dead()), f.left())
		}
	})
}

func TestAdviceForAMissingIDWorks(t *testing.T) {
	t.Parallel()
	f := newFixture(t, onRedis, spec{retries: 0})
	f.publish(numbers(0, 20)...)
	f.serve(withoutID)
	f.start("--timeout", "10m", "--drain-timeout", "1h")
	f.untilLog("pass --allow-missing-id")
	f.stop()
	f.start("--allow-missing-id")
	f.untilMetric("acked_total", 20)
	f.stop()
	f.untilDead()
}

// Only one path of the application lacks the echo, and its message is the first after a start.
func TestMessageWithoutTheIDBlocksNoOther(t *testing.T) {
	t.Parallel()
	for name, flags := range map[string][]string{
		"a free worker": {"--timeout", "10m"}, "one worker": {"--timeout", "5s", "--workers", "1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, onNATS, spec{retries: 1})
			f.serve(func(w http.ResponseWriter, r request) {
				if r.body == "forgotten" {
					withoutID(w, r)
				}
			})
			f.publish("forgotten")
			f.start(flags...)
			f.untilLog(missingEcho)
			f.publish(numbers(0, 20)...)
			f.untilMetric("acked_total", 20)
			f.untilDead("forgotten")
			f.stop()
			f.wantAttempts("forgotten", 1, 1, 2, 2)
		})
	}
}

// A rollback removes the echo. The application must not do the whole backlog's work in vain.
func TestEchoThatEndsKeepsTheBacklog(t *testing.T) {
	t.Parallel()
	const backlog = 500
	f := newFixture(t, onRedis, spec{retries: 70})
	var rolledBack atomic.Bool
	f.serve(func(w http.ResponseWriter, r request) {
		if rolledBack.Swap(true) {
			withoutID(w, r)
		}
	})
	f.publish("first")
	f.start("--timeout", "10m")
	f.untilMetric("acked_total", 1)
	f.publish(numbers(0, backlog)...)
	f.untilLog(missingEcho)
	f.stop()
	if len(f.seen()) > 100 || f.left() != backlog || len(f.dead()) > 0 {
		t.Errorf("%d requests, %d dead letters, %d left", len(f.seen()), len(f.dead()), f.left())
	}
}

// A proxy answers for an application that has stopped, on a connection that was in use.
func TestProxyErrorWithoutTheIDCostsNoAttempt(t *testing.T) {
	t.Parallel()
	f := newFixture(t, onNATS, spec{retries: 0})
	var stopped atomic.Bool
	f.serve(func(w http.ResponseWriter, r request) {
		if r.body == "second" && len(f.attempts(r.body)) == 1 {
			stopped.Store(true)
		}
		if stopped.Load() {
			withoutID(w, r)
			w.WriteHeader(http.StatusBadGateway)
		}
	})
	f.publish("first")
	f.publish("second")
	f.start("--ready-url", "/ready", "--workers", "1", "--release-after", "0s")
	f.untilLog("the application is down")
	stopped.Store(false)
	f.untilMetric("acked_total", 2)
	f.stop()
	f.wantAttempts("second", 1, 1)
}
