package rmqtopology

import (
	"fmt"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func (s Spec) validateRetry() error {
	r := s.Retry
	strategy := r.StrategyOrDefault()
	if !slices.Contains(topology.Strategies(), strategy) {
		return fmt.Errorf("retry strategy %q: use one of %s", strategy, topology.QuotedList(topology.Strategies()))
	}
	if strategy == topology.BrokerDelayed {
		if err := s.validateBrokerDelayed(); err != nil {
			return err
		}
	} else if err := s.validateRetryDelays(); err != nil {
		return err
	}
	switch {
	case r.MaxRetries < 0:
		return topology.Attribute("retry.max_retries").Errorf("%d: use 0 (never retry) or more", r.MaxRetries)
	case r.GiveUpAfter < 0 || r.GiveUpAfter%time.Millisecond != 0:
		return topology.Attribute("retry.give_up_after").Errorf(
			"%s: use a positive duration in whole milliseconds, or omit it for no age limit", r.GiveUpAfter)
	case !(r.Jitter >= 0 && r.Jitter < 1):
		return topology.Attribute("retry.jitter").Errorf(
			"%v is out of range: use a fraction from 0 to below 1, such as 0.2 for 20%%", r.Jitter)
	case r.HoldFrom != 0 && strategy != topology.Hybrid:
		return topology.Attribute("retry.hold_from").Errorf(
			"is for the %s strategy, not %s; leave it out", topology.Hybrid, strategy)
	case r.HoldFrom != 0:
		if err := ValidateHoldFrom(r.HoldFrom); err != nil {
			return err
		}
	}
	if strategy == topology.DeadLetterLoop {
		return s.validateLoop()
	}
	if (strategy == topology.Republish || strategy == topology.Hybrid) && len(s.HoldDelays) == 0 && r.MaxRetries > 0 {
		return fmt.Errorf("retry strategy %q needs hold queues, but topic %q has none; set hold_queues to the queues of a redeliver_rabbitmq_hold_ladder, or use %q", strategy, s.Topic, topology.InPlace)
	}
	return s.validateInPlaceWaits("raise " + ArgConsumerTimeout + " in extra_arguments (RabbitMQ 3.12 and later)")
}

// ValidateHoldFrom checks an explicit hold_from: the shortest delay for which the hybrid strategy uses a hold queue
// instead of waiting in the consumer. It also refuses zero, which a [topology.RetryPolicy] would read as the default.
func ValidateHoldFrom(holdFrom time.Duration) error {
	if holdFrom <= 0 || holdFrom%time.Millisecond != 0 {
		return topology.Attribute("retry.hold_from").Errorf(
			"%s: use a positive duration in whole milliseconds. To never or always use hold queues, "+
				"use the strategy %s or %s",
			topology.FormatDuration(holdFrom), topology.InPlace, topology.Republish)
	}
	return nil
}

func (s Spec) validateRetryDelays() error {
	r, delays := s.Retry, s.delays()
	if err := s.Convention.ValidateDelays(r.Delays); err != nil {
		return topology.Attribute("retry.delays").Problemf("%w", err)
	}
	switch {
	case r.DelayMin != 0 || r.DelayMax != 0:
		return topology.Attribute("retry.delay_min").Errorf(
			"and retry.delay_max are for the %s strategy, not %s; leave them out", topology.BrokerDelayed, r.StrategyOrDefault())
	case len(s.HoldDelays) > 0 && len(r.Delays) > 0 && !slices.Equal(r.Delays, s.HoldDelays):
		return topology.Attribute("retry.delays").Errorf(
			"(%s) differ from the delays of hold_queues (%s); remove retry.delays to use the ladder's",
			topology.JoinDurations(r.Delays), topology.JoinDurations(s.HoldDelays))
	case r.MaxRetries > 0 && len(delays) == 0:
		return fmt.Errorf("topic %q retries %d times but has no delays; set hold_queues, retry.delays, or retry.max_retries = 0",
			s.Topic, r.MaxRetries)
	case schemeOf(s.Convention).hasHoldPerAttempt && len(s.HoldDelays) > 0 &&
		len(delays) < r.MaxRetries && !r.LastDelayRepeats:
		return fmt.Errorf("the %s convention has one hold queue per attempt: %d retries need %d delays and there are %d; "+
			"add delays, lower retry.max_retries, or set retry.last_delay_repeats = true",
			s.Convention.OrDefault(), r.MaxRetries, r.MaxRetries, len(delays))
	}
	return nil
}

// validateBrokerDelayed refuses settings that the broker's delayed retry does not support. RabbitMQ 4.3 silently
// accepts invalid values, and then delays nothing.
func (s Spec) validateBrokerDelayed() error {
	r := s.Retry
	switch {
	case s.queueType() != Quorum:
		return fmt.Errorf("retry strategy %q: only quorum queues delay returned messages and the work queue of topic %q is %s; use %q",
			topology.BrokerDelayed, s.Topic, s.queueType(), topology.InPlace)
	case len(r.Delays) > 0:
		return topology.Attribute("retry.delays").Errorf(
			"are not for the %s strategy: the broker waits min(delay_min * retries, delay_max); set retry.delay_min and "+
				"retry.delay_max instead", topology.BrokerDelayed)
	case len(s.HoldDelays) > 0:
		return fmt.Errorf("retry strategy %q: messages wait in the work queue itself and hold queues would stay empty; leave hold_queues out, or use %q", topology.BrokerDelayed, topology.Republish)
	case r.DelayMin <= 0 || r.DelayMin%time.Millisecond != 0:
		return topology.Attribute("retry.delay_min").Errorf(
			"%s: the %s strategy needs a positive duration in whole milliseconds", r.DelayMin, topology.BrokerDelayed)
	case r.DelayMax < r.DelayMin || r.DelayMax > topology.MaxDelay || r.DelayMax%time.Millisecond != 0:
		return topology.Attribute("retry.delay_max").Errorf(
			"%s: the %s strategy needs a duration from retry.delay_min (%s) to %s in whole milliseconds; "+
				"without it the delay would not grow",
			r.DelayMax, topology.BrokerDelayed, topology.FormatDuration(r.DelayMin), topology.FormatDuration(topology.MaxDelay))
	}
	return nil
}

// validateInPlaceWaits refuses delays that are too long to wait in the consumer. The broker requeues a message at the
// consumer timeout, which runs from its delivery. Each delay must fit, including jitter. If all retries of a message
// share one delivery, their sum must fit too. raiseAdvice says how to raise the timeout.
func (s Spec) validateInPlaceWaits(raiseAdvice string) error {
	timeout := s.ConsumerTimeout()
	bound := topology.InPlaceBound(timeout)
	strategyHint := fmt.Sprintf("use the strategy %q or %q with hold queues (for redeliver's consumer), ",
		topology.Republish, topology.Hybrid)
	if s.Sequenced {
		strategyHint = ""
	}
	for _, delay := range s.delays() {
		if longest := float64(delay) * (1 + s.Retry.Jitter); s.waitsInPlace(delay) && longest > float64(bound) {
			return fmt.Errorf("delay %s is too long for an in-place retry. With jitter it is up to %s, "+
				"but RabbitMQ's consumer timeout of %s allows only %s. Shorten it, %sor %s",
				topology.ShowDuration(delay), topology.FormatWait(longest), topology.ShowDuration(timeout),
				topology.ShowDuration(bound), strategyHint, raiseAdvice)
		}
	}
	reason := "On a classic queue, which does not count deliveries,"
	switch {
	case s.Sequenced:
		reason = "In a sequenced topic, where a requeue would change the order,"
	case s.queueType() != Classic:
		return nil // each retry is a delivery of its own
	}
	if total := s.inPlaceTotal(); total > float64(bound) {
		return topology.Attribute("retry.max_retries").Errorf(
			"%d is too high for in-place retries. %s all retries share one delivery. With jitter they take up to %s, "+
				"but RabbitMQ's consumer timeout of %s allows only %s. Lower retry.max_retries or the delays, "+
				"%sor %s",
			s.Retry.MaxRetries, reason, topology.FormatWait(total), topology.ShowDuration(timeout),
			topology.ShowDuration(bound), strategyHint, raiseAdvice)
	}
	return nil
}

// waitsInPlace reports whether a retry with this delay waits unacked in the consumer.
func (s Spec) waitsInPlace(delay time.Duration) bool {
	return s.Retry.StrategyOrDefault() == topology.InPlace || s.Retry.StrategyOrDefault() == topology.Hybrid && delay < s.Retry.HoldFromOrDefault()
}

// inPlaceTotal returns the longest total in-place wait of a message's retries, in nanoseconds. Each tier (one delay of
// the policy) counts once, and the last tier repeats for the remaining retries. The result is a float, because it can
// overflow a [time.Duration].
func (s Spec) inPlaceTotal() float64 {
	total := 0.0
	delays := s.delays()
	for tier, delay := range delays {
		repetitions := 0
		switch {
		case tier >= s.Retry.MaxRetries || !s.waitsInPlace(delay):
		case tier == len(delays)-1:
			repetitions = s.Retry.MaxRetries - tier
		default:
			repetitions = 1
		}
		total += float64(repetitions) * float64(delay)
	}
	return total * (1 + s.Retry.Jitter)
}

// delays are the retry policy's tiers: its own, or those of the ladder.
func (s Spec) delays() []time.Duration {
	if len(s.Retry.Delays) == 0 {
		return s.HoldDelays
	}
	return s.Retry.Delays
}

// brokerCountsRetries reports whether a retry is a requeue. A message that is republished to a hold queue restarts with
// a delivery count of zero, and a sequenced topic's retry stays in the consumer.
func (s Spec) brokerCountsRetries() bool {
	return s.Retry.Strategy != topology.Republish && s.Retry.Strategy != topology.DeadLetterLoop && !s.Sequenced
}

// LacksSpareDelivery reports whether delivery_limit leaves a consumer no delivery in which to tell a crashing message
// from its neighbours.
func (s Spec) LacksSpareDelivery() bool {
	return s.DeliveryLimit == 1 || s.DeliveryLimit > 0 && s.brokerCountsRetries() && s.DeliveryLimit <= s.Retry.MaxRetries
}

func (s Spec) validateLimits() error {
	isQuorum, brokerCountsRetries := s.queueType() == Quorum, s.brokerCountsRetries()
	if extra, _ := s.extraArguments(topology.RoleWork); s.isCustom() && isQuorum && s.DeliveryLimit == 0 {
		switch limit, hasLimit := extra[ArgDeliveryLimit].(int64); {
		case limit > 0:
			s.DeliveryLimit = int(limit)
		case hasLimit:
			// Do not compare a limit of 0 or less with max_retries, because its meaning depends on the broker's
			// version.
			brokerCountsRetries = false
		}
	}
	switch {
	case s.DeliveryLimit < 0:
		return topology.Attribute("delivery_limit").Errorf(
			"%d: a negative limit drops a message after one delivery on RabbitMQ 3.10; use a large one, such as 1000000",
			s.DeliveryLimit)
	case s.DeliveryLimit > 0 && !isQuorum:
		return topology.Attribute("delivery_limit").Errorf(
			"%d: classic queues do not count deliveries; leave it out", s.DeliveryLimit)
	case s.DeliveryLimit > 0 && brokerCountsRetries && s.DeliveryLimit < s.Retry.MaxRetries:
		return topology.Attribute("delivery_limit").Errorf("%d is below retry.max_retries %d: "+
			"the broker would dead-letter messages that still have retries; set it to %d or more. "+
			"If the consumer is not redeliver's, only that limit ends its retries, so lower retry.max_retries instead",
			s.DeliveryLimit, s.Retry.MaxRetries, s.Retry.MaxRetries+topology.DeliveryHeadroom)
	case isQuorum && s.DeliveryLimit == 0 && schemeOf(s.Convention).preventsLoss &&
		topology.DefaultDeliveryLimit(s.Retry.MaxRetries) == 0:
		return topology.Attribute("retry.max_retries").Errorf(
			"%d is beyond the default delivery limits; set delivery_limit to at least %d",
			s.Retry.MaxRetries, s.Retry.MaxRetries+topology.DeliveryHeadroom)
	case isQuorum && s.DeliveryLimit == 0 && !schemeOf(s.Convention).preventsLoss &&
		brokerCountsRetries && s.Retry.MaxRetries > implicitDeliveryLimit:
		return topology.Attribute("retry.max_retries").Errorf(
			"%d: the %s convention states no delivery limit and RabbitMQ 4 then dead-letters after %d redeliveries; "+
				"set delivery_limit to %d or more, or lower retry.max_retries", s.Retry.MaxRetries, s.Convention.OrDefault(),
			implicitDeliveryLimit, s.Retry.MaxRetries+topology.DeliveryHeadroom)
	case s.MaxPriority != nil && (*s.MaxPriority < 0 || *s.MaxPriority > 255):
		return topology.Attribute("max_priority").Errorf("%d: use 1 to 255, or 0 for none", *s.MaxPriority)
	case s.MaxPriority != nil && *s.MaxPriority > 0 && isQuorum:
		return topology.Attribute("max_priority").Errorf(
			"%d: quorum queues do not accept it, and have built-in priorities from RabbitMQ 4.0; leave it out", *s.MaxPriority)
	}
	return nil
}
