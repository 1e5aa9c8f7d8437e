package consumersearch

import (
	"cmp"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// maxStartDelay is how long a due message may wait while a worker is free.
	maxStartDelay = 2 * time.Second
	// outageDelay is how much later a retry may come while every message fails. A last attempt may wait for
	// lastWaitFactor times the sum of the topic's delays instead, up to maxLastWait.
	outageDelay, lastWaitFactor, maxLastWait = time.Minute, 3, time.Hour
	// Last attempts wait until steadyAcks acks that are ackSpacing apart, or manyAcks at any pace, have ended an outage.
	// Until then, each ack may cost strayAckCost messages.
	steadyAcks, ackSpacing, manyAcks, strayAckCost = 8, 250 * ms, 64, 3
)

// hasOnlyCleanExits reports whether no consumer has crashed, been killed or lost its connection so far, and the
// scenario has no hanging handlers. r.mu is held.
func (r *run) hasOnlyCleanExits() bool {
	return r.losses+r.crashes+r.timeouts == 0 && !r.hasKind(Hangs, Deaf)
}

// longestDelay returns the longest wait that may follow an outcome.
func (r *run) longestDelay(e *entry, o redeliver.Outcome) time.Duration {
	switch topic := r.Topic; {
	case topic.DelayMax > 0:
		return o.Delay() + topic.DelayMax
	case o.Delay() == 0 && CountsOf(r.Scenario).WholeSeconds:
		return e.minWait*3/2 + time.Second
	case o.Delay() == 0:
		// With jitter a wait is 80% to 120% of the delay, so the longest is 1.5 times minWait.
		return e.minWait * 3 / 2
	case cmp.Or(topic.Strategy, "in_place") == "in_place":
		return o.Delay()
	default:
		// A requested delay is rounded up to a hold queue's delay, which adds at most the longest tier.
		return o.Delay() + slices.Max(topic.Delays)
	}
}

// judgeIdle checks that no due message waits while the process has a free worker. Failure reports label this guarantee
// C7. It also applies during a rolling restart (C8) and an edit of the topic (C9). r.mu is held.
func (r *run) judgeIdle(p *process) {
	if p.isDraining || p.runningCalls == redeliver.DefaultWorkers || !r.hasOnlyCleanExits() || !r.canShare() {
		return
	}
	isAnyFailing := slices.ContainsFunc(r.processes, func(p *process) bool {
		return p != nil && p.failures >= redeliver.DefaultWorkers
	})
	if isAnyFailing {
		r.lastAllFailing = r.now()
	}
	isAnyRecovering := slices.ContainsFunc(r.processes, func(p *process) bool { return p != nil && p.acksOwed > 0 })
	for _, e := range r.entries {
		if e.dueAt > r.now() || r.deadLetterIDs[e.id] || e.Key != "" || r.mayWait(e) || r.mayWaitForKey(p, e) {
			continue
		}
		limit := maxStartDelay + r.slack/4
		isInOutage := r.lastAllFailing > 0 && r.lastAllFailing >= e.dueAt || isAnyRecovering
		if isInOutage && (e.calls > 0 || r.shutdowns > 0 || r.maxRetries() == 0) {
			limit += r.outageDelayOf(e)
		}
		if waited := r.now() - max(e.dueAt, p.freeSince, p.keyFreeSince[e.Kind]); waited > limit {
			r.recordViolation("C7", "a due message waited beside a free worker", "%s waited %s after %d calls",
				e.id, waited, e.calls)
			return
		}
	}
}

// canShare reports whether the broker can give any message to any free worker.
func (r *run) canShare() bool {
	quickMessages, bytes := 0, 0
	for _, b := range r.Bursts {
		bytes += b.N * b.Size
		if b.HandlerTime < time.Second {
			quickMessages += b.N
		}
	}
	switch {
	case bytes > maxWaitingBytes, len(r.entries) > maxWaiting, r.hasFixedWindow() && len(r.entries) > fixedWindow:
		return false
	case r.Topic.Strategy == "broker_delayed" && r.shutdowns > 0: // the broker delays a shutdown's requeues too
		return false
	case r.shutdowns*r.broker.Counts().Shutdowns >= r.maxRetries()+3:
		// After that many requeues that each raised the delivery count, consumers suspect the messages of causing
		// crashes, and handle them one at a time.
		return false
	case r.Instances == 1:
		return true
	case r.lastAllFailing > 0:
		// While every call fails, each instance keeps its retries and one new message, so other instances cannot take
		// them.
		return false
	case r.broker.Counts().Partitions, r.hasFixedWindow(): // a partition or shard has one consumer
		return false
	default:
		// If a requeue counts as a delivery, a consumer does not requeue the messages that it prefetched while its
		// handlers were quick, so other instances cannot take them.
		return quickMessages <= 3 && r.activeShutdowns == 0 || r.isRequeueHarmless()
	}
}

