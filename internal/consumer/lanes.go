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

// lanes keep the messages of a sequenced topic in order: one message per key is
// on its way through the engine at a time, and its successors wait in the key's
// lane. A key whose message waits for a retry, or whose handler does not return,
// keeps its lane; others go on.
type lanes struct {
	key func(*redeliver.Message) string
	// failAll dead-letters what follows on a message that failed for good.
	failAll bool

	// count and bytes describe the tasks that wait behind others. The intake reads them without the lock.
	count, bytes atomic.Int64

	mu    sync.Mutex
	lanes map[string]*lane
	// retried are, by key, the messages that were being retried when the session was renewed last.
	retried map[string]retried
}

// retried is how often a message was retried, and what it is known by when it is delivered again.
type retried struct {
	id          string
	size, count int
}

// lane is the line of one key. Its fields belong to lanes.mu.
type lane struct {
	key string
	// head is the task of this key that is on its way through the engine; nil where none is.
	head *task
	// waiting are the next ones, in the order in which they came.
	waiting []*task
	// failed: a message failed for good, and the ones that follow do too.
	failed bool
}

func newLanes(s *redeliver.Sequence) *lanes {
	return &lanes{key: s.Key, failAll: s.OnFailure == redeliver.FailAll, lanes: make(map[string]*lane)}
}

// keyOf asks the application for a message's key. A key function that panics
// has no key to give, and one message must not end the process.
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

// leave takes a task that is settled, or whose session has ended, out of its
// lane, and returns the one that may go on now, if there is any.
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

// fail marks a task's key after a message that failed for good, where its
// successors are to fail too.
func (l *lanes) fail(t *task) {
	l.mu.Lock()
	defer l.mu.Unlock()
	t.lane.failed = l.failAll
}

// failed says whether a task follows on one that failed for good.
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

// remember keeps retry counts, which live with their deliveries, over the renewal of a session. A message whose attempts
// take longer than a delivery may be held would else begin at 0 each time, and hold up its key for ever.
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

// forget takes a session's tasks out of the lanes in which they wait, and
// forgets which keys failed: after a failover somebody else may have gone on
// with them.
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

// hasOlder says whether a task waits behind another that was received before a
// time.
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

// errNoKey is the reason of a message that has no place in any order.
var errNoKey = errors.New("the message's key is not known")
