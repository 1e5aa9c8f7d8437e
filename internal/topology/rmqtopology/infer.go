package rmqtopology

import (
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// WithLiveArguments returns the spec with the settings that a work queue's arguments reveal, for imports and drift. A
// nil value means that the queue lacks the argument. A setting stays as it is if live has no key for it, if it already
// gives the live value, or if the topic cannot have the live value.
func (s Spec) WithLiveArguments(live topology.Arguments) Spec {
	// Try each change without the retries, because a delivery limit below them is still the broker's value.
	try := func(change func(*Spec)) {
		candidate := s
		change(&candidate)
		trial := candidate
		trial.Retry.MaxRetries = 0
		if _, err := trial.BuildWorkQueue(); err == nil {
			s = candidate
		}
	}
	changed := func(key string) (number int64, isChanged bool) {
		value, isLive := live[key]
		number, _ = value.(int64)
		objects, err := s.BuildWorkQueue()
		return number, isLive && s.Extra[topology.RoleWork][key] == nil &&
			(err != nil || topology.CanonicalJSON(objects.Queues[0].Arguments[key]) != topology.CanonicalJSON(value))
	}
	kind, _ := live[ArgQueueType].(string)
	if slices.Contains(QueueTypes(s.Convention), topology.QueueType(kind)) {
		s.QueueType = topology.QueueType(kind)
	}
	if key, _ := live[ArgDeadLetterKey].(string); key != "" && !s.isCustom() {
		s.DeadLetterQueue = key
	}
	if priority, isChanged := changed(ArgMaxPriority); isChanged {
		try(func(s *Spec) { s.MaxPriority = new(int(priority)) })
	}
	if limit, isChanged := changed(ArgDeliveryLimit); isChanged && limit > 0 {
		try(func(s *Spec) { s.DeliveryLimit = int(limit) })
	}
	if _, isChanged := changed(ArgSingleActiveConsumer); isChanged {
		try(func(s *Spec) { s.Sequenced = live[ArgSingleActiveConsumer] == true })
	}
	if live[ArgDelayedRetryType] == "all" || s.Retry.Strategy == topology.BrokerDelayed {
		try(func(s *Spec) {
			s.Retry.Strategy, s.Retry.Delays = topology.BrokerDelayed, nil
			for key, delay := range map[string]*time.Duration{
				ArgDelayedRetryMin: &s.Retry.DelayMin, ArgDelayedRetryMax: &s.Retry.DelayMax,
			} {
				if ms, ok := live[key].(int64); ok {
					*delay = time.Duration(ms) * time.Millisecond
				}
			}
		})
	}
	return s
}

// GuessRetry returns the first retry policy that fits the topic's queues, because the broker does not know how often
// consumers retry. live has the work queue's settings, with those of policies. The result isDefault is true if the
// policy needs no configuration.
func (s Spec) GuessRetry(live topology.Arguments) (policy topology.RetryPolicy, isDefault bool) {
	tiers := len(s.HoldDelays)
	if tiers == 0 {
		return s.GuessInPlaceRetry(live), false
	}

	for i, policy := range []topology.RetryPolicy{
		{MaxRetries: topology.DefaultMaxRetries},
		{Strategy: topology.Republish, MaxRetries: topology.DefaultMaxRetries},
		{MaxRetries: tiers}, // some conventions use one hold queue per attempt
		{Strategy: topology.Republish, MaxRetries: tiers},
	} {
		policy.Jitter = topology.DefaultJitter
		if s.Retry = policy; s.Validate() == nil {
			return policy, i == 0
		}
	}
	return s.GuessInPlaceRetry(live), false
}

// GuessInPlaceRetry returns the default retries, or as many of them as the work queue allows without a change. live has
// the work queue's settings, with those of policies.
func (s Spec) GuessInPlaceRetry(live topology.Arguments) topology.RetryPolicy {
	mostRetries := topology.DefaultMaxRetries
	limit, hasLimit := live[ArgDeliveryLimit].(int64)
	if hasLimit && limit >= 0 && s.queueType() == Quorum && !s.Sequenced {
		// Leave one delivery spare for a crash.
		mostRetries = int(min(int64(mostRetries), limit-1))
	}

	// Only the trials below see the live timeout, which may be a policy's.
	if timeout := live[ArgConsumerTimeout]; timeout != nil {
		arguments := s.Extra[topology.RoleWork].Clone()
		arguments[ArgConsumerTimeout] = timeout
		s.Extra = map[topology.Role]topology.Arguments{topology.RoleWork: arguments}
	}

	s.Retry = topology.RetryPolicy{Jitter: topology.DefaultJitter}
	noRetries := s.Retry
	defaultDelays := topology.DefaultDelays()
	for retries := mostRetries; retries > 0; retries-- {
		s.Retry.MaxRetries = retries
		for tiers := min(retries, len(defaultDelays)); tiers > 0; tiers-- {
			if len(s.HoldDelays) == 0 {
				s.Retry.Delays = defaultDelays[:tiers]
			}
			if s.Validate() == nil {
				return s.Retry
			}
		}
	}
	return noRetries
}

// GuessesRetriesOnClassic reports whether an import has given in-place retries to a classic queue that has a
// dead-letter queue. The import then acknowledges the warning about them, so that a sound queue plans without one.
func (s Spec) GuessesRetriesOnClassic() bool {
	retriesInPlace := len(s.HoldDelays) == 0 && s.Retry.MaxRetries > 0
	return retriesInPlace && s.queueType() == Classic && s.DeadLetterQueue != ""
}
