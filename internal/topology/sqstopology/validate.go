package sqstopology

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Validate rejects a topic that SQS or the convention does not support, or that would silently lose messages. Every
// error states the problem, the reason and the fix.
func (s Spec) Validate() error {
	if err := s.Identity.Validate(topology.RoleWork); err != nil {
		return err
	}
	if err := errors.Join(s.QueueSettings.validate(s.Identity), s.validateFailureQueues(), s.validateHandlerTimeout()); err != nil {
		return err
	}
	if err := s.validateRetry(); err != nil {
		return err
	}
	if s.Custom() {
		return s.validateReceives() // the other checks are warnings, so that existing queues can be adopted unchanged
	}
	return errors.Join(s.validateReceives(), cmp.Or(s.validateDeadLetterRetention(), s.validateRetention()), s.validateDeadLetterSize())
}

// Validate refuses a dead-letter or parked queue that SQS or the convention does not support.
func (e FailureQueue) Validate() error {
	if e.Role != topology.RoleDeadLetter && e.Role != topology.RoleParked {
		return fmt.Errorf("role %q: use %q or %q", e.Role, topology.RoleDeadLetter, topology.RoleParked)
	}
	return cmp.Or(e.Identity.Validate(e.Role), e.validateFailureQueue(e.Role, e.QueueName()), e.validateSources(),
		e.QueueSettings.validate(e.Identity))
}

func (e FailureQueue) validateSources() error {
	attribute, names := "source_queues", e.SourceQueues
	if e.SourceQueue != "" {
		attribute, names = "source_queue", []string{e.SourceQueue}
	}
	switch {
	case e.SourceQueue != "" && len(e.SourceQueues) > 0:
		return topology.Attribute("source_queue").Errorf(
			"%q and source_queues: only one can be set; name all queues in source_queues", e.SourceQueue)
	case e.Role == topology.RoleParked && !e.Custom() && len(names) == 0 && e.Sources != "":
		return topology.Attribute("allowed_sources").Errorf(
			"%q: SQS does not redrive to a parked queue, consumers send messages there; "+
				"leave it out", e.Sources)
	case e.Role == topology.RoleParked && !e.Custom() && len(names) > 0:
		return topology.Attribute(attribute).Errorf(
			"%s: SQS does not redrive to a parked queue, consumers send messages there; leave it out",
			topology.QuotedList(names))
	case e.Sources != "" && !slices.Contains(SourceModes(), e.Sources):
		return topology.Attribute("allowed_sources").Errorf(
			"%q: use one of %s", e.Sources, topology.QuotedList(SourceModes()))
	case e.Sources == SourcesNone && !e.Custom():
		return topology.Attribute("allowed_sources").Errorf(
			"%q: topic %q could not redrive to its dead-letter queue; leave it out, or set convention = %q", e.Sources,
			e.Topic, topology.Custom)
	case e.Sources == SourcesListed && len(e.SourceQueueNames()) == 0:
		return topology.Attribute("allowed_sources").Errorf(
			"%q: queue %q lists no source queue; set source_queues, or leave allowed_sources out", e.Sources, e.Name)
	case len(names) > 0 && e.Sources != "" && e.Sources != SourcesListed:
		return topology.Attribute(attribute).Errorf(
			"%s: allowed_sources = %q does not use a list of queues; leave one of them out", topology.QuotedList(names),
			e.Sources)
	case len(names) > MaxSourceQueues:
		return topology.Attribute("source_queues").Problemf("there are %d, and SQS allows %d; use allowed_sources = %q",
			len(names), MaxSourceQueues, SourcesAll)
	}
	for _, name := range names {
		if name == e.QueueName() {
			return topology.Attribute(attribute).Errorf(
				"%q: this is the dead-letter queue itself; name the queue that redrives to it", name)
		}
		if err := e.validateSQSQueue(attribute, name); err != nil {
			return err
		}
	}
	return nil
}

