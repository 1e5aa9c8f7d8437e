package conformance

import (
	"errors"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// finalState says how a message was finally settled.
type finalState string

const (
	stateAcked        finalState = "acknowledged"
	stateDeadLettered finalState = "dead-lettered"
	stateParked       finalState = "parked"
	stateDiscarded    finalState = "discarded"
)

// expectation is the expected result of a story, which is a test message with its handler outcomes.
type expectation struct {
	// retryCounts are the retry counts of the handler's calls, and waits are the delays between the calls.
	retryCounts []int
	waits       []wait
	state       finalState
	stats       redeliver.Stats
}

// expect computes a story's expected result, independently of the consumer's implementation.
func expect(v variant, doc topology.Manifest, cfg redeliver.Config, s story) expectation {
	e := expectation{stats: redeliver.Stats{Delivered: 1}}
	retryLimit := consumer.MaxRetries(cfg, doc.Retry.MaxRetries)
	deadLetterOrDiscard := func() {
		e.state = stateDeadLettered
		if doc.DeadLetter == nil {
			e.state = stateDiscarded
		}
	}
	count := 0
	if s.firstRetryCount != nil {
		count = s.firstRetryCount(v)
	}
	for call := 0; e.state == ""; call++ {
		o := s.outcomeOf(call)
		if s.isOversized {
			o = redeliver.Park(nil)
			e.stats.Oversized++
		} else {
			e.retryCounts = append(e.retryCounts, count)
			e.stats.Handled++
		}
		if errors.Is(o.Err(), errPanic) {
			e.stats.Panicked++
		}
		switch o.Kind() {
		case redeliver.OutcomeAck:
			e.state = stateAcked
		case redeliver.OutcomeReject:
			deadLetterOrDiscard()
		case redeliver.OutcomePark:
			if _, ok := errors.AsType[*redeliver.DecodeError](o.Err()); ok {
				e.stats.Undecodable++
			}
			e.state = stateParked
			if doc.Park != topology.ParkPublish {
				deadLetterOrDiscard()
			}
		case redeliver.OutcomeDefer:
			// A sequenced message is retried instead, except for a short deferral on SQS. All stories' deferrals are short.
			if v.sequenced && !v.capabilities.DeferCounts() {
				e.addWait(v.retryWait(count, o.Delay()))
				e.stats.Retried++
				count++
				break
			}
			e.addWait(v.deferWait(count, o.Delay()))
			e.stats.Deferred++
		default:
			switch {
			case errors.Is(o.Err(), redeliver.ErrPermanent):
				deadLetterOrDiscard()
			case count >= retryLimit:
				e.stats.Exhausted++
				deadLetterOrDiscard()
			// The first-seen header counts only with hold queues: in-place retries neither write nor trust it.
			case s.hasOldTimestamp, s.hasOldFirstSeen && v.hasHoldQueues():
				e.stats.TooOld++
				deadLetterOrDiscard()
			default:
				e.addWait(v.retryWait(count, o.Delay()))
				e.stats.Retried++
				count++
			}
		}
	}
	switch e.state {
	case stateAcked:
		e.stats.Acked++
	case stateDeadLettered:
		e.stats.DeadLettered++
	case stateParked:
		e.stats.Parked++
	case stateDiscarded:
		e.stats.Discarded++
	}
	return e
}

// addWait appends a wait, and counts the deliveries and the publishes to hold queues that it causes.
func (e *expectation) addWait(w wait) {
	e.waits = append(e.waits, w)
	switch w.location {
	case inConsumerThenRequeued, inWorkQueue:
		e.stats.Delivered++
	case inHoldQueue:
		e.stats.Delivered += uint64(w.queues)   //nolint:gosec // few
		e.stats.Republished += uint64(w.queues) //nolint:gosec // few
		e.stats.Hopped += uint64(w.hops)        //nolint:gosec // few
	}
}
