package consumer

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/idtrail"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// maxReasonLength limits the error header of a republished message, in characters, if the topic's convention (its
// scheme of queue and header names) sets no limit. All headers together must fit into one AMQP frame.
const maxReasonLength = 1024

// copyOf builds the copy of a task's message that an action publishes to a hold, dead-letter or parked queue.
func (c *Consumer) copyOf(t *task, a Action, now time.Time) Copy {
	msgCopy := Copy{Message: &t.Message, Receipt: t.Receipt, Entry: t.Entry, Set: make(map[string]any), Target: a.Target}
	if c.policy().copiesReject(a) && !c.policy().PublishFinal {
		route := topology.Route{Exchange: t.Message.Exchange, RoutingKey: t.Message.RoutingKey}
		rmqtopology.RecordReject(msgCopy.Set, t.Message.Headers, c.queue.Name, t.Message.Expiration, route, now)
		c.keepRouteBeforeMove(&msgCopy)
		return msgCopy
	}
	h := c.policy().Headers
	if c.policy().republishes() || c.policy().Strategy == topology.DeadLetterLoop {
		c.setHistory(&msgCopy, t, a, now)
	}
	if c.policy().HasRoutingKeys {
		topology.Route{Exchange: t.Message.OriginalExchange, RoutingKey: t.Message.OriginalRoutingKey}.Record(msgCopy.Set)
	}
	if broker, _ := brokers.All.Find(c.manifest.Broker); !broker.HasProperties { // it stamps the copy afresh
		msgCopy.recordTimestamp()
	}
	if !a.Fate.waits() {
		h = h.OfDeadLetter()
		msgCopy.Set[topology.HeaderCause] = string(a.Cause)
		c.manifest.WorkQueue.RecordGroup(msgCopy.Set, t.Message.Headers)
	}
	switch a.Fate {
	case FateDeferred:
		msgCopy.raisePriority(&c.policy().MaxPriority)
	case FateHopped:
	default:
		msgCopy.restorePriority()
		setReason(msgCopy.Set, h, t, a, c.manifest.WorkQueue.Name, now)
		msgCopy.Unset = append(msgCopy.Unset, c.manifest.Convention.ErrorDetails()...)
	}
	// Record this work queue in HeaderFailedIn if the convention's header cannot name it, or to replace an older value.
	// The convention's header keeps the queue of the first failure, which may be another queue.
	firstQueue := topology.HeaderText(t.Message.Headers[h.OriginalQueue])
	if !a.Fate.waits() && (h.OriginalQueue == "" || firstQueue != "" && firstQueue != c.manifest.WorkQueue.Name ||
		t.Message.Headers[topology.HeaderFailedIn] != nil) {
		msgCopy.Set[topology.HeaderFailedIn] = c.manifest.WorkQueue.Name
	}
	if a.Hops {
		msgCopy.Set[topology.HeaderNotBefore] = a.DueAt.Add(time.Millisecond - 1).UnixMilli() // rounded up
	} else {
		msgCopy.Unset = append(msgCopy.Unset, topology.HeaderNotBefore)
	}
	if c.probe != nil {
		c.probe.Copy(t.context(), a.Target.Name, msgCopy.Set)
	}
	return msgCopy
}

// keepRouteBeforeMove saves the first route of a dead letter that was moved back by the work queue's name. The copy's
// x-death no longer has that route, and a replay through an exchange needs it.
func (c *Consumer) keepRouteBeforeMove(msgCopy *Copy) {
	m := msgCopy.Message
	arrival := topology.Route{Exchange: m.Exchange, RoutingKey: m.RoutingKey}
	if arrival != (topology.Route{RoutingKey: c.queue.Name}) {
		return
	}

	origin := rmqtopology.OriginOf(m.Headers, m.Body, c.policy().Headers)
	if origin.Queue == c.queue.Name && origin.KeyKnown && origin.Route != arrival {
		origin.Record(msgCopy.Set)
	}
}

// recordTimestamp saves the message's timestamp in a header, unless an earlier copy has done so.
func (c *Copy) recordTimestamp() {
	text := topology.TimestampText(c.Message.Timestamp)
	if text != "" && c.Message.Headers[topology.HeaderTimestamp] == nil {
		c.Set[topology.HeaderTimestamp] = text
	}
}

