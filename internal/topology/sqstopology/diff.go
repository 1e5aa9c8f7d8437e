package sqstopology

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// defaults are the values that AWS uses if a managed attribute is not set.
var defaults = Attributes{
	AttrVisibilityTimeout: seconds(DefaultVisibilityTimeout), AttrRetention: seconds(DefaultRetention), AttrDelay: "0", AttrReceiveWait: "0",
	AttrMaxMessageSize: strconv.Itoa(MaxMessageSize), AttrManagedSSE: "true", AttrKMSKey: "", AttrKMSReuse: seconds(DefaultKMSReuse),
	AttrPolicy: "", AttrRedrivePolicy: "", AttrRedriveAllowPolicy: "",
	AttrFIFO: "false", AttrContentBasedDedup: "false", AttrDeduplicationScope: ScopeQueue, AttrFIFOThroughputLimit: LimitPerQueue,
}

// fifoOnly are the attributes that only FIFO queues have.
var fifoOnly = []string{AttrContentBasedDedup, AttrDeduplicationScope, AttrFIFOThroughputLimit}

// encryptionAttributes lists the attributes that must be set together. Removing only the KMS key leaves a queue
// unencrypted, and SQS rejects a KMS key combined with SQS-managed encryption.
var encryptionAttributes = []string{AttrManagedSSE, AttrKMSKey, AttrKMSReuse}

// Managed returns, in canonical form, the attributes that [Spec.Attributes] and [FailureQueue.Attributes] manage.
// Absent attributes get AWS's defaults, equivalent numbers and policies get the same text, and attributes that are
// empty or have no effect are left out. Two queues can therefore be compared by their results.
func (a Attributes) Managed() Attributes {
	out := Attributes{}
	for _, name := range slices.Sorted(maps.Keys(defaults)) {
		value := a[name]
		if name == AttrManagedSSE && value == "" && a[AttrKMSKey] != "" {
			value = "false" // a KMS key excludes SQS-managed encryption
		}
		value = canonicalAttribute(name, cmp.Or(value, defaults[name]))
		if value != "" {
			out[name] = value
		}
	}
	if !out.FIFO() {
		delete(out, AttrFIFO) // standard queues do not have it
		for _, name := range fifoOnly {
			delete(out, name)
		}
	}
	if out[AttrKMSKey] == "" {
		delete(out, AttrKMSReuse) // has no effect without a key
	}
	return out
}

// ManagedOn is [Attributes.Managed] for comparison with a queue's live attributes. AWS has two defaults for the
// maximum message size, and ManagedOn uses the default that the live queue has.
func (a Attributes) ManagedOn(live Attributes) Attributes {
	out := a.Managed()
	if a[AttrMaxMessageSize] == "" && live.MaxMessageSize() == OldMaxMessageSize {
		out[AttrMaxMessageSize] = strconv.Itoa(OldMaxMessageSize)
	}
	return out
}

// NonEmpty returns the non-empty attributes, for creating a queue.
func (a Attributes) NonEmpty() Attributes {
	out := maps.Clone(a)
	maps.DeleteFunc(out, func(_, value string) bool { return value == "" })
	return out
}

// Repair returns the attributes to set so that a live queue matches the receiver. If one encryption attribute differs,
// all are included. An attribute that cannot be unset with "" gets its default. FifoQueue is left out, because a
// queue's type cannot change.
func (a Attributes) Repair(live Attributes) Attributes {
	out := Attributes{}
	for _, d := range DiffAttributes(a, live) {
		names := []string{d.Key}
		if slices.Contains(encryptionAttributes, d.Key) {
			names = encryptionAttributes
		}
		for _, name := range names {
			if value, managed := a[name]; managed {
				out[name] = cmp.Or(value, defaults[name])
			}
		}
	}
	delete(out, AttrFIFO)
	return out
}

// canonicalAttribute returns an attribute's value in canonical form, or unchanged if it cannot be parsed.
func canonicalAttribute(name, value string) string {
	switch name {
	case AttrPolicy:
		if policy, err := CanonicalPolicy(value); err == nil {
			return policy
		}
	case AttrRedrivePolicy, AttrRedriveAllowPolicy:
		return canonicalRedrive(value)
	case AttrKMSKey, AttrDeduplicationScope, AttrFIFOThroughputLimit:
	case AttrManagedSSE, AttrFIFO, AttrContentBasedDedup:
		return strings.ToLower(value)
	default:
		if n, err := strconv.ParseInt(value, 10, 64); err == nil {
			return strconv.FormatInt(n, 10)
		}
	}
	return value
}

// canonicalRedrive returns a redrive or redrive-allow policy in canonical form. SQS accepts the count as a number or a
// string, and sources in any order. A policy that allows all queues equals no policy, and becomes "".
func canonicalRedrive(value string) string {
	decoded, err := topology.DecodeStrict([]byte(value))
	policy, isObject := decoded.(map[string]any)
	if err != nil || !isObject {
		return value
	}
	if len(policy) == 0 || policy[redrivePermission] == redriveAllowAll {
		return ""
	}
	if count, ok := parseInteger(policy[redriveCount]); ok {
		policy[redriveCount] = count
	}
	if sources, ok := policy[redriveSources].([]any); ok {
		policy[redriveSources] = sortedSet(sources)
	}
	return topology.CanonicalValue(policy)
}

