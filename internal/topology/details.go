package topology

import (
	"cmp"
	"maps"
	"math"
	"slices"
)

// Detail headers record facts about a republished message that the headers of its convention (a library's naming
// scheme) omit. They are the same under every convention, and no manifest names them. If they would make the
// republished message (the copy) exceed a broker limit, it is published without them.
const (
	// HeaderCause is the rule that dead-lettered or parked a message, such as "retries exhausted".
	HeaderCause = "x-redeliver-cause"
	// HeaderAttempts is the number of its last attempt, from 1.
	HeaderAttempts = "x-redeliver-attempts"
	// HeaderFailedAt is when that attempt failed, in RFC 3339.
	HeaderFailedAt = "x-redeliver-failed-at"
	// HeaderFailedGroup is the Redis group or NATS consumer in which it failed, as "stream/group".
	HeaderFailedGroup = "x-redeliver-failed-group"
	// HeaderOriginalExchange and HeaderOriginalRoutingKey record the route of the message's first publish.
	HeaderOriginalExchange   = "x-redeliver-exchange"
	HeaderOriginalRoutingKey = "x-redeliver-routing-key"
	// HeaderReplays is how often the message was replayed.
	HeaderReplays = "x-redeliver-replays"
)

// HeaderEdited marks a message whose body a replay has patched. Its value is the digest of the latest patch.
const HeaderEdited = "x-redeliver-edited"

// HeaderMessageID is the header in which the shove library stores a message's id.
const HeaderMessageID = "x-message-id"

// IsDetail reports whether a header is a detail header.
func IsDetail(name string) bool {
	switch name {
	case HeaderCause, HeaderAttempts, HeaderFailedAt, HeaderOriginalExchange, HeaderOriginalRoutingKey, HeaderReplays,
		HeaderTimestamp, HeaderFailedGroup:
		return true
	default:
		return false
	}
}

// Replays reads a value of [HeaderReplays]. An invalid value counts as 0. Adding 1 to the result cannot overflow.
func Replays(value any) int32 {
	n, ok := HeaderInteger(value)
	if !ok || n < 0 || n >= math.MaxInt32 {
		return 0
	}
	return int32(n)
}

// DropDetails deletes the detail headers, and reports whether there were any.
func DropDetails[V any](headers map[string]V) bool {
	before := len(headers)
	maps.DeleteFunc(headers, func(name string, _ V) bool { return IsDetail(name) })
	return len(headers) < before
}

// DetailsLast lists the names of headers in alphabetical order, with the detail headers at the end. The very last
// is [HeaderFailedAt], because the time at which the broker received the copy can stand in for it.
func DetailsLast(headers map[string]any) []string {
	names := slices.Sorted(maps.Keys(headers))
	details := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !IsDetail(name) })
	if i := slices.Index(details, HeaderFailedAt); i >= 0 {
		details = append(slices.Delete(details, i, i+1), HeaderFailedAt)
	}
	return append(slices.DeleteFunc(names, IsDetail), details...)
}

// OfDeadLetter returns the header names for a message that is published to a dead-letter or parked queue. If h has no
// header for the error, the attempts or the time of the last failure, it fills in redeliver's header.
func (h Headers) OfDeadLetter() Headers {
	h.Error = cmp.Or(h.Error, Redeliver.Headers().Error)
	h.Attempts = cmp.Or(h.Attempts, HeaderAttempts)
	h.LastFailedAt = cmp.Or(h.LastFailedAt, HeaderFailedAt)
	return h
}

// ResetOnReplay lists the headers that a replay removes, so that a message starts again with its first attempt.
func (h Headers) ResetOnReplay() []string {
	return append([]string{
		h.RetryCount, h.Attempts, HeaderAttempts, HeaderCause, HeaderFailedAt, HeaderFailedGroup, HeaderNotBefore,
	}, h.RetryCountAlso...)
}

// Route is the exchange and routing key of a publish.
type Route struct{ Exchange, RoutingKey string }

// RecordedRoute returns the route that a message was first published with, if an earlier copy recorded it.
func (h Headers) RecordedRoute(headers map[string]any) (Route, bool) {
	if key, ok := headers[h.OriginalRoutingKey]; ok && h.OriginalRoutingKey != "" {
		return Route{HeaderText(headers[h.OriginalExchange]), HeaderText(key)}, true
	}
	key, ok := headers[HeaderOriginalRoutingKey]
	if !ok {
		return Route{}, false
	}
	return Route{HeaderText(headers[HeaderOriginalExchange]), HeaderText(key)}, true
}

// Record writes the route to the headers of a copy.
func (r Route) Record(headers map[string]any) {
	headers[HeaderOriginalExchange], headers[HeaderOriginalRoutingKey] = r.Exchange, r.RoutingKey
}
