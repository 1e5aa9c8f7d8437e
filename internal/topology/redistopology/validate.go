package redistopology

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Validate refuses a topic that Redis cannot support, or that would lose messages.
func (s Spec) Validate() error {
	if err := s.validate(); err != nil {
		return err
	}
	return errors.Join(validateQueue(s.Queue()), s.validateFailureQueues(), s.Retry.ValidateDelayedRequeue(s.Names, "Redis", MaxDelay))
}

// Validate refuses a dead-letter or parked queue that Redis or the convention cannot have.
func (q FailureQueue) Validate() error {
	if err := q.validate(); err != nil {
		return err
	}
	if q.Role == topology.RoleParked && !q.Convention.HasParkedQueue() {
		return fmt.Errorf("the %s convention has no parked queue: remove this resource, and unreadable messages go to the dead-letter queue", q.Convention)
	}
	return q.validateFailureKey(q.Role, q.QueueName())
}

// ValidateName refuses a key, group or field that an ACL rule cannot name. attribute labels the name in the error.
func ValidateName(attribute, name string) error {
	unprintable := func(r rune) bool { return unicode.IsSpace(r) || !unicode.IsPrint(r) || r == utf8.RuneError }
	switch {
	case name == "":
		return topology.Attribute(attribute).Errorf("is empty: give it a name")
	case strings.ContainsAny(name, `*?[]()\"'`) || strings.ContainsFunc(name, unprintable):
		return fmt.Errorf(`%s %q: an ACL rule cannot name it; remove spaces and any of * ? [ ] ( ) \ " '`, attribute, name)
	}
	return nil
}

// CheckCluster refuses a topic whose streams a cluster would put into different slots.
func CheckCluster(m topology.Manifest) error {
	return CheckSlots(m.WorkQueue.Redis.Stream, m.QueueOf(topology.RoleDeadLetter).Name, m.QueueOf(topology.RoleParked).Name)
}

// CheckSlots is [CheckCluster] for keys. It ignores empty ones.
func CheckSlots(work string, failureQueues ...string) error {
	for _, key := range failureQueues {
		if key != "" && HashTag(key) != HashTag(work) {
			return fmt.Errorf("streams %q and %q have different hash tags, so a Redis cluster cannot move a message between them atomically; "+
				"give the second a name that contains %q", work, key, "{"+HashTag(work)+"}")
		}
	}
	return nil
}

func (id Identity) validate() error {
	if err := id.ValidateOn("Redis", Conventions()); err != nil {
		return err
	}
	if key := id.Key(); HashTag(key) == key && strings.ContainsAny(key, "{}") {
		return fmt.Errorf("stream %q has a brace that is no hash tag: remove it, or enclose a word in { and }", key)
	}
	return cmp.Or(ValidateName("topic", id.Topic), ValidateName("existing_stream", id.Key()))
}

func (id Identity) validateFailureKey(role topology.Role, key string) error {
	if key == id.Key() {
		return fmt.Errorf("%s %q is the stream of topic %q, so failed messages would come back; choose another name", role.Text(), key, id.Topic)
	}
	return cmp.Or(ValidateName(role.Text(), key), id.ValidateFailureQueueName(role, key))
}

func validateQueue(q topology.RedisQueue) error {
	switch lease := time.Duration(q.Lease); {
	case lease < MinLease || lease > MaxLease:
		return fmt.Errorf("lease %s is out of range: use %s to %s", q.Lease, topology.FormatDuration(MinLease), topology.FormatDuration(MaxLease))
	case q.KeepAcked < 0 || q.KeepAcked > 0 && q.Existing:
		return topology.Attribute("keep_acked").Errorf(
			"%s needs a stream of the topic's own, because an existing stream is never trimmed; leave it out", q.KeepAcked)
	case q.BodyField == topology.HeaderMessageID || strings.HasPrefix(q.BodyField, ownFieldPrefix) ||
		slices.Contains(shoveFields(), q.BodyField):
		return topology.Attribute("body_field").Errorf("%q is a field that consumers write: choose another", q.BodyField)
	}
	return cmp.Or(ValidateName("stream", q.Stream), ValidateName("group", q.Group), ValidateName("body_field", q.BodyField))
}

func (s Spec) validateFailureQueues() error {
	err := s.ValidateFailureQueues(s.DeadLetterQueue, s.ParkedQueue, s.FailureKey(topology.RoleDeadLetter), s.AllowMessageLoss)
	if s.DeadLetterQueue != "" {
		err = cmp.Or(err, s.validateFailureKey(topology.RoleDeadLetter, s.DeadLetterQueue))
	}
	if s.ParkedQueue != "" {
		err = cmp.Or(err, s.validateFailureKey(topology.RoleParked, s.ParkedQueue))
	}
	return err
}
