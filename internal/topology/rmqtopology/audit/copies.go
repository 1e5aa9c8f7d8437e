package audit

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/judge"
)

// duplication is an exchange that copies a message to two queues of one topic.
type duplication struct {
	exchange string
	// bound is a hold or dead-letter queue that is bound to it, and other is the queue that gets the same messages.
	bound, other *queue
}

// FailureCopies maps each dead-letter or parked queue to another such queue that receives the same messages, if there
// is one.
func FailureCopies(s definitions.Snapshot) map[string]string {
	copies := map[string]string{}
	for _, d := range newVHost(s).findDuplications() {
		if d.bound.isDLQ && d.other.isDLQ {
			copies[d.bound.Name] = d.other.Name
			copies[d.other.Name] = d.bound.Name
		}
	}
	return copies
}

// checkCopies reports each exchange that duplicates messages, unless [vhost.checkFanouts] has reported it.
func (v *vhost) checkCopies() {
	isReported := map[string]bool{}
	for _, f := range v.findings {
		if f.Rule == RuleFanout {
			isReported[f.Object] = true
		}
	}

	duplications := v.findDuplications()
	queuesByExchange := map[string][]string{}
	for _, d := range duplications {
		queuesByExchange[d.exchange] = append(queuesByExchange[d.exchange], d.bound.Name, d.other.Name)
	}

	for _, d := range duplications {
		exchange := d.exchange
		if isReported[exchange] {
			continue
		}
		isReported[exchange] = true

		affected := slices.Compact(slices.Sorted(slices.Values(queuesByExchange[exchange])))
		effect := fmt.Sprintf("Exchange %q copies a message to both %q and %q. %s",
			exchange, d.bound.Name, d.other.Name, judge.CopyEffect(d.bound.withRole(), d.other.withRole()))
		if len(affected) > 2 {
			effect += fmt.Sprintf(" In all, %d queues get copies.", len(affected))
		}

		v.report(RuleDuplicates, topology.SeverityWarning, exchange, effect,
			"Remove the binding of one of these queues, or narrow its key.")
		v.findings[len(v.findings)-1].Affected = affected
	}
}

// findDuplications follows one message for each binding of a hold or dead-letter queue. Several work queues with one
// key are ordinary subscribers.
func (v *vhost) findDuplications() (found []duplication) {
	topics := v.topicsOfQueues()
	for _, b := range v.Bindings {
		bound := v.byName[b.Destination]
		isToQueue := b.DestinationType != rmqtopology.BindingToExchange && bound != nil
		if !isToQueue || bound.isWork() || topics[bound] == nil || b.IsOfMigration() {
			continue
		}
		// Following each binding of a headers exchange would take quadratic time.
		if v.routes.TypeOf(b.Source) == "headers" {
			continue
		}

		probe := v.routes.ProbeOf(b)
		for _, name := range v.routes.Publish(probe.Exchange, probe.Message).Certain {
			if other := v.byName[name]; other != bound && topics[bound].overlaps(topics[other]) {
				found = append(found, duplication{exchange: b.Source, bound: bound, other: other})
				break
			}
		}
	}
	return found
}

// topicSet has the work queues of some topics.
type topicSet map[*queue]bool

func (s topicSet) overlaps(other topicSet) bool {
	if len(s) > len(other) {
		return other.overlaps(s)
	}

	for work := range s {
		if other[work] {
			return true
		}
	}
	return false
}

// topicsOfQueues returns the topics to which each queue belongs.
func (v *vhost) topicsOfQueues() map[*queue]topicSet {
	topics := map[*queue]topicSet{}
	join := func(q, work *queue) {
		if topics[q] == nil {
			topics[q] = topicSet{}
		}
		topics[q][work] = true
	}

	workByStem := map[string]*queue{}
	for _, q := range v.queues {
		if q.isWork() {
			join(q, q)
			workByStem[q.hints.Stem] = q
		}

		for _, target := range q.targets {
			switch {
			case q.isHold && target.isWork():
				join(q, target)
			case q.isWork() && (target.isHold || target.awaitsReplay()):
				join(target, q)
			}
		}
	}

	// Consumers publish to a parked queue themselves, so only its name links it to its topic.
	for _, q := range v.queues {
		if work := workByStem[q.hints.Stem]; work != nil && q.hints.Failure && q.awaitsReplay() {
			join(q, work)
		}
	}
	return topics
}

func (q *queue) isWork() bool { return !q.isHold && !q.isDLQ && !q.isTemporary() && !q.isStream() }

// awaitsReplay reports whether a queue evidently keeps failed messages for a replay. Other receivers of dead letters,
// such as an archive or an alerting service, get their copies on purpose.
func (q *queue) awaitsReplay() bool {
	hasFailureName := q.hints.Failure || q.hints.Exit
	isObserver := q.hints.Observer || q.isConsumed() || q.isTemporary() || q.isStream()
	return q.isDLQ && hasFailureName && !isObserver
}
