package consumer

import (
	"slices"
	"sync"
	"time"
)

// readyQueue is where tasks wait for a worker. Its length is bounded by the
// prefetch of the one session that is alive: the tasks of a session that ended
// are taken out.
type readyQueue struct {
	activity activity

	mu     sync.Mutex
	filled sync.Cond
	// tasks[head:] wait, the first one first.
	tasks []*task
	head  int
	// idle is how many workers wait for a task. waking says that one of them was woken and has not got its task yet: it
	// wakes the next one if there is more to do, so that a burst of short tasks does not wake every worker.
	idle   int
	waking bool
	// stopped: no worker gets another task, but for those that keeps says, until the queue is closed. paused: none does for now.
	stopped, closed, paused bool
	keeps                   func(*task) bool
	// probing: one task is handed out at a time, and the next one after probed. probe says that one is.
	probing, trying bool
}

func newReadyQueue() *readyQueue {
	q := &readyQueue{}
	q.filled.L = &q.mu
	return q
}

// push adds a task at the end. The queue keeps taking tasks after stop: the
// drain gives them back.
func (q *readyQueue) push(t *task) {
	q.mu.Lock()
	if q.head > len(q.tasks)/2 && q.head > 64 { // amortised: every task is moved once at most for each one taken out
		n := copy(q.tasks, q.tasks[q.head:])
		clear(q.tasks[n:])
		q.tasks, q.head = q.tasks[:n], 0
	}
	q.tasks = append(q.tasks, t)
	wake := q.wakes()
	q.mu.Unlock()
	if wake {
		q.filled.Signal()
	}
}

// wakes says whether a worker is to be woken, by the caller. q.mu is held.
func (q *readyQueue) wakes() bool {
	if q.waking || q.idle == 0 || !q.available() {
		return false
	}
	q.waking = true
	q.activity.add(1)
	return true
}

// available says whether a worker may have a task. q.mu is held.
func (q *readyQueue) available() bool {
	return q.head < len(q.tasks) && !q.paused && (!q.probing || !q.trying)
}

// change changes what is available.
func (q *readyQueue) change(how func()) {
	q.mu.Lock()
	how()
	wake := q.wakes()
	q.mu.Unlock()
	if wake {
		q.filled.Signal()
	}
}

func (q *readyQueue) pause(on bool)  { q.change(func() { q.paused = on }) }
func (q *readyQueue) probe(on bool)  { q.change(func() { q.probing, q.trying = on, false }) }
func (q *readyQueue) probed()        { q.change(func() { q.trying = false }) }
func (q *readyQueue) isPaused() bool { q.mu.Lock(); defer q.mu.Unlock(); return q.paused }

func (q *readyQueue) len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.tasks) - q.head
}

// fewestRetries puts the task first that has been tried least. q.mu is held.
func (q *readyQueue) fewestRetries() {
	least := q.head
	for i := q.head + 1; i < len(q.tasks); i++ {
		if q.tasks[i].retries() < q.tasks[least].retries() {
			least = i
		}
	}
	q.tasks[q.head], q.tasks[least] = q.tasks[least], q.tasks[q.head]
}

// pop waits for a task. It returns false once the queue was stopped.
func (q *readyQueue) pop() (*task, bool) {
	q.mu.Lock()
	for !q.available() && !q.stopped || q.stopped && !q.closed && !q.next() {
		q.idle++
		q.activity.add(-1)
		q.filled.Wait()
		q.idle--
		q.waking = false
	}
	if q.stopped && !q.next() {
		q.mu.Unlock()
		return nil, false
	}
	if q.probing {
		q.fewestRetries()
		q.trying = true
	}
	t := q.tasks[q.head]
	t.probe = q.probing
	q.tasks[q.head] = nil
	if q.head++; q.head == len(q.tasks) {
		q.tasks, q.head = q.tasks[:0], 0
	}
	wake := q.wakes()
	q.mu.Unlock()
	if wake {
		q.filled.Signal()
	}
	return t, true
}

// stop lets no worker get another task, but for those that cannot be given back.
func (q *readyQueue) stop() {
	q.mu.Lock()
	q.stopped, q.closed = true, q.keeps == nil
	q.mu.Unlock()
	q.filled.Broadcast()
}

// close lets no worker wait any more: no further task comes.
func (q *readyQueue) close() {
	q.mu.Lock()
	q.stopped, q.closed = true, true
	q.mu.Unlock()
	q.filled.Broadcast()
}

// next puts the task first that a worker may have although the queue was stopped. q.mu is held.
func (q *readyQueue) next() bool {
	if q.keeps == nil {
		return false
	}
	i := slices.IndexFunc(q.tasks[q.head:], q.keeps)
	if i < 0 {
		return false
	}
	q.tasks[q.head], q.tasks[q.head+i] = q.tasks[q.head+i], q.tasks[q.head]
	return true
}

// take takes out the tasks of a session.
func (q *readyQueue) take(s *session) []*task {
	return q.takeWhere(func(t *task) bool { return t.session == s })
}

func (q *readyQueue) takeWhere(wanted func(*task) bool) []*task {
	q.mu.Lock()
	defer q.mu.Unlock()
	var taken []*task
	kept := q.tasks[:0]
	for _, t := range q.tasks[q.head:] {
		if wanted(t) {
			taken = append(taken, t)
		} else {
			kept = append(kept, t)
		}
	}
	clear(q.tasks[len(kept):])
	q.tasks, q.head = kept, 0
	return taken
}

// hasOlder says whether a task waits that was received before a time. The first
// one need not be the oldest: one that is handed out again was received earlier
// than where it stands.
func (q *readyQueue) hasOlder(before time.Time) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.ContainsFunc(q.tasks[q.head:], func(t *task) bool { return t.Received.Before(before) })
}

// takeOlder takes out the tasks that were received before a time.
func (q *readyQueue) takeOlder(before time.Time) []*task {
	return q.takeWhere(func(t *task) bool { return t.Received.Before(before) })
}
