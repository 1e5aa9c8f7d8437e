package audit

import (
	"fmt"
	"maps"
	"math"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/judge"
)

// deliveries converts the queue for the delivery limit checks that also run during a Terraform plan. It gives every
// queue the dead-letter role, because those checks warn only about dead-letter and parked queues.
func (q *queue) deliveries() rmqtopology.Deliveries {
	return rmqtopology.Deliveries{Queue: rmqtopology.Queue{Role: topology.RoleDeadLetter, Name: q.Name, Type: q.Type, Arguments: q.settings}}
}

// deliveryLimit returns the queue's delivery limit, and whether a message can reach it.
func (v *vhost) deliveryLimit(q *queue) (limit int64, isReachable bool) {
	limit, _ = q.deliveries().Limit(v.Version)
	return limit, q.deliveries().Check(v.Version) != nil
}

func (v *vhost) checkDeliveryLimit(q *queue) {
	if q.isHold || !q.deliveries().DropsFailures(v.Version) {
		return
	}
	limit, _ := v.deliveryLimit(q)
	_, hasLimit := q.settings[rmqtopology.ArgDeliveryLimit]
	severity, limitName := topology.SeverityError, "its delivery limit"
	fix := "Set a dead-letter exchange by policy (redeliver_rabbitmq_policy), and bind a dead-letter queue to it."
	if q.isDLQ {
		fix = "Set delivery-limit to 1000000 by policy (redeliver_rabbitmq_policy), and remove any lower limit."
	}
	switch {
	case !hasLimit && v.Version == "":
		severity, limitName = topology.SeverityWarning, "RabbitMQ 4's default delivery limit"
	case !hasLimit:
		limitName = "the default delivery limit"
	case !q.isDLQ:
		severity = topology.SeverityWarning
	}
	v.report(RuleDeliveryLimit, severity, q.Name,
		fmt.Sprintf("Quorum %s discards a message that exceeds %s of %d, because it has no dead-letter exchange.",
			q, limitName, limit), fix)
}

// checkDrops finds work queues that discard messages by age or length. A temporary queue is meant to lose messages.
func (v *vhost) checkDrops(q *queue) {
	if q.hasRoute || q.isHold || q.isDLQ || q.isTemporary() {
		return
	}
	var losses []string
	if q.hasTTL {
		losses = append(losses, "messages after "+formatMillis(q.ttl))
	}
	if capacity := q.capacity(); lengthLimit(capacity) != "" && !capacity.RejectsWhenFull {
		losses = append(losses, "its oldest messages at its length limit of "+lengthLimit(capacity))
	}
	if len(losses) > 0 {
		v.report(RuleWorkDrops, topology.SeverityWarning, q.Name,
			fmt.Sprintf("Work %s discards %s, because it has no dead-letter exchange.", q, strings.Join(losses, " and ")),
			"Set a dead-letter exchange by policy and bind a dead-letter queue to it, or remove the limit.")
	}
}

// lengthLimit describes a length limit. It is "" if there is none.
func lengthLimit(c rmqtopology.Capacity) string {
	switch {
	case c.Messages != rmqtopology.Unlimited:
		return fmt.Sprintf("%d messages", c.Messages)
	case c.Bytes != rmqtopology.Unlimited:
		return fmt.Sprintf("%d bytes", c.Bytes)
	}
	return ""
}

// isOwnLimit reports whether a dead-letter queue has a setting from its resource's retention or max_length, which are
// its owner's decision.
func (v *vhost) isOwnLimit(q *queue, key string) bool {
	deadLetters := q.Topology()
	deadLetters.Role = topology.RoleDeadLetter

	limit := deadLetters.LiveLimits(topology.Redeliver, v.routes.Policies(q.Name))[key]
	return limit != nil && limit == q.settings[key]
}

func (v *vhost) checkExpiry(q *queue) {
	if q.hasTTL && !q.hasRoute && !v.isOwnLimit(q, rmqtopology.ArgMessageTTL) {
		v.report(RuleExpires, topology.SeverityWarning, q.Name,
			fmt.Sprintf("Dead-letter %s discards its messages after %s.", q, formatMillis(q.ttl)),
			"Remove the message TTL from its arguments or policy, or alert on its depth well within that time.")
	}
}

func (v *vhost) checkOverflow(q *queue) {
	capacity := q.capacity()
	limit := lengthLimit(capacity)
	var loss, source string
	switch {
	case limit == "":
		return
	case !capacity.RejectsWhenFull && v.isOwnLimit(q, rmqtopology.ArgMaxLength):
		return
	case !capacity.RejectsWhenFull && !q.hasRoute:
		loss = "discards its oldest messages"
	case capacity.RejectsWhenFull && q.lossySource != nil &&
		(!q.hasRoute || q.settings[rmqtopology.ArgOverflow] != "reject-publish-dlx"):
		loss = fmt.Sprintf("discards new dead letters of %s", q.lossySource)
		source = q.lossySource.Name
	default:
		return
	}
	v.report(RuleOverflows, topology.SeverityWarning, q.Name,
		fmt.Sprintf("Dead-letter %s %s when it reaches its length limit of %s.", q, loss, limit),
		"Remove the limit, or combine overflow reject-publish with at-least-once dead-lettering from quorum queues.",
		source)
}

// checkRetriesOverflow finds the work and hold queues that reject retries while they are full. [vhost.checkOverflow]
// covers dead-letter queues.
func (v *vhost) checkRetriesOverflow() {
	isReported := map[*queue]bool{}
	for _, source := range v.queues {
		for _, target := range source.targets {
			if target.isDLQ || target.isTemporary() || target == source || isReported[target] {
				continue
			}

			t := judge.Topic{Routes: v.routes, Settings: v.typedSettings}
			if hazards := t.OverflowsBetween(source.withRole(), target.withRole()); len(hazards) > 0 {
				v.reportHazard(RuleRetriesOverflow, target.Name, hazards[0])
				isReported[target] = true
			}
		}
	}
}

// typedSettings returns a queue's settings with its type, which a vhost's default may have decided.
func (v *vhost) typedSettings(name string) topology.Arguments {
	q := v.byName[name]
	settings := topology.Arguments{}
	maps.Copy(settings, q.settings)
	settings[rmqtopology.ArgQueueType] = string(q.Type)
	return settings
}

func (v *vhost) checkTemporary(q *queue) {
	var when string
	switch expires, ok := q.settings[rmqtopology.ArgExpires].(int64); {
	case ok:
		when = fmt.Sprintf("after %s without use, and new dead letters do not count as use", formatMillis(expires))
	case q.Exclusive:
		when = "when its connection closes"
	case q.AutoDelete:
		when = "when its last consumer leaves"
	case !q.Durable:
		when = "when its node restarts"
	default:
		return
	}
	v.report(RuleTemporary, topology.SeverityError, q.Name,
		fmt.Sprintf("RabbitMQ deletes dead-letter %s with its messages %s.", q, when),
		"Use a durable queue that is not exclusive or auto-delete, and has no expiry by argument or policy.")
}

// formatMillis formats milliseconds.
func formatMillis(ms int64) string {
	return topology.ShowDuration(time.Duration(min(max(ms, 0), math.MaxInt64/int64(time.Millisecond))) * time.Millisecond)
}
