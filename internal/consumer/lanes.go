package consumer

import (
	"errors"
	"fmt"
	"slices"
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

	// count and bytes describe the tasks that wait behind others. The intake reads them without the lock.
	count, bytes atomic.Int64

	mu    sync.Mutex
	lanes map[string]*lane
	// retried are, by key, the messages that were being retried when the session was renewed last.
	retried map[string]retried
}

// retried has a message's retry count, and the id and size that identify its redelivery.
type retried struct {
	id          string
	size, count int
}

// lane is the queue of one key. lanes.mu guards its fields.
type lane struct {
	key string
	// head is the key's active task, or nil.
	head *task
	// waiting has its successors, in order of arrival.
	waiting []*task
	// failed is true if a message failed permanently, so that its successors fail too.
	failed bool
}

func newLanes(s *redeliver.Sequence) *lanes {
	return &lanes{key: s.Key, failAll: s.OnFailure == redeliver.FailAll, lanes: make(map[string]*lane)}
}

// keyOf calls the application's key function. A panic becomes an error, because one message must not end the process.
func (l *lanes) keyOf(m *redeliver.Message) (key string, err error) {
	defer func() {
		if value := recover(); value != nil {
			err = fmt.Errorf("the key function panicked: %v", value)
		}
	}()
	return l.key(m), nil
}

// enter puts a task in its key's lane. It returns true when the task may go on
// at once, and false when it waits for [lanes.leave].
func (l *lanes) enter(t *task, key string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	in := l.lanes[key]
	if in == nil {
		in = &lane{key: key}
		l.lanes[key] = in
	}
	t.lane = in
	if was, ok := l.retried[key]; ok {
		delete(l.retried, key) // it is the first of its key to come again, unless another consumer has settled it
		if t.Message.Redelivered && was.id == t.Message.ID && was.size == len(t.Message.Body) {
			t.setRetries(max(t.retries(), was.count))
		}
	}
	if in.head != nil {
		in.waiting = append(in.waiting, t)
		l.note(t, 1)
		return false
	}
	in.head = t
	return true
}

// leave removes a task from its lane after it was settled or its session ended. It returns the key's next task, or nil.
func (l *lanes) leave(t *task) (next *task) {
	l.mu.Lock()
	defer l.mu.Unlock()
	in := t.lane
	for len(in.waiting) > 0 {
		next, in.waiting = in.waiting[0], in.waiting[1:]
		l.note(next, -1)
		if !next.session.dead.Load() {
			in.head = next
			return next
		}
	}
	in.head, in.waiting = nil, nil
	if !in.failed {
		delete(l.lanes, in.key)
	}
	return nil
}

// fail marks a task's key as failed, if failAll is set.
func (l *lanes) fail(t *task) {
	l.mu.Lock()
	defer l.mu.Unlock()
	t.lane.failed = l.failAll
}

// failed reports whether an earlier message with the task's key failed permanently.
func (l *lanes) failed(t *task) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return t.lane.failed
}

// reset forgets that a message of a key failed. It returns false when none did.
func (l *lanes) reset(key string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	in := l.lanes[key]
	if in == nil || !in.failed {
		return false
	}
	in.failed = false
	if in.head == nil {
		delete(l.lanes, key)
	}
	return true
}

// remember saves the retry counts before a session is renewed, since they would be lost with its deliveries. A message
// whose attempts outlast the consumer timeout would otherwise restart at 0 each time, and block its key forever.
func (l *lanes) remember() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.retried = make(map[string]retried)
	for key, in := range l.lanes {
		if t := in.head; t != nil && t.retries() > 0 {
			l.retried[key] = retried{id: t.Message.ID, size: len(t.Message.Body), count: t.retries()}
		}
	}
}

// forget removes a session's waiting tasks from their lanes. It also resets the failed keys, because another consumer
// may have continued with them after a failover.
func (l *lanes) forget(s *session) (waited int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, in := range l.lanes {
		kept := in.waiting[:0]
		for _, t := range in.waiting {
			if t.session != s {
				kept = append(kept, t)
			} else {
				l.note(t, -1)
			}
		}
		waited += len(in.waiting) - len(kept)
		clear(in.waiting[len(kept):])
		in.waiting, in.failed = kept, false
		if in.head == nil {
			delete(l.lanes, key)
		}
	}
	return waited
}

// take removes the tasks that wait behind others and match.
func (l *lanes) take(match func(*task) bool) (taken []*task) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, in := range l.lanes {
		in.waiting = slices.DeleteFunc(in.waiting, func(t *task) bool {
			if !match(t) {
				return false
			}
			taken = append(taken, t)
			l.note(t, -1)
			return true
		})
	}
	return taken
}

// hasOlder reports whether any waiting task was received before the given time.
func (l *lanes) hasOlder(before time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, in := range l.lanes {
		if len(in.waiting) > 0 && in.waiting[0].Received.Before(before) {
			return true
		}
	}
	return false
}

// waiting counts the tasks that wait behind others of their keys.
func (l *lanes) waiting() int { return int(l.count.Load()) }

// activeKeys counts the keys that have a message or have failed.
func (l *lanes) activeKeys() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.lanes)
}

func (l *lanes) note(t *task, by int64) {
	l.count.Add(by)
	l.bytes.Add(by * int64(len(t.Message.Body)))
}

// failedKeys counts the keys whose messages are dead-lettered.
func (l *lanes) failedKeys() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := 0
	for _, in := range l.lanes {
		if in.failed {
			n++
		}
	}
	return n
}

// errNoKey is the failure reason of a message whose ordering key cannot be determined.
var errNoKey = errors.New("the message's key is not known")
