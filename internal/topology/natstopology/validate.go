package natstopology

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Validate refuses a topic that NATS cannot support, or that would lose messages.
func (s Spec) Validate() error {
	if err := validateNames(s.Names); err != nil {
		return err
	}
	if err := errors.Join(s.validateStream(), s.validateConsumer(), s.validateExtra(), ValidateDomain(s.Domain),
		s.validateFailureQueues(), s.Retry.ValidateDelayedRequeue(s.Names, "NATS", MaxDelay)); err != nil {
		return err
	}
	return CheckMaxAge(s.Topic, s.MaxAge, s.Retry.InPlaceManifest(MaxDelay))
}

// Validate refuses a dead-letter or parked queue that NATS or the convention cannot have.
func (q FailureQueue) Validate() error {
	if err := validateNames(q.Names); err != nil {
		return err
	}
	if q.Role == topology.RoleParked && !q.Convention.HasParkedQueue() {
		return fmt.Errorf("the %s convention has no parked queue: remove this resource, and unreadable messages go to the dead-letter queue", q.Convention)
	}
	return errors.Join(validateFailureName(q.Names, q.Role, q.QueueName()), q.validate())
}

// CheckMaxAge refuses a max_age at which the server deletes a message before its retries are spent.
func CheckMaxAge(topic string, maxAge time.Duration, retry topology.ManifestRetry) error {
	if totalWait := retry.MaxMessageAge(0, 0); maxAge > 0 && totalWait > float64(topology.MaxWaitAge(maxAge)) {
		return topology.Attribute("max_age").Errorf(
			"%s is too short for topic %q: its retries take up to %s, and NATS deletes a waiting retry at max_age; "+
				"raise max_age, or shorten the retries", topology.FormatDuration(maxAge), topic, topology.FormatWait(totalWait))
	}
	return nil
}

func validateNames(n topology.Names) error {
	return cmp.Or(n.ValidateOn("NATS", Conventions()), ValidateName("topic", n.Topic))
}

func validateFailureName(n topology.Names, role topology.Role, name string) error {
	return cmp.Or(ValidateName(role.Text(), name), ValidateName("consumer", ConsumerName(name)),
		n.ValidateFailureQueueName(role, name))
}

func (o StreamOptions) validate() error {
	switch {
	case o.Replicas < 0 || o.Replicas > 5:
		return fmt.Errorf("replicas %d is out of range: use 1 to 5", o.Replicas)
	case o.Storage != "" && o.Storage != StorageFile && o.Storage != StorageMemory:
		return fmt.Errorf("storage %q is unknown: use %q or %q", o.Storage, StorageFile, StorageMemory)
	case o.MaxMessages < 0 || o.MaxBytes < 0 || o.MaxMessageSize < 0 || o.MaxMessageSize > math.MaxInt32:
		return errors.New("max_messages, max_bytes or max_message_size is out of range: use a positive number, or leave it out for no limit")
	case o.MaxAge != 0 && o.MaxAge < time.Second, o.DuplicateWindow != 0 && o.DuplicateWindow < time.Second:
		return topology.Attribute("max_age").Errorf("or duplicate_window is too short: use at least 1s, or leave it out")
	case o.MaxAge > 0 && o.DuplicateWindow > o.MaxAge:
		return topology.Attribute("duplicate_window").Errorf("%s is longer than max_age %s, which NATS refuses; shorten it",
			topology.FormatDuration(o.DuplicateWindow), topology.FormatDuration(o.MaxAge))
	}
	return nil
}

func (s Spec) validateStream() error {
	for i, subject := range s.Subjects {
		if err := ValidateSubject(subject); err != nil {
			return err
		}
		// A stream's subjects must not overlap. On an existing stream the subjects are consumer filters, which conflict
		// only if one matches everything that the other matches.
		conflicts := func(other string) bool {
			return Overlap(other, subject) &&
				(s.ExistingStream == "" || Covers(other, subject) || Covers(subject, other))
		}
		if slices.ContainsFunc(s.Subjects[:i], conflicts) {
			return fmt.Errorf("subject %q overlaps another of the topic's subjects, which NATS refuses; remove one", subject)
		}
	}
	if s.ExistingStream != "" {
		if s.StreamOptions != (StreamOptions{}) {
			return fmt.Errorf("topic %q does not manage existing_stream %q: remove replicas, storage, duplicate_window and the stream's limits", s.Topic, s.ExistingStream)
		}
		return ValidateName("existing_stream", s.ExistingStream)
	}
	for _, subject := range s.Queue().Subjects {
		if slices.ContainsFunc([]string{"$JS.>", "$JSC.>", "$NRG.>", "$SYS.>", "_INBOX.>"}, func(systemSubject string) bool {
			return Overlap(systemSubject, subject)
		}) {
			return fmt.Errorf("subject %q also matches the server's own requests and replies: start it with a word of your own, such as %q", subject, "orders.>")
		}
	}
	return s.validate()
}

