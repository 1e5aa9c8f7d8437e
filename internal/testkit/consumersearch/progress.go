package consumersearch

import (
	"cmp"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// startsWithin is how long a due message may wait beside a free worker.
	startsWithin = 2 * time.Second
	// outageDelay is how much later a retry may come while every message fails.
	outageDelay = time.Minute
)

// isOrdinary reports whether every session has ended cleanly so far. r.mu is held.
func (r *run) isOrdinary() bool {
	return r.losses+r.crashes+r.timeouts == 0 && !r.has(Hangs, Deaf)
}

// longestDelay returns the longest wait that may follow an outcome.
func (r *run) longestDelay(e *entry, o redeliver.Outcome) time.Duration {
	switch topic := r.Topic; {
	case topic.DelayMax > 0:
		return o.Delay() + topic.DelayMax
	case o.Delay() == 0:
		return e.wait*3/2 + time.Second // the other end of the jitter, and SQS rounds up
	case cmp.Or(topic.Strategy, "in_place") == "in_place":
		return o.Delay()
	default: // it is rounded up to a hold queue's delay
		return o.Delay() + slices.Max(topic.Delays)
	}
}

// judgeIdle checks that no due message waits beside a free worker of a process. That is C7, and also C8 and C9, because
// neither a deploy nor an edit excuses a wait. r.mu is held.
func (r *run) judgeIdle(p *process) {
	if p.draining || p.running == redeliver.DefaultWorkers || !r.isOrdinary() || !r.canShare() {
		return
	}
	failing := slices.ContainsFunc(r.processes, func(p *process) bool {
		return p != nil && p.failures >= redeliver.DefaultWorkers
	})
	if failing {
		r.failing = r.now()
	}
	for _, e := range r.entries {
		if e.due > r.now() || r.dead[e.id] || e.Key != "" || r.mayWait(e) {
			continue
		}
		limit := startsWithin + r.slack/4
		if r.failing > 0 && r.failing >= e.due && (e.calls > 0 || r.shutdowns > 0 || r.maxRetries() == 0) {
			limit += outageDelay
		}
		if waited := r.now() - max(e.due, p.freeSince); waited > limit {
			r.violate("C7", "a due message waited beside a free worker", "%s waited %s after %d calls", e.id, waited, e.calls)
			return
		}
	}
}

// canShare reports whether the broker can give any message to any free worker.
func (r *run) canShare() bool {
	quick, bytes := 0, 0
	for _, b := range r.Bursts {
		if bytes += b.N * b.Size; b.Takes < time.Second {
			quick += b.N
		}
	}
	switch {
	case bytes > mostBytes/2, r.hasFixedWindow() && len(r.entries) > fixedWindow:
		return false
	case r.Topic.Strategy == "broker_delayed" && r.shutdowns > 0: // the broker delays what a shutdown requeues
		return false
	case r.shutdowns*r.broker.Counts().Shutdowns >= r.maxRetries()+3: // that many requeues look like crashes
		return false
	case r.Instances == 1:
		return true
	case r.failing > 0: // each instance keeps its retries, and one new message
		return false
	case r.broker.Counts().Partitions, r.hasFixedWindow(): // a partition or shard has one consumer
		return false
	default: // a consumer keeps what it has prefetched for quick handlers, if a requeue counts
		return quick <= 3 && r.stopping == 0 || r.requeuesFreely()
	}
}

func (r *run) requeuesFreely() bool {
	return r.Version == "" && r.broker.Counts().Shutdowns == 0 || r.Topic.QueueType == "classic" ||
		r.Version == "4.3" && r.Topic.Strategy != "broker_delayed"
}

// mayWait reports whether an exception applies to a due message.
func (r *run) mayWait(e *entry) bool {
	counts := r.broker.Counts()
	// A message stays in its process if only that knows its count, or if a requeue counts.
	stays := r.Topic.QueueType == "classic" || r.edited || r.Topic.Sequenced ||
		!r.requeuesFreely() && e.Kind == Defers
	spent := e.calls + r.shutdowns*counts.Shutdowns
	takesTurns := counts.NoHeadroom && spent >= max(1, r.maxRetries()-1) && r.Instances+r.shutdowns > 1
	return stays && r.Instances > 1 && spent > 0 || takesTurns || r.failing > 0 && r.maxRetries() == 0
}

// mustSurviveOutage reports whether the scenario is one short outage, with enough messages to recognize it.
func (r *run) mustSurviveOutage() bool {
	if len(r.Faults) != 1 || len(r.Bursts) != 1 || r.maxRetries() == 0 {
		return false
	}
	f, b := r.Faults[0], r.Bursts[0]
	return f.Kind == Outage && f.Lasts < outageDelay && f.At < b.At &&
		b.Kind == Healthy && b.Takes <= 20*ms && b.N >= 100*r.Instances
}
