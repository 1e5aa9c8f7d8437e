package rmqtopology

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// explanation states how a difference in one setting affects messages. In its texts, {want} is the computed value and
// {live} is the broker's value. [situation.phrases] has the other placeholders.
type explanation struct {
	// These are the texts for three cases: the two values differ, the broker lacks the argument, or only the broker has
	// it.
	changed, missing, added string
	// special returns the text for a situation in which those three are false, and otherwise "". It may be nil.
	special func(situation, topology.Difference) string
	// format formats a value for display. If it is nil, the value's JSON is displayed.
	format func(canonical string) string
	// isHarmless is true if adding the argument does not change message handling.
	isHarmless bool
}

func (e explanation) isKnown() bool { return e.added != "" }

var unknownEffect = explanation{
	changed: "the configuration has another value; the effect on messages is unknown",
	missing: "the queue lacks this configured argument; its effect on messages is unknown",
	added:   "this argument is not in the configuration, and its effect on messages is unknown",
}

// explain says in one sentence what a difference means for messages.
func (s situation) explain(d topology.Difference) string {
	row := knownSettings[d.Key]
	if s.isComplete && row.precedence != policyIsIrrelevant && s.settings[d.Key] != nil {
		d.Live = topology.CanonicalValue(s.settings[d.Key])
	}

	switch {
	case d.Key == ArgQueueType && d.Meaning == topology.EqualInEffect:
		return "the queue has the right type with or without the argument, so messages are not affected"
	case d.Live == d.Want:
		return "a policy sets the configured value, so messages are not affected while that policy applies"
	case s.kind == Stream && slices.Contains(row.voidsPolicyOn, Stream):
		return "a stream has no such setting"
	case row.isIgnoredBy(s.version):
		return "RabbitMQ " + s.version + " ignores it, so messages are not affected"
	case !row.effect.isKnown():
		return unknownEffect.text(s, d)
	default:
		return row.effect.text(s, d)
	}
}

// isIgnoredBy reports whether a RabbitMQ version is older than the setting.
func (row setting) isIgnoredBy(version string) bool {
	return version != "" && slices.ContainsFunc(row.support, func(rule supportRule) bool {
		return rule.consequence == brokerIgnores && !AtLeast(version, rule.since)
	})
}

func (e explanation) text(s situation, d topology.Difference) string {
	text := e.changed
	switch {
	case d.Live == "":
		text = e.missing
	case d.Want == "":
		text = e.added
	}
	if e.special != nil {
		text = cmp.Or(e.special(s, d), text)
	}

	if e.format != nil {
		d.Want = e.format(d.Want)
		d.Live = e.format(d.Live)
	}
	return strings.NewReplacer(append(s.phrases(), "{want}", d.Want, "{live}", d.Live)...).Replace(text)
}

// showText shows a string without its quotes.
func showText(canonical string) string {
	var s string
	if json.Unmarshal([]byte(canonical), &s) == nil && s != "" {
		return s
	}
	return canonical
}

func showExchange(canonical string) string {
	if canonical == `""` {
		return "the default exchange"
	}
	return "exchange " + canonical
}

// showMilliseconds shows a number of milliseconds as a duration, and anything else as it is.
func showMilliseconds(canonical string) string {
	ms, err := strconv.ParseInt(canonical, 10, 64)
	if err != nil || ms < 0 || ms > int64(1<<63-1)/int64(time.Millisecond) {
		return canonical
	}
	return topology.FormatDuration(time.Duration(ms) * time.Millisecond)
}

// showLimit shows a delivery limit, and explains a negative limit for each RabbitMQ version.
func showLimit(canonical string) string {
	if n, err := strconv.ParseInt(canonical, 10, 64); err == nil && n < 0 {
		return canonical + " (none on RabbitMQ 4; a single delivery on 3.10)"
	}
	return canonical
}
