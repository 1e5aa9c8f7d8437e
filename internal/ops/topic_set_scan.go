package ops

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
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
}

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

func (r *SetReport) note(about TopicCount, notes ...string) {
	for _, note := range notes {
		r.Notes = appendNew(r.Notes, about.Title()+": "+note)
	}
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

// SetProgress is called before the work on each queue, and returns the receiver of its progress. limit is the number of
// messages to replay, or 0 for a scan.
type SetProgress func(queue string, limit int) func(transfer.Report)

// Summarize groups the matching messages of all queues, by default by cause and error. A queue that fails does not stop
// the others: see [TopicCount].Error.
func (s *TopicSet) Summarize(ctx context.Context, f Filter, progress SetProgress, by ...string) (SetReport, error) {
	if len(by) == 0 {
		by = []string{ByCause, ByError}
	}

	var report SetReport
	summary, err := summarize(by, func(each func(*Message) error) (_ PeekResult, err error) {
		report, err = s.scan(ctx, setScan{filter: f, progress: progress, each: each})
		return PeekResult{}, err
	})

	report.Groups = summary.Groups
	report.Ungrouped = summary.Ungrouped
	report.Notes = append(report.Notes, summary.Notes...)
	return report, err
}

// setScan says what a scan of a [TopicSet] does with the matching messages.
type setScan struct {
	filter   Filter
	progress SetProgress
	// each is as in [PeekOptions].
	each func(*Message) error
	// remember, if set, receives the messages that have a topic.
	remember func(*setQueue, *topology.Manifest, *Message) error
}

// scan reads each queue once.
func (s *TopicSet) scan(ctx context.Context, how setScan) (SetReport, error) {
	report := SetReport{Queues: len(s.queues), Topics: []TopicCount{}}
	report.Groups = []Group{}
	report.Notes = append([]string{}, s.notes...)

	for _, q := range s.queues {
		if ctx.Err() != nil {
			break
		}
		s.scanQueue(ctx, q, how, &report)
	}
	return report, context.Cause(ctx)
}

func (s *TopicSet) scanQueue(ctx context.Context, q *setQueue, how setScan, report *SetReport) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)

	reader, err := s.open(ctx, q.reader)
	if err != nil {
		report.addScan(q, PeekResult{}, nil, err)
		return
	}

	topicOf := s.attributionOf(ctx, q)
	matches := map[*topology.Manifest]int{}
	others := 0
	filter := func(msg *Message) bool {
		topic, isOther := topicOf(msg)
		if isOther {
			others++
			return false
		}
		if how.filter != nil && !how.filter(msg) {
			return false
		}

		if how.remember != nil && topic != nil {
			if err := how.remember(q, topic, msg); err != nil {
				stop(err)
				return false
			}
		}
		matches[topic]++
		return true
	}

	options := PeekOptions{Filter: filter, OtherTopics: true, Each: how.each, Progress: how.progress(q.Name, 0)}
	peek, err := reader.Peek(ctx, s.role, options)

	peek.Notes = append(OthersNote(others), peek.Notes...)
	report.addScan(q, peek, matches, err)
}

// addScan adds the result of one queue. In matches, nil stands for an unknown topic.
func (r *SetReport) addScan(q *setQueue, peek PeekResult, matches map[*topology.Manifest]int, err error) {
	r.Found += peek.Found
	r.Scanned += peek.Scanned
	r.Matched += total(matches)
	r.Unassigned += matches[nil]
	r.Missed += peek.Missed
	r.Lost += peek.Lost
	r.Undecided += peek.Undecided

	rest := TopicCount{Scope: q.place.Scope, Queue: q.Name, Matched: matches[nil]}
	delete(matches, nil)
	byName := func(a, b *topology.Manifest) int { return cmp.Compare(a.WorkQueue.Name, b.WorkQueue.Name) }
	for _, m := range slices.SortedFunc(maps.Keys(matches), byName) {
		r.Topics = append(r.Topics, TopicCount{
			Scope: q.place.Scope, Topic: m.Topic, Group: m.Group(), Queue: q.Name, Matched: matches[m],
			queue: q, manifest: m,
		})
	}

	r.note(rest, peek.Notes...)
	if rest.Matched > 0 {
		advice := "inspect this queue by its name."
		if q.reader.Discovery != nil {
			advice = "pass the topics' manifests, or " + advice
		}
		r.note(rest, "a replay of all topics leaves "+MessageCount(rest.Matched)+" whose topic is unknown; "+advice)
	}
	if err != nil {
		rest.Error = err.Error()
	}
	if rest.Matched > 0 || err != nil {
		r.Topics = append(r.Topics, rest)
	}
}

// keyOf identifies a message within a whole set, because other queues and topics may have an identical message.
func (q *setQueue) keyOf(topic *topology.Manifest, msg *Message) string {
	return fmt.Sprintf("%q %q %q %q %s", q.place, q.Name+q.ARN, topic.WorkQueue.Name, topic.Group(), msg.Key())
}
