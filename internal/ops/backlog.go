package ops

import (
	"cmp"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Backlog is a topic's pending work, in the JSON form that an autoscaler reads.
type Backlog struct {
	// Due counts the messages that need a worker now. It is at least 1 while Unsettled is positive, so that an
	// autoscaler keeps one consumer running for the retries. It is 0 while the topic is paused.
	Due int64 `json:"backlog"`
	// Unsettled counts all unfinished messages, including those that are waiting for a retry delay to end.
	Unsettled int64 `json:"unsettled"`
	// IncludesRunning says that Due includes the messages that handlers are processing.
	IncludesRunning bool `json:"counts_running"`
}

// Backlog sums the messages of the work queues and of the hold queues, in which retries wait for their delay. The error
// says why the sum is unknown.
func (s Status) Backlog() (Backlog, error) {
	b, hasWork := Backlog{IncludesRunning: s.DueIncludesRunning}, false
	for _, q := range s.Queues {
		switch {
		case q.Role != topology.RoleWork && (q.Role != topology.RoleHold || q.Missing):
			continue
		case q.Missing:
			return Backlog{}, fmt.Errorf("work queue %q is missing: run terraform apply", q.Name)
		case q.Due == nil || q.Migration != "":
			return Backlog{}, fmt.Errorf("%s %q cannot be counted: %s", RoleName(q.Role), q.Name,
				cmp.Or(q.Migration, q.UncheckedReason, "it is "+cmp.Or(q.State, "without statistics")))
		}
		hasWork = hasWork || q.Role == topology.RoleWork
		b.Due += *q.Due
		b.Unsettled += max(*q.Due, *cmp.Or(q.Messages, q.Due))
	}
	if !hasWork {
		return Backlog{}, fmt.Errorf("no work queue was found for %q: pass the topic's manifest", s.Topic)
	}
	b.Due = max(b.Due, min(1, b.Unsettled))
	if s.Paused {
		b.Due = 0
	}
	return b, nil
}
