package redisdiscover

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// history is the age of an acked entry which shows that no consumer trims its stream.
const history = time.Hour

// ownsStream reports whether consumers evidently trim the stream already. Only then may a configuration tell them to.
func (t Topic) ownsStream(now time.Time) bool {
	s := t.Stream
	return t.Topic == s.Name && t.Convention == topology.Redeliver && len(s.Groups) == 1 && t.Group == string(topology.Redeliver) &&
		(!s.Groups[0].AckedFirst || now.Sub(redistopology.AddedAt(s.FirstID)) < history)
}

// Spec is the configuration that computes the topic's group. The error says why there is none. If the topic has no
// dead-letter queue, it names a new one: a failed entry stayed pending before, so consumers must not discard it.
func (t Topic) Spec(now time.Time, cluster bool) (redistopology.Spec, error) {
	s := redistopology.Spec{
		Identity: redistopology.Identity{Names: t.Names}, DeadLetterQueue: t.DeadLetterQueue,
		// The server does not know the retry policy. The provider imports this one.
		Retry: topology.RetryPolicy{MaxRetries: topology.DefaultMaxRetries, Delays: []time.Duration{redistopology.DefaultLease}},
	}
	if t.Convention.HasParkedQueue() {
		s.ParkedQueue = t.ParkedQueue
	}
	if !t.ownsStream(now) {
		s.ExistingStream = t.Stream.Name
	}
	if s.DeadLetterQueue == "" {
		id := s.Identity
		if cluster {
			id.Convention = topology.Redeliver // its names have a hash tag
		}
		s.DeadLetterQueue = id.FailureKey(topology.RoleDeadLetter)
	}
	if t.Group != s.DefaultGroup() {
		s.Group = t.Group
	}
	if t.Stream.BodyField != redistopology.DefaultBodyField {
		s.BodyField = t.Stream.BodyField
	}
	if err := unchanged(t.Stream, s.Queue()); err != nil {
		return s, err
	}
	return s, s.Validate()
}

// FailureQueue is the configuration that computes a live dead-letter or parked queue. id is its topic's, or zero if it has
// none. The error says why there is no configuration.
func FailureQueue(s redistopology.Stream, id redistopology.Identity) (redistopology.FailureQueue, error) {
	q := redistopology.FailureQueue{Identity: id, Role: RoleOf(s.Name)}
	if q.Topic == "" {
		q.Topic = strings.NewReplacer("{", "", "}", "").Replace(s.Name[:strings.LastIndex(s.Name, "-")])
	}
	if q.ExistingStream == q.Topic {
		q.ExistingStream = ""
	}
	if q.QueueName() != s.Name {
		q.Name = s.Name
	}
	if err := q.Validate(); err != nil {
		return q, err
	}
	return q, unchanged(s, q.Queue())
}

// unchanged returns what the provider would change, or nil.
func unchanged(s redistopology.Stream, want topology.RedisQueue) error {
	if _, found := s.Group(want.Group); !found {
		return fmt.Errorf("it has no group %q; declare its resource by hand, and the apply adds that group", want.Group)
	}
	if s.Expiry > 0 && !want.Existing {
		return errors.New("the provider would remove its expiry; import it by hand to accept that")
	}
	return nil
}
