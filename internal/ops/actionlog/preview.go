package actionlog

import "github.com/redeliver/terraform-provider-redeliver/internal/ops"

// Preview is the result of the scan that selected an action's messages. The action ends with the last of them, so only
// the scan knows what else there was.
type Preview struct {
	// Selected counts the messages, and Queues their queues. In a batch, both cover all runs.
	Selected int `json:"selected"`
	Queues   int `json:"queues"`
	// Missed counts the messages that the scan could not read, and Left the matching ones that cannot be replayed.
	Missed int `json:"missed,omitempty"`
	Left   int `json:"left,omitempty"`
	// IsIncomplete says that the scan may have missed further messages, such as those of a queue that failed.
	IsIncomplete bool `json:"incomplete,omitempty"`
}

// PreviewOf describes the selection of a replay of all topics. hasUnseenQueues says that the discovery could not read
// every queue.
func PreviewOf(r ops.SetReport, hasUnseenQueues bool) *Preview {
	type queueID struct{ scope, name string }
	queues := map[queueID]bool{}
	for _, c := range r.Topics {
		if c.Selected > 0 {
			queues[queueID{c.Scope, c.Queue}] = true
		}
	}

	return &Preview{
		Selected: r.Selected, Queues: len(queues), Missed: r.Missed, Left: r.Unreplayable(),
		IsIncomplete: hasUnseenQueues || r.IsIncomplete() || r.TopicsError() != nil,
	}
}

// withPreview returns the line of a whole action, with the counts and the result that its preview implies.
func (l Line) withPreview() Line {
	p := l.Preview
	if p == nil || l.Counts == nil {
		return l
	}

	// The action and its preview miss the same messages, so they are not added up.
	counts := *l.Counts
	counts.Missed = max(counts.Missed, p.Missed)
	l.Counts = &counts

	hasRest := counts.Done < p.Selected || p.Missed+p.Left > 0 || p.IsIncomplete
	if hasRest && l.Result == resultDone {
		l.Result = resultPartial
	}
	return l
}
