package sqstopology

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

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
		out = append(out, explain(topology.Difference{
			Key: name, Want: wanted[name], Live: live[name], Meaning: topology.ChangesBehaviour,
		}))
	}
	return out
}
