package consume

import (
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
)

func withoutID(w http.ResponseWriter, _ request) { w.Header().Del(requestID) }

func TestEachAttemptRunsOnceWithoutTheID(t *testing.T) {
	t.Parallel()
	onEachBroker(t, func(t *testing.T, on broker) {
		f := newFixture(t, on, spec{retries: 2})
		f.publish("200", "201", "500", "204", "502", "202")
		f.serve(func(w http.ResponseWriter, r request) {
			withoutID(w, r)
			status, _ := strconv.Atoi(r.body)
			w.WriteHeader(status)
		})
		f.start()
		f.untilDead("500", "502")
		f.untilMetric("acked_total", 4)
		f.stop()
		f.wantAttempts("500", 1, 2, 3)
		if f.wantAttempts("502", 1, 2, 3); len(f.seen()) != 10 {
			t.Errorf("%d requests", len(f.seen()))
		}
	})
}

func TestWhichAnswersNeedTheID(t *testing.T) {
	t.Parallel()
	for flag, dead := range map[string][]string{
		"--allow-missing-id":       {"wrong"},
		"--allow-missing-id=false": {"wrong", "missing after"},
		"--require-request-id":     {"wrong", "missing after", "missing before"},
	} {
		t.Run(flag, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, onRedis, spec{retries: 1})
			f.publish("wrong", "missing before", "echoed", "missing after")
			f.serve(func(w http.ResponseWriter, r request) {
				if r.body == "wrong" {
					w.Header().Set(requestID, "another")
				} else if r.body != "echoed" {
					withoutID(w, r)
				}
			})
			f.start(flag, "--workers", "1")
			f.untilDead(dead...)
			f.untilMetric("acked_total", 4-len(dead))
			f.stop()
			for _, body := range dead {
				f.wantAttempts(body, 1, 2)
			}
		})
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

// The page's text is longer than an error may quote, which must not cut off the advice.
func TestLoginPageAcksNothing(t *testing.T) {
	t.Parallel()
	page := "<!DOCTYPE html><html><title>Sign in</title><body>" + strings.Repeat("Welcome back. ", 100) + "</body></html>"
	bodies := []string{"1", "2", "3", "4", "5"}

	f := newFixture(t, onRedis, spec{retries: 1})
	f.publish(bodies...)
	f.serve(func(w http.ResponseWriter, r request) {
		withoutID(w, r)
		_, _ = io.WriteString(w, page)
	})

	f.start()
	f.untilDead(bodies...)
	f.stop()

	_, failures, _ := strings.Cut(f.log(), "message will be retried")
	first, _, _ := strings.Cut(failures, "\n")
	if !strings.Contains(first, "copy that header into its answers, or pass --allow-missing-id") {
		t.Errorf("the first failure's log line lacks the advice: %s", first)
	}
	for _, body := range bodies {
		f.wantAttempts(body, 1, 2)
	}
}
