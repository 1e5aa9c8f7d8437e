package consumersearch

import (
	"fmt"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// mostBytes is the documented bound of the bodies that a consumer has, with bodies of 256 KiB.
	mostBytes = 115 << 20
	// healthyGrace is how much longer than one try of the messages before it a healthy message may wait.
	healthyGrace = 15 * time.Second
	// slowHandler is a handler time at which a consumer should prefetch nothing.
	slowHandler = 15 * time.Second
)

// violate records the first example of a kind of violation. r.mu is held.
func (r *run) violate(promise, kind, format string, args ...any) {
	if key := promise + ": " + kind; r.violations[key] == "" {
		r.violations[key] = fmt.Sprintf("at %s: ", r.now()) + fmt.Sprintf(format, args...)
	}
}

// early is a call that came before its message's wait was over.
type early struct {
	entry
	at time.Duration
}

// noteWait notes an early call at its start. r.mu is held.
func (r *run) noteWait(e *entry, now time.Duration) {
	moved := e.timeouts > 0 && r.Instances > 1 // only the process that requeued it knows the rest of its wait
	if now-e.ended < e.wait-r.slack/100 && !moved {
		r.early = append(r.early, early{*e, now})
	}
}

// judgeEarly checks C3. The end of a session may keep an outcome from the broker, and ends a wait inside the consumer.
func (r *run) judgeEarly(e early) {
	margin := time.Second + e.Takes + r.slack/2
	from, to := e.ended-redeliver.DefaultDrainTimeout-margin, e.at+redeliver.DefaultDrainTimeout+margin
	inBroker := r.Version == "" && e.Kind != Defers || r.Topic.Strategy == "republish"
	if inBroker && !r.edited && !r.Topic.Sequenced {
		from, to = e.ended-margin, e.ended+margin
	}
	excuses := func(at time.Duration) bool {
		// A fault during a call can let its copy through and not its ack. That leaves two messages, each with its own schedule.
		doubles := (r.Version != "" || r.Topic.Strategy != "") && r.Topic.Strategy != "in_place" &&
			slices.ContainsFunc(e.ends, func(end time.Duration) bool { return at >= end-e.Takes-r.slack/10 && at <= end+r.slack/10 })
		return from <= at && at <= to || doubles
	}
	if !slices.ContainsFunc(r.faults, excuses) {
		r.violate("C3", "a retry was early", "%s waited %s of %s; its calls ended at %v, and sessions at %v",
			e.id, e.at-e.ended, e.wait, e.ends, r.faults)
	}
}

// sample checks C5 to C7 for each instance.
func (r *run) sample() {
	for index := range r.Instances {
		r.mu.Lock()
		p := r.processes[index]
		r.mu.Unlock()
		if p == nil {
			continue
		}
		health, stats := p.instance.Health(), p.instance.Stats()
		var messages, bytes int
		if holder, ok := p.instance.(Holder); ok {
			messages, bytes = holder.Unacked()
		}
		r.mu.Lock()
		if !p.killed {
			r.judgeHealth(p, health)
			r.judgeBounds(messages-stats.Held, bytes)
			r.judgeIdle(p)
		}
		r.mu.Unlock()
	}
}

func (r *run) judgeHealth(p *process, health redeliver.Health) {
	now := r.now()
	failing := p.failures >= 100 || p.failures >= 10 && p.failed-p.failingSince > 30*time.Second
	switch {
	case health.Status != redeliver.HealthOK:
	case failing && now-p.failed < time.Minute && now > p.failed+r.slack/100:
		r.violate("C6", "health is ok while nothing succeeds", "%d failures since %s", p.failures, p.failingSince)
	case p.running > 0 && now-p.moved > 15*time.Minute && (p.running == redeliver.DefaultWorkers || r.hasBacklog()):
		r.violate("C6", "health is ok while the backlog does not move", "since %s", p.moved)
	}
}

// hasBacklog reports whether a message has waited long for its first call, with only one instance to take it.
func (r *run) hasBacklog() bool {
	return r.Instances == 1 && slices.ContainsFunc(r.entries, func(e *entry) bool {
		return e.calls == 0 && !r.dead[e.id] && r.now()-e.published > 15*time.Minute
	})
}

// judgeBounds checks the bodies that an instance has, and its messages that do not wait for a retry.
func (r *run) judgeBounds(active, bytes int) {
	if bytes > mostBytes && !r.hasFixedWindow() {
		r.violate("C5", "a consumer has more than its bound of bodies", "%d MiB", bytes>>20)
	}
	slow := !slices.ContainsFunc(r.Bursts, func(b Burst) bool { return b.Kind != Healthy || b.Takes < slowHandler })
	if slow && r.outageEnd == 0 && !r.Topic.Sequenced && active > 2*redeliver.DefaultWorkers {
		r.violate("C2", "a consumer prefetches for slow handlers", "it has %d messages", active)
	}
}