func (s Spec) validateFailureQueues() error {
	switch {
	case s.DeadLetterVia != "" && !slices.Contains(DeadLetterVias(), s.DeadLetterVia):
		return topology.Attribute("dead_letter_via").Errorf("%q: use %q or %q", s.DeadLetterVia, ViaRedrive, ViaSend)
	case s.DeadLetterQueue == "" && s.DeadLetterVia != "":
		return topology.Attribute("dead_letter_via").Errorf(
			"= %q: topic %q has no dead-letter queue; set dead_letter_queue, or leave dead_letter_via out", s.DeadLetterVia,
			s.Topic)
	}
	err := s.names().ValidateFailureQueues(s.DeadLetterQueue, s.ParkedQueue, s.DeadLetterQueueName(), s.AllowMessageLoss)
	if err != nil {
		return err
	}
	for _, queue := range []struct{ key, name, attribute string }{
		{s.DeadLetterKMSKey, s.DeadLetterQueue, "dead_letter"}, {s.ParkedKMSKey, s.ParkedQueue, "parked"},
	} {
		if queue.key != "" && queue.name == "" {
			return fmt.Errorf("%s_kms_key %q: topic %q has no such queue; set %[1]s_queue, or leave %[1]s_kms_key out",
				queue.attribute, queue.key, s.Topic)
		}
	}
	if s.DeadLetterQueue != "" {
		if err := s.validateFailureQueue(topology.RoleDeadLetter, s.DeadLetterQueue); err != nil {
			return err
		}
	}
	if s.ParkedQueue != "" {
		if err := s.validateFailureQueue(topology.RoleParked, s.ParkedQueue); err != nil {
			return err
		}
	}
	switch s.Park {
	case "", topology.ParkReject:
	case topology.ParkPublish:
		if s.ParkedQueue == "" {
			return fmt.Errorf("park = %q: topic %q has no parked queue to send to; set parked_queue, or leave park out", s.Park, s.Topic)
		}
	default:
		return fmt.Errorf("park %q: use %q or %q", s.Park, topology.ParkReject, topology.ParkPublish)
	}
	return nil
}

func (s Spec) validateHandlerTimeout() error {
	visibility := s.attributes(s.FIFO, DefaultRetention).VisibilityTimeout()
	switch {
	case s.HandlerTimeout < 0:
		return topology.Attribute("handler_timeout").Errorf(
			"%s: use a positive duration, or leave it out", topology.FormatDuration(s.HandlerTimeout))
	case s.HandlerTimeout > MaxRetryDelay:
		return topology.Attribute("handler_timeout").Errorf(
			"%s: SQS limits a message's visibility timeout to %s from its receive, "+
				"of which %s is usable; shorten the handler, or move long work elsewhere",
			topology.FormatDuration(s.HandlerTimeout), topology.FormatDuration(MaxVisibility),
			topology.FormatDuration(MaxRetryDelay))
	case s.HandlerTimeout > visibility:
		return topology.Attribute("visibility_timeout").Errorf(
			"%s is shorter than handler_timeout %s: another consumer would receive a message that is still being handled; "+
				"set visibility_timeout to %s or more",
			topology.FormatDuration(visibility), topology.FormatDuration(s.HandlerTimeout), topology.FormatDuration(topology.RoundUp(s.HandlerTimeout, time.Second)))
	}
	return nil
}

func (s Spec) validateRetry() error {
	r := s.Retry
	if err := r.ValidateInPlace(s.Topic, "SQS"); err != nil {
		return err
	}
	if r.GiveUpAfter >= s.retention() {
		return topology.Attribute("retry.give_up_after").Errorf("%s of topic %q is not below the retention of %s: "+
			"SQS would silently delete the message before it is dead-lettered; raise retention (up to %s), or lower give_up_after", topology.FormatDuration(r.GiveUpAfter), s.Topic, topology.FormatDuration(s.retention()), topology.FormatDuration(MaxRetention))
	}
	if err := cmp.Or(s.Convention.ValidateDelays(r.Delays), validateVisibilityDelays(r.Delays, r.Jitter)); err != nil {
		return topology.Attribute("retry.delays").Problemf("%w", err)
	}
	if total := s.maxMessageAge() - float64(s.Delay); s.FIFO && total > float64(MaxRetryDelay) {
		return topology.Attribute("retry.max_retries").Errorf(
			"%d of topic %q is too high for a FIFO queue: the retries take up to %s%s. "+
				"To keep the group in order, all retries happen within one receive, which SQS limits to %s (%s is usable). "+
				"Lower retry.max_retries or retry.delays, or set retry.give_up_after. "+retryScope,
			r.MaxRetries, s.Topic, topology.FormatWait(total), s.handlerClause(),
			topology.FormatDuration(MaxVisibility), topology.FormatDuration(MaxRetryDelay))
	}
	return nil
}

