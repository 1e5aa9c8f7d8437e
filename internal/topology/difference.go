package topology

import (
	"cmp"
	"fmt"
	"slices"
)

// Meaning classifies a difference between the topology computed from configuration and the live broker.
type Meaning string

// The meanings.
const (
	// ChangesBehaviour: the difference changes message handling. RabbitMQ cannot change an argument of a live queue, so
	// only a replacement repairs it.
	ChangesBehaviour Meaning = "changes_behaviour"
	// EqualInEffect: the broker has another value, but handles messages the same way. Nothing to repair.
	EqualInEffect Meaning = "equal_in_effect"
	// NotStated: the manifest omits the setting, because a resource other than the topic sets it. Nothing to repair.
	NotStated Meaning = "not_stated"
	// UnknownArgument: the broker has an argument that is not in the computed topology, and that this package does not
	// know. Its effect on messages is unknown.
	UnknownArgument Meaning = "unknown_argument"
)

// Difference is one argument or property in which a live object differs from the computed topology.
type Difference struct {
	// Key is the argument's name, or one of rmqtopology's KeyDurable, KeyAutoDelete and KeyExclusive.
	Key string
	// Want is the computed value and Live is the broker's value, in the form of [CanonicalJSON]; "" is absent.
	// An SQS attribute is plain text.
	Want, Live string
	// Meaning says whether the difference matters.
	Meaning Meaning
	// Explanation says in one sentence what it means for messages.
	Explanation string
}

// String writes the difference on one line, for logs and diagnostics.
func (d Difference) String() string {
	return fmt.Sprintf("%s: want %s, live %s: %s", d.Key, OrAbsent(d.Want), OrAbsent(d.Live), d.Explanation)
}

// OrAbsent is the text, or "absent" if there is none.
func OrAbsent(text string) string {
	return cmp.Or(text, "absent")
}

// Breaking reports whether any difference requires replacing the queue. That is the case for [ChangesBehaviour] and
// [UnknownArgument]. Differences with one of the ignored keys are skipped.
func Breaking(diffs []Difference, ignored ...string) bool {
	return slices.ContainsFunc(diffs, func(d Difference) bool {
		return d.Meaning != EqualInEffect && d.Meaning != NotStated && !slices.Contains(ignored, d.Key)
	})
}
