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
	refusalNotReturned  = "the message was requeued to get its body, and is not back yet or went to another " +
		"instance; list the retries again"
)

const (
	// confirmTimeout is how long an operator waits for dead letters. The consumer keeps trying after that.
	confirmTimeout = 10 * time.Second
	// transitTime keeps a [DelayEnder] from overtaking the request that began a delay, or meeting the next delivery.
	transitTime, delayEnders = time.Second, 32
)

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
	for _, m := range c.describeFailing(func(handle string) bool { return handles[handle] && !isTaken[handle] }) {
		switch {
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
	for _, engine := range s.workEngines() {
		sources = append(sources, engine)
	}
	return sources
}

// workEngines returns the engines, unless they consume dead letters.
func (s *Shards) workEngines() []*Consumer {
	return slices.DeleteFunc(slices.Clone(s.engines), func(c *Consumer) bool { return c.policy().NeverGivesUp })
}

// RetrySources implements [retrying.Provider].
func (f *Follower) RetrySources() (sources []retrying.Source) {
	for _, engine := range f.shards().workEngines() {
		sources = append(sources, followedEngine{engine, f})
	}
	return sources
}