// validateVisibilityDelays refuses delays that are not valid visibility timeouts. Jitter may lengthen a wait.
func validateVisibilityDelays(delays []time.Duration, jitter float64) error {
	for _, delay := range delays {
		longest := float64(delay) * (1 + jitter)
		switch {
		case delay%time.Second != 0:
			return fmt.Errorf("delay %s: SQS counts visibility timeouts in whole seconds; use %s", topology.FormatDuration(delay), topology.FormatDuration(topology.RoundUp(delay, time.Second)))
		case longest > float64(MaxRetryDelay):
			return fmt.Errorf("delay %s is too long for SQS: a message can stay invisible for %s from its receive, "+
				"of which %s is usable%s; shorten it%s",
				topology.FormatDuration(delay), topology.FormatDuration(MaxVisibility), topology.FormatDuration(MaxRetryDelay),
				jitterClause(longest, jitter), lowerJitterHint(delay))
		}
	}
	return nil
}

// jitterClause returns the clause of an error that states the delay with jitter, or "" if there is no jitter.
func jitterClause(longest, jitter float64) string {
	if jitter == 0 {
		return ""
	}
	return ", and with jitter it is up to " + topology.FormatWait(longest)
}

// lowerJitterHint returns the clause of an error that suggests less jitter, or "" if that would not help.
func lowerJitterHint(delay time.Duration) string {
	if delay > MaxRetryDelay {
		return ""
	}
	return ", or lower retry.jitter"
}

func (s Spec) validateReceives() error {
	if s.DeadLetterQueue == "" {
		return nil
	}
	if s.DeadLetterVia == ViaSend {
		if s.MaxReceiveCount() == 0 {
			return topology.Attribute("retry.max_retries").Errorf("%d of topic %q: SQS allows at most %d receives, "+
				"of which dead_letter_via = %q reserves %d for crashes; lower retry.max_retries to %d or less",
				s.Retry.MaxRetries, s.Topic, MaxReceives, ViaSend, topology.DeliveryHeadroom, MaxReceives-topology.DeliveryHeadroom)
		}
		return nil
	}
	if s.Retry.MaxRetries > MaxReceives-1 {
		return topology.Attribute("retry.max_retries").Errorf("%d of topic %q needs one more receive than retries, "+
			"and SQS allows at most %d receives; lower retry.max_retries to %d or less",
			s.Retry.MaxRetries, s.Topic, MaxReceives, MaxReceives-1)
	}
	return nil
}

// validateDeadLetterRetention refuses a dead-letter queue that may delete a message as it arrives.
func (s Spec) validateDeadLetterRetention() error {
	if s.DeadLetterQueue != "" && s.DeadLetterRetention != 0 && expiresOnArrival(s.retention(), s.DeadLetterRetention, s.FIFO) {
		return fmt.Errorf("dead-letter queue %q keeps messages for %s and topic %q for %s: "+
			"on a standard queue SQS counts retention from the first send, "+
			"so a dead letter may be deleted as it arrives; raise the dead-letter queue's retention to %s or more (up to %s), "+
			"or lower the topic's",
			s.DeadLetterQueue, topology.FormatDuration(s.DeadLetterRetention), s.Topic, topology.FormatDuration(s.retention()), topology.FormatDuration(s.retention()), topology.FormatDuration(MaxRetention))
	}
	return nil
}

// validateRetention refuses retries that can take longer than the queue's retention.
func (s Spec) validateRetention() error {
	longest := s.maxMessageAge()
	if longest < float64(topology.MaxWaitAge(s.retention())) {
		return nil
	}
	fix := "even the maximum retention is too short"
	if longest < float64(topology.MaxWaitAge(MaxRetention)) {
		fix = fmt.Sprintf("raise retention to %s or more", topology.FormatDuration(retentionFor(longest)))
	}
	return fmt.Errorf("topic %q: its retries take up to %s with jitter%s, but the queue keeps a message for %s. "+
		"SQS would silently delete it before it is dead-lettered; %s, or lower retry.max_retries or the delays, "+
		"or set retry.give_up_after. "+retryScope,
		s.Topic, topology.FormatWait(longest), s.handlerClause(), topology.FormatDuration(s.retention()), fix)
}

