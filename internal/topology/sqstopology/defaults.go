package sqstopology

import (
	"fmt"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// The defaults in this file apply only to a new topic. A zero value in a [Spec] still means AWS's behaviour.

// NewRetention returns the retention of a new work queue that follows a convention. The parameter deadLetters is nil if
// the topic has no dead-letter queue.
func NewRetention(deadLetters Attributes, fifo bool) time.Duration {
	switch {
	case deadLetters == nil:
		return MaxRetention
	case fifo: // the age of a dead letter starts again, so nothing needs less than AWS's default
		return max(deadLetters.Retention(), DefaultRetention)
	default:
		return deadLetters.Retention()
	}
}

// PrefersSend reports whether a new topic gets [ViaSend] if its queues allow that. Other code may consume a topic of
// another convention, and the acknowledgement of [WarnFIFORedrive] says that it does.
func (id Identity) PrefersSend(acknowledged []string) bool {
	return id.Convention.OrDefault() == topology.Redeliver && !slices.Contains(acknowledged, WarnFIFORedrive)
}

// AllowsSend reports whether [ViaSend] is valid for the topic.
func (s Spec) AllowsSend() bool {
	s.DeadLetterVia = ViaSend
	return s.MaxReceiveCount() > 0
}

// SendAddsRisk reports whether [ViaSend] would put messages at risk in the topic's dead-letter or parked queue. For
// example, the computed IAM policy lacks a KMS key that the topic does not name.
func (s Spec) SendAddsRisk(role topology.Role, queue Attributes) bool {
	countRisks := func(via DeadLetterVia) int {
		s.DeadLetterVia = via
		m, err := s.Manifest()
		if err != nil {
			return 0 // the caller's validation reports it
		}

		q := m.QueueOf(role)
		return len(Judge(Subject{Name: q.Name, ARN: q.ARN, Role: role, Live: queue, Manifest: m}).Risks)
	}
	return countRisks(ViaSend) > countRisks(ViaRedrive)
}

// HasCountOfSend reports whether a live queue already has the redrive policy that only [ViaSend] gives this topic.
func (s Spec) HasCountOfSend(live Attributes) bool {
	s.DeadLetterVia = ViaSend
	target, count, _ := live.RedriveTarget()
	return target == s.ARN(s.DeadLetterQueue) && count == s.MaxReceiveCount()
}

// MissingDefaults collects the work queues that lack a default of new topics, for the notes of an audit.
type MissingDefaults struct{ retention, send []string }

// Add checks a queue. The parameter target has the attributes of its dead-letter queue, or is nil. Only a queue whose
// dead-letter queue has the name of the redeliver convention counts as a topic.
func (d *MissingDefaults) Add(name string, queue, target Attributes) {
	topic, _, fifo, _ := TopicOf(topology.Redeliver, "", name)
	arn, count, _ := queue.RedriveTarget()
	if target == nil || nameOf(arn) != (Identity{Topic: topic, FIFO: fifo}).DeadLetterQueueName() {
		return
	}

	if queue.Retention() == DefaultRetention && NewRetention(target, fifo) > DefaultRetention {
		d.retention = append(d.retention, name)
	}
	if maySend := count == topology.DefaultDeliveryLimit(count-topology.DeliveryHeadroom); !maySend {
		d.send = append(d.send, name)
	}
}

// Notes returns one note for each default that a queue lacks.
func (d *MissingDefaults) Notes() (notes []string) {
	if len(d.retention) > 0 {
		notes = append(notes, fmt.Sprintf("SQS deletes a backlog after %s in %s. A new topic gets the retention of its "+
			"dead-letter queue. To keep a backlog as long, set the topic's retention.",
			topology.FormatDuration(DefaultRetention), someQueues(d.retention)))
	}
	if len(d.send) > 0 {
		notes = append(notes, fmt.Sprintf("SQS moves dead letters without their error from %s. If only redeliver's "+
			"consumer reads a queue, set dead_letter_via = %q, as a new topic does.", someQueues(d.send), ViaSend))
	}
	return notes
}

// someQueues names the first few queues, and counts the others.
func someQueues(names []string) string {
	const maxListed = 5
	listed := slices.Sorted(slices.Values(names))[:min(len(names), maxListed)]

	text := plural.Of(len(names), "queue ", "queues ") + topology.QuotedList(listed)
	if unlisted := len(names) - len(listed); unlisted > 0 {
		text += fmt.Sprintf(" and %d more", unlisted)
	}
	return text
}
