package sqstopology

import (
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// SpecOf describes a live work queue as a topic. The provider's import and the command import-config both use it, so
// the generated Terraform configuration equals the imported state. SQS stores no retry delays, so the delay is derived
// from the visibility timeout, and shortened to fit the retention.
func SpecOf(id Identity, live Attributes) Spec {
	s := Spec{Identity: id, QueueSettings: id.settingsOf(live, topology.RoleWork)}
	s.Retry.Jitter = topology.DefaultJitter
	arn, count, hasRedrive := live.RedriveTarget()
	s.AllowMessageLoss = !hasRedrive
	switch {
	case hasRedrive:
		_, s.DeadLetterQueue, _ = ParseARN(arn)
		s.Retry.MaxRetries = count - 1
	default:
		// Without a redrive policy, SQS redelivers a message until the retention ends. Allow as many retries, so that a
		// consumer does not discard it sooner.
		s.Retry.MaxRetries = live.retriesInRetention(s.Retry.Jitter)
	}
	if s.Retry.MaxRetries > 0 {
		s.Retry.Delays = []time.Duration{live.RedeliveryDelay(s.Retry.MaxRetries, s.Retry.Jitter)}
	}
	return s
}

// retriesInRetention is how many visibility timeouts fit into the retention. On a FIFO queue they must also fit into
// [MaxRetryDelay], because the consumer receives the message once and keeps it invisible through all retries.
func (a Attributes) retriesInRetention(jitter float64) int {
	maxWait := topology.MaxWaitAge(a.Retention()) - a.Delay() - time.Second
	if a.FIFO() {
		maxWait = min(maxWait, MaxRetryDelay)
	}
	return max(1, int(float64(maxWait)/(float64(a.RedeliveryDelay(1, jitter))*(1+jitter))))
}

// FailureQueueOf describes a live queue as a dead-letter or parked queue.
func FailureQueueOf(id Identity, role topology.Role, name string, live Attributes) FailureQueue {
	e := FailureQueue{Identity: id, QueueSettings: id.settingsOf(live, role), Role: role}
	if name != e.QueueName() {
		e.Name = name
	}
	e.SourceQueues = e.SourceQueuesIn(live)
	switch policy := live.Managed()[AttrRedriveAllowPolicy]; {
	case !id.Custom() || policy == "":
	case policy == denyAllPolicy:
		e.Sources = SourcesNone
	case len(e.SourceQueues) == 0 || e.validateSources() != nil:
		e.Sources, e.SourceQueues = SourcesUnmanaged, nil
	}
	return e
}

// settingsOf is [SettingsOf] with the defaults of the identity's convention.
func (id Identity) settingsOf(live Attributes, role topology.Role) QueueSettings {
	if !id.Custom() {
		return SettingsOf(live, role)
	}
	// A custom queue follows no convention, and has AWS's defaults whatever its role. Pass RoleWork, whose defaults are
	// the same.
	q := SettingsOf(live, topology.RoleWork)
	q.ZeroVisibility = live.VisibilityTimeout() == 0
	return q
}
