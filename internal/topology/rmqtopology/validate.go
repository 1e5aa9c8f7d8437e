package rmqtopology

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Validate refuses a topic that the broker or the convention does not support, or that would silently lose messages.
// Every error states the problem, the reason and the fix.
func (s Spec) Validate() error {
	if err := s.Identity.Validate(); err != nil {
		return err
	}
	return errors.Join(s.validateQueueType(), s.validateFailureQueues(), s.ValidateDeadLetterVia(), s.ValidateLadder(),
		s.validateSequence(), s.validateRetry(), s.validateLimits(), s.validateBindings(), s.validateExtra())
}

func (s Spec) validateQueueType() error {
	types := schemeOf(s.Convention).workTypes
	if !slices.Contains(types, s.queueType()) {
		return topology.Attribute("queue_type").Errorf(
			"%q: under the %s convention a work queue is %s; use that or leave queue_type out", s.QueueType,
			s.Convention.OrDefault(), topology.QuotedList(types))
	}
	return nil
}

func (s Spec) validateFailureQueues() error {
	err := cmp.Or(s.ValidateFailureQueue(topology.RoleDeadLetter, s.DeadLetterQueue),
		s.names().ValidateFailureQueues(s.DeadLetterQueue, s.ParkedQueue, s.DeadLetterQueueName(), s.AllowMessageLoss),
		s.ValidateFailureQueue(topology.RoleParked, s.ParkedQueue))
	if err != nil {
		return err
	}
	switch s.Park {
	case "":
	case topology.ParkReject:
		if s.parkMode() != topology.ParkReject {
			return fmt.Errorf("park = %q has no effect with the strategy %q, whose consumers always publish to the parked queue; "+
				"remove park or parked_queue",
				s.Park, s.Retry.StrategyOrDefault())
		}
	case topology.ParkPublish:
		if s.ParkedQueue == "" {
			return fmt.Errorf("park = %q: topic %q has no parked queue to publish to; set parked_queue, or leave park out", s.Park, s.Topic)
		}
	default:
		return fmt.Errorf("park %q: use %q or %q", s.Park, topology.ParkReject, topology.ParkPublish)
	}
	return nil
}

// ValidateFailureQueue refuses a dead-letter or parked queue name that the topic already uses for something else. An
// empty name means no queue, and is valid.
func (s Spec) ValidateFailureQueue(role topology.Role, name string) error {
	if name == "" {
		return nil
	}
	return cmp.Or(ValidateName(role.Text(), name), s.names().ValidateFailureQueueName(role, name))
}

// ValidateLadder refuses invalid delays (see [topology.Convention.ValidateTiers]), and ladders or shards that the
// convention does not support.
func (s Spec) ValidateLadder() error {
	scheme := schemeOf(s.Convention)
	if len(s.HoldDelays) > 0 && scheme.noLadderReason != "" {
		return fmt.Errorf("the %s convention does not support a hold ladder: %s",
			s.Convention.OrDefault(), scheme.noLadderReason)
	}
	if err := s.Convention.ValidateTiers(s.HoldDelays); err != nil {
		return err
	}
	if s.isCustom() && len(s.HoldDelays) != len(s.customHolds) {
		return fmt.Errorf("the %s convention derives no names for hold queues; name them in hold_queues", topology.Custom)
	}
	if s.JitterShards < 0 || s.JitterShards > 100 {
		return topology.Attribute("jitter_shards").Errorf("%d: use 1 (not split) to 100", s.JitterShards)
	}
	if s.JitterShards > 1 {
		if !scheme.allowsJitterShards {
			return topology.Attribute("jitter_shards").Errorf(
				"%d: the %s convention has one hold queue per tier; leave it out", s.JitterShards, s.Convention.OrDefault())
		}
		if s.shardDelays == nil && !(s.JitterFactor > 0 && s.JitterFactor < 1) {
			return topology.Attribute("jitter_factor").Errorf(
				"%v: with jitter_shards it must be above 0 and below 1", s.JitterFactor)
		}
	} else if s.JitterFactor != 0 {
		return topology.Attribute("jitter_factor").Errorf(
			"%v has no effect without jitter_shards above 1; leave it out or set jitter_shards", s.JitterFactor)
	}
	if err := s.validateShards(); err != nil {
		return err
	}
	for tier, delay := range s.HoldDelays {
		for shard := range s.holdShards() {
			if err := s.validateDerived(s.holdQueueName(tier, delay, shard)); err != nil {
				return err
			}
			if ttl := s.shardTTL(tier, shard); ttl < 1 || ttl > topology.MaxDelay.Milliseconds() {
				return fmt.Errorf("delay %s: its shard %d would wait %d ms, outside the range of 1 to %d; change the delay or jitter_factor",
					topology.FormatDuration(delay), shard, ttl, topology.MaxDelay.Milliseconds())
			}
		}
	}
	return nil
}

