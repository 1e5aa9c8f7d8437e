package ops

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

const (
	// groupHashLength is the number of hexadecimal digits that start a group's id.
	groupHashLength = 12
	// maxGroupTextBytes is the length to which each text field of a [Group] is truncated.
	maxGroupTextBytes = 255
)

// The fields that [Summarize] can group by. ByHeader is followed by the header's name, and ByBody by a path.
const (
	ByCause  = "cause"
	ByError  = "error"
	ByQueue  = "queue"
	ByKey    = "key"
	ByType   = "type"
	ByHeader = "header:"
	ByBody   = "body."
	// ByInnermost is ByError without what callers have added to the error.
	ByInnermost = "innermost"
)

// Group is the messages that failed in the same way. Only the fields that they are grouped by are set.
type Group struct {
	// ID is a hash of the grouping fields, followed by [grouping.suffix], so that the id alone selects the group.
	ID string `json:"id"`
	// Cause is the consumer's rule that gave up on the message, or the broker's dead-letter reason.
	Cause string `json:"cause"`
	// Error is the root cause of the error, with # in place of names, ids and numbers.
	// Example is the root cause of the first message. Both lack their middle if they are long.
	Error   string `json:"error"`
	Example string `json:"example,omitempty"`
	// Errors has the first whole errors in alphabetical order, if a group of [ByInnermost] has several.
	// HasMoreErrors says that the list is not complete.
	Errors        []string `json:"errors,omitempty"`
	HasMoreErrors bool     `json:"more_errors,omitempty"`
	// Source is the queue in which the messages failed.
	Source string `json:"source"`
	// RoutingKey has # in place of ids.
	RoutingKey string `json:"routing_key"`
	// Type is the message type. Headers omits a header that the messages do not have.
	Type    string            `json:"type,omitempty"`
	Headers map[string]string `json:"headers,omitempty"`
	// Body has the values of fields such as body.tenant. It lacks a field that is missing or null.
	Body  map[string]string `json:"body,omitempty"`
	Count int               `json:"count"`
	// Topics counts the messages of each topic. It is set only in the summary of a [TopicSet].
	Topics map[string]int `json:"topics,omitempty"`
	// Waits is set only for waiting retries.
	Waits *Waits `json:"waiting,omitempty"`
	// First and Last are when messages failed or, if that is unknown, were sent. They are nil if no message has a time.
	First *time.Time `json:"first,omitempty"`
	Last  *time.Time `json:"last,omitempty"`

	// parts is the error, from [splitQuotations], and is shared. template is a hash of all that the group has besides
	// its quotations.
	parts    []string
	template string
}

// HasNoValues reports whether the group's messages lack every field that they were grouped by.
func (g Group) HasNoValues() bool {
	return g.Cause == "" && g.Error == "" && g.Source == "" && g.RoutingKey == "" && g.Type == "" &&
		len(g.Headers) == 0 && len(g.Body) == 0
}

// grouping is the sorted set of fields by which messages are grouped.
type grouping struct {
	fields []string
	// inputs has a bit for each quotation of the error, which is set if the quotation is masked.
	inputs uint64
	// suffix ends the id of each group: a dash and any inputs, then a colon and the fields unless they are the default.
	// It needs no quoting in a shell.
	suffix string
}

var defaultGrouping = grouping{fields: []string{ByCause, ByError, ByKey, ByQueue}}

// headerOrBodyField matches a header, or a path through the objects of a body.
var headerOrBodyField = regexp.MustCompile(`(?s)^(header:.+|body(\.[^.\[]+)+)$`)

// newGrouping validates the fields. Their order does not matter, and an empty list selects the default fields.
func newGrouping(by []string) (grouping, error) {
	var fields, escaped []string
	for _, field := range by {
		if field == "reason" { // an alias, because the filter flag is --reason
			field = ByCause
		}
		isNamed := field == ByType || field == ByInnermost || slices.Contains(defaultGrouping.fields, field)
		if !isNamed && !headerOrBodyField.MatchString(field) {
			return grouping{}, Invalidf("cannot group by %.60q: use cause, error, innermost, queue, key, type, "+
				"header:NAME or body.FIELD", field)
		}
		if field == ByInnermost && slices.Contains(by, ByError) {
			return grouping{}, Invalidf("error and innermost are two ways to group one text: use one of them")
		}
		fields = append(fields, field)
	}
	slices.Sort(fields)
	fields = slices.Compact(fields)
	if len(fields) == 0 || slices.Equal(fields, defaultGrouping.fields) {
		return defaultGrouping, nil
	}
	for _, field := range fields {
		escaped = append(escaped, strings.ReplaceAll(url.QueryEscape(field), "%3A", ":"))
	}
	return grouping{fields: fields, suffix: ":" + strings.Join(escaped, ",")}, nil
}

