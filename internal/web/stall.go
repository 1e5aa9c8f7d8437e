package web

import (
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
)

// stallAfter is how long a job may get no further before the page says so.
const stallAfter = 10 * time.Second

// advance is how far a job has got, and since when.
type advance struct {
	scanned int
	since   time.Time
}

// note records a report of progress. A run also reports while it waits, so only its counts show that it goes on.
func (a *advance) note(r transfer.Report) {
	if r.Scanned() != a.scanned || r.BlockedBy != "" {
		*a = advance{scanned: r.Scanned(), since: time.Now()}
	}
}

// currentView is the job's view, which says for how long the job has stood still.
func (j *job) currentView() jobView {
	v := j.view
	if v.State != stateRunning || v.BlockedBy != "" {
		return v
	}

	patience := stallAfter.Seconds()
	if v.rate > 0 {
		patience += 1 / v.rate
	}
	if waited := time.Since(j.advance.since).Seconds(); waited >= patience {
		v.StalledSeconds = int(waited)
	}
	return v
}
