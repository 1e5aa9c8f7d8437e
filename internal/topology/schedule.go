package topology

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// MaxAttempts bounds a computed schedule.
const MaxAttempts = 1000

// Fixed returns a schedule of attempts - 1 equal delays.
func Fixed(attempts int, delay time.Duration) ([]time.Duration, error) {
	if err := validateSchedule(attempts, "delay", delay); err != nil {
		return nil, err
	}
	return slices.Repeat([]time.Duration{delay}, attempts-1), nil
}

// Exponential returns a schedule of attempts - 1 delays that start at initial and double up to longest. Five attempts
// from 1s up to 60s wait 1s, 2s, 4s and 8s.
func Exponential(attempts int, initial, longest time.Duration) ([]time.Duration, error) {
	if err := validateSchedule(attempts, "initial delay", initial); err != nil {
		return nil, err
	}
	if longest < initial {
		return nil, fmt.Errorf("longest delay %s is shorter than the initial one, %s; swap them or raise it", FormatDuration(longest), FormatDuration(initial))
	}
	if err := validateSchedule(attempts, "longest delay", longest); err != nil {
		return nil, err
	}
	delays := make([]time.Duration, attempts-1)
	for i, delay := 0, initial; i < len(delays); i++ {
		delays[i] = delay
		delay = min(2*delay, longest)
	}
	return delays, nil
}

func validateSchedule(attempts int, kind string, delay time.Duration) error {
	switch {
	case attempts < 1 || attempts > MaxAttempts:
		return fmt.Errorf("attempts %d: use 1 (no retry) to %d", attempts, MaxAttempts)
	case delay <= 0:
		return fmt.Errorf("%s %s: a delay must be positive; use 1ms or more", kind, FormatDuration(delay))
	case delay%time.Millisecond != 0:
		return fmt.Errorf("%s %s: RabbitMQ counts in whole milliseconds; use %s", kind, delay, FormatDuration(RoundUp(delay, time.Millisecond)))
	case delay > MaxDelay:
		return fmt.Errorf("%s %s: delays are at most %s; shorten it", kind, FormatDuration(delay), FormatDuration(MaxDelay))
	}
	return nil
}

// Tiers removes repeated delays from an ascending schedule. Each remaining delay is a tier. A ladder (a topic's set
// of hold queues) needs each delay once, because its last tier repeats automatically.
func Tiers(schedule []time.Duration) []time.Duration {
	return slices.Compact(slices.Clone(schedule))
}

// TierFor returns the zero-based tier for a message that was retried retryCount times. The last tier repeats. The
// result is 0 if there are no tiers or the count is negative. The same rule applies to a ladder with one hold queue per
// attempt.
func TierFor(retryCount, tiers int) int { return max(0, min(retryCount, tiers-1)) }

// ExplicitTier returns the shortest tier that waits at least delay, so that a requested delay never ends early. ok is
// false if delay is longer than every tier; see [NextHop].
func ExplicitTier(delays []time.Duration, delay time.Duration) (tier int, ok bool) {
	for i, d := range delays {
		if d >= delay && (!ok || d < delays[tier]) {
			tier, ok = i, true
		}
	}
	return tier, ok
}

// NextHop returns the next tier for a message with this remaining delay: the shortest tier that covers it. If no tier
// does, it returns the longest tier, after which the message must pass through a hold queue again. Each pass is a hop.
func NextHop(delays []time.Duration, remaining time.Duration) int {
	if tier, ok := ExplicitTier(delays, remaining); ok || len(delays) == 0 {
		return tier
	}
	return slices.Index(delays, slices.Max(delays))
}

// GivesUp reports whether a message's age has reached the limit, so that it is no longer retried. It is false if the
// age is unknown or the limit is 0.
func GivesUp(age time.Duration, known bool, limit time.Duration) bool {
	return limit > 0 && known && age >= limit
}

// Jitter lengthens or shortens delay by up to the fraction factor. r is a random number in [0, 1) that selects the
// result within that range. The result is at least 1 ms.
func Jitter(delay time.Duration, factor, r float64) time.Duration {
	jittered := float64(delay) * (1 + factor*(2*r-1))
	if jittered >= math.MaxInt64 {
		return math.MaxInt64
	}
	return max(time.Millisecond, time.Duration(jittered))
}

// RoundUp rounds delay up to a multiple of granularity, never down. A granularity of zero or less leaves it as it is,
// and a result that would overflow becomes the largest duration.
func RoundUp(delay, granularity time.Duration) time.Duration {
	if granularity <= 0 || delay <= 0 || delay%granularity == 0 {
		return delay
	}
	rounded := delay - delay%granularity
	if rounded > math.MaxInt64-granularity {
		return math.MaxInt64
	}
	return rounded + granularity
}

// ValidateTiers is [Convention.ValidateDelays] for delays that have hold queues. If the convention names hold queues
// after their delays, a delay cannot repeat. If it numbers its hold queues, delays may repeat.
func (c Convention) ValidateTiers(delays []time.Duration) error {
	for i := 1; i < len(delays) && !c.naming().numbersHoldQueues; i++ {
		if delays[i] == delays[i-1] {
			return fmt.Errorf("delay %d repeats %s: each tier needs its own delay; remove the duplicate, as the last tier "+
				"repeats automatically", i+1, FormatDuration(delays[i]))
		}
	}
	return c.ValidateDelays(delays)
}

// ValidateDelays refuses delays that are not positive or too long for a hold queue's TTL. A convention that numbers its
// hold queues allows delays in any order. Other conventions need the shortest first.
func (c Convention) ValidateDelays(delays []time.Duration) error {
	rules := c.naming()
	longest, reason := MaxDelay, "RabbitMQ refuses a longer TTL"
	if rules.expiresAtTwiceDelay {
		longest, reason = MaxDelay/2,
			fmt.Sprintf("RabbitMQ refuses a TTL over %s, and the %s convention needs twice the delay",
				FormatDuration(MaxDelay), c.OrDefault())
	}
	for i, delay := range delays {
		text := FormatDuration(delay)
		switch {
		case delay <= 0:
			return fmt.Errorf("delay %d is %s: a delay must be positive; leave it out, or use 1ms or more", i+1, text)
		case delay%time.Millisecond != 0:
			return fmt.Errorf("delay %d is %s: RabbitMQ counts in whole milliseconds; use %s", i+1, delay, FormatDuration(RoundUp(delay, time.Millisecond)))
		case delay > longest:
			return fmt.Errorf("delay %d is %s: delays are at most %s, because %s; shorten it", i+1,
				text, FormatDuration(longest.Truncate(time.Second)), reason)
		case rules.numbersHoldQueues: // any order
		case i > 0 && delay < delays[i-1]:
			return fmt.Errorf("delay %d (%s) is shorter than the one before it (%s): list delays shortest first", i+1, text, FormatDuration(delays[i-1]))
		}
	}
	return nil
}
