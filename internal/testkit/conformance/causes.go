package conformance

import (
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// causeScenes returns the test cases for the failure details that a dead letter records.
func causeScenes() []scene {
	return []scene{{
		name:      "a published dead letter says why",
		skip:      func(v variant) bool { return v.deadLetterVia == sqstopology.ViaRedrive },
		configure: func(s *rmqtopology.Spec) { s.DeadLetterVia = rmqtopology.ViaPublish },
		run:       deadLetterRecordsCause,
	}}
}

func deadLetterRecordsCause(w *world) {
	retry, start := redeliver.Retry(errBoom), w.Now().Truncate(time.Second)
	w.runStories(redeliver.Config{},
		story{id: "exhausted", outcomes: outcomeList(retry)},
		story{id: "rejected", outcomes: outcomeList(retry, redeliver.Reject(errBoom))},
		story{id: "unreadable", outcomes: outcomeList(redeliver.Park(errBoom))})
	for id, want := range map[string]struct {
		cause    consumer.Cause
		attempts int
	}{"exhausted": {consumer.CauseExhausted, maxRetries + 1}, "rejected": {consumer.CauseRejected, 2}, "unreadable": {consumer.CauseUnreadable, 1}} {
		d := consumer.ParseDead(w.history.failedMessages[id], w.manifest.Headers)
		if d.Cause != string(want.cause) || d.Attempts != want.attempts || !strings.Contains(d.LastError, errBoom.Error()) {
			w.t.Errorf("%q: cause %q, %d attempts, error %q; want %q, %d and the handler's error", id, d.Cause, d.Attempts, d.LastError, want.cause, want.attempts)
		}
		if d.FailedAt.Before(start) || d.FailedAt.After(w.Now()) || d.OriginalQueue != w.manifest.WorkQueue.Name {
			w.t.Errorf("%q failed in %q at %s; the scene began at %s", id, d.OriginalQueue, d.FailedAt, start)
		}
	}
}