// parseInteger parses an integer from a JSON number or string.
func parseInteger(value any) (int64, bool) {
	var text string
	switch v := value.(type) {
	case json.Number:
		text = v.String()
	case string:
		text = v
	}
	n, err := strconv.ParseInt(text, 10, 64)
	return n, err == nil
}

// sortedSet sorts a list by the text of its elements and drops repetitions.
func sortedSet(list []any) []any {
	sorted := slices.SortedFunc(slices.Values(list), func(a, b any) int { return strings.Compare(topology.CanonicalValue(a), topology.CanonicalValue(b)) })
	return slices.CompactFunc(sorted, func(a, b any) bool { return topology.CanonicalValue(a) == topology.CanonicalValue(b) })
}

// DiffAttributes compares desired and live attributes in canonical form, and returns the differences sorted by name. It
// ignores unmanaged attributes, and uses AWS's default for absent attributes. The access policy and the redrive-allow
// policy are compared only if the map want has an entry for them, which may be "", because other tools attach such
// policies.
func DiffAttributes(want, have Attributes) []topology.Difference {
	wanted, live := want.ManagedOn(have), have.Managed()
	for _, name := range []string{AttrPolicy, AttrRedriveAllowPolicy} {
		if _, managed := want[name]; !managed {
			delete(live, name)
		}
	}
	var out []topology.Difference
	for _, name := range slices.Sorted(maps.Keys(defaults)) {
		if wanted[name] == live[name] || (slices.Contains(fifoOnly, name) || name == AttrKMSReuse) && (wanted[name] == "" || live[name] == "") {
			// Skip equal values. Also skip a FIFO or KMS reuse attribute that one side lacks, because the difference in
			// the queue type or the KMS key already covers it.
			continue
		}
		out = append(out, topology.Difference{
			Key: name, Want: wanted[name], Live: live[name], Meaning: topology.ChangesBehaviour,
			Explanation: explain(name, wanted[name], live[name]),
		})
	}
	return out
}

// explain says what a difference in an attribute means for messages.
func explain(name, want, have string) string {
	texts := effects[name]
	text := texts.changed
	switch {
	case have == "" && texts.missing != "":
		text = texts.missing
	case want == "" && texts.added != "":
		text = texts.added
	}
	format := func(value string) string { return value }
	if texts.isSeconds {
		format = showSeconds
	}
	return strings.NewReplacer("{want}", format(want), "{have}", format(have)).Replace(text)
}

// effect explains what a difference in one attribute means for messages. The field changed is the default text. The
// optional field missing is used if the live queue lacks the attribute, and the optional field added if only the live
// queue has it.
type effect struct {
	changed, missing, added string
	isSeconds               bool
}

var effects = map[string]effect{
	AttrVisibilityTimeout: {
		changed: "a message whose consumer has stopped is received again after {have} instead of {want}", isSeconds: true,
	},
	AttrRetention: {
		changed: "SQS silently deletes a message {have} after it was sent instead of {want}", isSeconds: true,
	},
	AttrDelay:          {changed: "new messages are delayed by {have} instead of {want}", isSeconds: true},
	AttrReceiveWait:    {changed: "a receive that sets no wait time waits {have} instead of {want}", isSeconds: true},
	AttrMaxMessageSize: {changed: "the maximum message size is {have} bytes instead of {want}"},
	AttrManagedSSE:     {changed: "encryption with SQS-managed keys is {have} instead of {want}"},
	AttrKMSKey: {
		changed: "messages are encrypted with the key {have} instead of {want}: producers and consumers need permission on it",
		missing: "messages are not encrypted with the key {want}",
		added:   "messages are encrypted with the key {have}: producers and consumers need permission on it",
	},
	AttrKMSReuse: {changed: "a data key is reused for {have} instead of {want}", isSeconds: true},
	AttrPolicy: {
		changed: "the access policy grants different permissions than configured",
		missing: "the access policy is missing: the services and accounts that it allows are denied",
		added:   "the queue has an access policy that is not configured, which may grant access to others",
	},
	AttrRedrivePolicy: {
		changed: "failed messages follow the redrive policy {have} instead of {want}",
		missing: "failed messages are received again until their retention ends and then deleted, " +
			"instead of following the redrive policy {want}",
		added: "failed messages follow the redrive policy {have}, but none is configured",
	},
	AttrRedriveAllowPolicy: {
		changed: "different queues may use this one as their dead-letter queue: {have} instead of {want}",
		missing: "any queue of the account may use this one as its dead-letter queue, instead of {want}",
		added:   "only some queues may use this one as their dead-letter queue: {have}",
	},
	AttrFIFO: {
		changed: "the queue has a different type: ordering and deduplication differ, and its type cannot be changed",
		missing: "this is a standard queue and not a FIFO queue: messages can arrive in any order or twice; its type cannot be changed",
		added:   "this is a FIFO queue and not a standard one: a failing message blocks its group; its type cannot be changed",
	},
	AttrContentBasedDedup: {changed: "content-based deduplication is {have} instead of {want}: if it is false, " +
		"SQS rejects messages without a deduplication id"},
	AttrDeduplicationScope:  {changed: "messages are deduplicated per {have} instead of {want}"},
	AttrFIFOThroughputLimit: {changed: "the throughput limit is {have} instead of {want}"},
}

// showSeconds shows a number of seconds as a duration, and anything else as it is.
func showSeconds(text string) string {
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n < 0 {
		return text
	}
	return topology.FormatDuration(time.Duration(n) * time.Second)
}
