package topology

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Convention is a naming and argument scheme: how one library names a topic's queues, which arguments it gives them and
// which headers hold its retry counts. The zero value is read as [Redeliver].
type Convention string

// The conventions. All but Redeliver are those of other libraries, so that
// their users can move their topology into Terraform without renaming a queue.
const (
	Redeliver Convention = "redeliver"
	Shove     Convention = "shove"
	AceMQ     Convention = "acemq"
	RabbitKit Convention = "rabbitkit"
	Queuey    Convention = "queuey"
)

// Custom describes topology that follows no convention. It implies no names or arguments and reserves no suffixes.
const Custom Convention = "custom"

// Spring is the convention of Spring Kafka's @RetryableTopic. Only a broker that lists it in OwnConventions supports
// it.
const Spring Convention = "spring"

// Conventions lists the conventions that derive names and arguments, the default first.
func Conventions() []Convention {
	return []Convention{Redeliver, Shove, AceMQ, RabbitKit, Queuey}
}

// ConventionsAndCustom lists every value that a convention attribute takes.
func ConventionsAndCustom() []Convention { return append(Conventions(), Custom) }

// ParseConvention reads a convention's name; "" is [Redeliver].
func ParseConvention(s string) (Convention, error) {
	c := Convention(s).OrDefault()
	if !slices.Contains(ConventionsAndCustom(), c) {
		return "", fmt.Errorf("convention %q is not known: use one of %s", s, QuotedList(ConventionsAndCustom()))
	}
	return c, nil
}

// QueueType is a broker's type of queue.
type QueueType string

// Headers are the message headers in which a convention's libraries record a message's retries and failures. An empty
// name means that the convention has no such header.
type Headers struct {
	// RetryCount carries how often the message was retried.
	RetryCount string `json:"retry_count,omitempty"`
	// RetryCountAlso are further headers read as the count where RetryCount is absent.
	RetryCountAlso []string `json:"retry_count_also,omitempty"`
	// RetryCountFrom is the header's value on a message that was never retried: 0, or 1 where attempts are counted.
	RetryCountFrom int `json:"retry_count_from"`
	// FirstSeen carries when the message was first delivered, in milliseconds since 1970.
	FirstSeen string `json:"first_seen,omitempty"`
	// Error carries why the message failed.
	Error string `json:"error,omitempty"`
	// ErrorType carries the kind of the error.
	ErrorType string `json:"error_type,omitempty"`
	// ErrorMax is the longest error text in characters; 0 leaves the bound to the consumer.
	ErrorMax int `json:"error_max,omitempty"`
	// FirstFailedAt and LastFailedAt carry when the message failed, in RFC 3339.
	FirstFailedAt string `json:"first_failed_at,omitempty"`
	LastFailedAt  string `json:"last_failed_at,omitempty"`
	// OriginalExchange, OriginalRoutingKey and OriginalQueue carry where the message came from.
	OriginalExchange   string `json:"original_exchange,omitempty"`
	OriginalRoutingKey string `json:"original_routing_key,omitempty"`
	OriginalQueue      string `json:"original_queue,omitempty"`
	// Attempts carries how often the message was handed to a handler.
	Attempts string `json:"attempts,omitempty"`
}

// naming holds a convention's rules for naming a topic's queues and headers, on every broker. A nil function means
// that the convention has no such queue.
type naming struct {
	deadLetter, parked func(base string) string
	// hold names the hold queue of a tier, which is a zero-based index into the retry delays.
	hold func(base string, tier int, delay time.Duration) string
	// numbersHoldQueues is true if a hold queue is named after its tier and not its delay, so delays may repeat or
	// decrease.
	numbersHoldQueues bool
	// expiresAtTwiceDelay is true if the application lets its hold queues expire after twice their delay.
	expiresAtTwiceDelay bool
	// hasConsumerGroups is true if the names derived from a topic's name may include a consumer group, as in
	// "orders-billing-dlq".
	hasConsumerGroups bool

	headers Headers
	// errorDetails are further headers about an error, which only the convention's library writes.
	errorDetails []string
	// reservedPattern matches names that could collide with another topic's derived names. Its first group is the suffix.
	reservedPattern *regexp.Regexp
}

// Suffix returns a function that appends s to a name.
func Suffix(s string) func(string) string { return func(base string) string { return base + s } }

// MigratingSuffix marks the queue that holds a work queue's messages while its
// arguments change; reserved under every convention.
const MigratingSuffix = "-migrating"

// holdByDelay names a hold queue in whole seconds if it can, else in milliseconds.
func holdByDelay(base string, _ int, d time.Duration) string {
	if d%time.Second == 0 {
		return fmt.Sprintf("%s-hold-%ds", base, d/time.Second)
	}
	return fmt.Sprintf("%s-hold-%dms", base, d/time.Millisecond)
}

var redeliverHeaders = Headers{
	RetryCount: "x-redeliver-retry-count", FirstSeen: "x-redeliver-first-seen", Error: "x-redeliver-error",
}

