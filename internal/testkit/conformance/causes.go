package conformance

import (
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// causes are scenes about what a dead letter records.
func causes() []scene {
	return []scene{{
		name:  "a published dead letter says why",
		skip:  func(v variant) bool { return v.via == sqstopology.ViaRedrive },
		topic: func(s *rmqtopology.Spec) { s.DeadLetterVia = rmqtopology.ViaPublish },
		act:   saysWhy,
	}}
}

func saysWhy(w *world) {
	retry, begun := redeliver.Retry(errBoom), w.Now().Truncate(time.Second)
	w.tell(redeliver.Config{},
		story{id: "exhausted", outcomes: says(retry)},
		story{id: "rejected", outcomes: says(retry, redeliver.Reject(errBoom))},
		story{id: "unreadable", outcomes: says(redeliver.Park(errBoom))})
	for id, want := range map[string]struct {
		cause    consumer.Cause
		attempts int
	}{"exhausted": {consumer.CauseExhausted, maxRetries + 1}, "rejected": {consumer.CauseRejected, 2}, "unreadable": {consumer.CauseUnreadable, 1}} {
		d := consumer.ParseDead(w.seen.setAside[id], w.doc.Headers)
		if d.Cause != string(want.cause) || d.Attempts != want.attempts || !strings.Contains(d.LastError, errBoom.Error()) {
			w.t.Errorf("%q: cause %q, %d attempts, error %q; want %q, %d and the handler's error", id, d.Cause, d.Attempts, d.LastError, want.cause, want.attempts)
		}
		if d.FailedAt.Before(begun) || d.FailedAt.After(w.Now()) || d.OriginalQueue != w.doc.WorkQueue.Name {
			w.t.Errorf("%q failed in %q at %s; the scene began at %s", id, d.OriginalQueue, d.FailedAt, begun)
		}
	}
}
