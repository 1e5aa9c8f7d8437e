package rmqtopology

import (
	"cmp"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// MaxNameBytes is the longest name of a queue or exchange on RabbitMQ.
const MaxNameBytes = 255

// DefaultVHost is the virtual host that is used if none is named.
const DefaultVHost = "/"

// Identity has the values from which a topic's names are computed.
type Identity struct {
	// Topic is the topic's name, which is also its work queue's name under every convention.
	Topic string
	// Convention is the naming scheme; "" is [topology.Redeliver].
	Convention topology.Convention
	// ConsumerGroup is inserted between the topic's name and the suffix of a derived name. Only [topology.Shove] has
	// it.
	ConsumerGroup string
	// VHost is the virtual host; "" is [DefaultVHost]. It is part of no name.
	VHost string
}

// names returns the broker-independent part of the identity.
func (id Identity) names() topology.Names {
	return topology.Names{Topic: id.Topic, Convention: id.Convention, ConsumerGroup: id.ConsumerGroup}
}

// base is the prefix of every derived name.
func (id Identity) base() string { return id.names().Base() }

func (id Identity) vhost() string {
	return cmp.Or(id.VHost, DefaultVHost)
}

// WorkQueueName is the name of the topic's work queue.
func (id Identity) WorkQueueName() string { return id.Topic }

// DeadLetterQueueName is the name the convention gives the topic's dead-letter queue.
func (id Identity) DeadLetterQueueName() string { return id.names().DeadLetterQueue() }

// ParkedQueueName is the convention's name for the topic's parked queue, or "" if the convention has none.
func (id Identity) ParkedQueueName() string { return id.names().ParkedQueue() }

// RetryExchangeName is the topic's own exchange, to which its hold, dead-letter and parked queues are bound. It is ""
// if the convention has none.
func (id Identity) RetryExchangeName() string {
	if exchange := schemeOf(id.Convention).holdExchange; exchange != nil {
		return exchange(id.base())
	}
	return ""
}

// HoldQueueName names the hold queue of a tier (from 0) with the given delay. shard is 0 if the tier is not split.
func (id Identity) HoldQueueName(tier int, delay time.Duration, shard int) string {
	name := id.names().HoldQueue(tier, delay)
	if name != "" && shard > 0 {
		name = fmt.Sprintf("%s.s%d", name, shard)
	}
	return name
}

// MigratingQueueName is the queue that holds the work queue's messages while its arguments change.
func (id Identity) MigratingQueueName() string { return id.Topic + topology.MigratingSuffix }

// Validate refuses names that the broker or the convention does not allow. Names that depend on more than the identity,
// such as hold queues and a custom dead-letter queue name, are checked when they are computed.
func (id Identity) Validate() error {
	convention, err := topology.ParseConvention(string(id.Convention))
	if err != nil {
		return err
	}
	if err := ValidateName("topic", id.Topic); err != nil {
		return err
	}
	if base, suffix := convention.SplitReserved(id.Topic); base != "" {
		return fmt.Errorf("topic %q: under the %s convention a name that ends in %q is reserved for topic %q; "+
			"rename the topic", id.Topic, convention, suffix, base)
	}
	if id.ConsumerGroup != "" {
		if err := id.validateGroup(); err != nil {
			return err
		}
	}
	for _, derived := range []string{id.DeadLetterQueueName(), id.ParkedQueueName(), id.RetryExchangeName(), id.MigratingQueueName()} {
		if err := id.validateDerived(derived); err != nil {
			return err
		}
	}
	return ValidateVHost(id.vhost())
}

func (id Identity) validateGroup() error {
	if id.Convention.HasConsumerGroups() {
		if err := validateText("consumer group", id.ConsumerGroup); err != nil {
			return err
		}
	}
	return id.names().ValidateGroup()
}

// ValidateName refuses a queue or exchange name that RabbitMQ does not accept. kind describes the object in the error.
func ValidateName(kind, name string) error {
	if err := validateText(kind, name); err != nil {
		return err
	}
	switch {
	case strings.HasPrefix(name, "amq."):
		return fmt.Errorf("%s %q: names that start with \"amq.\" are reserved by RabbitMQ; choose another name", kind, name)
	case name == "." || name == "..":
		return fmt.Errorf("%s %q: HTTP resolves this name as a path segment, so the management API cannot address it; choose another name", kind, name)
	}
	return nil
}

// validateText refuses text that is invalid as a name or as part of a name.
func validateText(kind, name string) error {
	switch {
	case name == "":
		return fmt.Errorf("%s: the name is empty, so RabbitMQ would generate one; set a name", kind)
	case !utf8.ValidString(name):
		return fmt.Errorf("%s %q: the name is not valid UTF-8, and RabbitMQ's management API cannot address it; use UTF-8", kind, name)
	case strings.ContainsRune(name, 0):
		return fmt.Errorf("%s %q: the name has a NUL byte in it; remove it", kind, name)
	case strings.ContainsAny(name, "\r\n"):
		// Measured on 3.10.8: declaring "a\nb" creates "ab", which may belong to another topic.
		return fmt.Errorf("%s %q: the name contains a line break, which RabbitMQ would silently strip to give %q; remove it",
			kind, name, strings.NewReplacer("\r", "", "\n", "").Replace(name))
	case len(name) > MaxNameBytes:
		return fmt.Errorf("%s %q: the name has %d bytes and RabbitMQ allows %d; shorten it by %d",
			kind, name, len(name), MaxNameBytes, len(name)-MaxNameBytes)
	}
	return nil
}

// ValidateVHost refuses an invalid virtual host name.
func ValidateVHost(name string) error {
	switch {
	case name == "":
		return fmt.Errorf("vhost: the name is empty; the default one is called %q", DefaultVHost)
	case !utf8.ValidString(name):
		return fmt.Errorf("vhost %q: the name is not valid UTF-8, and RabbitMQ's management API cannot address it; use UTF-8", name)
	case name == "." || name == "..":
		return fmt.Errorf("vhost %q: HTTP resolves this name as a path segment, so the management API cannot address it; use another vhost", name)
	case len(name) > MaxNameBytes:
		return fmt.Errorf("vhost %q: the name has %d bytes and RabbitMQ allows %d; use another vhost", name, len(name), MaxNameBytes)
	}
	return nil
}

// validateDerived checks a name that is derived from the topic's name.
func (id Identity) validateDerived(derived string) error {
	switch {
	case strings.HasPrefix(derived, "amq."):
		return fmt.Errorf("topic %q: the derived name %q starts with \"amq.\", which is reserved by RabbitMQ; give the topic another name", id.Topic, derived)
	case len(derived) > MaxNameBytes:
		return fmt.Errorf("topic %q: the derived name %q has %d bytes and RabbitMQ allows %d; shorten the topic's name by %d",
			id.Topic, derived, len(derived), MaxNameBytes, len(derived)-MaxNameBytes)
	}
	return nil
}

// ForeignFailureQueue returns the other topic from which a dead-letter or parked queue's name seems to be derived. It
// returns "" if the name is derived from this topic or from no topic.
func (id Identity) ForeignFailureQueue(name string) string { return id.names().OtherTopicOf(name) }
