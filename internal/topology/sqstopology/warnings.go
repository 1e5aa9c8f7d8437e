package sqstopology

import (
	"fmt"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The thresholds for warnings.
const (
	// fewRetries is the max_retries below which crashes, shutdowns and deferrals can easily use up all retries, because
	// SQS counts every receive of a message.
	fewRetries = 5
	// longRetryTime is the total retry time at which waiting messages may reach the queue's in-flight limit.
	longRetryTime = time.Hour
	// minInspectionTime is the minimum time that an operator should have to inspect a dead letter.
	minInspectionTime = topology.Day
)

// The ids of warnings.
const (
	WarnFewReceives   = "few_receives"
	WarnInFlight      = "waiting_in_flight"
	WarnShortDeadLife = "short_dead_letter_retention"
	WarnFIFORedrive   = "fifo_redrive"
	WarnShortLife     = "short_retention"
	WarnSmallDeadSize = "small_dead_letter_queue"
	WarnShoveRedrive  = "shove_redrive"
)

// WarningIDs lists the ids of all warnings, and the rules of all hazards.
func WarningIDs() []string {
	ids := []string{
		WarnFewReceives, WarnInFlight, WarnFIFORedrive, WarnShortLife, WarnShoveRedrive, string(RuleRemovesSender),
	}
	return append(ids, HazardRules()...)
}

// Warnings reports settings that are valid but may be unintended. Call it only if [Spec.Validate] succeeds.
func (s Spec) Warnings() []topology.Finding {
	var out []topology.Finding
	warn := func(rule topology.Rule, title, effect string) {
		out = append(out, topology.Finding{Rule: rule, Topic: s.Topic, Title: title, Effect: effect})
	}

	if count := s.MaxReceiveCount(); count > 0 && s.Retry.MaxRetries < fewRetries {
		deferClause := "Defer, "
		if s.FIFO {
			// Do not mention Defer: on a FIFO queue a deferral, like a retry, waits without another receive.
			deferClause = ""
		}
		warn(WarnFewReceives, "Every receive counts as a retry",
			fmt.Sprintf("Topic %q dead-letters a message after %s without success (retry.max_retries "+
				"= %d). SQS counts every receive, including one after %sa crash, a shutdown that released the message, "+
				"or an expired visibility timeout.",
				s.Topic, receives(s.Retry.MaxRetries+1), s.Retry.MaxRetries, deferClause))
	}
	retryTime := s.maxMessageAge()
	if retryTime >= float64(longRetryTime) && s.Retry.MaxRetries > 0 {
		warn(WarnInFlight, "Messages that wait for a retry are in flight",
			fmt.Sprintf("A message of topic %q that always fails waits up to %s in total, "+
				"and counts toward the SQS quota of %d messages in flight per queue. "+
				"At %s or more failing messages per second, the queue stops delivering until some finish.", s.Topic,
				topology.FormatWait(retryTime), MaxInFlight, formatSaturationRate(retryTime)))
	}
	if err := s.validateRetention(); err != nil {
		text := err.Error()
		warn(WarnShortLife, "Retries may outlast the queue's retention", strings.ToUpper(text[:1])+text[1:]+".")
	}
	if s.FIFO && s.MaxReceiveCount() > 1 && s.DeadLetterVia != ViaSend {
		warn(WarnFIFORedrive, "A permanently failed message may be handled again, out of order",
			s.explainFIFORedrive())
	}
	if count := s.MaxReceiveCount(); s.Convention == topology.Shove && count > 0 && count != shoveReceives {
		warn(WarnShoveRedrive, "shove declares another redrive policy",
			fmt.Sprintf("Topic %q has maxReceiveCount %d. shove declares its queues with %d, and cannot start if SQS "+
				"has another value. If shove uses this topic, set retry.max_retries = %d and dead_letter_via = %q.",
				s.Topic, count, shoveReceives, shoveReceives-1, ViaRedrive))
	}
	return out
}

// RaisedReceives warns if [ViaSend] gives a live queue a higher maxReceiveCount than it has.
func (s Spec) RaisedReceives(live Attributes) (warning topology.Finding, isRaised bool) {
	_, liveCount, hasPolicy := live.RedriveTarget()
	if s.DeadLetterVia != ViaSend || !hasPolicy || s.MaxReceiveCount() <= liveCount {
		return warning, false
	}

	effect := "a failing message would be received for"
	if s.FIFO {
		effect = "a failing message would block its group for"
	}
	return topology.Finding{
		Topic: s.Topic, Title: "dead_letter_via raises a queue's maxReceiveCount",
		Effect: fmt.Sprintf("If other code than redeliver's consumer reads topic %q, %s %s.",
			s.Topic, effect, topology.ShowDuration(s.timeToRedrive())),
		Cause: fmt.Sprintf("dead_letter_via = %q raises maxReceiveCount from %d to %d.",
			ViaSend, liveCount, s.MaxReceiveCount()),
		Fix: fmt.Sprintf("For such code, set dead_letter_via = %q, which gives %s.",
			ViaRedrive, receives(s.Retry.MaxRetries+1)),
	}, true
}

// timeToRedrive is how long SQS keeps a message that a consumer never deletes or delays.
func (s Spec) timeToRedrive() time.Duration {
	visibility := s.attributes(s.FIFO, DefaultRetention).VisibilityTimeout()
	return min(time.Duration(s.MaxReceiveCount())*visibility, s.retention())
}

// explainFIFORedrive advises [ViaSend] for redeliver's consumer, and says what that would do to other consumers.
func (s Spec) explainFIFORedrive() string {
	advised := s
	advised.DeadLetterVia = ViaSend
	edit := fmt.Sprintf("dead_letter_via = %q", ViaSend)
	if advised.MaxReceiveCount() == 0 {
		advised.Retry.MaxRetries = MaxReceives - topology.DeliveryHeadroom
		edit += fmt.Sprintf(" and retry.max_retries = %d", advised.Retry.MaxRetries)
	}

	receives, blocked := advised.MaxReceiveCount(), advised.timeToRedrive()

	return fmt.Sprintf("SQS dead-letters a message of topic %q after %d receives, but on a FIFO queue redeliver's "+
		"consumer makes all retries within one receive. Another process can receive a failed message and handle it "+
		"again, after later messages of its group. If several processes run redeliver's consumer, set %s. "+
		"That sets the queue's maxReceiveCount to %d.\n"+
		"If other code reads the queue, such as your own Lambda function, keep %q. Such code sends no dead letters, "+
		"so with %q a failing message would block its group for %s.",
		s.Topic, s.MaxReceiveCount(), edit, receives, ViaRedrive, ViaSend, topology.FormatDuration(blocked))
}

// formatSaturationRate formats the messages per second that reach [MaxInFlight] if each message waits for ns
// nanoseconds.
func formatSaturationRate(ns float64) string {
	perSecond := MaxInFlight / (ns / float64(time.Second))
	if perSecond >= 10 {
		return fmt.Sprintf("%.0f", perSecond)
	}
	return fmt.Sprintf("%.1f", perSecond)
}