// masking returns a grouping that also masks these quotations.
func (by grouping) masking(inputs uint64) grouping {
	if inputs != 0 {
		by.inputs, by.suffix = inputs, fmt.Sprintf("-%x%s", inputs, by.suffix)
	}
	return by
}

// groupingOf returns the grouping that made an id.
func groupingOf(id string) (by grouping, ok bool) {
	hash, list, hasFields := strings.Cut(id, ":")
	var fields []string
	if hasFields {
		for escaped := range strings.SplitSeq(list, ",") {
			field, _ := url.QueryUnescape(escaped) // newGrouping refuses an empty field
			fields = append(fields, field)
		}
	}
	hash, hexInputs, _ := strings.Cut(hash, "-")
	inputs, _ := strconv.ParseUint(hexInputs, 16, maxQuotations) // the suffix differs after an error
	by, err := newGrouping(fields)
	by = by.masking(inputs)
	return by, err == nil && isHex(hash, groupHashLength) && id == hash+by.suffix
}

func isHex(text string, length int) bool {
	return len(text) == length && strings.Trim(text, "0123456789abcdef") == ""
}

// groupOf returns the group that a message belongs to, with only that message.
func (by grouping) groupOf(msg *Message) Group {
	msg = msg.redacted()
	at := cmp.Or(timeOrNil(msg.FailedAt), timeOrNil(msg.Timestamp))
	g := Group{Count: 1, First: at, Last: at}
	if m := msg.failedIn; m != nil {
		g.Topics = map[string]int{strings.TrimSuffix(m.Topic+"/"+m.ConsumerGroup, "/"): 1}
	}
	if w := msg.Wait; w != nil {
		g.Waits = &Waits{msg.Attempts, msg.Attempts, w.DueAt, w.DueAt}
	}
	var extraValues, parts []string // extraValues are hashed without truncation
	shorten := func(text string) string {
		if len(text) > maxGroupTextBytes {
			extraValues = append(extraValues, text)
		}
		return truncate(topology.Shorten(text, maxGroupTextBytes), maxGroupTextBytes)
	}
	for _, field := range by.fields {
		switch field {
		case ByCause:
			g.Cause = shorten(msg.Cause)
			if g.Cause == "" && msg.Reason != msg.LastError {
				g.Cause = shorten(msg.Reason)
			}
		case ByError, ByInnermost:
			line := rootCause(msg)
			masked := maskError(line)
			if field == ByInnermost {
				g.Errors = []string{wholeError(masked, msg.Cause)}
				masked = innermostCause(strings.TrimPrefix(line, msg.Cause+": "))
			}
			g.Error, g.Example = shorten(masked), strings.Clone(topology.Shorten(line, maxGroupTextBytes))
			parts = recentQuotations.get(masked, splitQuotations)
		case ByQueue:
			g.Source = truncate(msg.OriginalQueue, maxGroupTextBytes)
		case ByKey:
			g.RoutingKey = routingKeyOf(msg)
			if g.RoutingKey != msg.OriginalQueue { // do not mask a queue's name
				g.RoutingKey = recentKeys.get(g.RoutingKey, maskKey)
			}
		case ByType:
			g.Type, extraValues = truncate(msg.Type, maxGroupTextBytes), append(extraValues, msg.Type)
		default:
			name, isHeader := strings.CutPrefix(field, ByHeader)
			value, exists := msg.fields()[name]
			values := &g.Headers
			if !isHeader {
				value = bodyValue(msg, strings.TrimPrefix(field, ByBody))
				values, exists = &g.Body, value != nil
			}
			if exists {
				if *values == nil {
					*values = map[string]string{}
				}
				text := HeaderText(value)
				(*values)[name], extraValues = truncate(text, maxGroupTextBytes), append(extraValues, name, text)
			}
		}
	}
	if g.ID = g.hash(extraValues...) + by.suffix; len(parts) > 1 {
		others := grouping{fields: slices.DeleteFunc(slices.Clone(by.fields), isErrorField)}
		g.parts, g.template = parts, others.groupOf(msg).ID
		g.template = grouping{inputs: math.MaxUint64}.withoutInputs(g).ID
	}
	return by.withoutInputs(g)
}

