package ops

import (
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
)

// Unknown is what a run could not see or decide, and part of its JSON output.
type Unknown struct {
	// Undecided counts the messages that were left out because they lack what a filter needs.
	Undecided int `json:"undecided,omitempty"`
	// Unaccounted counts the messages that may be waiting retries, and that no replica reports. IsUncounted says that
	// their number is unknown too.
	Unaccounted int  `json:"unaccounted,omitempty"`
	IsUncounted bool `json:"uncounted,omitempty"`
	// Blocked counts the missed messages that wait in their FIFO groups behind messages that are not selected.
	Blocked int `json:"blocked,omitempty"`
	// Unanswered lists the replicas whose retries are missing from the result.
	Unanswered []string `json:"unanswered,omitempty"`
	// LeftBehind lists the queues with messages from before a rename, which a run for all topics has not covered.
	LeftBehind []string `json:"left_behind,omitempty"`

	// causes are the errors behind IsUncounted and Unanswered.
	causes []error
	// isPaused says that the manifest or an operator has paused the topic.
	isPaused bool
	// isSearchPartial says that a search met a retry without its content. The result is still complete.
	isSearchPartial bool
}

// IsIncomplete reports whether the run may have missed selected messages. A command must then not exit with 0.
func (u Unknown) IsIncomplete() bool { return len(u.notes())+len(u.LeftBehind) > 0 }

// notes says what is unknown and what to do, a sentence each.
func (u Unknown) notes() (notes []string) {
	for _, err := range u.causes {
		notes = append(notes, fmt.Sprintf("the result is incomplete: %v.", err))
	}
	switch n := MessageCount(u.Unaccounted); {
	case u.Unaccounted == 0:
	case u.isPaused:
		notes = append(notes, "the topic is paused, so no instance knows which of its "+n+" have failed. "+
			"They run when it resumes.")
	default:
		notes = append(notes, "the broker has "+n+" that no instance accounts for: check that the addresses cover every "+
			"instance. A retry of a consumer that has stopped is listed again after its next failure.")
	}
	if u.Undecided > 0 {
		notes = append(notes, fmt.Sprintf("undecided: %s, because the filter needs an error, a time or a body that is "+
			"not known; to see undecided messages, %s.", MessageCount(u.Undecided), transfer.SeeUndecided))
	}
	return notes
}

// selects applies a filter, which may be nil, and counts the message if it is undecided.
func (u *Unknown) selects(filter Filter, msg *Message) bool {
	isSelected := filter == nil || filter(msg)
	if msg.isUndecided {
		u.Undecided++
	}
	u.isSearchPartial = u.isSearchPartial || msg.isSearched && msg.lacksContent()
	return isSelected
}

// verdict is a condition's answer about a message. The minimum of two verdicts is their "and", and the maximum their
// "or".
type verdict uint8

const (
	mismatch verdict = iota
	undecided
	match
)

// condition is one part of a filter.
type condition func(*Message) verdict

// verdictOf returns the verdict of a search in what is known. isPartial says that a match could be in what is not.
func verdictOf(isFound, isPartial bool) verdict {
	switch {
	case isFound:
		return match
	case isPartial:
		return undecided
	}
	return mismatch
}

// lacksContent reports whether the message's body and headers are unknown.
func (msg *Message) lacksContent() bool { return msg.Wait != nil && msg.Wait.IsReported }

// lacksError reports whether a retry's error is unknown, as when the process that saw it has ended.
func (msg *Message) lacksError() bool { return msg.Wait != nil && msg.LastError == "" }

// lacks reports whether a variable of an expression is unknown for a retry.
func (msg *Message) lacks(variable string) bool {
	switch variable {
	case "body", "payload", "headers", "content_type", "correlation_id", "exchange", "$env":
		return msg.lacksContent()
	case "error", "reason":
		return msg.lacksError()
	case "age":
		return msg.Wait != nil && msg.FailedAt.IsZero()
	}
	return false
}
