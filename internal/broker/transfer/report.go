package transfer

import (
	"fmt"
	"slices"
)

// Report has the results of a run: one scan, move or purge. Every scanned message is counted in exactly one of Moved,
// Skipped, Failed and Doubtful.
type Report struct {
	// Found is how many messages were ready in the source when the run began. The run scans no more than that.
	Found int
	// Moved counts the messages that were copied, confirmed and acked or, in a dry run, that would be.
	Moved int
	// Skipped counts the messages that the filter rejected or that belong to another topic. They stay in the source.
	Skipped int
	// Others counts the skipped messages that belong to another topic.
	Others int
	// Failed counts the messages that could not be copied; Failures says why. They stay in the source.
	Failed int
	// Doubtful counts the messages that may be in both the source and the target. Either the broker did not confirm the
	// copy (Failures says why, and the original stays in the source), or the connection was lost before the original
	// was acked.
	Doubtful int
	// Left is how many messages are ready in the source after the run, including new arrivals. It is -1 if the broker
	// could not be asked.
	Left int
	// Failures are the reasons why messages failed or are unconfirmed, in the order in which they occurred first.
	Failures []Failure

	// Missed is how many messages the run should have scanned and did not, and Advice says why and what to do.
	Missed int
	Advice string
	// IsBlocked says that the missed messages are behind others of their groups: see [Abilities].BlocksGroups.
	IsBlocked bool
	// Lost is how many messages the broker dropped because of the run.
	Lost int
	// Unacked is how many unacked messages other clients had at the start; nil if that is not known. Consumers counts
	// those clients, if the broker reports them.
	Unacked   *int64
	Consumers int
	// MayBeLate has the positions, among the selected messages, of those that may have arrived after the run began. They
	// count as Moved. Only a run with [Selection.Records] sets it.
	MayBeLate []int
	// Exchange and RoutingKey are the resolved target. Without an exchange, RoutingKey is a queue's name.
	Exchange, RoutingKey string
	// Warnings are sentences about side effects, such as other consumers that receive the copies.
	Warnings []string
	// BlockedBy is the reason of the alarm that the run waits for. Only a report of progress has it.
	BlockedBy string
	// Observer is copied from the run's [Selection].
	Observer Observer
}

// Result is the result for one selected message.
type Result string

// The results. A report counts them as Moved, Failed and Doubtful.
const (
	Done        Result = "done"
	Failed      Result = "failed"
	Unconfirmed Result = "unconfirmed"
)

// Observer receives the id and the result of each selected message.
//
// On a broker that gives each copy a new id, id is the first one, and otherIDs has the rest.
type Observer func(id string, result Result, otherIDs ...string)

// Notify calls the observer, unless it is nil.
func (o Observer) Notify(id string, result Result) {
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
	r.Observer.Notify(id, result)
}

// Scanned is how many messages the run has read.
func (r Report) Scanned() int { return r.Moved + r.Skipped + r.Failed + r.Doubtful }

// Failure is one reason why messages failed.
type Failure struct {
	// Err is the error of the first message that failed for this reason.
	Err error
	// MessageID is the id of that first message.
	MessageID string
	// Count is how many failed for that reason.
	Count int
	// Unknown is true if the messages may have been copied despite the error. They then count as Doubtful instead of
	// Failed.
	Unknown bool
}

// Fail counts a message whose copy failed. isUnconfirmed means that the copy may have arrived despite the error.
// sameReason reports whether two errors belong to the same [Failure].
func (r *Report) Fail(id string, err error, isUnconfirmed bool, sameReason func(a, b error) bool) {
	if isUnconfirmed {
		r.Count(id, Unconfirmed)
	} else {
		r.Count(id, Failed)
	}
	i := slices.IndexFunc(r.Failures, func(f Failure) bool { return f.Unknown == isUnconfirmed && sameReason(f.Err, err) })
	if i < 0 {
		i = len(r.Failures)
		r.Failures = append(r.Failures, Failure{Err: err, MessageID: id, Unknown: isUnconfirmed})
	}
	r.Failures[i].Count++
}

// SameText is the usual comparison for [Report.Fail].
func SameText(a, b error) bool { return a.Error() == b.Error() }

// String sums the report up for a log.
func (r Report) String() string {
	s := fmt.Sprintf("%d found, %d moved", r.Found, r.Moved)
	for _, part := range []struct {
		n     int
		label string
	}{{r.Skipped, "skipped"}, {r.Failed, "failed"}, {r.Doubtful, "unconfirmed (possibly duplicated)"}, {r.Lost, "lost"}} {
		if part.n > 0 {
			s += fmt.Sprintf(", %d %s", part.n, part.label)
		}
	}
	if r.Left >= 0 {
		s += fmt.Sprintf(", %d left", r.Left)
	}
	if r.BlockedBy != "" {
		s += "; waiting for the end of an alarm: " + r.BlockedBy
	}
	return s
}

// Clone returns a copy of the report that later failures do not change.
func (r Report) Clone() Report {
	r.Failures, r.Warnings = slices.Clone(r.Failures), slices.Clone(r.Warnings)
	return r
}
