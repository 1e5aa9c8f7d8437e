package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// replay returns each message to the topic that it failed in. It scans the queue once for each such topic, so that each
// topic's checks against message loss apply. The first scan also finds the topics.
func (t discoveredTopic) replay(ctx context.Context, role topology.Role, o MoveOptions) (MoveResult, error) {
	queue, err := FailedQueue(t.m, role)
	if err != nil {
		return NotMoved(), err
	}
	r := &originReplay{
		o: o, queue: queue, open: t.open, origins: newOriginIndex(t.m.Discovery.Topics, queue.Name), total: NotMoved(),
		plan: newReplayPlan(), movedByTopic: map[*topology.Manifest]int{}, expiredByTopic: map[*topology.Manifest]int{},
		noteIndexes: map[*topology.Manifest]int{}, checkReuse: newReuseCheck(ctx, t.open, queue.Name),
	}
	r.total.Observer = o.Observer
	if t.m.Discovery.InUse {
		r.targetErr = t.checkChangeAllowed(role)
	}
	if soleTopic := r.origins.soleTopic; soleTopic != nil {
		err = r.replayTopic(ctx, turn{topic: soleTopic, isLastRound: true})
	} else {
		var peek PeekResult
		peek, err = t.Peek(ctx, role, PeekOptions{AcceptLoss: o.AcceptLoss, Filter: r.firstScanFilter(nil)})
		if err != nil && peek.Lost == 0 {
			return NotMoved(), err
		}
		r.total.Found, r.total.Left = peek.Found, peek.Found-peek.Lost
		r.total.Unacked, r.total.Notes = peek.Unacked, peek.Notes
		r.total.Lost, r.total.Unknown = peek.Lost, peek.Unknown
		if n := peek.Found - peek.Scanned; n > 0 {
			r.total.Missed = n
			r.total.MissedAdvice = MessageCount(n) + " could not be scanned for an origin; try again"
		}
	}
	if err == nil && o.AcceptLoss && len(r.plan.topics) > 1 {
		err = &AdviceError{Where: InQueues(r.origins.queuesOf(r.plan.topics[0])...), error: fmt.Errorf(
			"its messages failed in %d topics, and the scan for each can use up a delivery: replay one topic at a time",
			len(r.plan.topics))}
	}
	if r.hasUnknownOrigin && r.targetErr == nil && t.checkChangeAllowed(role) != nil {
		r.total.Notes = append(r.total.Notes, fmt.Sprintf("no queue dead-letters to %q: check that it is not a work "+
			"queue before you choose a target.", queue.Name))
	}
	if err == nil {
		err = r.replayPending(ctx)
	}
	r.noteTimers()
	return r.total, err
}

// originReplay is one replay of a whole queue.
type originReplay struct {
	o       MoveOptions
	queue   topology.ManifestQueue
	open    Opener
	origins originIndex
	// checkReuse finds the messages that must not return to their origin's name.
	checkReuse reuseCheck
	// plan has the messages that the first scan has left for later.
	plan                         *replayPlan
	movedByTopic, expiredByTopic map[*topology.Manifest]int
	// noteIndexes has the place of each topic's count in total.Notes.
	noteIndexes map[*topology.Manifest]int
	total       MoveResult
	// hasUnknownOrigin says that no origin topic was found for some messages. The usual advice for them is to replay
	// with --to. If that would be refused too, targetErr is the reason, and is reported instead.
	hasUnknownOrigin bool
	targetErr        error
}

// firstScanFilter returns the filter of the first scan. It applies the caller's filter, selects the messages that
// failed in topic up to the end of the first round, and records the other messages for later scans.
func (r *originReplay) firstScanFilter(topic *topology.Manifest) Filter {
	return func(msg *Message) bool {
		switch origin := r.origins.topicOf(msg.OriginalQueue); {
		case r.o.Filter != nil && !r.o.Filter(msg):
			if !msg.isUndecided {
				r.total.Skipped++
			}
		case origin == nil:
			r.recordUnknownOrigin(msg)
		default:
			if err := r.checkReuse(origin, msg); err != nil {
				r.total.Fail(msg.ID, err, false, transfer.SameText)
				return false
			}
			if mayBeTimer(origin, msg) {
				r.expiredByTopic[origin]++
			}

			r.plan.advance(origin, msg)
			if origin == topic && r.plan.lastRound == 0 {
				return true
			}
			r.plan.add(origin, msg)
		}
		return false
	}
}

// maxAdvice is how many unknown origins a report lists.
const maxAdvice = 20

var errMoreOrigins = errors.New("the message has no known topic either: replay the messages above, and run this again")

