package topology

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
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
	// Explanation says in whole sentences what the live value does to messages.
	Explanation string
	// Loss says whether the live value deletes messages that the wanted value keeps.
	Loss Loss
	// Cause replaces the sentence with the two values, if those are hard to read or are no setting.
	Cause string
}

// Explained returns the difference with its explanation. The parameter values has pairs of a placeholder in the
// template and its text.
func (d Difference) Explained(template string, values ...string) Difference {
	d.Explanation = strings.NewReplacer(values...).Replace(template)
	return d
}

// Drift describes the difference as a change that was made on the broker.
func (d Difference) Drift() Finding {
	values := fmt.Sprintf("%s is %s on the broker, and %s in the configuration.", d.Key, OrUnset(d.Live), OrUnset(d.Want))
	return Finding{Severity: SeverityError, Loss: d.Loss, Effect: d.Explanation, Cause: cmp.Or(d.Cause, values)}
}

// Edit describes the difference as an edit from the wanted value to the live value.
func (d Difference) Edit() Finding {
	f := Finding{Severity: SeverityNote, Loss: d.Loss}
	if d.Explanation != "" {
		f.Effect = "After the apply: " + d.Explanation
	}

	switch {
	case d.Want == "":
		f.Cause = fmt.Sprintf("The plan sets %s to %s.", d.Key, d.Live)
	case d.Live == "":
		f.Cause = fmt.Sprintf("The plan removes %s, which is %s.", d.Key, d.Want)
	default:
		f.Cause = fmt.Sprintf("The plan changes %s from %s to %s.", d.Key, d.Want, d.Live)
	}
	return f
}

// Loses reports whether the live value can delete messages that the wanted value keeps.
func (d Difference) Loses() bool { return d.Loss != "" }

// String describes the difference as drift.
func (d Difference) String() string { return d.Drift().String() }

// maxTitleValue is the length from which a value, such as a policy, is too long for a title.
const maxTitleValue = 40

// TitleOf lists the live values of an object's differences, for a [Finding.Title]. It names the object in place of a
// long value.
func TitleOf(object string, differences []Difference) string {
	var parts []string
	for _, d := range differences {
		switch {
		case d.Live == "":
			parts = append(parts, d.Key+" not set")
		case len(d.Live) > maxTitleValue:
			parts = append(parts, fmt.Sprintf("%s of %q", d.Key, object))
		default:
			parts = append(parts, d.Key+"="+d.Live)
		}
	}
	return strings.Join(parts, ", ")
}

// OrUnset is the text, or "not set" if there is none.
func OrUnset(text string) string { return cmp.Or(text, "not set") }

// IsLowerLimit reports whether the live value is a stricter limit than the wanted value. A value that is no number, or
// is negative, is no limit.
func (d Difference) IsLowerLimit() bool {
	live, liveErr := strconv.ParseInt(d.Live, 10, 64)
	want, wantErr := strconv.ParseInt(d.Want, 10, 64)

	hasLimit := liveErr == nil && live >= 0
	hadLimit := wantErr == nil && want >= 0
	return hasLimit && (!hadLimit || live < want)
}

// Breaking reports whether any difference requires replacing the queue. That is the case for [ChangesBehaviour] and
// [UnknownArgument]. Differences with one of the ignored keys are skipped.
func Breaking(diffs []Difference, ignored ...string) bool {
	return slices.ContainsFunc(diffs, func(d Difference) bool {
		return d.Meaning != EqualInEffect && d.Meaning != NotStated && !slices.Contains(ignored, d.Key)
	})
}
