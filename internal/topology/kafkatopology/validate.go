package kafkatopology

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// maxName is the longest name of a Kafka topic.
const maxName = 249

var legalName = regexp.MustCompile(`^[A-Za-z0-9._-]+$`)

// ValidateName refuses a name that a Kafka topic cannot have. The parameter attribute labels the name in the error.
func ValidateName(attribute, name string) error {
	switch {
	case !legalName.MatchString(name) || name == "." || name == "..":
		return fmt.Errorf(`%s %q is not a valid Kafka topic: use letters, digits, ".", "_" and "-"`, attribute, name)
	case len(name) > maxName:
		return topology.Attribute(attribute).Errorf("%q is too long for Kafka: use at most %d characters", name, maxName)
	case strings.HasPrefix(name, "__"):
		return fmt.Errorf(`%s %q starts with "__", as Kafka's own topics do: choose another name`, attribute, name)
	}
	return nil
}

// ValidateGroup refuses a group id that an ACL cannot name.
func ValidateGroup(group string) error {
	unprintable := func(r rune) bool { return !unicode.IsPrint(r) || r == utf8.RuneError }
	if group == "" || group == "*" || strings.TrimSpace(group) != group || strings.ContainsFunc(group, unprintable) {
		return fmt.Errorf("group %q is not valid: use printable characters, without spaces at the ends", group)
	}
	return nil
}

func (id Identity) validate() error {
	c := id.Convention.OrDefault()
	if !slices.Contains(Conventions(), c) {
		return fmt.Errorf("convention %q does not exist on Kafka: use one of %s", c, topology.QuotedList(Conventions()))
	}
	if err := ValidateName("topic", id.Topic); err != nil {
		return err
	}
	if id.ConsumerGroup != "" && !legalName.MatchString(id.ConsumerGroup) {
		return topology.Attribute("consumer_group").Errorf(
			`%q becomes part of topic names: use letters, digits, ".", "_" and "-", `+
				"and set group_id for another id", id.ConsumerGroup)
	}
	if id.ConsumerGroup != "" {
		return cmp.Or(id.refuseReserved(id.Base()), ValidateGroup(id.Group()))
	}
	return ValidateGroup(id.Group())
}

// refuseReserved refuses a name with a suffix that the convention reserves. Do not call it for an existing topic,
// which the user cannot rename.
func (id Identity) refuseReserved(name string) error {
	c := id.Convention.OrDefault()
	_, suffix := c.SplitReserved(name)
	if c == topology.Redeliver && strings.HasSuffix(name, ReplaySuffix) {
		suffix = ReplaySuffix
	}
	if suffix == "" {
		return nil
	}
	return fmt.Errorf("name %q: the %s convention reserves names that end in %q; rename the topic or its group",
		name, c, suffix)
}

// acceptLossHint ends the error about a limit if the resource has the attribute allow_message_loss.
const acceptLossHint = ", or accept the loss with allow_message_loss = true"

// refuseSizeLimit refuses retention.bytes unless the loss is allowed.
func (o TopicOptions) refuseSizeLimit(allowLoss bool, hint string) error {
	if value, set := o.ExtraConfigs[RetentionBytes]; !set || value == "-1" || allowLoss {
		return nil
	}
	return topology.Attribute("extra_configs").Errorf(
		"must not set %q: a size limit deletes unread records, so remove it%s",
		RetentionBytes, hint)
}

