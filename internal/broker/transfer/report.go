package transfer

import (
	"fmt"
	"slices"
)

// Report says what became of the messages. Every message that the run looked at
// is counted once: Moved + Skipped + Failed + Doubtful.
type Report struct {
	// Found is how many messages were ready in the source when the run began: the most it looks at.
	Found int
	// Moved have been copied, confirmed and acknowledged; in a dry run, would be.
	Moved int
	// Skipped were not wanted by the filter, or are another topic's. They are in the source.
	Skipped int
	// Others are how many of those are another topic's.
	Others int
	// Failed could not be copied; Failures says why. They are in the source.
	Failed int
	// Doubtful may be there twice: the broker did not confirm their copies, which it may have all the same (Failures says
	// why, and they are in the source), or the connection was lost before they were acknowledged.
	Doubtful int
	// Left is how many messages are ready in the source after the run, whoever put them there; -1 where the broker could
	// not be asked.
	Left int
	// Failures are the reasons why messages failed or are doubtful, in the order in which they occurred first.
	Failures []Failure

	// Missed is how many messages the run should have scanned and did not, and Advice says why and what to do.
	Missed int
	Advice string
	// Lost is how many messages the broker dropped because of the run.
	Lost int
	// Unacked is how many further messages other clients had at the start; nil if that is not known. Consumers counts
	// those clients, if the broker says.
	Unacked   *int64
	Consumers int
	// Approximate says that the broker does not count Found and Left exactly.
	Approximate bool
	// Exchange and RoutingKey are the resolved target. Without an exchange, RoutingKey is a queue's name.
	Exchange, RoutingKey string
	// Warnings are sentences about side effects, such as other consumers that receive the copies.
	Warnings []string
	// Observer is that of the run's [Selection].
	Observer Observer
}

// Result is what became of one selected message.
type Result string

// The results. A report counts them as Moved, Failed and Doubtful.
const (
	Done        Result = "done"
	Failed      Result = "failed"
	Unconfirmed Result = "unconfirmed"
)

// Observer receives the id and the result of each selected message.
type Observer func(id string, result Result)

// Tell calls the observer, unless it is nil.
func (o Observer) Tell(id string, result Result) {
	if o != nil {
		o(id, result)
	}
}

// Count counts the result of a message.
func (r *Report) Count(id string, result Result) {
	switch result {
	case Done:
		r.Moved++
	case Failed:
		r.Failed++
	case Unconfirmed:
		r.Doubtful++
	}
	r.Observer.Tell(id, result)
}

// Scanned is how many messages the run has read.
func (r Report) Scanned() int { return r.Moved + r.Skipped + r.Failed + r.Doubtful }

// Failure is one reason why messages failed.
type Failure struct {
	// Err is what was said of the first one.
	Err error
	// MessageID is the first one's.
	MessageID string
	// Count is how many failed for that reason.
	Count int
	// Unknown: they may have been copied all the same, and are Doubtful. The others are Failed.
	Unknown bool
}

// Fail counts a message that was not copied, as far as is known. unknown says that it may have been copied all the same,
// and same whether two errors are one reason.
func (r *Report) Fail(id string, err error, unknown bool, same func(a, b error) bool) {
	if unknown {
		r.Count(id, Unconfirmed)
	} else {
		r.Count(id, Failed)
	}
	i := slices.IndexFunc(r.Failures, func(f Failure) bool { return f.Unknown == unknown && same(f.Err, err) })
	if i < 0 {
		i = len(r.Failures)
		r.Failures = append(r.Failures, Failure{Err: err, MessageID: id, Unknown: unknown})
	}
	r.Failures[i].Count++
}

// String sums the report up for a log.
func (r Report) String() string {
	s := fmt.Sprintf("%d found, %d moved", r.Found, r.Moved)
	for _, part := range []struct {
		n    int
		what string
	}{{r.Skipped, "skipped"}, {r.Failed, "failed"}, {r.Doubtful, "unconfirmed (possibly duplicated)"}, {r.Lost, "lost"}} {
		if part.n > 0 {
			s += fmt.Sprintf(", %d %s", part.n, part.what)
		}
	}
	if r.Left >= 0 {
		s += fmt.Sprintf(", %d left", r.Left)
	}
	return s
}

// Clone is a report that later failures do not change.
func (r Report) Clone() Report {
	r.Failures, r.Warnings = slices.Clone(r.Failures), slices.Clone(r.Warnings)
	return r
}
