package consume

import (
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
)

const missingEcho = "answers lack their request's id"

func withoutID(w http.ResponseWriter, _ request) { w.Header().Del(requestID) }

// A placeholder page answers 200 to everything. With no retries, any attempt that it costs is a dead letter.
func TestSuccessWithoutTheIDAcksNothing(t *testing.T) {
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
func TestMessageWithoutTheIDEnds(t *testing.T) {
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
func TestEchoThatEndsSlowsTheWorkers(t *testing.T) {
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
	if strings.Contains(f.log(), "--allow-missing-id") {
		t.Error("the log recommends the flag for an application that can echo")
	}
	if len(f.seen()) > backlog/2 || f.left() != backlog || len(f.dead()) > 0 {
		t.Errorf("%d requests, %d dead letters, %d left", len(f.seen()), len(f.dead()), f.left())
	}
}

// No worker may wait for --timeout, however often these messages are retried.
func TestAnswersWithoutTheIDBlockNoWorker(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ status, messages, lastAttempt int }{
		"a validation layer": {http.StatusUnprocessableEntity, 50, 1},
		"an error page":      {http.StatusInternalServerError, 50, 4},
		"an early return":    {http.StatusOK, 12, 4},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, onRedis, spec{retries: 3})
			f.serve(func(w http.ResponseWriter, r request) {
				if r.body != "good" {
					withoutID(w, r)
					w.WriteHeader(c.status)
				}
			})
			f.publish("good")
			f.start("--timeout", "10m", "--reject-on", "422")
			f.untilMetric("acked_total", 1)
			f.publish(numbers(0, c.messages)...)
			f.until("all have ended", func() bool {
				return len(f.dead()) == c.messages || strings.Contains(f.log(), missingEcho)
			})
			f.stop()
			if got := f.attempts("0"); strings.Contains(f.log(), missingEcho) || slices.Max(got) != c.lastAttempt {
				t.Errorf("a worker waited, or a message had the attempts %v", got)
			}
		})
	}
}

func TestCrashAfterAnAnswerWithoutTheIDCounts(t *testing.T) {
	t.Parallel()
	f := newFixture(t, onRedis, spec{retries: 0})
	f.publish("poison")
	f.serve(withoutID)
	f.start("--timeout", "10m", "--release-after", "0s")
	f.untilLog(missingEcho)
	f.crash()
	f.untilLog("the application is down")
	f.serve(withoutID)
	f.until("it ends or waits again", func() bool { return len(f.dead()) > 0 || strings.Count(f.log(), missingEcho) > 1 })
	f.stop()
	if f.wantAttempts("poison", 1, 1); len(f.dead()) != 1 {
		t.Error("the attempt did not count")
	}
}

// A proxy answers 502 if another message's failure has closed its connection to the application.
func TestProxyThatLosesItsConnectionCostsNoAttempt(t *testing.T) {
	t.Parallel()
	f := newFixture(t, onNATS, spec{retries: 0})
	f.serve(func(w http.ResponseWriter, r request) {
		switch {
		case r.body == "crashing", r.body == "neighbour" && len(f.attempts(r.body)) == 1:
			panic(http.ErrAbortHandler)
		case r.body == "failing":
			w.WriteHeader(http.StatusBadGateway)
		}
	})
	f.publish("crashing", "neighbour", "failing")
	f.start("--url", f.proxy())
	f.until("the queue is empty", func() bool { return f.left() == 0 })
	f.untilDead("crashing", "failing")
	f.stop()
	f.wantAttempts("crashing", 1, 1)
	f.wantAttempts("failing", 1) // the application's own 502 has the id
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

// An error page can be a 502 too. If each were sent again alone, a backlog of them would block healthy messages.
func TestBadGatewayIsSentAgainOnlyOnTheLastAttempt(t *testing.T) {
	t.Parallel()
	onEachBroker(t, func(t *testing.T, on broker) {
		f := newFixture(t, on, spec{retries: 2})
		f.serve(func(w http.ResponseWriter, r request) {
			withoutID(w, r)
			w.WriteHeader(http.StatusBadGateway)
		})
		f.publish("failing")
		f.start()
		f.untilDead("failing")
		f.stop()
		f.wantAttempts("failing", 1, 2, 3, 3)
	})
}

func TestPlaceholderAfterACrashCostsNoAttempt(t *testing.T) {
	t.Parallel()
	const workers = 8
	f := newFixture(t, onRedis, spec{retries: 0})
	f.serve(func(http.ResponseWriter, request) { <-t.Context().Done() })
	f.publish(numbers(0, workers)...)
	f.start("--timeout", "10m", "--release-after", "0s")
	f.until("all workers have a request", func() bool { return len(f.seen()) == workers })
	f.crash()
	f.untilLog("the application is down")
	f.serve(withoutID)
	f.until("all workers have the placeholder's answer", func() bool {
		return strings.Count(f.log(), "an answer does not match") >= workers
	})
	f.until("it reacts", func() bool { return len(f.dead()) > 0 || strings.Contains(f.log(), missingEcho) })
	if dead := f.dead(); len(dead) > 0 {
		t.Fatalf("%q were dead-lettered", dead)
	}
	f.stop()
	f.crash()
	f.serve(accept)
	f.start()
	f.untilMetric("acked_total", workers)
	f.stop()
	f.untilDead()
}
