package ops

import (
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// TopicCount counts one topic's messages in one queue. Topic is empty for messages of an unknown topic, and for a queue
// that could not be scanned.
type TopicCount struct {
	// Scope is the vhost or region, and Group the consumer group.
	Scope string `json:"scope,omitempty"`
	Topic string `json:"topic"`
	Group string `json:"group,omitempty"`
	Queue string `json:"queue"`
	// Matched counts the messages that match the filter, and Selected those of them that a replay is to move.
	Matched  int `json:"matched"`
	Selected int `json:"selected"`
	// Expired counts the matching messages that a replay leaves, because they may be the jobs of a timer.
	Expired int `json:"expired,omitempty"`
	// Copies counts those that it leaves because it has selected the same dead letter in another queue.
	Copies int `json:"copies,omitempty"`
	// Moved, Failed and Unconfirmed are the results of a replay.
	Moved       int `json:"moved"`
	Failed      int `json:"failed"`
	Unconfirmed int `json:"doubtful"`
	// Error says why the scan or the replay was refused or stopped.
	Error string `json:"error,omitempty"`

	queue    *setQueue
	manifest *topology.Manifest
	// missedAdvice is the latest [MoveResult].MissedAdvice.
	missedAdvice string
}

// Title names the topic, or else the queue.
func (c TopicCount) Title() string {
	switch {
	case c.Topic == "":
		return fmt.Sprintf("queue %q", c.Queue)
	case c.Group == "":
		return fmt.Sprintf("topic %q", c.Topic)
	}
	return fmt.Sprintf("topic %q, group %q", c.Topic, c.Group)
}

// SetReport is the result of a summary or a replay of a [TopicSet]. Its counts are totals.
type SetReport struct {
	Summary
	Queues      int `json:"queues"`
	Selected    int `json:"selected"`
	Moved       int `json:"moved"`
	Failed      int `json:"failed"`
	Unconfirmed int `json:"doubtful"`
	// Unassigned counts the matching messages whose topic is unknown. A replay leaves them.
	Unassigned int `json:"unassigned"`
	// Topics omits the topics that have neither a match nor an error.
	Topics []TopicCount `json:"topics"`
	// Expired and Copies are the sums of those in Topics.
	Expired int `json:"expired,omitempty"`
	Copies  int `json:"copies,omitempty"`

	sharedNotes []sharedNote
}

// sharedNote is a note with the topics and queues that it applies to. index is its place in the report's notes.
// Notes with the same key are one note, and count is their sum.
type sharedNote struct {
	key, text    string
	titles       []string
	index, count int
}

func (r SetReport) clone() SetReport {
	r.Topics = slices.Clone(r.Topics)
	r.Notes = slices.Clone(r.Notes)
	r.sharedNotes = slices.Clone(r.sharedNotes)
	return r
}

// Unreplayable counts the matching messages that a replay leaves.
func (r SetReport) Unreplayable() int { return r.Unassigned + r.Expired + r.Copies }

// TopicsError returns an error if any topic or queue was refused or stopped.
func (r SetReport) TopicsError() error {
	n := 0
	for _, c := range r.Topics {
		if c.Error != "" {
			n++
		}
	}

	if n == 0 {
		return nil
	}
	return fmt.Errorf("%d %s failed: fix the reported errors, and try again",
		n, plural.Of(n, "topic or queue", "topics or queues"))
}

// note adds notes on a topic or queue. Each text appears once, with all that it applies to.
func (r *SetReport) note(about TopicCount, texts ...string) {
	for _, text := range texts {
		r.noteCount(about, 1, func(int) string { return text })
	}
}

// noteCount adds a note on some messages of a topic or queue. It appears once, with the sum of all counts.
func (r *SetReport) noteCount(about TopicCount, count int, textOf func(sum int) string) {
	if count == 0 {
		return
	}

	key := textOf(1)
	i := slices.IndexFunc(r.sharedNotes, func(n sharedNote) bool { return n.key == key })
	if i < 0 {
		i = len(r.sharedNotes)
		r.sharedNotes = append(r.sharedNotes, sharedNote{key: key, index: len(r.Notes)})
		r.Notes = append(r.Notes, "")
	}

	n := &r.sharedNotes[i]
	n.count += count
	n.text = textOf(n.count)
	n.titles = appendNew(slices.Clip(n.titles), about.Title())
	r.Notes[n.index] = n.String()
}

func (n sharedNote) String() string {
	const listed = 3
	if more := len(n.titles) - listed; more > 0 {
		return fmt.Sprintf("%s and %d more: %s", strings.Join(n.titles[:listed], "; "), more, n.text)
	}
	return strings.Join(n.titles, "; ") + ": " + n.text
}

// appendNew appends the notes that the list lacks.
func appendNew(list []string, notes ...string) []string {
	for _, note := range notes {
		if !slices.Contains(list, note) {
			list = append(list, note)
		}
	}
	return list
}
