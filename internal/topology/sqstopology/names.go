package sqstopology

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// MaxNameLength is the longest name of a queue on SQS, [fifoSuffix] included.
const MaxNameLength = 80

// fifoSuffix ends the name of every FIFO queue.
const fifoSuffix = ".fifo"

// Identity holds the values from which a topic's names on Amazon SQS are computed.
type Identity struct {
	// Topic is the topic's name. The work queue has the same name, plus ".fifo" if it is a [FIFO] queue.
	Topic string
	// Convention is the naming scheme; "" is [topology.Redeliver].
	Convention topology.Convention
	// ConsumerGroup goes between the topic's name and the suffix of a derived name. Only [topology.Shove] uses it.
	ConsumerGroup string
	// FIFO makes all of the topic's queues FIFO queues.
	FIFO bool
	// Region and Account say where the queues are. Names do not depend on them, ARNs and URLs do.
	Region, Account string
	// Partition is the AWS partition in ARNs. If it is empty, it is derived from the region.
	Partition string
}

// names returns the topic's broker-independent names, without the FIFO suffix.
func (id Identity) names() topology.Names {
	return topology.Names{Topic: id.Topic, Convention: id.Convention, ConsumerGroup: id.ConsumerGroup}
}

// Custom reports whether the queues follow no convention: no name or attribute is implied, and risky settings cause
// warnings instead of errors.
func (id Identity) Custom() bool { return id.Convention == topology.Custom }

func (id Identity) queueType() topology.QueueType {
	if id.FIFO {
		return FIFO
	}
	return Standard
}

// withFIFOSuffix appends ".fifo" to a non-empty name if the topic is FIFO.
func (id Identity) withFIFOSuffix(name string) string {
	if name != "" && id.FIFO {
		return name + fifoSuffix
	}
	return name
}

// WorkQueueName is the name of the topic's work queue.
func (id Identity) WorkQueueName() string { return id.withFIFOSuffix(id.Topic) }

// DeadLetterQueueName is the name the convention gives the topic's dead-letter queue.
func (id Identity) DeadLetterQueueName() string {
	return id.withFIFOSuffix(id.names().DeadLetterQueue())
}

// ParkedQueueName is the name the convention gives the topic's parked queue; "" if the convention has none.
func (id Identity) ParkedQueueName() string { return id.withFIFOSuffix(id.names().ParkedQueue()) }

// ForeignFailureQueue returns the other topic from which a dead-letter or parked queue's name appears to be derived. It
// returns "" if the name derives from this topic or from no topic.
func (id Identity) ForeignFailureQueue(name string) string {
	return id.names().OtherTopicOf(strings.TrimSuffix(name, fifoSuffix))
}

// Conventions are the conventions whose queue names are valid on SQS, the default first.
func Conventions() []topology.Convention {
	return []topology.Convention{topology.Redeliver, topology.Shove}
}

// TopicOf returns the topic and role that a queue's name implies under the convention. A name that is not derived from
// a topic is taken as a work queue. ok is false if no topic can have such a queue.
func TopicOf(c topology.Convention, group, queue string) (topic string, role topology.Role, fifo, ok bool) {
	name, fifo := strings.CutSuffix(queue, fifoSuffix)
	topic, role = name, topology.RoleWork
	if base, _ := c.SplitReserved(name); base != "" {
		topic = base
		if group != "" {
			topic, _ = strings.CutSuffix(base, "-"+group)
		}
	}
	id := Identity{Topic: topic, Convention: c, ConsumerGroup: group, FIFO: fifo}
	switch queue {
	case id.DeadLetterQueueName():
		role = topology.RoleDeadLetter
	case id.ParkedQueueName():
		role = topology.RoleParked
	case id.WorkQueueName():
	default:
		return "", "", false, false
	}
	if id.Validate(role) != nil {
		return "", "", false, false
	}
	return topic, role, fifo, true
}