func (s Spec) validateExtra() error {
	const attribute = "extra_consumer_settings"
	settings := s.Queue().ConsumerSettings
	withoutExtra := s
	withoutExtra.Extra = nil
	for _, name := range slices.Sorted(maps.Keys(s.Extra)) {
		if isRedundant(withoutExtra.Queue().ConsumerSettings, name, s.Extra[name]) {
			continue
		}
		if !slices.Contains(ExtraSettings(), name) {
			return topology.Attribute(attribute).Errorf("cannot set %q: use %s", name, topology.QuotedList(ExtraSettings()))
		}
		if settings[name] == "" || name == BackOff && slices.Contains(strings.Split(settings[name], ", "), "0s") {
			return fmt.Errorf(`%s has the invalid value %q for %s: use a value such as "5", "true", "30s" or "1s, `+
				`5s", `+
				"or leave it out", attribute, s.Extra[name], name)
		}
	}
	firstBackOff, _, _ := strings.Cut(settings[BackOff], ",")
	attempts, isPinned := LimitOf(settings, MaxDeliver), settings[PriorityPolicy] == "pinned_client"
	switch {
	case s.AckWait != 0 && durationText(s.AckWait) != settings[AckWait],
		firstBackOff != "" && firstBackOff != settings[AckWait]:
		return topology.Attribute("ack_wait").Errorf("conflicts with backoff or ack_wait in %s: remove one", attribute)
	case attempts > 0 && int64(strings.Count(settings[BackOff], ",")) >= attempts:
		return fmt.Errorf("backoff in %s has more delays than max_deliver: remove some", attribute)
	case settings[ReplayPolicy] != "instant" && settings[ReplayPolicy] != "original":
		return topology.Attribute("replay_policy").Errorf(`in %s is unknown: use "original", or leave it out`, attribute)
	case (settings[PriorityGroups] == "") != (settings[PriorityPolicy] == ""),
		isPinned != (settings[PriorityTimeout] != ""):
		return fmt.Errorf(`%s is incomplete: set priority_groups together with priority_policy, and priority_timeout `+
			`together with the policy "pinned_client"`, attribute)
	}
	return nil
}

// ValidateDomain refuses a malformed JetStream domain. "" is none.
func ValidateDomain(domain string) error {
	if domain == "" {
		return nil
	}
	return ValidateName("domain", domain)
}

func (s Spec) validateConsumer() error {
	switch {
	case s.AckWait != 0 && s.AckWait < MinAckWait:
		return topology.Attribute("ack_wait").Errorf("%s is too short: use at least %s", s.AckWait, MinAckWait)
	case s.MaxAckPending < -1:
		return topology.Attribute("max_ack_pending").Errorf(
			"%d is out of range: use a positive number, or -1 for no limit", s.MaxAckPending)
	case s.DeliverPolicy != "" && s.DeliverPolicy != DeliverAll && s.DeliverPolicy != DeliverNew:
		return topology.Attribute("deliver_policy").Errorf(
			"%q is not supported: use %q or %q", s.DeliverPolicy, DeliverAll, DeliverNew)
	case s.DeliverPolicy == DeliverNew && s.ExistingStream == "":
		return topology.Attribute("deliver_policy").Errorf(
			"%q needs existing_stream, because a work-queue stream delivers all its messages; leave it out", s.DeliverPolicy)
	}
	return ValidateName("consumer", s.Queue().Consumer)
}

func (s Spec) validateFailureQueues() error {
	if err := s.ValidateFailureQueues(s.DeadLetterQueue, s.ParkedQueue, s.Names.DeadLetterQueue(), s.AllowMessageLoss); err != nil {
		return err
	}
	work := s.Queue()
	check := func(role topology.Role, name string) error {
		switch {
		case name == "":
			return nil
		case name == work.Stream || !work.Existing && OverlapsAny(work.Subjects, name):
			return fmt.Errorf("%s %q is the stream or a subject of topic %q, so failed messages would come back; choose another name", role.Text(), name, s.Topic)
		}
		return validateFailureName(s.Names, role, name)
	}
	return errors.Join(check(topology.RoleDeadLetter, s.DeadLetterQueue), check(topology.RoleParked, s.ParkedQueue))
}
