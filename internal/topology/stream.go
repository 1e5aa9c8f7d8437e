package topology

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// This file has the rules that stream-based brokers share. On these brokers a retry waits in the stream, later messages
// overtake it, and the consumer publishes dead letters.

// StreamManifest fills in a manifest's version, default convention, Final and Park modes, and fingerprint. The caller
// must have set its names, queues, retry policy and headers.
func StreamManifest(m Manifest) Manifest {
	m.Version, m.Convention, m.Final, m.Park = ManifestVersion, m.Convention.OrDefault(), FinalBroker, ParkReject
	if m.DeadLetter != nil {
		m.Final = FinalPublish
	}
	if m.Parked != nil {
		m.Park = ParkPublish
	}
	m = m.withEmptyLists()
	m.Fingerprint = m.Digest()
	return m
}

// QueueOf returns the work, dead-letter or parked queue; the zero value if the topic has no such queue.
func (m Manifest) QueueOf(role Role) ManifestQueue {
	switch {
	case role == RoleWork:
		return m.WorkQueue
	case role == RoleDeadLetter && m.DeadLetter != nil:
		return m.DeadLetter.ManifestQueue
	case role == RoleParked && m.Parked != nil:
		return m.Parked.ManifestQueue
	}
	return ManifestQueue{}
}

// ValidateStream refuses a manifest that a consumer could not act on. streamOf validates the broker's part of a queue, and
// returns its stream.
func (m Manifest) ValidateStream(broker string, streamOf func(ManifestQueue) (string, error)) error {
	switch {
	case m.Sequence != nil:
		return fmt.Errorf("sequence: %s delivers later messages while a retry waits, so a topic there cannot keep order", broker)
	case m.VHost != "" || m.RetryExchange != "" || len(m.HoldQueues) > 0 || len(m.Bindings) > 0:
		return fmt.Errorf("a topic on %s has no vhost, hold queues, exchanges or bindings", broker)
	case m.Retry.Strategy != InPlace:
		return fmt.Errorf("retry.strategy %q: on %s a message waits in the stream itself, so the strategy must be %q", m.Retry.Strategy, broker, InPlace)
	case m.DeadLetter != nil && m.Final != FinalPublish:
		return fmt.Errorf("final %q: %s does not dead-letter by itself, so it must be %q", m.Final, broker, FinalPublish)
	}
	work := &ManifestTarget{ManifestQueue: m.WorkQueue}
	for _, q := range append([]*ManifestTarget{work}, m.FailureTargets()...) {
		stream, err := streamOf(q.ManifestQueue)
		switch {
		case err != nil:
			return fmt.Errorf("queue %q: %w", q.Name, err)
		case q.Type != "" || q.URL != "" || q.ARN != "" || q.Arguments != nil || q.Attributes != nil:
			return fmt.Errorf("queue %q: a queue on %s has no type, url, arn, arguments or attributes", q.Name, broker)
		case q != work && (q.Exchange != "" || q.RoutingKey != stream):
			return fmt.Errorf("queue %q: exchange %q and routing_key %q do not route to its stream", q.Name, q.Exchange, q.RoutingKey)
		}
	}
	return nil
}

// ValidateOn checks the names for a stream-based broker that supports the given conventions.
func (n Names) ValidateOn(broker string, conventions []Convention) error {
	if !slices.Contains(conventions, n.Convention.OrDefault()) {
		return fmt.Errorf("convention %q does not exist on %s: use one of %s", n.Convention, broker, QuotedList(conventions))
	}
	if n.ConsumerGroup != "" {
		return fmt.Errorf("consumer_group %q does not apply to %s: bind one topic for each group to an existing stream", n.ConsumerGroup, broker)
	}
	if _, suffix := n.Convention.SplitReserved(n.Topic); suffix != "" {
		return fmt.Errorf("topic %q: the %s convention reserves names that end in %q; rename the topic",
			n.Topic, n.Convention.OrDefault(), suffix)
	}
	return nil
}

// ValidateDelayedRequeue is [RetryPolicy.ValidateInPlace] for a broker whose longest delay is maxDelay.
func (r RetryPolicy) ValidateDelayedRequeue(n Names, broker string, maxDelay time.Duration) error {
	err := n.Convention.ValidateDelays(r.Delays)
	for _, delay := range r.Delays {
		if err == nil && float64(delay)*(1+r.Jitter) > float64(maxDelay) {
			err = fmt.Errorf("delay %s with its jitter is longer than %s; shorten it", FormatDuration(delay), FormatDuration(maxDelay))
		}
	}
	if err != nil {
		err = fmt.Errorf("retry.delays: %w", err)
	}
	return cmp.Or(r.ValidateInPlace(n.Topic, broker), err)
}
