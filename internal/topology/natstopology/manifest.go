package natstopology

import (
	"cmp"
	"errors"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Manifest validates the spec and computes the topic's manifest.
func (s Spec) Manifest() (topology.Manifest, error) {
	if err := s.Validate(); err != nil {
		return topology.Manifest{}, err
	}
	return topology.StreamManifest(topology.Manifest{
		Broker: Name, Topic: s.Topic, Convention: s.Convention, WorkQueue: topology.ManifestQueue{Name: s.Topic, JetStream: new(s.Queue())},
		DeadLetter: Target(s.DeadLetterQueue), Parked: Target(s.ParkedQueue),
		Retry: s.Retry.InPlaceManifest(MaxDelay), Headers: Headers(s.Convention),
	}), nil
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
	return m.QueueOf(role).JetStream
}

// DomainOf returns the JetStream domain that a manifest names, or "".
func DomainOf(m topology.Manifest) string {
	if q := m.WorkQueue.JetStream; q != nil {
		return q.Domain
	}
	return ""
}

// validateManifest refuses a manifest that a consumer could not act on.
func validateManifest(m topology.Manifest) error { return m.ValidateStream("NATS", validateQueue) }

func validateQueue(q topology.ManifestQueue) (stream string, err error) {
	js := q.JetStream
	if js == nil || q.Redis != nil || q.Kafka != nil {
		return "", errors.New("a queue on NATS needs the field jetstream, and no other broker's")
	}
	err = cmp.Or(ValidateName("name", q.Name), ValidateName("stream", js.Stream), ValidateName("consumer", js.Consumer),
		ValidateDomain(js.Domain), Stream.validate(js.StreamSettings), Consumer.validate(js.ConsumerSettings))
	for _, subject := range js.Subjects {
		err = cmp.Or(err, ValidateSubject(subject))
	}
	return js.Stream, err
}
