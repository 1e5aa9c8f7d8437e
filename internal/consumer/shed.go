package consumer

import (
	"cmp"
	"container/heap"
	"slices"
	"time"
)

// shedRetryBytes estimates the memory of a [shedRetry] with its failure, apart from their texts.
const shedRetryBytes = 420

// shedState says what a [shedRetry] waits for.
type shedState uint8

const (
	// shedForDelay: the end of its delay.
	shedForDelay shedState = iota
	// shedPostponed: the end of the time that an outage adds. It runs after its next delivery.
	shedPostponed
	// shedUntilReturn: the end of an outage, for which it may go on waiting after its next delivery.
	shedUntilReturn
	// shedInherited: a worker.
	shedInherited
)

func (s shedState) isPostponed() bool { return s == shedPostponed || s == shedUntilReturn }

// shedRetry is a message that waits without its content, because the broker delivers it again after a requeue. It is a
// fraction of a task's size.
type shedRetry struct {
	session *session
	entry   any
	failure *failure
	id      string
	tag     uint64
	key     uint64
	count   int64

	received, due time.Time
	// lastWaitSince is that of the task's [lastWait].
	lastWaitSince time.Time

	// These are the fields of the task's next action.
	remainingDelay time.Duration
	nextRetries    int32
	fate           Fate
	verb           Verb
	isEarly        bool

	state shedState

	// These are the task's.
	isInherited, wasAttempted bool
	retries, excused          int32
	bodySize                  int32
}

//nolint:gosec // the counts are bounded by max_retries, and the size by the broker
func newShedRetry(x *heldTask, state shedState) *shedRetry {
	r := &shedRetry{
		session: x.session, entry: x.Entry, failure: x.failure, tag: x.Tag, key: x.key(), count: x.Count,
		received: x.Received, due: x.due, lastWaitSince: x.lastWait.since,
		remainingDelay: x.next.RemainingDelay, nextRetries: int32(x.next.RetryCount), fate: x.next.Fate,
		verb: x.next.Verb, isEarly: x.next.IsEarly, state: state,
		isInherited: x.isInherited, wasAttempted: x.wasAttempted,
		retries: int32(x.retries()), excused: int32(x.excused), bodySize: int32(len(x.Message.Body)),
	}

	if r.failure != nil {
		r.id = r.failure.id
	} else {
		r.id = keptText(x.Message.ID)
	}
	return r
}

// fill makes t stand for the retry. Such a task can be requeued or rejected, but neither handled nor copied.
func (r *shedRetry) fill(t *task) {
	t.session = r.session
	t.failure = r.failure
	t.Entry = r.entry
	t.Tag = r.tag
	t.Count = r.count
	t.excused = int64(r.excused)
	t.isInherited = r.isInherited
	t.wasAttempted = r.wasAttempted
	t.Received = r.received
	t.Message.ID = r.id
	t.IsShed = true
	t.cachedKey.Store(r.key)
	t.retryCount.Store(r.retries)
}

func (r *shedRetry) heldTask() *heldTask {
	x := &heldTask{task: new(task), due: r.due, next: Action{
		Fate: r.fate, Verb: r.verb, RetryCount: int(r.nextRetries), IsEarly: r.isEarly, RemainingDelay: r.remainingDelay,
	}}
	r.fill(x.task)
	if r.failure != nil {
		x.next.Reason = r.failure.reason()
	}
	return x
}

// shedRetries are the shed retries of a consumer.
type shedRetries struct {
	// inherited has those in the state shedInherited, oldest first. heap has the others, by their due times.
	inherited []*shedRetry
	heap      shedHeap
	// bytes is their memory, and bodyBytes the size of the bodies that they lack.
	bytes, bodyBytes int
	// postponed counts the retries that an outage postpones.
	postponed int
	// errors has each error text once, because most errors of an incident are equal.
	errors map[string]*sharedText
}

type sharedText struct {
	text  string
	users int
}

func (s *shedRetries) len() int          { return len(s.heap) + len(s.inherited) }
func (s *shedRetries) inheritedLen() int { return len(s.inherited) }

func (s *shedRetries) all(yield func(*shedRetry) bool) {
	for _, list := range [][]*shedRetry{s.heap, s.inherited} {
		for _, r := range list {
			if !yield(r) {
				return
			}
		}
	}
}

func (s *shedRetries) add(r *shedRetry) {
	if r.state == shedInherited {
		s.inherited = append(s.inherited, r)
	} else {
		heap.Push(&s.heap, r)
	}
	s.updateTotals(r, 1)
}