// validate checks the options against the Kafka topics that were computed from them. ExtraConfigs may repeat the
// computed cleanup.policy, retention.ms or max.message.bytes, but must not change them.
func (o TopicOptions) validate(queues ...topology.KafkaQueue) error {
	switch {
	case o.Partitions < 0 || o.ReplicationFactor < 0 || o.MaxMessageBytes < 0:
		return errors.New("partitions, replication_factor and max_message_bytes must be positive")
	case o.Retention != Forever && (o.Retention < 0 || o.Retention%time.Millisecond != 0):
		return fmt.Errorf("retention %s is not valid: use a positive duration in whole milliseconds", o.Retention)
	}
	for _, keyAndFix := range [][2]string{
		{CleanupPolicy, "compaction deletes unread records, so remove it"},
		{RetentionMs, "set retention instead"},
		{MaxMessageBytes, "set max_message_bytes instead"},
		{KeyPartitions, "set the attribute of that name instead"},
	} {
		value, set := o.ExtraConfigs[keyAndFix[0]]
		differs := func(q topology.KafkaQueue) bool { return q.Configs[keyAndFix[0]] != value }
		if set && (keyAndFix[0] == KeyPartitions || slices.ContainsFunc(queues, differs)) {
			return topology.Attribute("extra_configs").Errorf("must not set %q: %s", keyAndFix[0], keyAndFix[1])
		}
	}
	return nil
}

// Validate refuses a topic that Kafka cannot support, or that would lose messages.
func (s Spec) Validate() error {
	if err := cmp.Or(s.Identity.validate(), s.TopicOptions.validate(s.Queue())); err != nil {
		return err
	}
	if s.Existing && (s.Partitions != 0 || s.Retention != 0 || len(s.ExtraConfigs) > 0) {
		return fmt.Errorf("topic %q is managed elsewhere: remove partitions, retention and extra_configs", s.Topic)
	}
	err := s.ValidateFailureQueues(s.DeadLetterQueue, s.ParkedQueue, s.FailureTopic(topology.RoleDeadLetter), s.AllowMessageLoss)
	if !s.Existing {
		err = cmp.Or(s.refuseReserved(s.Topic), s.refuseSizeLimit(s.AllowMessageLoss, acceptLossHint), err)
	}
	if s.DeadLetterQueue != "" {
		err = cmp.Or(err, s.validateFailureTopic(topology.RoleDeadLetter, s.DeadLetterQueue))
	}
	if s.ParkedQueue != "" {
		err = cmp.Or(err, s.validateFailureTopic(topology.RoleParked, s.ParkedQueue))
	}
	if replay := s.ReplayQueue(); replay != nil {
		err = cmp.Or(err, ValidateName("the replay topic", replay.Topic), s.validateReplay(*replay))
	}
	return errors.Join(err, cmp.Or(s.validateLadder(), s.validateRetry()))
}

func (s Spec) validateReplay(q topology.KafkaQueue) error {
	o := s.replayOptions()
	if o.Retention > 0 && !s.AllowMessageLoss {
		return fmt.Errorf("replay topic %q would delete unread records after %s: remove replay_retention%s",
			q.Topic, topology.FormatDuration(o.Retention), acceptLossHint)
	}
	err := cmp.Or(o.validate(q), o.refuseSizeLimit(s.AllowMessageLoss, acceptLossHint),
		CheckRetention(q.Topic, RetentionOf(q.Configs), s.retry()))
	if err != nil {
		return fmt.Errorf("in replay_retention or replay_extra_configs: %w", err)
	}
	return nil
}

func (s Spec) validateLadder() error {
	if len(s.Ladder) == 0 {
		return nil
	}
	for _, delay := range s.Retry.Delays {
		if s.Retry.Strategy == topology.Republish && !slices.Contains(s.Ladder, delay) {
			return topology.Attribute("retry.delays").Errorf("has %s, and hold_queues does not: add that delay to the ladder",
				topology.FormatDuration(delay))
		}
	}
	return Ladder{Identity: s.Identity, Delays: s.Ladder}.Validate()
}

func (s Spec) validateRetry() error {
	r := s.Retry
	switch r.StrategyOrDefault() {
	case topology.InPlace:
	case topology.Republish:
		if s.Sequenced {
			return fmt.Errorf("topic %q is sequenced, and a hold queue would let later records of a key pass: use the "+
				"strategy %q", s.Topic, topology.InPlace)
		}
		// Reuse ValidateInPlace: apart from the strategy, its rules apply to republishing too.
		r.Strategy = topology.InPlace
		return cmp.Or(r.ValidateInPlace(s.Topic, "Kafka"), Ladder{Identity: s.Identity, Delays: r.Delays}.Validate())
	default:
		return topology.Attribute("retry.strategy").Errorf("%q does not exist on Kafka: use %q or %q",
			r.Strategy, topology.InPlace, topology.Republish)
	}
	if err := r.ValidateDelayedRequeue(s.Names, "Kafka", MaxDelay); err != nil {
		return err
	}
	return s.CheckRetention(RetentionOf(s.Queue().Configs))
}