// retryScope follows advice to edit the retry policy.
const retryScope = "On SQS, max_retries sets maxReceiveCount; only redeliver's consumer obeys the delays and " +
	"give_up_after"

// validateDeadLetterSize rejects a dead-letter queue whose maximum message size is below the topic's. It accepts AWS's
// old default if the topic sets no size.
func (s Spec) validateDeadLetterSize() error {
	largest := cmp.Or(s.MaxMessageSize, MaxMessageSize)
	if s.DeadLetterQueue == "" || s.DeadLetterMessageSize == 0 || s.DeadLetterMessageSize >= largest ||
		s.MaxMessageSize == 0 && s.DeadLetterMessageSize == OldMaxMessageSize {
		return nil
	}
	return fmt.Errorf("dead-letter queue %q accepts messages of up to %d bytes and topic %q of up to %d, "+
		"so a larger message could not be dead-lettered; raise max_message_size of the dead-letter queue to %d, or lower the topic's", s.DeadLetterQueue, s.DeadLetterMessageSize, s.Topic, largest, largest)
}

func (s Spec) handlerClause() string {
	if s.HandlerTimeout == 0 {
		return ""
	}
	return ", every handler's full timeout included"
}

// retentionFor returns the shortest retention, in whole minutes, that lets a message wait for ns nanoseconds.
func retentionFor(ns float64) time.Duration {
	retention := time.Duration(ns).Truncate(time.Minute)
	for float64(topology.MaxWaitAge(retention)) <= ns {
		retention += time.Minute
	}
	return retention
}

// maxMessageAge is how old a message can become before its retries are spent, in nanoseconds.
func (s Spec) maxMessageAge() float64 {
	return s.Retry.InPlaceManifest(MaxVisibility).MaxMessageAge(s.Delay, s.HandlerTimeout)
}

// validate refuses settings that SQS does not accept for a queue of this type.
func (q QueueSettings) validate(id Identity) error {
	for _, d := range []struct {
		name               string
		value              time.Duration
		minValue, maxValue time.Duration
	}{
		{"visibility_timeout", q.VisibilityTimeout, 0, MaxVisibility},
		{"retention", q.Retention, MinRetention, MaxRetention},
		{"delay", q.Delay, 0, MaxQueueDelay},
		{"receive_wait", q.ReceiveWait, 0, MaxReceiveWait},
		{"kms_data_key_reuse", q.KMSDataKeyReuse, MinKMSReuse, MaxKMSReuse},
	} {
		switch {
		case d.value == 0: // the default
		case d.value%time.Second != 0:
			return topology.Attribute(d.name).Errorf(
				"%s: SQS counts in whole seconds; use %s", d.value, topology.FormatDuration(topology.RoundUp(d.value, time.Second)))
		case d.value < d.minValue || d.value > d.maxValue:
			return topology.Attribute(d.name).Errorf("%s: SQS allows %s to %s; use a value in that range",
				topology.FormatDuration(d.value), topology.FormatDuration(d.minValue), topology.FormatDuration(d.maxValue))
		}
	}
	if q.MaxMessageSize != 0 && (q.MaxMessageSize < MinMessageSize || q.MaxMessageSize > MaxMessageSize) {
		return topology.Attribute("max_message_size").Errorf(
			"%d: SQS allows %d to %d bytes; use a value in that range", q.MaxMessageSize, MinMessageSize, MaxMessageSize)
	}
	if _, err := CanonicalPolicy(q.Policy); err != nil {
		return err
	}
	return errors.Join(q.validateEncryption(), q.validateFIFO(id.FIFO), id.validateTags(q.Tags))
}

