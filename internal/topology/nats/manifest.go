package nats

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Manifest computes the topic's manifest. It refuses what [Spec.Validate] refuses.
func (s Spec) Manifest() (topology.Manifest, error) {
	if err := s.Validate(); err != nil {
		return topology.Manifest{}, err
	}
	m := topology.Manifest{
		Version: topology.ManifestVersion, Broker: Name, Topic: s.Topic, Convention: s.Convention.OrDefault(),
		WorkQueue:  topology.ManifestQueue{Name: s.Topic, JetStream: new(s.Queue())},
		HoldQueues: []topology.ManifestHoldQueue{}, Bindings: []topology.ManifestBinding{},
		DeadLetter: Target(s.DeadLetterQueue), Parked: Target(s.ParkedQueue),
		Retry: s.Retry.InPlaceManifest(MaxDelay), Final: topology.FinalBroker, Park: topology.ParkReject, Headers: Headers(s.Convention),
	}
	if m.DeadLetter != nil {
		m.Final = topology.FinalPublish
	}
	if m.Parked != nil {
		m.Park = topology.ParkPublish
	}
	m.Fingerprint = m.Digest()
	return m, nil
}

// Target is the manifest's form of a dead-letter or parked queue; nil for "".
func Target(name string) *topology.ManifestTarget {
	if name == "" {
		return nil
	}
	return &topology.ManifestTarget{ManifestQueue: topology.ManifestQueue{Name: name, JetStream: new(failureQueue(name))}, RoutingKey: name}
}

// QueueOf returns the stream and consumer of the queue that has a role; nil if the topic has no such queue.
func QueueOf(m topology.Manifest, role topology.Role) *topology.JetStreamQueue {
	switch {
	case role == topology.RoleWork:
		return m.WorkQueue.JetStream
	case role == topology.RoleDeadLetter && m.DeadLetter != nil:
		return m.DeadLetter.JetStream
	case role == topology.RoleParked && m.Parked != nil:
		return m.Parked.JetStream
	}
	return nil
}

// validateManifest refuses a manifest that a consumer could not act on.
func validateManifest(m topology.Manifest) error {
	switch {
	case m.Sequence != nil:
		return errors.New("sequence: NATS delivers later messages while a retry waits, so a topic there cannot keep order")
	case m.VHost != "" || m.RetryExchange != "" || len(m.HoldQueues) > 0 || len(m.Bindings) > 0:
		return errors.New("a topic on NATS has no vhost, hold queues, exchanges or bindings")
	case m.Retry.Strategy != topology.InPlace:
		return fmt.Errorf("retry.strategy %q: on NATS a message waits in the stream itself, so the strategy must be %q", m.Retry.Strategy, topology.InPlace)
	case m.DeadLetter != nil && m.Final != topology.FinalPublish:
		return fmt.Errorf("final %q: NATS does not dead-letter by itself, so it must be %q", m.Final, topology.FinalPublish)
	}
	err := validateQueue(m.WorkQueue)
	for _, target := range []*topology.ManifestTarget{m.DeadLetter, m.Parked} {
		if target == nil || err != nil {
			continue
		}
		if err = validateQueue(target.ManifestQueue); err == nil && (target.Exchange != "" || target.RoutingKey != target.JetStream.Stream) {
			err = fmt.Errorf("queue %q: exchange %q and routing_key %q do not route to its stream", target.Name, target.Exchange, target.RoutingKey)
		}
	}
	return err
}

func validateQueue(q topology.ManifestQueue) error {
	js := q.JetStream
	if js == nil || q.Type != "" || q.URL != "" || q.ARN != "" || q.Arguments != nil || q.Attributes != nil {
		return fmt.Errorf("queue %q: a queue on NATS has only a name and the field jetstream", q.Name)
	}
	err := cmp.Or(ValidateName("name", q.Name), ValidateName("stream", js.Stream), ValidateName("consumer", js.Consumer),
		Stream.validate(js.StreamSettings), Consumer.validate(js.ConsumerSettings))
	for _, subject := range js.Subjects {
		err = cmp.Or(err, ValidateSubject(subject))
	}
	if err != nil {
		return fmt.Errorf("queue %q: %w", q.Name, err)
	}
	return nil
}
