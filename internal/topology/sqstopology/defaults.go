package sqstopology

import (
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The provider gives these defaults to a topic that omits an attribute. A zero value in a [Spec] means AWS's behaviour.

// Explicit returns the spec with AWS's behaviour stated, if the provider could give an omitted attribute another value.
func (s Spec) Explicit() Spec {
	if s.Retention == 0 && !s.Custom() {
		s.Retention = DefaultRetention
	}
	if s.DeadLetterVia == "" && s.PrefersSend(nil) && s.AllowsSend() {
		s.DeadLetterVia = ViaRedrive
	}
	return s
}

// NewRetention returns the default retention of a work queue that follows a convention. The parameter deadLetters is
// nil if the topic has no dead-letter queue.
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

// PrefersSend reports whether a topic gets [ViaSend] if its queues allow that. Other code may consume a topic of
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
		return len(Judge(Subject{Name: q.Name, ARN: q.ARN, Role: role, Live: queue, Manifest: m}).Hazards)
	}
	return countRisks(ViaSend) > countRisks(ViaRedrive)
}

// HasCountOfSend reports whether a live queue already has the redrive policy that only [ViaSend] gives this topic.
func (s Spec) HasCountOfSend(live Attributes) bool {
	s.DeadLetterVia = ViaSend
	target, count, _ := live.RedriveTarget()
	return target == s.ARN(s.DeadLetterQueue) && count == s.MaxReceiveCount()
}
