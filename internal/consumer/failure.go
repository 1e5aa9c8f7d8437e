package consumer

import (
	"crypto/rand"
	"maps"
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// failure describes a message that has failed and has retries left. It belongs to the owner of its task, and has no
// reference to the message or to the handler's error, which may be large.
type failure struct {
	handle, publishedID         string
	id, messageType, routingKey string
	// lastError is empty if this process has not seen the message fail, and no header has the error.
	lastError       recordedError
	attempts        int
	firstAt, lastAt time.Time
	// isExpedited is true if an operator has asked for the next attempt, so that an outage does not postpone it.
	isExpedited bool
	// deadLettered is set while an operator waits to learn whether the message was dead-lettered.
	deadLettered chan bool
}

// recordedError is what remains of a handler's error.
type recordedError struct{ text, errorType string }

func (e recordedError) Error() string { return e.text }

// reportDeadLetter tells a waiting operator whether the message was dead-lettered. f may be nil.
func (f *failure) reportDeadLetter(isDone bool) {
	if f != nil && f.deadLettered != nil {
		f.deadLettered <- isDone
		f.deadLettered = nil
	}
}

// newFailure describes a task's message, with the earlier failures that its headers state.
func (c *Consumer) newFailure(t *task) *failure {
	m := restored(&t.Message)
	f := &failure{
		handle: c.failures.newHandle(), attempts: t.retries(),
		id: keptText(m.ID), messageType: keptText(m.Type), routingKey: keptText(m.OriginalRoutingKey),
	}
	if id := topology.HeaderText(m.Headers[topology.HeaderMessageID]); id != m.ID {
		f.publishedID = keptText(id)
	}
	if h := &c.policy().Headers; t.retries() > 0 {
		header := func(name string) string { return keptText(topology.HeaderText(optionalHeader(m.Headers, name))) }
		timeIn := func(name string) (at time.Time) {
			if text := header(name); text != "" {
				at, _ = time.Parse(time.RFC3339, text) // zero is unknown
			}
			return at
		}
		f.lastError = recordedError{header(h.Error), header(h.ErrorType)}
		f.firstAt, f.lastAt = timeIn(h.FirstFailedAt), timeIn(h.LastFailedAt)
	}
	return f
}

// keptText returns a bounded copy of a text, which does not keep a larger buffer alive.
func keptText(text string) string { return strings.Clone(truncateText(text, maxReasonLength)) }

// noteFailure updates a task's failure after a decision.
func (c *Consumer) noteFailure(t *task, a Action) {
	switch {
	case a.Fate == FateDeferred:
		t.failure = nil
	case a.Fate == FateRetried && !c.policy().NeverGivesUp:
		if t.failure == nil {
			t.failure = c.newFailure(t)
		}
		f := t.failure
		f.lastError = recordedError{keptText(failureError(a).Error()), errorType(a)}
		f.attempts, f.lastAt, f.isExpedited = t.shownRetries()+1, c.clock.Now(), false
		if f.firstAt.IsZero() {
			f.firstAt = f.lastAt
		}
	}
}

// recallFailure gives a redelivered message the failure with which it left this process, or else a new failure.
func (c *Consumer) recallFailure(t *task) {
	if !t.Message.Redelivered && t.retries() == 0 || c.policy().NeverGivesUp {
		return
	}
	if t.failure = c.failures.take(t.key(), c.clock.Now()); t.failure != nil {
		t.failure.attempts = max(t.failure.attempts, t.retries())
	} else if t.retries() > 0 {
		t.failure = c.newFailure(t)
	}
}

// noteDeparture records a failing message before it goes to the broker, which may redeliver it at once.
func (c *Consumer) noteDeparture(t *task, a Action) {
	if t.failure == nil {
		if a.Delay > a.Hold && a.Verb != VerbPublish {
			c.failures.addDeferred(c.clock.Now(), a.Delay-a.Hold)
		}
		return
	}
	now := c.clock.Now()
	d := &departure{failure: *t.failure, returnsAt: now.Add(a.Delay - a.Hold), dueAt: a.dueAfter(now)}
	d.deadLettered, d.receipt, d.leftAt = nil, strings.Clone(t.Receipt), now
	if a.Verb == VerbPublish {
		d.holdQueue = a.Target.Name
	}
	c.failures.add(t.key(), d, now)
}

// cancelDeparture removes the record of a message that has not reached the place where it was to wait.
func (c *Consumer) cancelDeparture(t *task) {
	if t.failure != nil {
		c.failures.remove(t.key(), t.failure.handle)
	}
}

// dueAfter returns when the next attempt is due, if the action's wait in this process ends at holdEnd.
func (a Action) dueAfter(holdEnd time.Time) time.Time {
	if a.Hops {
		return holdEnd.Add(a.RequestedDelay - a.Hold)
	}
	return holdEnd.Add(a.Delay - a.Hold + a.RemainingDelay)
}

// departure is a failing message that this process has left to the broker.
type departure struct {
	failure
	// returnsAt is when the broker delivers it again, to any process. dueAt is later if it then continues to wait.
	returnsAt, dueAt, leftAt time.Time
	holdQueue, receipt       string
}

const (
	// departureGrace is how long a departure is kept after its time. A backlog may delay the message, and an outage may
	// then postpone it, when its error is of interest again.
	departureGrace = 10 * time.Minute
	purgeInterval  = time.Second
)

// failureLog has up to [retrying.MaxMessages] departures, and counts any others.
type failureLog struct {
	// prefix makes the handles unique among all engines.
	prefix  string
	handles atomic.Uint64
	// hasLoggedHang is true from a warning about hung calls until they no longer hang.
	hasLoggedHang atomic.Bool

	mu sync.Mutex
	// departures are by [task.key]. Identical messages share a key.
	departures map[uint64][]*departure
	count      int
	// overflow counts the other departures, and deferred the messages that wait in the work queue without a failure.
	overflow, deferred returnCounts
	purgedAt           time.Time
}

func newFailureLog() *failureLog {
	const prefixLength = 12
	return &failureLog{
		prefix: rand.Text()[:prefixLength] + "-", departures: map[uint64][]*departure{},
		overflow: returnCounts{}, deferred: returnCounts{},
	}
}

func (l *failureLog) newHandle() string { return l.prefix + strconv.FormatUint(l.handles.Add(1), 10) }

func (l *failureLog) add(key uint64, d *departure, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.purgedAt) >= purgeInterval {
		l.purge(now)
	}
	if l.count < retrying.MaxMessages {
		l.set(key, append(l.departures[key], d))
	} else {
		l.overflow.add(now, d.returnsAt.Sub(now))
	}
}