func (s Spec) validateBindings() error {
	for _, b := range s.Bindings {
		if b.Source == "" {
			return fmt.Errorf("a binding of topic %q names no exchange: every queue is bound to the default exchange already; leave the binding out", s.Topic)
		}
		if err := validateText("exchange of a binding", b.Source); err != nil {
			return err
		}
		switch {
		case len(b.RoutingKey) > MaxNameBytes:
			return fmt.Errorf("binding to exchange %q: its routing key has %d bytes and RabbitMQ allows %d; shorten it", b.Source, len(b.RoutingKey), MaxNameBytes)
		case !utf8.ValidString(b.RoutingKey):
			return fmt.Errorf("binding to exchange %q: its routing key %q is not valid UTF-8, and RabbitMQ's management API cannot carry it; use UTF-8", b.Source, b.RoutingKey)
		}
		if _, err := normaliseForDeclare(b.Arguments); err != nil {
			return fmt.Errorf("binding to exchange %q: %w", b.Source, err)
		}
	}
	return nil
}

func (s Spec) validateExtra() error {
	for _, role := range []topology.Role{topology.RoleWork, topology.RoleHold, topology.RoleDeadLetter, topology.RoleParked} {
		if _, err := s.extraArguments(role); err != nil {
			return err
		}
	}
	return nil
}

// extraArguments validates a role's extra arguments, and converts them to the types of [topology.Arguments].
func (s Spec) extraArguments(role topology.Role) (topology.Arguments, error) {
	args, err := normaliseForDeclare(s.Extra[role])
	if err != nil {
		return nil, topology.Attribute("extra_arguments").Problemf("%w", err)
	}
	if value, ok := args[ArgExpires]; ok {
		return nil, topology.Attribute("extra_arguments").Errorf(
			"%q = %s: RabbitMQ would delete the queue with its messages while it has no consumers; leave it out",
			ArgExpires, topology.CanonicalJSON(value))
	}
	if value, ok := args[ArgConsumerTimeout]; ok {
		if ms, isInt := value.(int64); !isInt || ms < 1 || ms > maxTimeoutMillis {
			return nil, topology.Attribute("extra_arguments").Errorf(
				"%q = %s: a consumer timeout must be a whole number of milliseconds from 1 to %d",
				ArgConsumerTimeout, topology.CanonicalJSON(value), maxTimeoutMillis)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(args)) {
		if rule := knownSettings[key].value; rule.isValid != nil && !rule.isValid(args[key]) {
			return nil, topology.Attribute("extra_arguments").Errorf(
				"%q = %s: it must be %s, or the broker would refuse the queue",
				key, topology.CanonicalJSON(args[key]), rule.text)
		}
	}
	return args, nil
}

// maxTimeoutMillis is the longest consumer timeout in milliseconds that a [time.Duration] holds. RabbitMQ itself has
// no limit.
const maxTimeoutMillis = math.MaxInt64 / int64(time.Millisecond)

// normaliseForDeclare normalises arguments for a declaration. It refuses nulls, as the management API does
// (null_not_allowed).
func normaliseForDeclare(args topology.Arguments) (topology.Arguments, error) {
	normalised, err := topology.NormaliseArguments(args)
	if err != nil {
		return nil, err
	}
	for _, key := range slices.Sorted(maps.Keys(normalised)) {
		if containsNull(normalised[key]) {
			return nil, fmt.Errorf("argument %q is or contains null, which RabbitMQ refuses; leave it out", key)
		}
	}
	return normalised, nil
}

func containsNull(value any) bool {
	switch v := value.(type) {
	case nil:
		return true
	case []any:
		return slices.ContainsFunc(v, containsNull)
	case map[string]any:
		for _, element := range v {
			if containsNull(element) {
				return true
			}
		}
	}
	return false
}

// LossyArguments returns the extra arguments that make a dead-letter or parked queue drop messages, sorted. There are
// none if the queue has its own dead-letter exchange. A length limit is also safe if the full queue rejects new
// messages, and the source queue keeps the rejected dead letters.
func LossyArguments(c topology.Convention, extra topology.Arguments) []string {
	if _, hasDLX := extra[ArgDeadLetterExchange]; hasDLX {
		return nil
	}
	keys := []string{ArgMaxLength, ArgMaxLengthBytes, ArgMessageTTL}
	if schemeOf(c).preventsLoss && extra[ArgOverflow] == "reject-publish" {
		keys = []string{ArgMessageTTL}
	}
	return slices.DeleteFunc(keys, func(key string) bool { _, set := extra[key]; return !set })
}
