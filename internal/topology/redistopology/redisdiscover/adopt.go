package redisdiscover

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// untrimmedAge is the threshold for detecting trimming: if a stream still has an acked entry of this age, no consumer
// trims it.
const untrimmedAge = time.Hour

// isAlreadyTrimmed reports whether consumers evidently trim the stream already. Only then may a configuration enable
// trimming.
func (t Topic) isAlreadyTrimmed(now time.Time) bool {
	s := t.Stream
	return t.Topic == s.Name && t.Convention == topology.Redeliver && len(s.Groups) == 1 && t.Group == string(topology.Redeliver) &&
		(!s.Groups[0].AckedFirst || now.Sub(redistopology.AddedAt(s.FirstID)) < untrimmedAge)
}

// Spec returns the configuration that reproduces the topic's group, or fails if none matches. If the topic has no
// dead-letter queue, the spec names a new queue: failed entries stayed pending before, so consumers must not
// discard them.
func (t Topic) Spec(now time.Time, isCluster bool) (redistopology.Spec, error) {
	s := redistopology.Spec{
		Identity: redistopology.Identity{Names: t.Names}, DeadLetterQueue: t.DeadLetterQueue,
		// The server does not know the retry policy. The provider assumes the same policy on import.
		Retry: topology.RetryPolicy{MaxRetries: topology.DefaultMaxRetries, Delays: []time.Duration{redistopology.DefaultLease}},
	}
	if t.Convention.HasParkedQueue() {
		s.ParkedQueue = t.ParkedQueue
	}
	if !t.isAlreadyTrimmed(now) {
		s.ExistingStream = t.Stream.Name
	}
	if s.DeadLetterQueue == "" {
		id := s.Identity
		if isCluster {
			// Use the redeliver convention's name, whose hash tag puts the new queue into the work stream's slot.
			id.Convention = topology.Redeliver
		}
		s.DeadLetterQueue = id.FailureKey(topology.RoleDeadLetter)
	}
	if t.Group != s.DefaultGroup() {
		s.Group = t.Group
	}
	if t.Stream.BodyField != redistopology.DefaultBodyField {
		s.BodyField = t.Stream.BodyField
	}
	if err := checkUnchanged(t.Stream, s.Queue()); err != nil {
		return s, err
	}
	return s, s.Validate()
}

// FailureQueue returns the configuration that reproduces a live dead-letter or parked queue, or fails if none
// matches. id identifies the queue's topic, and is zero if the queue has no topic.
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
	return q, checkUnchanged(s, q.Queue())
}

// checkUnchanged returns an error that describes a change the provider would make, or nil if there is none.
func checkUnchanged(s redistopology.Stream, want topology.RedisQueue) error {
	if _, found := s.Group(want.Group); !found {
		return fmt.Errorf("it has no group %q; declare its resource by hand, and the apply adds that group", want.Group)
	}
	if s.Expiry > 0 && !want.Existing {
		return errors.New("the provider would remove its expiry; import it by hand to accept that")
	}
	return nil
}