// popInherited removes the oldest inherited retries, at most n.
func (s *shedRetries) popInherited(n int) []*shedRetry {
	n = min(n, len(s.inherited))
	taken := slices.Clone(s.inherited[:n])
	clear(s.inherited[:n])
	s.inherited = s.inherited[n:]

	for _, r := range taken {
		s.updateTotals(r, -1)
	}
	return taken
}

func (s *shedRetries) isDue(now time.Time) bool { return len(s.heap) > 0 && !s.heap[0].due.After(now) }

// nextDue returns the first due time, or zero.
func (s *shedRetries) nextDue() time.Time {
	if len(s.heap) == 0 {
		return time.Time{}
	}
	return s.heap[0].due
}

// pop removes the retry that is due first.
func (s *shedRetries) pop() *shedRetry {
	r := heap.Pop(&s.heap).(*shedRetry)
	s.updateTotals(r, -1)
	return r
}

// take removes the retries that match. It returns them in the order of their delivery, in which RabbitMQ settles them
// fastest.
func (s *shedRetries) take(match func(*task) bool) []*shedRetry {
	scratch := new(task)
	isTaken := func(r *shedRetry) bool {
		r.fill(scratch)
		return match(scratch)
	}
	taken := append(extract((*[]*shedRetry)(&s.heap), isTaken), extract(&s.inherited, isTaken)...)
	heap.Init(&s.heap)

	for _, r := range taken {
		s.updateTotals(r, -1)
	}
	slices.SortFunc(taken, func(a, b *shedRetry) int { return cmp.Compare(a.tag, b.tag) })
	return taken
}

// endPostponements makes the retries due that an outage has postponed. The outage may go on before they have returned.
func (s *shedRetries) endPostponements(now time.Time) {
	if s.postponed == 0 {
		return
	}

	// Inherited retries would return as another wave, so they wait for a worker instead.
	isInherited := func(r *shedRetry) bool { return r.state.isPostponed() && r.isInherited }
	for _, r := range extract((*[]*shedRetry)(&s.heap), isInherited) {
		r.state = shedInherited
		s.postponed--
		s.inherited = append(s.inherited, r)
	}

	for _, r := range s.heap {
		if r.state.isPostponed() {
			r.state = shedUntilReturn
			r.due = now
		}
	}
	heap.Init(&s.heap)
}

func (s *shedRetries) updateTotals(r *shedRetry, delta int) {
	s.bytes += delta * (shedRetryBytes + len(r.id))
	s.bodyBytes += delta * int(r.bodySize)
	if r.state.isPostponed() {
		s.postponed += delta
	}

	if f := r.failure; f != nil {
		s.bytes += delta * (len(f.publishedID) + len(f.messageType) + len(f.routingKey))
		f.lastError.text = s.shareError(f.lastError.text, delta)
	}
}

// shareError adds delta to the users of an error text, and returns their common copy.
func (s *shedRetries) shareError(text string, delta int) string {
	const entryBytes = 56
	if s.errors == nil {
		s.errors = map[string]*sharedText{}
	}

	shared := s.errors[text]
	if shared == nil {
		shared = &sharedText{text: text}
		s.errors[text] = shared
		s.bytes += entryBytes + len(text)
	}

	shared.users += delta
	if shared.users == 0 {
		delete(s.errors, text)
		s.bytes -= entryBytes + len(text)
	}
	return shared.text
}

// shedHeap implements heap.Interface.
type shedHeap []*shedRetry

func (h shedHeap) Len() int           { return len(h) }
func (h shedHeap) Less(i, j int) bool { return h[i].due.Before(h[j].due) }
func (h shedHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *shedHeap) Push(x any)        { *h = append(*h, x.(*shedRetry)) }

func (h *shedHeap) Pop() any {
	old := *h
	r := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	return r
}

// endedWaits are tasks that were taken out of their wait.
type endedWaits struct {
	whole []*heldTask
	shed  []*shedRetry
}

func (w endedWaits) len() int { return len(w.whole) + len(w.shed) }

// all yields each task. It makes the task of a shed retry only then, because there may be very many.
func (w endedWaits) all(yield func(*heldTask) bool) {
	for _, x := range w.whole {
		if !yield(x) {
			return
		}
	}
	for _, r := range w.shed {
		if !yield(r.heldTask()) {
			return
		}
	}
}