// recordUnknownOrigin counts a message that has no topic. Messages that need the same advice are reported as one
// failure.
func (r *originReplay) recordUnknownOrigin(msg *Message) {
	r.hasUnknownOrigin = true
	var err error = noOriginError(msg, r.queue)
	switch hasSameError := func(f transfer.Failure) bool { return transfer.SameText(f.Err, err) }; {
	case r.targetErr != nil:
		err = fmt.Errorf("the message does not record a known origin, and %s", r.targetErr.Error())
	case len(r.total.Failures) >= maxAdvice && !slices.ContainsFunc(r.total.Failures, hasSameError):
		err = errMoreOrigins
	}
	r.total.Fail(msg.ID, err, false, transfer.SameText)
}

// openOrigin opens a topic with its parked queue replaced by source, so that an operation on the parked role reads from
// source. The dead-letter queue is not replaced, because the guards against message loss check the route to it.
func openOrigin(ctx context.Context, open Opener, m topology.Manifest, source topology.ManifestQueue) (Topic, error) {
	m.Parked = &topology.ManifestTarget{ManifestQueue: source, RoutingKey: source.Name}
	return open(ctx, m)
}

// replayPending replays the messages that the first scan has left for later.
func (r *originReplay) replayPending(ctx context.Context) error {
	if err := r.prepareQueue(ctx); err != nil {
		return err
	}
	for t := range r.plan.turns() {
		if r.o.Limit > 0 && r.total.Moved >= r.o.Limit {
			return nil
		}
		if err := r.replayTopic(ctx, t); err != nil {
			return err
		}
	}
	return nil
}

// replayTopic runs one turn. A turn without keys is the first scan.
func (r *originReplay) replayTopic(ctx context.Context, t turn) error {
	origin, isFirstScan := t.topic, t.keys == nil
	topic, err := r.origins.openTarget(ctx, r.open, *origin, r.queue)
	if err != nil {
		return err
	}
	o, total := r.o, &r.total
	o.Filter, o.OtherTopics = t.keys.Take, true
	if isFirstScan {
		o.Filter = r.firstScanFilter(origin)
	}
	if o.Limit > 0 {
		o.Limit -= total.Moved
	}
	if !t.isLastRound { // the last round scans to the end, because only such a scan reports what it has missed
		o.Limit = min(t.size, cmp.Or(o.Limit, t.size))
	}
	if o.Progress != nil {
		found, movedBefore := total.Found, total.Moved
		o.Progress = func(report transfer.Report) {
			r.o.Progress(transfer.Report{
				Found: max(found, report.Found), Moved: movedBefore + report.Moved, Left: report.Left,
				BlockedBy: report.BlockedBy,
			})
		}
	}
	result, err := topic.Move(ctx, topology.RoleParked, o)
	if isFirstScan {
		total.Found, total.Unacked, total.Unknown = result.Found, result.Unacked, result.Unknown
	}
	total.Moved += result.Moved
	total.Failed += result.Failed
	total.Doubtful += result.Doubtful
	total.Lost, total.Missed = total.Lost+result.Lost, max(total.Missed, result.Missed)
	total.Left, total.MissedAdvice = result.Left, cmp.Or(total.MissedAdvice, result.MissedAdvice)
	total.Failures = append(total.Failures, result.Failures...)
	if result.Moved > 0 {
		r.noteMoved(origin, result.Moved)
	}
	total.Notes = appendNew(total.Notes, result.Notes...)
	return err
}

// noteMoved adds messages to the note that has a topic's count.
func (r *originReplay) noteMoved(origin *topology.Manifest, n int) {
	topic := fmt.Sprintf("topic %q", origin.Topic)
	if origin.ConsumerGroup != "" {
		topic += fmt.Sprintf(", group %q", origin.ConsumerGroup)
	}

	index, hasNote := r.noteIndexes[origin]
	if !hasNote {
		index = len(r.total.Notes)
		r.noteIndexes[origin] = index
		r.total.Notes = append(r.total.Notes, "")
	}

	r.movedByTopic[origin] += n
	r.total.Notes[index] = fmt.Sprintf("%s: %s.", topic, MessageCount(r.movedByTopic[origin]))
}

// noteTimers warns of the selected messages that may not have failed.
func (r *originReplay) noteTimers() {
	for i := range r.origins.topics {
		if m := &r.origins.topics[i]; r.expiredByTopic[m] > 0 {
			r.total.Notes = append(r.total.Notes, timerText(m, r.expiredByTopic[m])+
				" A replay returns them there without their own expiry, so check that they leave it again.")
		}
	}
}
