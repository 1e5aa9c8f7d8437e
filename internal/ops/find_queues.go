package ops

import (
	"context"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/idtrail"
)

// scanQueues reads the queues of the topics that the replicas have left in doubt.
func (f *finder) scanQueues(ctx context.Context) error {
	known := len(f.ids)
	inDoubt := slices.DeleteFunc(slices.Clone(f.evidence), (*evidence).isConclusive)

	for _, role := range []topology.Role{topology.RoleDeadLetter, topology.RoleParked} {
		if err := f.scanFailed(ctx, role, inDoubt); err != nil {
			return err
		}
	}
	for _, e := range inDoubt {
		if f.ReadsHoldQueues && len(e.manifest.HoldQueues) > 0 && len(e.stored) == 0 && ctx.Err() == nil {
			f.scanHoldQueues(ctx, e)
		}
	}

	// The replicas may know the message by an id that only its copy has revealed.
	if len(f.ids) > known {
		return f.askReplicas(ctx)
	}
	return nil
}

func (f *finder) hasID(msg *Message) bool {
	isWanted := func(id string) bool { return slices.Contains(f.ids, id) }
	return slices.ContainsFunc(idtrail.All(msg.ID, msg.Headers), isWanted)
}

// scanFailed reads each dead-letter or parked queue of some topics once.
func (f *finder) scanFailed(ctx context.Context, role topology.Role, inDoubt []*evidence) error {
	hasQueue := func(e *evidence) bool {
		_, err := FailedQueue(e.manifest, role)
		return err == nil
	}
	if !slices.ContainsFunc(inDoubt, hasQueue) {
		return nil
	}

	// The set has all topics, so that a shared queue's messages are assigned as in a summary.
	set, err := NewTopicSet(f.Open, role, f.Topics, f.Places...)
	if err != nil {
		return err
	}
	for _, note := range set.notes {
		f.trace.note("%s", note)
	}

	queues := slices.DeleteFunc(slices.Clone(set.queues), func(q *setQueue) bool {
		return !slices.ContainsFunc(inDoubt, q.belongsTo)
	})
	how := &setScan{filter: f.hasID, progress: f.Progress, each: func(*Message) error { return nil }}
	how.matched = func(q *setQueue, msg *Message) { f.addFailed(q, role, msg) }
	for _, scan := range set.scanEach(ctx, queues, how) {
		f.noteScan(scan.queue.Name, scan.peek, scan.err)
		for _, e := range inDoubt {
			if scan.queue.belongsTo(e) && scan.err == nil && scan.peek.Missed == 0 {
				e.scanned = append(e.scanned, role)
			}
		}
		for _, l := range scan.leftovers {
			f.trace.note("%s", l.note)
		}
	}
	return nil
}

func (q *setQueue) belongsTo(e *evidence) bool {
	return slices.ContainsFunc(q.topics, func(m topology.Manifest) bool { return isSameTopic(m, e.manifest) })
}

// addFailed adds a dead letter or a parked message to the evidence of its topic.
func (f *finder) addFailed(q *setQueue, role topology.Role, msg *Message) {
	f.addIDs(idtrail.All(msg.ID, msg.Headers))

	topic, isOther := failedGroupOf(q, msg)
	if isOther {
		f.trace.note("queue %q has a message with this id that failed in another group.", q.Name)
		return
	}

	owner := &evidence{manifest: q.topics[0], hasNoTopic: true}
	if topic != nil {
		owner = &evidence{manifest: *topic}
	}
	i := slices.IndexFunc(f.evidence, func(e *evidence) bool {
		return e.hasNoTopic == owner.hasNoTopic && isSameTopic(e.manifest, owner.manifest)
	})
	if i >= 0 {
		owner = f.evidence[i]
	} else {
		f.evidence = append(f.evidence, owner)
	}
	owner.addStored(role, q.Name, msg)
}

// failedGroupOf returns the topic in which a message failed, or nil. Groups of one topic have work queues of one name,
// so the group that the message records decides.
func failedGroupOf(q *setQueue, msg *Message) (topic *topology.Manifest, isOther bool) {
	recorded := func(m *topology.Manifest) string {
		if m.WorkQueue.Stream() == nil {
			return ""
		}
		return m.WorkQueue.RecordedGroup(msg.Headers)
	}

	for i := range q.topics {
		if m := &q.topics[i]; recorded(m) != "" && recorded(m) == m.WorkQueue.Reader() {
			return m, false
		}
	}
	if m := msg.failedIn; m != nil && m.Discovery == nil && recorded(m) != "" {
		return nil, true
	}
	return msg.failedIn, false
}

func (f *finder) scanHoldQueues(ctx context.Context, e *evidence) {
	name := e.manifest.HoldQueues[0].Name
	topic, err := f.Open(ctx, e.manifest)
	if err != nil {
		f.noteScan(name, PeekResult{}, err)
		return
	}

	peek, err := topic.Peek(ctx, RoleWaiting, PeekOptions{
		Filter: f.hasID, Progress: f.Progress(name, 0),
		Each: func(msg *Message) error {
			e.addStored(topology.RoleHold, msg.Wait.In, msg)
			return nil
		},
	})

	// The replicas were asked already.
	peek.Notes = slices.DeleteFunc(peek.Notes, func(note string) bool {
		return strings.Contains(note, string(transfer.PassReplicas))
	})
	f.noteScan(name, peek, err)
}

// noteScan reports the side effects of a scan, and what it has missed.
func (f *finder) noteScan(queue string, peek PeekResult, err error) {
	for _, note := range peek.Notes {
		f.trace.note("queue %q: %s", queue, note)
	}

	switch {
	case err != nil:
		f.trace.noteGap("queue %q could not be searched: %v.", queue, strings.TrimSuffix(err.Error(), "."))
	case peek.Lost > 0:
		f.trace.noteGap("the broker dropped %s of queue %q during the scan.", MessageCount(peek.Lost), queue)
	case peek.Missed > 0:
		f.trace.noteGap("queue %q has %s that could not be read.", queue, MessageCount(peek.Missed))
	}
}