// Validate rejects names that SQS or the convention does not allow. role selects the queue to check.
func (id Identity) Validate(role topology.Role) error {
	convention, err := topology.ParseConvention(string(id.Convention))
	if err != nil {
		return err
	}
	if id.Topic != "" && strings.HasSuffix(id.Topic, fifoSuffix) {
		return fmt.Errorf("topic %q: the suffix %q is reserved for FIFO queues and is added automatically; "+
			"set fifo = true and call the topic %q",
			id.Topic, fifoSuffix, strings.TrimSuffix(id.Topic, fifoSuffix))
	}
	switch {
	case id.Topic != "" || role == topology.RoleWork:
		if err := validateText("topic", id.Topic); err != nil {
			return err
		}
	case !id.Custom():
		return fmt.Errorf("topic: a %s under the %s convention belongs to a topic; set topic, or set name and convention = %q", role.Text(), convention, topology.Custom)
	}
	if derived := (topology.Names{Topic: id.Topic, Convention: convention}).DeadLetterQueue(); strings.Contains(derived, ".") {
		return fmt.Errorf("convention %q: it names the dead-letter queue %q, but SQS names cannot contain dots; use one of %s", convention, derived, topology.QuotedList(Conventions()))
	}
	if base, suffix := convention.SplitReserved(id.Topic); base != "" {
		return fmt.Errorf("topic %q: under the %s convention the suffix %q is reserved for a queue derived from topic "+
			"%q; give the topic another name", id.Topic, convention, suffix, base)
	}
	if id.ConsumerGroup != "" {
		if convention.HasConsumerGroups() {
			if err := validateText("consumer group", id.ConsumerGroup); err != nil {
				return err
			}
		}
		if err := id.names().ValidateGroup(); err != nil {
			return err
		}
	}
	if role == topology.RoleParked && !id.Convention.HasParkedQueue() {
		return fmt.Errorf("the %s convention has no parked queue, because its libraries have none; "+
			"unreadable messages go to the dead-letter queue", convention)
	}
	for _, derived := range []string{id.WorkQueueName(), id.DeadLetterQueueName(), id.ParkedQueueName()} {
		if excess := len(derived) - MaxNameLength; excess > 0 {
			return fmt.Errorf("topic %q: the name %q has %d characters and SQS allows %d; shorten the topic's name by %d",
				id.Topic, derived, len(derived), MaxNameLength, excess)
		}
	}
	return id.validateLocation()
}

var (
	illegalNameChar = regexp.MustCompile(`[^A-Za-z0-9_-]`)
	awsAccount      = regexp.MustCompile(`^[0-9]{12}$`)
	awsRegion       = regexp.MustCompile(`^[a-z0-9-]+$`)
)

// validateText checks the part of a queue name before the FIFO suffix.
func validateText(kind, name string) error {
	if name == "" {
		return fmt.Errorf("%s: the name is empty; give it one", kind)
	}
	if char := illegalNameChar.FindString(name); char != "" {
		return fmt.Errorf(`%s %q: SQS names allow only letters, digits, "-" and "_", and this one has a %q; replace it`,
			kind, name, char)
	}
	return nil
}

// validateSQSQueue checks that name is valid for a queue of the topic's type, standard or FIFO.
func (id Identity) validateSQSQueue(kind, name string) error {
	base, fifo := strings.CutSuffix(name, fifoSuffix)
	switch {
	case id.Topic == "" && name != "" && id.FIFO != fifo:
		return fmt.Errorf("%s %q: fifo is %t, and only the names of FIFO queues end in %q; change the name, or set fifo = %t", kind, name, id.FIFO, fifoSuffix, fifo)
	case id.FIFO && !fifo:
		return fmt.Errorf("%s %q: topic %q is FIFO, so it needs FIFO dead-letter and parked queues, "+
			"with names that end in %q; call it %q",
			kind, name, id.Topic, fifoSuffix, name+fifoSuffix)
	case !id.FIFO && fifo:
		return fmt.Errorf("%s %q: the suffix %q marks a FIFO queue, but topic %q is not FIFO, "+
			"and SQS moves messages only between queues of the same type; choose another name, or set fifo = true",
			kind, name, fifoSuffix, id.Topic)
	}
	if err := validateText(kind, base); err != nil {
		return err
	}
	if excess := len(name) - MaxNameLength; excess > 0 {
		return fmt.Errorf("%s %q: the name has %d characters and SQS allows %d; shorten it by %d",
			kind, name, len(name), MaxNameLength, excess)
	}
	return nil
}

// validateFailureQueue rejects a dead-letter or parked queue name that is invalid on SQS, or that the topic reserves
// for another queue.
func (id Identity) validateFailureQueue(role topology.Role, name string) error {
	if id.Custom() && name == "" {
		return fmt.Errorf("%s: the %s convention derives no names; set name", role.Text(), topology.Custom)
	}
	if err := id.validateSQSQueue(role.Text(), name); err != nil {
		return err
	}
	if id.Custom() && name != id.WorkQueueName() {
		return nil // no suffix is reserved
	}
	return id.names().ValidateFailureQueueName(role, strings.TrimSuffix(name, fifoSuffix))
}
