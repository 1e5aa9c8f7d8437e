package ops

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// SetProgress is called before the work on each queue, and returns the receiver of its progress. limit is the number of
// messages to replay, or 0 for a scan. Queues that are visited together have one call.
type SetProgress func(queue string, limit int) func(transfer.Report)

// Summarize groups the matching messages of all queues, by default by cause and innermost error. A queue that fails
// does not stop the others: see [TopicCount].Error.
func (s *TopicSet) Summarize(ctx context.Context, f Filter, progress SetProgress, by ...string) (SetReport, error) {
	if len(by) == 0 {
		by = []string{ByCause, ByInnermost}
	}

	var report SetReport
	summary, err := summarize(by, func(each func(*Message) error) (_ PeekResult, err error) {
		report, err = s.scan(ctx, &setScan{filter: f, progress: progress, each: each})
		return PeekResult{}, err
	})

	report.Groups = summary.Groups
	report.Ungrouped = summary.Ungrouped
	report.Notes = append(report.Notes, summary.Notes...)
	return report, err
}

// setScan says what a scan of a [TopicSet] does with the matching messages.
type setScan struct {
	// mu makes the calls of the functions below, and those of the set's Opener, run one at a time.
	mu       sync.Mutex
	filter   Filter
	progress SetProgress
	// each is as in [PeekOptions].
	each func(*Message) error
	// remember, if set, receives the messages that can be replayed.
	remember func(*setQueue, *topology.Manifest, *Message) (isCopy bool)
	// matched, if set, receives each matching message with its queue.
	matched func(*setQueue, *Message)
	// replaysAll says that the scan is for a replay without a filter or a limit.
	replaysAll bool
}

// queueScan is the result of one queue. In matches, nil stands for an unknown topic.
type queueScan struct {
	queue                    *setQueue
	peek                     PeekResult
	matches, expired, copies map[*topology.Manifest]int
	// others counts the messages of topics outside the set.
	others    int
	leftovers []leftover
	err       error
}

// scan reads each queue once.
func (s *TopicSet) scan(ctx context.Context, how *setScan) (SetReport, error) {
	report := SetReport{Queues: len(s.queues), Topics: []TopicCount{}}
	report.Groups = []Group{}
	report.Notes = append([]string{}, s.notes...)

	for _, scan := range s.scanEach(ctx, s.queues, how) {
		report.addScan(scan)
	}
	return report, context.Cause(ctx)
}

// scanEach returns the scans in the order of the queues. It omits those that an interruption has kept from starting.
func (s *TopicSet) scanEach(ctx context.Context, queues []*setQueue, how *setScan) (scans []queueScan) {
	mayJoin := func([]*setQueue, *setQueue) bool { return true }
	for batch := range batchesOf(queues, mayJoin) {
		if ctx.Err() != nil {
			break
		}
		scans = append(scans, s.scanTogether(ctx, batch, how)...)
	}
	return scans
}

func (s *TopicSet) scanTogether(ctx context.Context, queues []*setQueue, how *setScan) []queueScan {
	show := how.progress(titleOf(queues), 0)
	reports := make([]transfer.Report, len(queues))

	scans := make([]queueScan, len(queues))
	transfer.VisitEach(ctx, len(queues), min(len(queues), queues[0].atOnce()), func(ctx context.Context, i int) {
		scans[i] = s.scanQueue(ctx, queues[i], how, func(r transfer.Report) {
			how.mu.Lock()
			defer how.mu.Unlock()
			reports[i] = r
			show(sumProgress(reports))
		})
	})
	return slices.DeleteFunc(scans, func(scan queueScan) bool { return scan.queue == nil })
}