func (q QueueSettings) validateEncryption() error {
	switch {
	case q.SSE != "" && !slices.Contains(SSEModes(), q.SSE):
		return fmt.Errorf("encryption %q: use one of %s", q.SSE, topology.QuotedList(SSEModes()))
	case q.SSE == SSEKMS && q.KMSKey == "":
		return fmt.Errorf("encryption = %q needs a key; set kms_key to a key's id, ARN or alias (%q is the AWS managed key)", q.SSE, managedKMSAlias)
	case q.KMSKey != "" && q.sse() != SSEKMS:
		return topology.Attribute("kms_key").Errorf(
			"%q: encryption = %q does not use a KMS key; leave one of them out", q.KMSKey, q.SSE)
	case q.KMSDataKeyReuse != 0 && q.KMSKey == "":
		return topology.Attribute("kms_data_key_reuse").Errorf(
			"%s has no effect without kms_key; leave it out, or set kms_key", topology.FormatDuration(q.KMSDataKeyReuse))
	}
	return nil
}

func (q QueueSettings) validateFIFO(fifo bool) error {
	if !fifo {
		for _, a := range []struct {
			name string
			set  bool
		}{
			{"content_based_deduplication", q.ContentBasedDeduplication},
			{"deduplication_scope", q.DeduplicationScope != ""},
			{"throughput_limit", q.ThroughputLimit != ""},
		} {
			if a.set {
				return topology.Attribute(a.name).Problemf("SQS allows it only on FIFO queues; leave it out, or set fifo = true")
			}
		}
		return nil
	}
	switch {
	case q.DeduplicationScope != "" && !slices.Contains(DeduplicationScopes(), q.DeduplicationScope):
		return topology.Attribute("deduplication_scope").Errorf(
			"%q: use one of %s", q.DeduplicationScope, topology.QuotedList(DeduplicationScopes()))
	case q.ThroughputLimit != "" && !slices.Contains(ThroughputLimits(), q.ThroughputLimit):
		return topology.Attribute("throughput_limit").Errorf(
			"%q: use one of %s", q.ThroughputLimit, topology.QuotedList(ThroughputLimits()))
	case q.ThroughputLimit == LimitPerGroupID && q.DeduplicationScope != ScopeMessageGroup:
		return topology.Attribute("throughput_limit").Errorf("%q: SQS requires deduplication per message group for it; "+
			"set deduplication_scope = %q, or leave throughput_limit out",
			q.ThroughputLimit, ScopeMessageGroup)
	}
	return nil
}

// The lengths of a tag's key and value, in characters.
const (
	maxTagKey   = 128
	maxTagValue = 256
)

// validateTags refuses tags that a queue cannot have. Under the custom convention it leaves the check of their
// characters to SQS.
func (id Identity) validateTags(tags map[string]string) error {
	if len(tags) > MaxQueueTags {
		return fmt.Errorf("tags: there are %d and a queue has at most %d, default tags included; leave %d out", len(tags), MaxQueueTags, len(tags)-MaxQueueTags)
	}
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		switch value := tags[key]; {
		case key == "":
			return errors.New("tags: one has an empty key; give it one")
		case strings.HasPrefix(strings.ToLower(key), "aws:"):
			return fmt.Errorf("tag %q: keys that start with \"aws:\" are reserved by AWS; choose another", key)
		case len([]rune(key)) > maxTagKey:
			return fmt.Errorf("tag %q: its key has %d characters and AWS allows %d; shorten it", key, len([]rune(key)), maxTagKey)
		case len([]rune(value)) > maxTagValue:
			return fmt.Errorf("tag %q: its value has %d characters and AWS allows %d; shorten it", key, len([]rune(value)), maxTagValue)
		case !id.Custom() && strings.IndexFunc(key+value, isForbiddenInTag) >= 0:
			return fmt.Errorf("tag %q = %q: tags allow only letters, digits, spaces and _ . : / = + - @; replace the other characters", key, value)
		}
	}
	return nil
}

// isForbiddenInTag reports whether AWS forbids r in a tag.
func isForbiddenInTag(r rune) bool {
	return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !unicode.IsSpace(r) && !strings.ContainsRune("_.:/=+-@", r)
}

// WholeSeconds rounds a schedule's delays up to whole seconds, as SQS requires. It rejects a delay that is too long for
// SQS.
func WholeSeconds(schedule []time.Duration) ([]time.Duration, error) {
	out := make([]time.Duration, len(schedule))
	for i, delay := range schedule {
		out[i] = topology.RoundUp(delay, time.Second)
	}
	return out, validateVisibilityDelays(out, 0)
}
