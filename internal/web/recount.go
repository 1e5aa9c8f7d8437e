package web

import (
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
)

// countLag is how long after an action a broker with late counts may still count the action's messages.
const countLag = 10 * time.Second

// endedJob is what a job has found out about the number of messages.
type endedJob struct {
	queue queueID // empty for a job across all topics
	ended time.Time
	// found is how many messages the queue had at the job's start, or nil if the job has not counted them.
	found *int
	// isWrite says that the job was a confirmed action that changes messages. It removed removed messages.
	isWrite bool
	removed int
	// topics has the counts of a job across all topics.
	topics []topicCountView
}

// endedJobs are in the order of their start. On one queue, that is also the order of their end.
type endedJobs []endedJob

func (js *jobs) ended() endedJobs {
	js.mu.Lock()
	defer js.mu.Unlock()

	var list endedJobs
	for _, j := range js.all {
		v := &j.view
		if v.State == stateRunning || v.Action == actionFind {
			continue
		}

		e := endedJob{queue: j.queueID, ended: v.Ended, isWrite: v.isConfirmed && v.Action.writes()}
		// A confirmed export or purge reports only its own messages.
		countsQueue := !v.isConfirmed || v.Action.moves()
		if v.State == stateDone && countsQueue {
			e.found = new(v.Found)
		}
		if e.isWrite {
			e.removed = v.Count
			e.topics = v.Topics
		}
		list = append(list, e)
	}
	return list
}

// lastChange is when the last action ended, or a scan that has counted its queue again soon afterwards.
func (list endedJobs) lastChange() (last time.Time) {
	writes := map[queueID]time.Time{}
	for _, e := range list {
		if e.isWrite {
			writes[e.queue] = e.ended
		}
		if e.ended.Sub(writes[e.queue]) < countLag && e.ended.After(last) {
			last = e.ended
		}
	}
	return last
}

// removedFrom is how many messages the job has removed from a queue.
func (e endedJob) removedFrom(queue queueID) (n int) {
	if e.queue == queue {
		return e.removed
	}
	for _, c := range e.topics {
		if c.Queue == queue.name && c.Scope == queue.place.Scope {
			n += c.Moved
		}
	}
	return n
}

// left returns how many messages a queue has by the jobs' own counts. It returns nil unless an action has removed some
// of them after since. polledAt returns the count that the page showed at a time, or nil.
func (list endedJobs) left(queue queueID, since time.Time, polledAt func(time.Time) *int64) *int64 {
	var count *int64
	isChanged := false
	for _, e := range list {
		isForAllTopics := e.queue == queueID{}
		switch {
		case e.queue == queue && e.found != nil:
			count = new(int64(*e.found))
		case isForAllTopics && !e.isWrite: // such a preview does not count each queue
			count = polledAt(e.ended)
		}

		removed := e.removedFrom(queue)
		if removed > 0 && count != nil {
			count = new(*count - int64(removed))
			isChanged = isChanged || e.ended.After(since)
		}
	}

	if !isChanged || count == nil || *count < 0 {
		return nil
	}
	return count
}

// recount lowers the counts of a status that still include messages that the page has removed. The status was read at
// readAt, and history has the topic's earlier counts.
func (list endedJobs) recount(m topology.Manifest, s ops.Status, readAt time.Time, history []sample) ops.Status {
	if broker, err := brokers.All.Find(m.Broker); err != nil || !broker.HasLateCounts {
		return s
	}

	queues := slices.Clone(s.Queues)
	isLowered := false
	for i, q := range queues {
		holdsFailures := q.Role == topology.RoleDeadLetter || q.Role == topology.RoleParked
		if !holdsFailures || q.Messages == nil {
			continue
		}

		polledAt := func(at time.Time) *int64 { return countAt(history, q.Role, at) }
		left := list.left(queueID{ops.PlaceOf(m), q.Name}, readAt.Add(-countLag), polledAt)
		if left != nil && *left < *q.Messages {
			queues[i].Messages = left
			isLowered = true
		}
	}

	if !isLowered {
		return s
	}
	return withQueues(m, s, queues)
}

// countAt returns the last count of a dead-letter or parked queue up to a time.
func countAt(history []sample, role topology.Role, at time.Time) *int64 {
	for _, s := range slices.Backward(history) {
		switch {
		case s.At.After(at):
		case role == topology.RoleParked:
			return s.Parked
		default:
			return s.Dead
		}
	}
	return nil
}

// withQueues replaces the queues of a status, and the problems that quote their counts.
func withQueues(m topology.Manifest, s ops.Status, queues []ops.Queue) ops.Status {
	before := ops.NewStatus(m, s.Queues).NeedsAttention
	after := ops.NewStatus(m, queues).NeedsAttention

	s.Queues = queues
	s.NeedsAttention = slices.DeleteFunc(slices.Clone(s.NeedsAttention), func(problem string) bool {
		return slices.Contains(before, problem) && !slices.Contains(after, problem)
	})
	for _, problem := range after {
		if !slices.Contains(before, problem) {
			s.NeedsAttention = append(s.NeedsAttention, problem)
		}
	}
	return s
}