var namings = map[Convention]naming{
	Custom: {numbersHoldQueues: true, headers: redeliverHeaders},
	Redeliver: {
		deadLetter:      Suffix("-dlq"),
		parked:          Suffix("-parked"),
		hold:            holdByDelay,
		headers:         redeliverHeaders,
		reservedPattern: regexp.MustCompile(`(?s).(-dlq|-parked|-retry|-hold-[0-9]+m?s(\.s[0-9]+)?|-migrating)$`),
	},
	Shove: {
		deadLetter:        Suffix("-dlq"),
		hold:              holdByDelay,
		hasConsumerGroups: true,
		headers:           Headers{RetryCount: "x-retry-count", RetryCountAlso: []string{"x-shove-retry-count"}},
		reservedPattern: regexp.MustCompile(
			`(?s).(-dlq|-hold-[0-9]+m?s|-seq-hash|-seq-[0-9]+(-hold-[0-9]+m?s)?|-migrating)$`,
		),
	},
	AceMQ: {
		deadLetter: Suffix(".dlq"),
		parked:     Suffix(".parked"),
		hold: func(base string, _ int, d time.Duration) string {
			for _, u := range durationUnits[1:] { // days are not written
				if d%u.size == 0 {
					return fmt.Sprintf("%s.retry.%d%s", base, d/u.size, u.suffix)
				}
			}
			return fmt.Sprintf("%s.retry.%dms", base, d/time.Millisecond)
		},
		headers: Headers{
			RetryCount: "x-acemq-attempt", RetryCountFrom: 1, FirstSeen: "x-acemq-first-seen", Error: "x-acemq-error",
		},
		reservedPattern: regexp.MustCompile(`(?s).(\.dlq|\.parked|\.retry\.[0-9]+(ms|s|m|h)|-migrating)$`),
	},
	RabbitKit: {
		deadLetter: Suffix(".dlq"),
		hold: func(base string, tier int, _ time.Duration) string {
			return fmt.Sprintf("%s.retry.%d", base, tier+1)
		},
		numbersHoldQueues: true,
		headers: Headers{
			RetryCount: "x-rabbitkit-retry-count",
			Error:      "x-rabbitkit-error-message", ErrorType: "x-rabbitkit-error-type", ErrorMax: 512,
			FirstFailedAt: "x-rabbitkit-first-failed-at", LastFailedAt: "x-rabbitkit-last-failed-at",
			OriginalExchange: "x-rabbitkit-original-exchange", OriginalRoutingKey: "x-rabbitkit-original-routing-key",
			OriginalQueue: "x-rabbitkit-original-queue",
		},
		errorDetails:    []string{"x-rabbitkit-error-category"},
		reservedPattern: regexp.MustCompile(`(?s).(\.dlq|\.retry\.[0-9]+(\.s[0-9]+)?|-migrating)$`),
	},
	Spring: {
		deadLetter: Suffix("-dlt"),
		headers: Headers{
			RetryCount: "retry_topic-attempts", RetryCountFrom: 1, FirstSeen: "retry_topic-original-timestamp",
			Error: "kafka_exception-message", ErrorType: "kafka_exception-fqcn",
		},
		errorDetails:    []string{"kafka_exception-cause-fqcn", "kafka_exception-stacktrace"},
		reservedPattern: regexp.MustCompile(`(?s).(-dlt|-retry(-[0-9]+){0,2})$`),
	},
	Queuey: {
		deadLetter: Suffix(".dead"),
		hold: func(base string, _ int, d time.Duration) string {
			return fmt.Sprintf("%s.deferred.%d", base, d/time.Millisecond)
		},
		expiresAtTwiceDelay: true,
		headers:             Headers{Error: "x-death-reason", OriginalQueue: "x-original-queue", Attempts: "x-attempts"},
		reservedPattern:     regexp.MustCompile(`(?s).(\.dead|\.deferred\.[0-9]+|-migrating)$`),
	},
}

// naming returns the convention's naming rules. They are empty for an unknown convention, which [ParseConvention]
// refuses.
func (c Convention) naming() naming { return namings[c.OrDefault()] }

// OrDefault returns c, or [Redeliver] if c is empty.
func (c Convention) OrDefault() Convention {
	return cmp.Or(c, Redeliver)
}

// Headers returns the headers in which the convention keeps a message's history.
func (c Convention) Headers() Headers { return c.naming().headers }

// ErrorDetails lists the headers that describe an earlier error. A consumer removes them when it records its own.
func (c Convention) ErrorDetails() []string { return c.naming().errorDetails }

// HasParkedQueue reports whether the convention has a parked queue.
func (c Convention) HasParkedQueue() bool { return c == Custom || c.naming().parked != nil }

// HasConsumerGroups reports whether derived names may carry a consumer group.
func (c Convention) HasConsumerGroups() bool { return c.naming().hasConsumerGroups }

// SplitDerived splits a derived queue name into its base, which is the topic with any consumer group, and its suffix.
// Both are empty if the name does not look derived under the convention.
func (c Convention) SplitDerived(name string) (base, suffix string) {
	reservedPattern := c.naming().reservedPattern
	if reservedPattern == nil {
		return "", ""
	}
	match := reservedPattern.FindStringSubmatchIndex(name)
	if match == nil {
		return "", ""
	}
	return name[:match[2]], name[match[2]:]
}

// SplitReserved is like [Convention.SplitDerived], but splits only names that users may not choose. The two differ in
// one case: with the shove convention, a name such as "orders-hold-500ms" is not reserved, because an existing topic
// may have that name.
func (c Convention) SplitReserved(name string) (base, suffix string) {
	if c == Shove && strings.HasSuffix(name, "ms") {
		return "", ""
	}
	return c.SplitDerived(name)
}

// baseOf is the topic that a queue's name is derived from, or the name itself.
func (c Convention) baseOf(queue string) string {
	base, _ := c.SplitDerived(queue)
	return cmp.Or(base, queue)
}

// QuotedList writes values as "a", "b", "c".
func QuotedList[T ~string](values []T) string {
	quoted := make([]string, len(values))
	for i, v := range values {
		quoted[i] = fmt.Sprintf("%q", string(v))
	}
	return strings.Join(quoted, ", ")
}