// CheckRetention calls the package-level [CheckRetention] with the spec's topic and retry policy.
func (s Spec) CheckRetention(retention time.Duration) error {
	return CheckRetention(s.Topic, retention, s.retry())
}

// CheckRetention refuses a work topic that would delete a record while it waits for a retry in place. A retention of 0
// has no limit.
func CheckRetention(topic string, retention time.Duration, r topology.ManifestRetry) error {
	totalWait := inPlaceWait(r)
	if retention == 0 || totalWait <= topology.MaxWaitAge(retention) {
		return nil
	}
	return fmt.Errorf("topic %q deletes records after %s, but their retries can take %s: raise its retention, or "+
		"shorten the retries", topic, topology.FormatDuration(retention),
		topology.FormatDuration(totalWait.Round(time.Second)))
}

// Validate refuses a ladder that Kafka or the convention cannot have.
func (l Ladder) Validate() error {
	err := cmp.Or(l.Identity.validate(), l.TopicOptions.validate(l.Queues()...), l.Convention.ValidateTiers(l.Delays),
		l.refuseSizeLimit(false, ""))
	switch {
	case err != nil:
		return err
	case l.Convention == topology.Shove:
		return fmt.Errorf("the %s convention has no hold queues on Kafka: use the strategy %q", l.Convention, topology.InPlace)
	case len(l.Delays) == 0:
		return fmt.Errorf("the ladder of topic %q has no delays: add one", l.Topic)
	case slices.Max(l.Delays) > MaxDelay:
		return fmt.Errorf("a delay of topic %q is longer than %s: shorten it", l.Topic, topology.FormatDuration(MaxDelay))
	}
	for tier, q := range l.Queues() {
		if retention := RetentionOf(q.Configs); retention > 0 && l.Delays[tier] > topology.MaxWaitAge(retention) {
			return fmt.Errorf("hold queue %q would delete a retry %s after it is due: raise its retention to 5m or more",
				q.Topic, topology.FormatDuration(l.Retention))
		}
		err = cmp.Or(err, ValidateName("hold queue", q.Topic))
	}
	return err
}

// Validate refuses a dead-letter or parked queue that Kafka or the convention cannot have.
func (q FailureQueue) Validate() error {
	if err := cmp.Or(q.Identity.validate(), q.TopicOptions.validate(q.Queue())); err != nil {
		return err
	}
	if q.Role == topology.RoleParked && !q.Convention.HasParkedQueue() {
		return fmt.Errorf("the %s convention has no parked queue: remove this resource, and unreadable messages go to the "+
			"dead-letter queue", q.Convention)
	}
	if q.Retention > 0 && !q.AllowMessageLoss {
		return fmt.Errorf("%s %q would delete unread records after %s: remove retention, or accept the loss with "+
			"allow_message_loss = true", q.Role.Text(), q.QueueName(), topology.FormatDuration(q.Retention))
	}
	return cmp.Or(q.refuseSizeLimit(q.AllowMessageLoss, acceptLossHint), q.validateFailureTopic(q.Role, q.QueueName()))
}

func (id Identity) validateFailureTopic(role topology.Role, name string) error {
	if name == id.ReplayTopic() {
		return fmt.Errorf("%s %q is the replay topic of %q, so failed messages would come back: choose another name",
			role.Text(), name, id.Topic)
	}
	names := id.Names
	if id.Convention == topology.Spring {
		names.ConsumerGroup = ""
	}
	return cmp.Or(ValidateName(role.Text(), name), names.ValidateFailureQueueName(role, name))
}
