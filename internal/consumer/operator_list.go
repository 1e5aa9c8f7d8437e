package consumer

import (
	"cmp"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
)

// Failing implements [retrying.Source].
func (c *Consumer) Failing() (retrying.Queue, []retrying.Message) { return c.FailingAfter("") }

// FailingAfter implements [retrying.Pager]. Pages follow the order of the handles, which a retry keeps over its
// attempts.
func (c *Consumer) FailingAfter(after string) (retrying.Queue, []retrying.Message) {
	var later []string
	earlier := 0
	c.describeFailing(func(handle string) bool {
		if compareHandles(handle, after) > 0 {
			later = append(later, handle)
		} else {
			earlier++
		}
		return false
	})

	var last string
	beyond := max(0, len(later)-retrying.MaxMessages)
	if beyond > 0 {
		slices.SortFunc(later, compareHandles)
		last = later[retrying.MaxMessages-1]
	}

	messages := c.describeFailing(func(handle string) bool {
		isBeyond := last != "" && compareHandles(handle, last) > 0
		return compareHandles(handle, after) > 0 && !isBeyond
	})
	redact(messages)
	slices.SortFunc(messages, func(a, b retrying.Message) int {
		return cmp.Or(a.DueAt.Compare(b.DueAt), cmp.Compare(a.Handle, b.Handle))
	})

	queue := c.Describe()
	queue.Unlisted += beyond
	queue.Total = earlier + len(messages) + queue.Unlisted
	queue.Next = last
	return queue, messages
}

// compareHandles orders the handles of one engine by their numbers.
func compareHandles(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) }

// Describe implements [retrying.Inspector]. Unlisted counts the departures that have no record, and the inherited
// tasks. Some of those may never have failed, so an operator must not act on them.
func (c *Consumer) Describe() retrying.Queue {
	departures, unrecorded := c.failures.waiting(c.clock.Now())
	load := c.scheduler.load()
	unsettled := load.held + load.queued + load.limited + load.busy + c.waitingInLanes()
	unsettled += unrecorded + c.failures.countDeferred()
	for i := range departures {
		if departures[i].holdQueue == "" {
			unsettled++
		}
	}

	queue := c.identify()
	queue.Unlisted = unrecorded + load.inherited
	queue.AcceptsActions = c.cfg.ActionToken != nil
	queue.Unsettled = unsettled
	queue.Delivered = c.counters.delivered.Load()
	queue.Full, _ = c.scheduler.describeFull(c.cfg.MaxHeld, c.fullRemedy())
	queue.Policy = c.policy().description
	queue.Pauses = c.pauses()
	queue.Subscriptions = c.monitorReport().Subscriptions
	return queue
}

// identify returns the queue with only its names.
func (c *Consumer) identify() retrying.Queue {
	m := &c.manifest
	return retrying.Queue{Broker: m.Broker, VHost: m.VHost, Topic: m.Topic, Queue: c.queue.Name, Group: c.queue.Reader()}
}

// describeFailing describes the failing messages whose handles are selected, in this process and in the broker.
func (c *Consumer) describeFailing(isSelected func(handle string) bool) []retrying.Message {
	messages := c.failingInProcess(isSelected)

	// A message that has left meanwhile is in both lists.
	isListed := make(map[string]bool, len(messages))
	for _, m := range messages {
		isListed[m.Handle] = true
	}

	departures, _ := c.failures.waiting(c.clock.Now())
	for i := range departures {
		if handle := departures[i].handle; !isListed[handle] && isSelected(handle) {
			isListed[handle] = true
			messages = append(messages, c.describeDeparture(&departures[i]))
		}
	}
	return messages
}

// failingInProcess describes the selected failing tasks of the scheduler.
func (c *Consumer) failingInProcess(isSelected func(handle string) bool) (messages []retrying.Message) {
	var keyLanes []*lane
	c.scheduler.eachTask(func(t *task, place retrying.Place, dueAt time.Time) {
		// A retry count without an error proves no failure, because a lost connection raises it too.
		isFailing := t.failure != nil && (place != retrying.Due || t.failure.lastError.text != "")
		if isFailing && isSelected(t.failure.handle) {
			messages = append(messages, c.describe(t.failure, place, dueAt))
			keyLanes = append(keyLanes, t.lane)
		}
	})

	for i, keyLane := range keyLanes {
		if keyLane != nil {
			messages[i].Behind, messages[i].FailsBehind = c.lanes.length(keyLane), c.lanes.failAll
		}
	}
	return messages
}

// redact removes credentials from the errors. Most errors of an incident are equal, and the search is slow.
func redact(messages []retrying.Message) {
	redacted := map[string]string{}
	for i, m := range messages {
		if redacted[m.Error] == "" {
			redacted[m.Error] = connerr.Redact(m.Error)
		}
		messages[i].Error = redacted[m.Error]
	}
}

// Instance implements [retrying.Source].
func (c *Consumer) Instance() string { return c.failures.prefix }

func (c *Consumer) describe(f *failure, place retrying.Place, dueAt time.Time) retrying.Message {
	m := retrying.Message{
		Handle: f.handle, VHost: c.manifest.VHost, Topic: c.manifest.Topic, Queue: c.queue.Name,
		ID: f.id, PublishedID: f.publishedID, Type: f.messageType, RoutingKey: f.routingKey, Group: c.queue.Reader(),
		Error: f.lastError.text, ErrorType: f.lastError.errorType,
		Attempts: f.attempts, MaxAttempts: c.policy().MaxRetries + 1,
		FirstFailedAt: f.firstAt, LastFailedAt: f.lastAt, DueAt: dueAt, Place: place,
	}
	if c.policy().DeadLetter == nil {
		m.CannotDeadLetter = refusalNoDeadLetter
	}
	return m
}

func (c *Consumer) describeDeparture(d *departure) retrying.Message {
	place, refusal := retrying.InHoldQueue, refusalInHoldQueue
	if d.holdQueue == "" {
		place, refusal = retrying.InBroker, refusalInBroker
	} else if c.policy().Partitioned {
		refusal = refusalInHoldTopic
	}
	m := c.describe(&d.failure, place, d.dueAt)
	m.HoldQueue, m.CannotRetry, m.CannotDeadLetter = d.holdQueue, refusal, cmp.Or(m.CannotDeadLetter, refusal)
	if _, ok := c.transport.(DelayEnder); ok && d.holdQueue == "" {
		m.CannotRetry, m.CannotDeadLetter = "", refusalOnlyRetry
	}
	return m
}
