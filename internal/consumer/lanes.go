package consumer

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// lanes keep the messages of a sequenced topic in order. Each key has one active message at a time, and its successors
// wait in the key's lane. A waiting retry or a hung handler blocks only its own key.
type lanes struct {
	key func(*redeliver.Message) string
	// failAll dead-letters the successors of a message that failed permanently.
	failAll bool

	// count and bytes describe the tasks that wait behind others. The scheduler reads them without the lock.
	count, bytes atomic.Int64

	mu    sync.Mutex
	lanes map[string]*lane
	// savedRetries has, by key, the messages that were being retried when the session was last renewed. To renew a
	// session is to resubscribe before the consumer timeout, so that the broker redelivers its messages in order.
	savedRetries map[string]savedRetry
}

// savedRetry has a message's retry count, and the id and size that identify its redelivery.
type savedRetry struct {
	id                     string
	size, count, handovers int
}

// lane is the queue of one key. lanes.mu guards its fields.
type lane struct {
	key string
	// head is the key's active task, or nil.
	head *task
	// waiting has its successors, in order of arrival.
	waiting []*task
	// hasFailed is true if a message failed permanently, so that its successors fail too.
	hasFailed bool
}

func newLanes(s *redeliver.Sequence) *lanes {
	return &lanes{key: s.Key, failAll: s.OnFailure == redeliver.FailAll, lanes: make(map[string]*lane)}
}

// callKey calls the application's key function. A panic becomes an error, because one message must not end the process.
func callKey(keyOf func(*redeliver.Message) string, stored *redeliver.Message) (key string, err error) {
	defer func() {
		if value := recover(); value != nil {
			err = fmt.Errorf("the key function panicked: %v", value)
		}
	}()
	return keyOf(restored(stored)), nil
}

// enter puts a task in its key's lane. It returns true when the task may go on
// at once, and false when it waits for [lanes.leave].
func (l *lanes) enter(t *task, key string, p *Policy) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	keyLane := l.lanes[key]
	if keyLane == nil {
		keyLane = &lane{key: key}
		l.lanes[key] = keyLane
	}
	t.lane = keyLane
	// A handler of an ended session may still have the head.
	if isFirst := keyLane.head == nil || keyLane.head.session != t.session && len(keyLane.waiting) == 0; isFirst &&
		t.Message.Redelivered && p.countsHandovers() {
		t.handovers, t.maxShown = int(clamp(t.Count-t.excused, math.MaxInt32/2)), p.MaxRetries-1
	}
	if saved, ok := l.savedRetries[key]; ok {
		// Only the key's first delivery in the new session can be the saved message. Compare them, because another
		// consumer may have settled that message meanwhile.
		delete(l.savedRetries, key)
		if t.Message.Redelivered && saved.id == t.Message.ID && saved.size == len(t.Message.Body) {
			t.setRetries(max(t.retries(), saved.count))
			t.handovers = saved.handovers
		}
	}
	if keyLane.head != nil {
		keyLane.waiting = append(keyLane.waiting, t)
		l.updateTotals(t, 1)
		return false
	}
	keyLane.head = t
	return true
}

// leave removes a task from its lane after it was settled or its session ended. It returns the key's next task, or nil.
func (l *lanes) leave(t *task) (next *task) {
	l.mu.Lock()
	defer l.mu.Unlock()
	keyLane := t.lane
	for len(keyLane.waiting) > 0 {
		next, keyLane.waiting = keyLane.waiting[0], keyLane.waiting[1:]
		l.updateTotals(next, -1)
		if !next.session.hasEnded.Load() {
			keyLane.head = next
			return next
		}
	}
	keyLane.head, keyLane.waiting = nil, nil
	if !keyLane.hasFailed {
		delete(l.lanes, keyLane.key)
	}
	return nil
}

// fail marks a task's key as failed, if failAll is set.
func (l *lanes) fail(t *task) {
	l.mu.Lock()
	defer l.mu.Unlock()
	t.lane.hasFailed = l.failAll
}

// hasFailed reports whether an earlier message with the task's key failed permanently.
func (l *lanes) hasFailed(t *task) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return t.lane.hasFailed
}

// reset forgets that a message of a key failed. It returns false when none did.
func (l *lanes) reset(key string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	keyLane := l.lanes[key]
	if keyLane == nil || !keyLane.hasFailed {
		return false
	}
	keyLane.hasFailed = false
	if keyLane.head == nil {
		delete(l.lanes, key)
	}
	return true
}

// saveRetries saves the retry counts before a session is renewed, since they would be lost with its deliveries. A
// message whose attempts outlast the consumer timeout would otherwise restart at 0 each time, and block its key
// forever.
func (l *lanes) saveRetries() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.savedRetries = make(map[string]savedRetry)
	for key, keyLane := range l.lanes {
		if t := keyLane.head; t != nil && t.retries() > 0 {
			l.savedRetries[key] = savedRetry{
				id: t.Message.ID, size: len(t.Message.Body), count: t.retries(), handovers: t.handovers,
			}
		}
	}
}

// removeSession removes a session's waiting tasks from their lanes. It also resets the failed keys, because another
// consumer may have continued with them after a failover.
func (l *lanes) removeSession(s *session) (removedCount int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, keyLane := range l.lanes {
		for _, t := range extract(&keyLane.waiting, s.owns) {
			l.updateTotals(t, -1)
			removedCount++
		}
		keyLane.hasFailed = false
		if keyLane.head == nil {
			delete(l.lanes, key)
		}
	}
	return removedCount
}

// take removes the tasks that wait behind others and match.
func (l *lanes) take(match func(*task) bool) (taken []*task) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, keyLane := range l.lanes {
		taken = append(taken, extract(&keyLane.waiting, match)...)
	}
	for _, t := range taken {
		l.updateTotals(t, -1)
	}
	return taken
}

// hasOlder reports whether any waiting task was received before the given time.
func (l *lanes) hasOlder(before time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, keyLane := range l.lanes {
		if len(keyLane.waiting) > 0 && keyLane.waiting[0].Received.Before(before) {
			return true
		}
	}
	return false
}

// waiting counts the tasks that wait behind others of their keys.
func (l *lanes) waiting() int { return int(l.count.Load()) }

// behind counts the tasks that wait behind the given ones.
func (l *lanes) behind(heads []*task) (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, t := range heads {
		if t.lane != nil {
			n += len(t.lane.waiting)
		}
	}
	return n
}

// length counts the tasks that wait in a lane.
func (l *lanes) length(keyLane *lane) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(keyLane.waiting)
}

// activeKeys counts the keys that have a message or have failed.
func (l *lanes) activeKeys() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.lanes)
}

func (l *lanes) updateTotals(t *task, delta int64) {
	l.count.Add(delta)
	l.bytes.Add(delta * int64(len(t.Message.Body)))
}

// failedKeys counts the keys whose messages are dead-lettered.
func (l *lanes) failedKeys() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := 0
	for _, keyLane := range l.lanes {
		if keyLane.hasFailed {
			n++
		}
	}
	return n
}

// errNoKey is the failure reason of a message whose ordering key cannot be determined.
var errNoKey = errors.New("the message's key is not known")
