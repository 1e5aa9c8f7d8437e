package consumer

import (
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// Why an operator's action is not performed.
const (
	refusalInBroker     = "the broker delays the message, and gives it to no consumer before it is due"
	refusalOnlyRetry    = "the broker has the message; it can be retried now, but not dead-lettered"
	refusalInHoldQueue  = "the message waits in a hold queue, where a consumer cannot reach it before it is due"
	refusalInHoldTopic  = "the message waits in a Kafka hold topic, which is read in order, so it cannot leave early"
	refusalNoDeadLetter = "the topic has no dead-letter queue, so the message would be lost"
	refusalRunning      = "the message's handler is running; try again when it has returned"
	refusalStopping     = "the consumer is shutting down; list the retries again"
	refusalUnconfirmed  = "the broker has not confirmed the dead letter; see the consumer's log"
	refusalNotReturned  = "the message was requeued to get its body, and another instance may have it; list the " +
		"retries again"
)

const (
	// confirmTimeout is how long an operator waits for dead letters. The consumer keeps trying after that.
	confirmTimeout = 10 * time.Second
	// transitTime keeps a [DelayEnder] from overtaking the request that began a delay, or meeting the next delivery.
	transitTime, delayEnders = time.Second, 32
)

// Failing implements [retrying.Source].
func (c *Consumer) Failing() (retrying.Queue, []retrying.Message) {
	messages, undescribed := c.failingInProcess()
	departures, unrecorded := c.failures.waiting(c.clock.Now())
	load := c.scheduler.load()
	unsettled := load.held + load.queued + load.busy + c.waitingInLanes() + unrecorded + c.failures.countDeferred()
	for i := range departures {
		if departures[i].holdQueue == "" {
			unsettled++
		}
		messages = append(messages, c.describeDeparture(&departures[i]))
	}
	// A message that has left between the two steps is in both lists.
	isListed := make(map[string]bool, len(messages))
	messages = slices.DeleteFunc(messages, func(m retrying.Message) bool {
		wasListed := isListed[m.Handle]
		isListed[m.Handle] = true
		return wasListed
	})
	total := len(messages) + undescribed + unrecorded
	messages = messages[:min(len(messages), retrying.MaxMessages)]
	redact(messages)
	slices.SortFunc(messages, func(a, b retrying.Message) int {
		return cmp.Or(a.DueAt.Compare(b.DueAt), cmp.Compare(a.Handle, b.Handle))
	})
	full, _ := c.scheduler.describeFull(c.cfg.MaxHeld, c.fullRemedy())
	return retrying.Queue{
		Broker: c.manifest.Broker, VHost: c.manifest.VHost, Topic: c.manifest.Topic, Queue: c.queue.Name,
		Total: total, Unlisted: total - len(messages), AcceptsActions: c.cfg.ActionToken != nil,
		Unsettled: unsettled, Delivered: c.counters.delivered.Load(), Full: full, Group: c.queue.Reader(),
		Policy: c.policy().description,
	}, messages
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

// failingInProcess describes up to [retrying.MaxMessages] failing tasks of the scheduler, and counts the others.
func (c *Consumer) failingInProcess() (messages []retrying.Message, undescribed int) {
	var keyLanes []*lane
	c.scheduler.eachTask(func(t *task, place retrying.Place, dueAt time.Time) {
		// A retry count without an error proves no failure, because a lost connection raises it too.
		isFailing := t.failure != nil && (place != retrying.Due || t.failure.lastError.text != "")
		switch {
		case !isFailing:
		case len(messages) == retrying.MaxMessages:
			undescribed++
		default:
			messages, keyLanes = append(messages, c.describe(t.failure, place, dueAt)), append(keyLanes, t.lane)
		}
	})
	for i, keyLane := range keyLanes {
		if keyLane != nil {
			messages[i].Behind, messages[i].FailsBehind = c.lanes.length(keyLane), c.lanes.failAll
		}
	}
	return messages, undescribed
}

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

// ActionToken implements [retrying.Source].
func (c *Consumer) ActionToken() (string, error) {
	if c.cfg.ActionToken == nil {
		return "", nil
	}
	token, err := c.cfg.ActionToken()
	if err != nil {
		c.log.Error("an operator's request is refused: the action token cannot be read", "error", err)
	}
	return token, err
}

// Act implements [retrying.Source].
func (c *Consumer) Act(
	ctx context.Context, action retrying.Action, handles map[string]bool, client string,
) (results []retrying.Result) {
	isTaken := map[string]bool{}
	addResult := func(handle, id, refusal string) {
		result := retrying.Result{Handle: handle, Status: retrying.Done}
		attrs := []any{"action", string(action), "message_id", id, "client", client}
		if refusal == "" {
			c.log.Info("an operator's action is done", attrs...)
		} else {
			result.Status, result.Reason = retrying.Left, refusal
			c.log.Info("an operator's action is not done", append(attrs, "reason", refusal)...)
		}
		results, isTaken[handle] = append(results, result), true
	}
	started, isStopping := c.startAction(action, handles)
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	for _, f := range started {
		switch {
		case f.deadLettered == nil || awaitTrue(ctx, f.deadLettered):
			addResult(f.handle, f.id, "")
		case f.isRequeued:
			addResult(f.handle, f.id, refusalNotReturned)
		default:
			addResult(f.handle, f.id, refusalUnconfirmed)
		}
	}
	if ender, ok := c.transport.(DelayEnder); ok && action == retrying.Retry {
		c.endDelays(ctx, ender, handles, addResult)
	}
	_, others := c.Failing()
	for _, m := range others {
		switch {
		case !handles[m.Handle] || isTaken[m.Handle]:
		case isStopping:
			addResult(m.Handle, m.ID, refusalStopping)
		case action == retrying.DeadLetter:
			addResult(m.Handle, m.ID, cmp.Or(m.CannotDeadLetter, refusalRunning))
		default: // if it has no refusal, it was already running
			addResult(m.Handle, m.ID, m.CannotRetry)
		}
	}
	return results
}

// endDelays asks the broker to deliver the selected departures now.
func (c *Consumer) endDelays(
	ctx context.Context, ender DelayEnder, handles map[string]bool, addResult func(handle, id, refusal string),
) {
	var group errgroup.Group
	group.SetLimit(delayEnders)
	for record, d := range c.failures.expedite(handles, c.clock.Now()) {
		group.Go(func() error {
			err, refusal := sleep.For(ctx, time.Until(d.leftAt.Add(transitTime))), ""
			if err == nil && time.Until(d.returnsAt) > transitTime {
				err = ender.EndDelay(ctx, d.receipt)
			}
			c.failures.mu.Lock()
			defer c.failures.mu.Unlock()
			if err != nil {
				record.returnsAt, refusal = d.returnsAt, "the broker has not confirmed the retry: "+connerr.Redact(err.Error())
			}
			addResult(d.handle, d.id, refusal)
			return nil
		})
	}
	_ = group.Wait() // the results have the errors
}

// awaitTrue receives a value. It returns false if ctx ends before there is one.
func awaitTrue(ctx context.Context, values <-chan bool) bool {
	select {
	case value := <-values:
		return value
	case <-ctx.Done():
		return len(values) > 0 && <-values
	}
}

// startedAction has a copy of the failure on which an operator's action has started.
type startedAction struct {
	failure
	// isRequeued is true if the message was shed, and must return first.
	isRequeued bool
}

// startAction starts an action on the selected tasks that no worker has.
func (c *Consumer) startAction(
	action retrying.Action, handles map[string]bool,
) (started []startedAction, isStopping bool) {
	if action == retrying.DeadLetter && c.policy().DeadLetter == nil {
		return nil, false
	}
	isSelected := func(t *task) bool { return t.failure != nil && handles[t.failure.handle] }
	isOpen := c.scheduler.endWaitsOf(isSelected, func(x *heldTask) {
		f, next := x.failure, c.policy().withoutWait(x.next)
		if f.isExpedited = action == retrying.Retry; !f.isExpedited {
			f.deadLettered = make(chan bool, 1)
			if x.next.Fate != FateRetried { // the count already includes the retry, which now does not run
				x.setRetries(max(0, x.retries()-1))
			}
			next = c.policy().finalAction(CauseOperator, cmp.Or(x.next.Reason, f.reason()))
		}

		snapshot := startedAction{failure: *f}
		if x.IsShed {
			next = c.withoutMessage(x, next)
			snapshot.isRequeued = next.Fate.waits()
		}
		started = append(started, snapshot)
		c.perform(x.task, next)
	})
	return started, !isOpen
}

// reason returns the last error, or nil if it is unknown.
func (f *failure) reason() error {
	if f.lastError.text == "" {
		return nil
	}
	return f.lastError
}

// withoutWait returns the action that starts the next attempt at once, in place of an action that waits. The broker
// still counts the retry, unless it would also delay it.
func (p *Policy) withoutWait(a Action) Action {
	verb := p.inPlaceVerb(a.Fate)
	if p.Strategy == topology.BrokerDelayed {
		verb = VerbAgain
	}
	return Action{Fate: a.Fate, Verb: verb, RetryCount: a.RetryCount, Reason: a.Reason}
}

// RetrySources implements [retrying.Provider].
func (s *Shards) RetrySources() (sources []retrying.Source) {
	for _, engine := range s.engines {
		if !engine.policy().NeverGivesUp { // it consumes dead letters
			sources = append(sources, engine)
		}
	}
	return sources
}

// RetrySources implements [retrying.Provider].
func (f *Follower) RetrySources() []retrying.Source { return f.shards().RetrySources() }
