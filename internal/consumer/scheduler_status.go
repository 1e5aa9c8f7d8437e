package consumer

import (
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// load counts the intake's tasks. deferred and blocking are part of held. postponed is part of queued, and includes the
// inherited tasks.
type load struct {
	held, deferred, blocking, queued, postponed, busy int
	// inherited counts the inherited tasks, with or without their messages.
	inherited int
	// limited counts the tasks that wait for a slot of their key. They are not part of queued.
	limited int
	// bodySize is the recent average.
	bodySize    int
	shedBytes   int
	runsSuspect bool
}

func (q *scheduler) load() load {
	q.mu.Lock()
	defer q.mu.Unlock()
	postponed := q.in.postponed.len() + q.in.inherited.len()
	return load{
		held: q.in.held.len() + q.in.shed.len(), deferred: q.in.held.deferred, blocking: q.in.held.blocking,
		postponed: postponed, shedBytes: q.in.shed.bodyBytes,
		queued: q.in.ready.len() + postponed + len(q.in.suspects.waiting), busy: q.in.busy,
		bodySize: q.in.bodySize, runsSuspect: q.in.suspects.running != nil, inherited: q.in.inheritedCount(),
		limited: q.in.keys.count,
	}
}

// hasAdaptiveWindow takes no lock, because the answer never changes.
func (q *scheduler) hasAdaptiveWindow() bool { return q.in.isAdaptive }

// journal takes no lock, because the answer never changes. It is nil without an action token.
func (q *scheduler) journal() *retrying.Journal { return q.outcomes }

func (q *scheduler) lastDeliveries() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.in.lastDeliveries()
}

// hasQueued reports whether a matching task waits for a worker.
func (q *scheduler) hasQueued(match func(*task) bool) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.ContainsFunc(q.in.queued(), match)
}

func (q *scheduler) isSuspect(t *task) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return t.isSuspect
}

func (q *scheduler) stillHangs(t *task) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.in.stillHangs(t)
}

func (q *scheduler) hungCalls(s *session) []hungCall {
	now := q.lock()
	defer q.unlock(now)
	return q.in.hungCalls(s, now)
}

// reportProblems reports why messages do not flow. fullRemedy is the advice if too many messages wait.
func (q *scheduler) reportProblems(now time.Time, maxHeld int, fullRemedy string, report func(string, ...any)) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.in.reportProblems(now, maxHeld, fullRemedy, report)
}

// describeFull is [intake.describeFull]. It also returns the last error of a handler call, if none has succeeded since.
func (q *scheduler) describeFull(maxHeld int, remedy string) (string, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.in.describeFull(maxHeld, remedy), q.in.outage.lastError
}

// describeKeyStall is [intake.describeKeyStall]. It also reports whether the consumer is full.
func (q *scheduler) describeKeyStall() (text string, isFull bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	text = q.in.describeKeyStall()
	return text, text != "" && q.in.isFull()
}

// longestKeyQueue returns the key for which most tasks wait, and their number.
func (q *scheduler) longestKeyQueue() (key string, waiting int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if queues := q.in.keys.longestFirst(); len(queues) > 0 {
		return queues[0].key, queues[0].len()
	}
	return "", 0
}

// stranded lists the messages that workers handle or settle.
func (q *scheduler) stranded() (list []redeliver.Stranded) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for worker, t := range q.in.running {
		if t != nil {
			list = append(list, strandedOf(t, "handler", t.startedAt))
		} else if q.settling[worker].State != "" {
			list = append(list, q.settling[worker])
		}
	}
	return list
}

func (q *scheduler) callsHang() bool {
	now := q.clock.Now()
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.in.callsHang(now)
}

// calls lists the running handler calls.
func (q *scheduler) calls() (calls []retrying.Call, hang bool) {
	q.mu.Lock()
	defer q.mu.Unlock()

	now := q.clock.Now() // under the lock, so that no call begins later
	for _, t := range q.in.running {
		if t != nil {
			calls = append(calls, callOf(t, now))
		}
	}
	return calls, q.in.callsHang(now)
}

// eachDelivery is [scheduler.eachTask] for a search. It tells running tasks from waiting ones, and adds the tasks whose
// dead letter waits to be published again. The time of a running task is the start of its call.
func (q *scheduler) eachDelivery(visit func(t *task, place retrying.Place, at time.Time)) {
	var running map[*task]bool
	q.eachTask(func(t *task, place retrying.Place, dueAt time.Time) {
		if running == nil {
			running = q.in.runningSet()
		}

		switch {
		case running[t]:
			visit(t, retrying.Running, t.startedAt)
		case t.waitsForKey:
			visit(t, retrying.BehindKey, time.Time{})
		default:
			visit(t, place, dueAt)
		}
	})

	q.mu.Lock()
	defer q.mu.Unlock()
	for _, x := range q.in.held.heap {
		if !x.next.Fate.waits() {
			visit(x.task, retrying.InConsumer, time.Time{})
		}
	}
}

func (in *intake) runningSet() map[*task]bool {
	set := make(map[*task]bool, in.busy)
	for _, t := range in.running {
		set[t] = true
	}
	return set
}

// eachTask calls visit, under the lock, for each task that is going to reach a handler or has reached one.
func (q *scheduler) eachTask(visit func(t *task, place retrying.Place, dueAt time.Time)) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, x := range q.in.held.heap {
		if x.next.Fate.waits() {
			visit(x.task, retrying.InConsumer, x.next.dueAfter(x.due))
		}
	}
	for _, x := range q.in.postponed.heap {
		visit(x.task, retrying.Postponed, x.due)
	}
	due := slices.Concat(q.in.ready.all(), q.in.inherited.queue.all(), q.in.keys.all(), q.in.suspects.waiting)
	for _, t := range append(due, q.in.running...) {
		if t != nil {
			visit(t, retrying.Due, t.queuedAt)
		}
	}

	scratch := new(task)
	for r := range q.in.shed.all {
		place := retrying.InConsumer
		if r.state.isPostponed() {
			place = retrying.Postponed
		} else if r.state == shedInherited {
			place = retrying.Due
		}
		r.fill(scratch)
		visit(scratch, place, r.due.Add(r.remainingDelay))
	}
}