func isErrorField(field string) bool { return field == ByError || field == ByInnermost }

// withoutInputs masks the quotations that are input. Only a group with the same template can get the same id.
func (by grouping) withoutInputs(g Group) Group {
	if by.inputs == 0 {
		return g
	}
	parts := slices.Clone(g.parts)
	for i := range len(parts) / 2 {
		if by.inputs>>i&1 == 1 {
			parts[2*i+1] = "#"
		}
	}
	g.Error = truncate(topology.Shorten(strings.Join(parts, ""), maxGroupTextBytes), maxGroupTextBytes)
	g.ID = Group{}.hash(append(parts, g.template)...) + by.suffix
	return g
}

// rootCause returns the root cause of a message's error. It keeps the rule that a consumer puts before its error.
func rootCause(msg *Message) string {
	text := strings.ToValidUTF8(msg.LastError, "\ufffd")
	if rest, hasRule := strings.CutPrefix(text, msg.Cause+": "); hasRule {
		return strings.TrimSpace(msg.Cause + ": " + topology.RootCause(rest))
	}
	return topology.RootCause(text)
}

func routingKeyOf(msg *Message) string {
	if msg.Group != "" { // a message group identifies an entity, not a route
		return ""
	}
	return truncate(msg.OriginalRoutingKey, maxGroupTextBytes)
}

func (g Group) hash(extraValues ...string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%+q",
		append([]string{g.Cause, g.Error, g.Source, g.RoutingKey}, extraValues...)))
	return hex.EncodeToString(sum[:groupHashLength/2])
}

// inGroups selects the messages of these groups.
func inGroups(ids []string) (condition, error) {
	wantedIDs, groupings := map[string]bool{}, map[string]grouping{}
	for _, id := range ids {
		by, ok := groupingOf(id)
		if !ok {
			return nil, Invalidf("--group %.60q is not valid: copy the whole id that summary prints, which starts with "+
				"%d hexadecimal digits", id, groupHashLength)
		}
		wantedIDs[id], groupings[by.suffix] = true, by
	}
	return func(msg *Message) verdict {
		isPartial := false
		isUnknown := func(field string) bool {
			return isErrorField(field) && msg.lacksError() || msg.lacksContent() && headerOrBodyField.MatchString(field)
		}
		for _, by := range groupings {
			if wantedIDs[by.groupOf(msg).ID] {
				return match
			}
			isPartial = isPartial || slices.ContainsFunc(by.fields, isUnknown)
		}
		return verdictOf(false, isPartial)
	}, nil
}

// truncate copies the first n bytes of a text, so that the rest can be freed.
func truncate(text string, n int) string {
	return strings.Clone(strings.ToValidUTF8(text[:min(n, len(text))], "\ufffd"))
}

// plus returns the group with the messages of another group too.
func (g Group) plus(other Group) Group {
	g.Count += other.Count
	g = g.plusErrors(other)
	if g.Topics == nil {
		g.Topics = other.Topics
	} else {
		for topic, n := range other.Topics {
			g.Topics[topic] += n
		}
	}
	if w, o := g.Waits, other.Waits; w != nil {
		w.MinAttempts, w.MaxAttempts = min(w.MinAttempts, o.MinAttempts), max(w.MaxAttempts, o.MaxAttempts)
		w.NextDue, w.LastDue = widen(w.NextDue, w.LastDue, o.NextDue, o.LastDue)
	}
	g.First, g.Last = widen(g.First, g.Last, other.First, other.Last)
	return g
}

// widen extends the range from first to last so that it includes another range. An unknown time is nil.
func widen(first, last, from, to *time.Time) (_, _ *time.Time) {
	if first == nil || from != nil && from.Before(*first) {
		first = from
	}
	if last == nil || to != nil && to.After(*last) {
		last = to
	}
	return first, last
}