// isRequeueHarmless reports whether a requeue neither counts as a delivery nor delays the message.
func (r *run) isRequeueHarmless() bool {
	return r.Version == "" && r.broker.Counts().Shutdowns == 0 || r.Topic.QueueType == "classic" ||
		r.Version == "4.3" && r.Topic.Strategy != "broker_delayed"
}

// mayWait reports whether a due message is allowed to wait although a worker is free.
func (r *run) mayWait(e *entry) bool {
	counts := r.broker.Counts()
	// A message stays in its process if only that process knows its retry count, or if a requeue counts as a delivery.
	staysInProcess := r.Topic.QueueType == "classic" || r.areHoldQueuesRemoved || r.Topic.Sequenced ||
		!r.isRequeueHarmless() && e.Kind == Defers
	deliveries := e.calls + r.shutdowns*counts.Shutdowns
	// Near the broker's delivery limit, a consumer may suspect the message of causing crashes. The message then waits
	// until it can be handled alone.
	mayBeIsolated := counts.NoHeadroom && deliveries >= max(1, r.maxRetries()-1) && r.Instances+r.shutdowns > 1
	return staysInProcess && r.Instances > 1 && deliveries > 0 || mayBeIsolated ||
		r.lastAllFailing > 0 && r.maxRetries() == 0
}

// outageDelayOf returns how much later a message's next call may come while every message fails.
func (r *run) outageDelayOf(e *entry) time.Duration {
	// The broker may have counted each shutdown and each forced requeue as a retry.
	if e.calls+r.shutdowns+len(e.timeouts) < r.maxRetries() {
		return outageDelay
	}
	return r.lastWait()
}

// lastWait returns how long a last attempt waits for the end of an outage.
func (r *run) lastWait() time.Duration {
	var sum time.Duration
	for retry := range r.maxRetries() {
		if topic := r.Topic; len(topic.Delays) > 0 {
			sum += topic.Delays[min(retry, len(topic.Delays)-1)]
		} else {
			sum += min(topic.DelayMin*time.Duration(retry+1), topic.DelayMax)
		}
	}
	return min(max(lastWaitFactor*sum, outageDelay), maxLastWait)
}

// mustSurviveOutage reports whether the scenario is one outage (a period in which every handler call fails) that the
// last attempts outwait, with enough messages for each consumer to detect it. Only stray acks may cost messages then.
func (r *run) mustSurviveOutage() bool {
	bursts := slices.DeleteFunc(slices.Clone(r.Bursts), func(b Burst) bool { return b.Kind == Ignored })
	if len(r.Faults) != 1 || len(bursts) != 1 || r.maxRetries() == 0 || r.strayAcks() >= steadyAcks {
		return false
	}
	f, b := r.Faults[0], bursts[0]
	return f.Kind == Outage && f.Duration < r.lastWait() && f.At < b.At &&
		b.Kind == Healthy && b.HandlerTime <= 20*ms && b.N >= 100*r.Instances
}

// strayAcks counts the messages that are acked even in an outage.
func (r *run) strayAcks() (n int) {
	for _, b := range r.Bursts {
		if b.Kind == Ignored {
			n += b.N
		}
	}
	return n
}

// mayWaitForKey reports whether a limit for each key may keep a message from a process. Another instance may have read
// ahead to it, and a consumer stops reading ahead if a shutdown would cost one of the last retries.
func (r *run) mayWaitForKey(p *process, e *entry) bool {
	if r.WorkersPerKey == 0 {
		return false
	}
	return p.runningByKind[e.Kind] >= r.WorkersPerKey || r.Instances > 1 || r.broker.Counts().Shutdowns > 0
}
