package topology

import (
	"cmp"
	"encoding/json"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Origin is where a message failed.
type Origin struct {
	// Queue is the queue that the message failed in, and Route is its exchange and routing key. Both are empty if
	// unknown.
	Queue string
	Route
	// KeyKnown tells an empty routing key from an unknown one.
	KeyKnown bool
	// Stream is set if the message names the stream that it was read from, and not a queue. Group is the group that
	// read it, if the message records it. [Broker].QueueOf finds the queue.
	Stream, Group string
}

// Failure is one failure of a message. Fields that were not recorded are zero.
type Failure struct {
	Origin
	// Cause is the consumer's rule or error code, and Error its error.
	Cause, Error string
	At           time.Time
}

// framework lists the headers in which another framework records a failure.
type framework struct {
	// markerHeaders are the headers that show that the framework sent the message to its error queue. One of them is
	// enough.
	markerHeaders []string
	// bundleHeader names the header that holds the other headers as a JSON object on Amazon SQS.
	bundleHeader string

	queue, exchange, routingKey      field
	stream, group                    field
	cause, errorType, message, trace field
	// innerType is preferred to errorType if a message has both, because errorType then names a wrapper exception.
	innerType, failedAt field
}

// field names a header. If extract is set, it extracts the value from the header's text.
type field struct {
	header  string
	extract func(string) string
}

const symfonyStamp = `X-Message-Stamp-Symfony\Component\Messenger\Stamp\`

// HeaderSymfonyFailed marks a message in Symfony's failure transport. A replay must remove it, because Symfony discards
// a marked message that fails again.
const HeaderSymfonyFailed = symfonyStamp + "SentToFailureTransportStamp"

// HeaderSpringRoutingKey is the routing key that a message had when it failed in Spring AMQP.
const HeaderSpringRoutingKey = "x-original-routingKey"

// frameworks lists the third-party messaging frameworks whose failure headers can be read.
var frameworks = []framework{
	{ // MassTransit
		markerHeaders: []string{"MT-Reason", "MT-Fault-InputAddress", "MT-Fault-Message"},
		queue:         field{"MT-Fault-InputAddress", lastPathSegment},
		cause:         field{header: "MT-Reason"},
		errorType:     field{header: "MT-Fault-ExceptionType"},
		message:       field{header: "MT-Fault-Message"},
		failedAt:      field{header: "MT-Fault-Timestamp"},
	},
	{ // NServiceBus
		markerHeaders: []string{"NServiceBus.FailedQ"},
		bundleHeader:  "NServiceBus.AmazonSQS.Headers",
		queue:         field{header: "NServiceBus.FailedQ"},
		errorType:     field{header: "NServiceBus.ExceptionInfo.ExceptionType"},
		message:       field{header: "NServiceBus.ExceptionInfo.Message"},
		trace:         field{header: "NServiceBus.ExceptionInfo.StackTrace"},
		failedAt:      field{"NServiceBus.TimeOfFailure", nServiceBusTime},
	},
	{ // Rebus
		markerHeaders: []string{"rbs2-source-queue"},
		queue:         field{header: "rbs2-source-queue"},
		message:       field{"rbs2-error-details", lastRebusAttempt},
	},
	{ // Spring AMQP's RepublishMessageRecoverer
		markerHeaders: []string{"x-exception-message", "x-exception-stacktrace", HeaderSpringRoutingKey},
		exchange:      field{header: "x-original-exchange"},
		routingKey:    field{header: HeaderSpringRoutingKey},
		message:       field{header: "x-exception-message"},
		trace:         field{header: "x-exception-stacktrace"},
	},
	{ // Symfony Messenger. It records the name of a transport, which need not be the name of a queue.
		markerHeaders: []string{HeaderSymfonyFailed},
		bundleHeader:  "X-Symfony-Messenger",
		errorType:     field{symfonyStamp + "ErrorDetailsStamp", lastStamp("exceptionClass")},
		message:       field{symfonyStamp + "ErrorDetailsStamp", lastStamp("exceptionMessage")},
		trace:         field{symfonyStamp + "ErrorDetailsStamp", symfonyTrace},
		failedAt:      field{symfonyStamp + "RedeliveryStamp", lastStamp("redeliveredAt")},
	},
	{ // AWS Lambda
		markerHeaders: []string{"ErrorCode"},
		message:       field{header: "ErrorMessage"},
	},
	{ // Amazon EventBridge and its Scheduler
		markerHeaders: []string{"ERROR_CODE"},
		cause:         field{header: "ERROR_CODE"},
		message:       field{header: "ERROR_MESSAGE"},
	},
	springKafka("kafka_dlt-"), // its DeadLetterPublishingRecoverer
	springKafka("kafka_"),     // its retry topics
	{ // Kafka Connect
		markerHeaders: []string{"__connect.errors.topic", "__connect.errors.stage"},
		stream:        field{header: "__connect.errors.topic"},
		cause:         field{header: "__connect.errors.stage"},
		errorType:     field{header: "__connect.errors.exception.class.name"},
		message:       field{header: "__connect.errors.exception.message"},
		trace:         field{header: "__connect.errors.exception.stacktrace"},
	},
	{ // Kafka Streams
		markerHeaders: []string{"__streams.errors.topic", "__streams.errors.exception"},
		stream:        field{header: "__streams.errors.topic"},
		errorType:     field{header: "__streams.errors.exception"},
		message:       field{header: "__streams.errors.message"},
		trace:         field{header: "__streams.errors.stacktrace"},
	},
}

// springKafka describes Spring Kafka's failure headers under one of their two prefixes.
func springKafka(prefix string) framework {
	return framework{
		markerHeaders: []string{prefix + "exception-fqcn", prefix + "exception-message"},
		stream:        field{header: prefix + "original-topic"},
		group:         field{header: "kafka_dlt-original-consumer-group"},
		innerType:     field{header: prefix + "exception-cause-fqcn"},
		errorType:     field{header: prefix + "exception-fqcn"},
		message:       field{header: prefix + "exception-message"},
		trace:         field{header: prefix + "exception-stacktrace"},
	}
}

var delayQueues = regexp.MustCompile(`^(nsb\.(v2\.)?delay-level-[0-9]+|delay_.*_[0-9]+_(retry|delay))$`)

// IsFrameworkDelayQueue reports whether a name is that of a delay queue of NServiceBus or Symfony Messenger.
func IsFrameworkDelayQueue(name string) bool { return delayQueues.MatchString(name) }

// FrameworkFailure returns the latest failure for which another framework sent a message to its error queue.
func FrameworkFailure(headers map[string]any) (latest Failure, found bool) {
	for i := range frameworks {
		f := &frameworks[i]
		frameworkHeaders := f.unbundle(headers)
		if !f.hasMarker(frameworkHeaders) {
			continue
		}
		if failure := f.read(frameworkHeaders); failure != (Failure{}) && (!found || failure.At.After(latest.At)) {
			latest, found = failure, true
		}
	}
	return latest, found
}

// conventionErrors are the error headers of all conventions.
var conventionErrors = func() (fields []field) {
	for _, c := range Conventions() {
		fields = append(fields, field{header: c.Headers().Error})
	}
	return fields
}()

// RetryError returns the error that any convention or framework recorded when it retried a message, or "".
func RetryError(headers map[string]any) string {
	for _, f := range conventionErrors {
		if text := f.valueIn(headers); text != "" {
			return text
		}
	}
	for i := range frameworks {
		f := &frameworks[i]
		frameworkHeaders := f.unbundle(headers)
		if text := f.errorOf(frameworkHeaders); text != "" && !f.hasMarker(frameworkHeaders) {
			return text
		}
	}
	return ""
}

func (f *framework) hasMarker(headers map[string]any) bool {
	return slices.ContainsFunc(f.markerHeaders, func(name string) bool { return headers[name] != nil })
}

// unbundle returns the headers in the framework's bundle, or else the message's own.
func (f *framework) unbundle(headers map[string]any) map[string]any {
	text := field{header: f.bundleHeader}.valueIn(headers)
	if text == "" {
		return headers
	}
	var bundled map[string]any
	if json.Unmarshal([]byte(text), &bundled) != nil {
		return headers
	}
	return bundled
}

func (f *framework) read(headers map[string]any) Failure {
	out := Failure{Cause: f.cause.valueIn(headers), Error: f.errorOf(headers)}
	out.At, _ = time.Parse(time.RFC3339, f.failedAt.valueIn(headers))
	out.Stream, out.Group = f.stream.valueIn(headers), f.group.valueIn(headers)
	out.Queue = cmp.Or(f.queue.valueIn(headers), out.Stream)
	if _, ok := headers[f.routingKey.header]; ok && f.routingKey.header != "" {
		out.Route, out.KeyKnown = Route{f.exchange.valueIn(headers), f.routingKey.valueIn(headers)}, true
		if headers[f.exchange.header] != nil && out.Exchange == "" { // the default exchange routes by a queue's name
			out.Queue = out.RoutingKey
		}
	}
	return out
}

func (f *framework) errorOf(headers map[string]any) string {
	text, trace := f.message.valueIn(headers), f.trace.valueIn(headers)
	if text == "" {
		text, trace = trace, ""
	}
	if strings.Contains(text, "\n\tat ") || strings.Contains(text, "\n   at ") { // the stack traces of Java and .NET
		text = strings.Join(exceptions(text), causedBy)
	}
	return withCauses(typedError(cmp.Or(f.innerType.valueIn(headers), f.errorType.valueIn(headers)), text), trace)
}

func typedError(errorType, text string) string {
	if errorType == "" || text == "" {
		return errorType + text
	}
	return errorType + ": " + text
}

func (f field) valueIn(headers map[string]any) string {
	if f.header == "" {
		return ""
	}
	text := LastHeaderText(headers[f.header])
	if f.extract == nil || text == "" {
		return text
	}
	return f.extract(text)
}

func lastPathSegment(address string) string {
	u, err := url.Parse(address)
	if err != nil || strings.Trim(u.Path, "/") == "" {
		return ""
	}
	return path.Base(u.Path)
}

// nServiceBusTime converts "2026-01-02 03:04:05:678901 Z" to RFC 3339.
func nServiceBusTime(text string) string {
	date, clock, _ := strings.Cut(strings.TrimSuffix(text, " Z"), " ")
	seconds, fraction := clock, "0"
	if strings.Count(clock, ":") == 3 {
		seconds, fraction, _ = strings.CutLast(clock, ":")
	}
	return date + "T" + seconds + "." + fraction + "Z"
}

// rebusAttempt matches the local time that starts the error of each attempt.
var rebusAttempt = regexp.MustCompile(`(?m)^(\d[^\n]{8,30}? [+-]\d\d:\d\d: )+`)

func lastRebusAttempt(text string) string {
	attempts := rebusAttempt.Split(text, -1)
	return attempts[len(attempts)-1]
}

// flatException is Symfony's record of an exception and its cause.
type flatException struct {
	Class    string         `json:"class"`
	Message  string         `json:"message"`
	Previous *flatException `json:"previous"`
}

// symfonyTrace returns the chain of exceptions in the newest ErrorDetailsStamp of a JSON list.
func symfonyTrace(text string) string {
	var stamps []struct{ FlattenException *flatException }
	if json.Unmarshal([]byte(text), &stamps) != nil || len(stamps) == 0 {
		return ""
	}
	var chain []string
	for e := stamps[len(stamps)-1].FlattenException; e != nil; e = e.Previous {
		chain = append(chain, typedError(e.Class, e.Message))
	}
	return strings.Join(chain, causedBy)
}

// lastStamp returns a function that reads a property of the newest stamp (Symfony's message metadata) in a JSON
// list.
func lastStamp(property string) func(string) string {
	return func(text string) (value string) {
		var stamps []map[string]json.RawMessage
		if json.Unmarshal([]byte(text), &stamps) == nil && len(stamps) > 0 {
			_ = json.Unmarshal(stamps[len(stamps)-1][property], &value) // another type counts as absent
		}
		return value
	}
}