// raisePriority gives a copy the top priority of a priority queue, and saves the original priority in a header.
func (c *Copy) raisePriority(maxPriority *uint8) {
	if *maxPriority > 0 && *maxPriority != c.Message.Priority {
		c.Priority, c.Set[topology.HeaderOriginalPriority] = maxPriority, int32(c.Message.Priority)
	}
}

// restorePriority undoes raisePriority: a message that fails does not overtake the backlog because it was deferred once.
func (c *Copy) restorePriority() {
	original, ok := topology.HeaderInteger(c.Message.Headers[topology.HeaderOriginalPriority])
	if ok && original >= 0 && original <= math.MaxUint8 {
		c.Priority, c.Unset = new(uint8(original)), append(c.Unset, topology.HeaderOriginalPriority)
	}
}

// setHistory sets the convention's headers for the retry count and the first-seen time.
func (c *Consumer) setHistory(msgCopy *Copy, t *task, a Action, now time.Time) {
	h := c.policy().Headers
	if h.RetryCount != "" {
		count := t.retries()
		if a.Fate == FateRetried {
			count = a.RetryCount
		}
		// Use int32, as the acemq and rabbitkit libraries do. The shove library reads any integer, but no string.
		msgCopy.Set[h.RetryCount] = int32(count + h.RetryCountFrom) //nolint:gosec // at most max_retries + 1
		msgCopy.Unset = append(msgCopy.Unset, h.RetryCountAlso...)
	}
	if h.FirstSeen != "" && c.policy().republishes() {
		seenAt := t.Message.FirstSeen
		if seenAt.IsZero() {
			seenAt = now
		}
		msgCopy.Set[h.FirstSeen] = seenAt.UnixMilli()
	}
}

// setReason sets the failure headers that the convention has. It does not overwrite the message's origin or the time of
// its first failure.
func setReason(set map[string]any, h topology.Headers, t *task, a Action, queue string, now time.Time) {
	put := func(name string, value any) {
		if name != "" {
			set[name] = value
		}
	}
	putIfAbsent := func(name string, value any) {
		if _, ok := t.Message.Headers[name]; !ok {
			put(name, value)
		}
	}
	limit := h.ErrorMax
	if limit <= 0 {
		limit = maxReasonLength
	}
	put(h.Error, truncateText(failureError(a).Error(), limit))
	if h.ErrorType != "" { // most conventions lack this header and the next two; skip the work on each retry
		put(h.ErrorType, errorType(a))
	}
	if h.FirstFailedAt != "" || h.LastFailedAt != "" {
		at := now.UTC().Format(time.RFC3339)
		putIfAbsent(h.FirstFailedAt, at)
		put(h.LastFailedAt, at)
	}
	putIfAbsent(h.OriginalExchange, t.Message.OriginalExchange)
	putIfAbsent(h.OriginalRoutingKey, t.Message.OriginalRoutingKey)
	putIfAbsent(h.OriginalQueue, queue)
	put(h.Attempts, int64(t.retries()+1))
}

// errNoReason stands for the error of a retry that has none.
var errNoReason = errors.New("the handler gave no reason")

// failureError returns the handler's error, prefixed with the cause if the failure is final.
func failureError(a Action) error {
	switch {
	case a.Cause == "" && a.Reason == nil:
		return errNoReason
	case a.Cause == "":
		return a.Reason
	case a.Reason == nil:
		return errors.New(string(a.Cause))
	default:
		return fmt.Errorf("%s: %w", a.Cause, a.Reason)
	}
}

// errorType returns the type of the action's error, or its cause if there is no error.
func errorType(a Action) string {
	if a.Reason == nil {
		return string(a.Cause)
	}
	if recorded, ok := errors.AsType[recordedError](a.Reason); ok {
		return recorded.errorType
	}
	return truncateText(redeliver.ErrorType(a.Reason), maxReasonLength)
}

// truncateText makes text valid UTF-8 of at most limit characters. A long text loses its middle.
func truncateText(text string, limit int) string {
	return topology.ShortenRunes(strings.ToValidUTF8(text, string(utf8.RuneError)), limit)
}

// WithIDTrail returns the copy with the ids that its message has had, for a broker that will give it a new one.
func (c Copy) WithIDTrail() Copy {
	trail := idtrail.Extend(c.Message.ID, c.Message.Headers)
	if trail == "" {
		return c
	}

	set := map[string]any{idtrail.Header: trail}
	maps.Copy(set, c.Set)
	c.Set = set
	return c
}
