package consumer

import (
	"cmp"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
)

// hangCheckInterval is the time between two checks for hung calls.
const hangCheckInterval = 5 * time.Second

var _ retrying.Inspector = (*Consumer)(nil)

// Calls implements [retrying.Inspector].
func (c *Consumer) Calls() retrying.Calls { return summarizeCalls(c.scheduler.calls()) }

// summarizeCalls counts calls, and keeps the oldest.
func summarizeCalls(calls []retrying.Call, hang bool) retrying.Calls {
	if len(calls) == 0 {
		return retrying.Calls{}
	}

	slices.SortStableFunc(calls, func(a, b retrying.Call) int { return cmp.Compare(b.AgeSeconds, a.AgeSeconds) })
	return retrying.Calls{
		Count: len(calls), OldestSeconds: calls[0].AgeSeconds, Hang: hang,
		Oldest: calls[:min(len(calls), retrying.MaxCalls)],
	}
}

func callOf(t *task, now time.Time) retrying.Call {
	return retrying.Call{
		ID: keptText(loggedID(t)), PublishedID: keptText(publishedID(t)),
		Attempt: t.shownRetries() + 1, AgeSeconds: now.Sub(t.startedAt).Seconds(),
	}
}

// warnOfHungCalls logs a warning when health begins to report hung calls.
func (c *Consumer) warnOfHungCalls() {
	hang := c.scheduler.callsHang()
	if wasLogged := c.failures.hasLoggedHang.Swap(hang); wasLogged || !hang {
		return
	}

	calls := c.Calls()
	if calls.Count == 0 { // they have just returned
		return
	}

	oldest := calls.Oldest[0]
	age := time.Duration(oldest.AgeSeconds) * time.Second
	attrs := []any{"message_id", oldest.ID, "retry_count", oldest.Attempt - 1, "age", age, "calls", calls.Count}
	if oldest.PublishedID != "" {
		attrs = append(attrs, "published_id", oldest.PublishedID)
	}
	c.log.Warn("handler calls have not returned, and block the consumer; check whether they hang, and set "+
		"HandlerTimeout, or lower the sidecar's --timeout", attrs...)
}

// followedEngine is an engine of a [Follower]. It also answers for the engines that it has replaced, because their
// calls may still run.
type followedEngine struct {
	*Consumer
	follower *Follower
}

// engines returns the engine, and the replaced engines of its queue that have not ended.
func (e followedEngine) engines() []*Consumer {
	e.follower.mu.Lock()
	defer e.follower.mu.Unlock()

	engines := []*Consumer{e.Consumer}
	for _, shards := range e.follower.draining {
		for _, replaced := range shards.engines {
			if replaced != e.Consumer && replaced.queue.Name == e.queue.Name {
				engines = append(engines, replaced)
			}
		}
	}
	return engines
}

// Calls implements [retrying.Inspector].
func (e followedEngine) Calls() retrying.Calls {
	var all []retrying.Call
	anyHang := false
	for _, engine := range e.engines() {
		calls, hang := engine.scheduler.calls()
		all = append(all, calls...)
		anyHang = anyHang || hang
	}
	return summarizeCalls(all, anyHang)
}

// Locate implements [retrying.Inspector].
func (e followedEngine) Locate(ids []string) (messages []retrying.Message) {
	for _, engine := range e.engines() {
		messages = append(messages, engine.Locate(ids)...)
	}
	return messages
}
