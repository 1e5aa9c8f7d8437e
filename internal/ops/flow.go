package ops

import (
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

const (
	// FlowWindow is how long a work queue can go without progress before that is a problem.
	FlowWindow = time.Minute
	// ManyMessages is the threshold from which failed or waiting messages indicate a problem. A smaller number can come
	// from a few bad messages or a race.
	ManyMessages = 10
)

// Reportf adds a sentence to the Problems of a work queue. The format continues the sentence after the queue's name.
func (q *Queue) Reportf(format string, args ...any) {
	q.Problems = append(q.Problems, fmt.Sprintf("work queue %q ", q.Name)+fmt.Sprintf(format, args...))
}

// ReportFinding adds an audit's finding to the Problems of a work queue.
func (q *Queue) ReportFinding(f topology.Finding) {
	q.Findings = append(q.Findings, f)
	q.Problems = append(q.Problems, f.String())
}

// Stallf is like [Queue.Reportf], but adds the sentence to Stalls, which are not reported while the topic is paused.
func (q *Queue) Stallf(format string, args ...any) {
	q.Stalls = append(q.Stalls, fmt.Sprintf("work queue %q ", q.Name)+fmt.Sprintf(format, args...))
}

// ReportStall reports that messages have waited without progress for at least this long.
func (q *Queue) ReportStall(window time.Duration) {
	q.Stallf("has messages, and none was acked in the last %s: check whether its consumers have stopped or hang",
		topology.FormatDuration(window))
}

// ReportOutage reports that messages fail and none succeeds. The parameter evidence is a clause that says how the
// broker shows it.
func (q *Queue) ReportOutage(evidence string) {
	q.Stallf("makes no progress, because %s: check the logs of its consumers for the cause", evidence)
}