// judge checks C1 to C4 at the end.
func (r *run) judge() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.entries {
		switch {
		case r.dead[e.id]:
			r.judgeDeadLetter(e)
		case !e.acked:
			r.violate("C1", "a message is lost or stuck", "%s after %d calls", e.id, e.calls)
		}
	}
	for _, e := range r.early {
		r.judgeEarly(e)
	}
	r.judgeFlow()
}

// judgeDeadLetter checks that a message failed for its own faults, as far as the broker allows.
func (r *run) judgeDeadLetter(e *entry) {
	if e.rejected || e.fatal {
		return
	}
	if r.mustSurviveOutage() {
		r.violate("C2", "a short outage dead-lettered a message", "%s after %d calls", e.id, e.calls)
	}
	counts := r.broker.Counts()
	// A shutdown that cannot finish a handler is a loss. The consumer timeout of a neighbour is one too.
	if counts.LateLosses {
		e.before.losses = 0
	}
	losses, shutdowns := e.after.losses-e.before.losses, e.after.shutdowns-e.before.shutdowns
	spent := losses*counts.Losses + shutdowns*max(counts.Shutdowns, r.interruptible(counts))
	if slices.ContainsFunc(r.Bursts, func(b Burst) bool { return b.Takes >= 2*time.Second || b.Delay >= 15*time.Minute }) {
		spent += e.timeouts * counts.Shutdowns // there was no time to try it before the consumer timeout
	}
	neighbours := (e.after.crashes - e.before.crashes) * counts.Losses
	if r.has(Hangs, Deaf) {
		neighbours += (e.after.timeouts - e.before.timeouts) * counts.Losses
	}
	switch limit := r.maxRetries(); {
	case e.failures+spent+neighbours <= limit:
		r.violate("C2", "a message was dead-lettered after too few failures", "%s after %d", e.id, e.failures)
	case e.failures > 0:
	case counts.NoHeadroom && (r.has(Bad, Flaky, Asks) || r.outageEnd > 0) && spent+neighbours > limit:
	case counts.NoHeadroom && spent+min(neighbours, 3) > limit: // too few are left to take turns twice
	case spent < limit+topology.DeliveryHeadroom-isolatedAfter:
		r.violate("C2", "a message that never failed was dead-lettered", "%s after %d calls", e.id, e.calls)
	}
}

// isolatedAfter is how many deliveries a message can lose to one that crashes the process, before it is isolated.
const isolatedAfter = 6

// interruptible returns what a shutdown costs if it has to interrupt or abandon handlers.
func (r *run) interruptible(counts Counts) int {
	if r.has(Deaf) {
		return counts.Losses
	}
	return 0
}

// judgeFlow checks how long healthy messages waited for their first call, if nothing else held them up.
func (r *run) judgeFlow() {
	if r.has(Crashes, Hangs, Deaf) || r.maxRetries() == 0 {
		return
	}
	var longest, work time.Duration
	waitingBytes := 0
	for _, b := range r.Bursts {
		if longest = max(longest, b.Takes); b.Kind != Invalid && (b.Kind != Healthy || r.outageEnd > 0) {
			waitingBytes += b.N * b.Size
		}
	}
	for i, e := range r.entries {
		work += e.Takes
		lastOfBurst := i+1 == len(r.entries) || r.entries[i+1].Burst != e.Burst
		// The end of a session holds up the messages that it had, and a shutdown waits for its handlers.
		interrupted := slices.ContainsFunc(r.faults, func(at time.Duration) bool {
			return at >= e.published-r.slack/10 && at <= e.started
		})
		if e.Kind != Healthy || !lastOfBurst || waitingBytes > mostBytes/2 || interrupted {
			continue
		}
		// While some messages succeed, retries are work like any other.
		var retries time.Duration
		succeeded := false
		for _, c := range r.calls {
			if c.to > e.published && c.from < e.started {
				if succeeded = succeeded || c.acked; !c.first {
					retries += c.to - c.from
				}
			}
		}
		if !succeeded && !r.has(Defers) {
			retries = 0
		}
		// One worker of an instance may be busy with a retry, and one instance may have prefetched the message.
		limit := (work+retries)/(redeliver.DefaultWorkers-1) + 3*longest + healthyGrace + r.slack
		if waited := e.started - e.published; waited > limit {
			r.violate("C4", "a healthy message waited too long", "%s waited %s, and the limit is %s", e.id, waited, limit)
		}
	}
}

// hasFixedWindow reports whether the topic is sequenced on RabbitMQ, where a consumer prefetches fixedWindow messages.
func (r *run) hasFixedWindow() bool { return r.Topic.Sequenced && r.Version != "" }

const fixedWindow = 512
