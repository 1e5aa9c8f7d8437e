package consumer

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"
)

// keyCalls counts the running calls of each key. The engines of a [Follower] share it, because the calls of a replaced
// engine may still run.
type keyCalls struct {
	mu    sync.Mutex
	byKey map[string]keyActivity
}

// keyActivity describes the running calls of a key.
type keyActivity struct {
	running int
	// changedAt is when a call last started or ended.
	changedAt time.Time
}

func newKeyCalls() *keyCalls { return &keyCalls{byKey: map[string]keyActivity{}} }

func (c *keyCalls) of(key string) keyActivity {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.byKey[key]
}

func (c *keyCalls) add(key string, delta int, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if running := c.byKey[key].running + delta; running > 0 {
		c.byKey[key] = keyActivity{running, now}
	} else {
		delete(c.byKey, key)
	}
}

// keyQueues have the tasks that wait for a slot of their key under Config.KeyLimit. The zero value limits nothing.
type keyQueues struct {
	// limit is the number of slots of a key. It is 0 without a limit.
	limit int
	calls *keyCalls
	// byKey has the keys with a waiting task.
	byKey map[string]*keyQueue
	// turns has the keys with a waiting task and a free slot, in the order in which they get a worker.
	turns []*keyQueue

	// count and bytes describe the waiting tasks. blocking counts those with [task.blocksReading].
	count, bytes, blocking int
}

// keyQueue is the state of one key.
type keyQueue struct {
	key string
	// urgent tasks start before the rest.
	urgent, rest fifo
	// isInTurns is true while the key is in keyQueues.turns.
	isInTurns bool
	// started counts the tasks that have left the queue for a worker since the last offer.
	started int
}

func (q *keyQueue) len() int { return q.urgent.len() + q.rest.len() }

// isFull reports whether all slots of a task's key are taken.
func (k *keyQueues) isFull(t *task) bool { return t.limitKey != "" && !k.hasSlot(t.limitKey) }

func (k *keyQueues) hasSlot(key string) bool { return k.calls.of(key).running < k.limit }

// mustWait reports whether a task has to join its key's queue before it can start.
func (k *keyQueues) mustWait(t *task) bool { return k.byKey[t.limitKey] != nil || k.isFull(t) }

// countCall takes a slot for a task that starts, or frees it with a delta of -1.
func (k *keyQueues) countCall(t *task, delta int, now time.Time) {
	if t.limitKey == "" {
		return
	}

	k.calls.add(t.limitKey, delta, now)
	if q := k.byKey[t.limitKey]; q != nil {
		k.update(q)
	}
}

// push adds a task to its key's queue.
func (k *keyQueues) push(t *task, isUrgent bool) {
	q := k.byKey[t.limitKey]
	if q == nil {
		q = &keyQueue{key: t.limitKey}
		k.byKey[q.key] = q
	}

	if isUrgent {
		q.urgent.push(t)
	} else {
		q.rest.push(t)
	}

	t.waitsForKey = true
	k.updateTotals(t, 1)
	k.update(q)
}

// pop removes the next task of the key whose turn it is. Call countCall next, which gives the key its next turn.
func (k *keyQueues) pop() *task {
	q := k.turns[0]
	k.turns = k.turns[1:]
	q.isInTurns = false
	q.started++

	from := &q.urgent
	if from.len() == 0 {
		from = &q.rest
	}
	t := from.pop()

	k.noteRemoved(t)
	return t
}

// take removes the tasks that match, and returns them in the order of their delivery.
func (k *keyQueues) take(match func(*task) bool) (taken []*task) {
	if k.count == 0 {
		return nil
	}

	for _, q := range k.byKey {
		taken = append(taken, q.urgent.take(match)...)
		taken = append(taken, q.rest.take(match)...)
		k.update(q)
	}
	for _, t := range taken {
		k.noteRemoved(t)
	}
	slices.SortFunc(taken, byDelivery)
	return taken
}

// all returns the waiting tasks in the order of their delivery.
func (k *keyQueues) all() (tasks []*task) {
	for _, q := range k.byKey {
		tasks = append(tasks, q.urgent.all()...)
		tasks = append(tasks, q.rest.all()...)
	}
	slices.SortFunc(tasks, byDelivery)
	return tasks
}

func byDelivery(a, b *task) int {
	return cmp.Or(a.Received.Compare(b.Received), cmp.Compare(a.Tag, b.Tag))
}

// longestFirst returns the keys by the number of their waiting tasks.
func (k *keyQueues) longestFirst() []*keyQueue {
	return slices.SortedFunc(maps.Values(k.byKey), func(a, b *keyQueue) int {
		return cmp.Or(cmp.Compare(b.len(), a.len()), cmp.Compare(a.key, b.key))
	})
}

// updateAll notices the slots that a replaced engine has freed.
func (k *keyQueues) updateAll() {
	for _, q := range k.byKey {
		k.update(q)
	}
}

// update keeps turns and byKey true after a key's change.
func (k *keyQueues) update(q *keyQueue) {
	needsTurn := q.len() > 0 && k.hasSlot(q.key)
	switch {
	case needsTurn && !q.isInTurns:
		k.turns = append(k.turns, q)
	case !needsTurn && q.isInTurns:
		k.turns = slices.DeleteFunc(k.turns, func(other *keyQueue) bool { return other == q })
	}
	q.isInTurns = needsTurn

	if q.len() == 0 {
		delete(k.byKey, q.key)
	}
}

func (k *keyQueues) noteRemoved(t *task) {
	k.updateTotals(t, -1)
	t.waitsForKey = false
	t.blocksReading = false
}

func (k *keyQueues) updateTotals(t *task, delta int) {
	k.count += delta
	k.bytes += delta * len(t.Message.Body)
	if t.blocksReading {
		k.blocking += delta
	}
}