func (l *failureLog) addDeferred(now time.Time, delay time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.purgedAt) >= purgeInterval {
		l.purge(now)
	}
	l.deferred.add(now, delay+delay/100) // count it until it has surely returned
}

func (l *failureLog) countDeferred() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.deferred.sum()
}

// returnCounts counts messages by the time of their redelivery, in milliseconds since 1970.
type returnCounts map[int64]int

func (r returnCounts) add(now time.Time, delay time.Duration) {
	if ms := delay.Milliseconds(); ms > 0 {
		// Round down by less than 1% of the delay, which bounds the number of distinct times.
		shift := bits.Len64(uint64(ms) >> 8)
		r[now.Add(delay).UnixMilli()>>shift<<shift]++
	}
}

func (r returnCounts) sum() (sum int) {
	for _, n := range r {
		sum += n
	}
	return sum
}

// set replaces the departures of a key. l.mu is held.
func (l *failureLog) set(key uint64, departures []*departure) {
	l.count += len(departures) - len(l.departures[key])
	if len(departures) == 0 {
		delete(l.departures, key)
	} else {
		l.departures[key] = departures
	}
}

// purge removes what has expired. If the log is full, there is no grace. l.mu is held.
func (l *failureLog) purge(now time.Time) {
	l.purgedAt = now
	cutoff := now
	if l.count < retrying.MaxMessages {
		cutoff = now.Add(-departureGrace)
	}
	isExpired := func(d *departure) bool { return d.returnsAt.Before(cutoff) }
	for key, departures := range l.departures {
		if kept := slices.DeleteFunc(departures, isExpired); len(kept) < len(departures) {
			l.set(key, kept)
		}
	}
	hasReturned := func(at int64, _ int) bool { return at <= now.UnixMilli() }
	maps.DeleteFunc(l.overflow, hasReturned)
	maps.DeleteFunc(l.deferred, hasReturned)
}

// take removes and returns the failure of a message that has come back, or nil. Of several identical messages, it takes
// the first that is due.
func (l *failureLog) take(key uint64, now time.Time) *failure {
	l.mu.Lock()
	defer l.mu.Unlock()
	departures := l.departures[key]
	if len(departures) == 0 {
		return nil
	}
	i := max(0, slices.IndexFunc(departures, func(d *departure) bool { return !d.returnsAt.After(now) }))
	f := &departures[i].failure
	l.set(key, slices.Delete(departures, i, i+1))
	return f
}

func (l *failureLog) remove(key uint64, handle string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.set(key, slices.DeleteFunc(l.departures[key], func(d *departure) bool { return d.handle == handle }))
}

// expedite marks the selected departures that still wait as returning now, and returns them with their earlier times.
// That keeps a second request from using a receipt whose message was delivered again.
func (l *failureLog) expedite(handles map[string]bool, now time.Time) map[*departure]departure {
	l.mu.Lock()
	defer l.mu.Unlock()
	selected := map[*departure]departure{}
	for _, d := range slices.Concat(slices.Collect(maps.Values(l.departures))...) {
		if handles[d.handle] && d.holdQueue == "" && d.returnsAt.After(now) {
			selected[d] = *d
			d.returnsAt, d.isExpedited = now, true
		}
	}
	return selected
}

// waiting returns the departures that still wait in the broker, and the number of those that have no record.
func (l *failureLog) waiting(now time.Time) (waiting []departure, unrecorded int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.purge(now)
	for _, departures := range l.departures {
		for _, d := range departures {
			if d.returnsAt.After(now) {
				waiting = append(waiting, *d)
			}
		}
	}
	return waiting, l.overflow.sum()
}