func (s *TopicSet) scanQueue(ctx context.Context, q *setQueue, how *setScan, progress func(transfer.Report)) queueScan {
	type counts = map[*topology.Manifest]int
	scan := queueScan{queue: q, matches: counts{}, expired: counts{}, copies: counts{}}
	how.mu.Lock()
	reader, err := s.open(ctx, q.reader)
	topicOf := s.attributionOf(ctx, q)
	how.mu.Unlock()
	if err != nil {
		scan.err = err
		return scan
	}

	skipped := map[string]int{}
	filter := func(msg *Message) bool {
		how.mu.Lock()
		defer how.mu.Unlock()

		topic, isOther := topicOf(msg)
		switch {
		case isOther:
			scan.others++
			skipped[msg.OriginalQueue]++
			return false
		case how.filter != nil && !how.filter(msg):
			return false
		case topic == nil:
		case mayBeTimer(topic, msg):
			scan.expired[topic]++
		case how.remember != nil && how.remember(q, topic, msg):
			scan.copies[topic]++
		}

		msg.failedIn = topic
		scan.matches[topic]++
		if how.matched != nil {
			how.matched(q, msg)
		}
		return true
	}
	each := func(msg *Message) error {
		how.mu.Lock()
		defer how.mu.Unlock()
		return how.each(msg)
	}

	options := PeekOptions{Filter: filter, OtherTopics: true, Each: each, Progress: progress}
	if scan.peek, scan.err = reader.Peek(ctx, s.role, options); scan.err != nil {
		return scan
	}

	retired, retiredErr := s.retiredLeftovers(ctx, q, reader)
	how.mu.Lock()
	defer how.mu.Unlock()
	renamed, renamedErr := s.renamedLeftovers(ctx, q, skipped)

	scan.leftovers = withCommands(slices.Concat(retired, renamed), how.replaysAll)
	scan.err = cmp.Or(retiredErr, renamedErr)
	return scan
}

// addScan adds the result of one queue.
func (r *SetReport) addScan(scan queueScan) {
	q, peek, matches := scan.queue, scan.peek, scan.matches
	r.Found += peek.Found
	r.Scanned += peek.Scanned
	r.Matched += total(matches)
	r.Unassigned += matches[nil]
	r.Expired += total(scan.expired)
	r.Copies += total(scan.copies)
	r.Missed += peek.Missed
	r.Lost += peek.Lost
	r.Undecided += peek.Undecided
	r.Blocked += peek.Blocked

	rest := TopicCount{Scope: q.place.Scope, Queue: q.Name, Matched: matches[nil]}
	delete(matches, nil)
	byName := func(a, b *topology.Manifest) int { return cmp.Compare(a.WorkQueue.Name, b.WorkQueue.Name) }
	for _, m := range slices.SortedFunc(maps.Keys(matches), byName) {
		r.Topics = append(r.Topics, TopicCount{
			Scope: q.place.Scope, Topic: m.Topic, Group: m.Group(), Queue: q.Name,
			Matched: matches[m], Expired: scan.expired[m], Copies: scan.copies[m], queue: q, manifest: m,
		})
		if n := scan.expired[m]; n > 0 {
			r.note(rest, timerText(m, n)+" A replay of all topics leaves such messages. To read them, run: "+
				"redeliver dlq inspect "+selectorOf(*m, q.Name))
		}
	}

	if len(scan.copies) > 0 {
		r.note(rest, "the broker has copied dead letters to several queues. This replay takes one copy of each, and leaves "+
			"the copies in these queues. Another replay would repeat them. These queues can have other messages too: "+
			"inspect each by its name.")
	}
	r.noteCount(rest, scan.others, func(sum int) string { return OthersNote(sum)[0] })
	for _, l := range scan.leftovers {
		r.note(rest, l.note)
		r.LeftBehind = appendNew(r.LeftBehind, l.queue)
	}
	r.note(rest, peek.Notes...)
	if rest.Matched > 0 {
		advice := "inspect each queue by its name."
		if q.hasReusedOrigin {
			advice = "some failed in a queue whose failures now go elsewhere, and need --to. For that command, run: " +
				"redeliver dlq replay " + selectorOf(q.topics[0], q.Name) + " --dry-run"
		} else if q.reader.Discovery != nil {
			advice = "pass the topics' manifests, or " + advice
		}
		r.noteCount(rest, rest.Matched, func(sum int) string {
			return "a replay of all topics leaves " + MessageCount(sum) + " whose topic is unknown; " + advice
		})
	}
	if scan.err != nil {
		rest.Error = scan.err.Error()
	}
	if rest.Matched > 0 || scan.err != nil {
		r.Topics = append(r.Topics, rest)
	}
}
