package redistopology

import (
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Manifest validates the spec and computes the topic's manifest.
func (s Spec) Manifest() (topology.Manifest, error) {
	if err := s.Validate(); err != nil {
		return topology.Manifest{}, err
	}
	q := s.Queue()
	return topology.StreamManifest(topology.Manifest{
		Broker: Name, Topic: s.Topic, Convention: s.Convention, WorkQueue: topology.ManifestQueue{Name: s.Topic, Redis: &q},
		DeadLetter: Target(s.DeadLetterQueue, q.BodyField), Parked: Target(s.ParkedQueue, q.BodyField),
		Retry: s.Retry.InPlaceManifest(MaxDelay), Headers: Headers(s.Convention),
	}), nil
}

// Target is the manifest's form of a dead-letter or parked queue; nil for "". A dead letter keeps its fields.
func Target(key, bodyField string) *topology.ManifestTarget {
	if key == "" {
		return nil
	}
	return &topology.ManifestTarget{ManifestQueue: topology.ManifestQueue{Name: key, Redis: new(failureQueue(key, bodyField))}, RoutingKey: key}
}

// QueueOf returns the stream and group of the queue that has a role; nil if the topic has no such queue.
func QueueOf(m topology.Manifest, role topology.Role) *topology.RedisQueue {
	return m.QueueOf(role).Redis
}

// validateManifest refuses a manifest that a consumer could not act on.
func validateManifest(m topology.Manifest) error {
	if m.Retry.ConsumerTimeout != topology.Duration(MaxDelay) {
		return fmt.Errorf("retry.consumer_timeout %s: on Redis it must be %s", m.Retry.ConsumerTimeout, topology.FormatDuration(MaxDelay))
	}
	return m.ValidateStream("Redis", func(q topology.ManifestQueue) (string, error) {
		if q.Redis == nil || q.JetStream != nil || q.Kafka != nil {
			return "", fmt.Errorf("a queue on Redis needs the field %s, and no other broker's", Name)
		}
		return q.Redis.Stream, validateQueue(*q.Redis)
	})
}
