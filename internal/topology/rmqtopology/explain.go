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

// explanation states how a difference in one setting affects messages. Its texts are templates for
// [topology.Difference.Explained], in which {want} is the computed value and {live} is the broker's value.
// [situation.phrases] and [situation.names] have the other placeholders.
type explanation struct {
	// These are the texts for three cases: the two values differ, the broker lacks the argument, or only the broker has
	// it.
	changed, missing, added string
	// special returns the text for a situation in which those three are false, and otherwise "". It may be nil.
	special func(situation, topology.Difference) string
	// loses reports whether the live value deletes messages that the wanted value keeps. It may be nil.
	loses func(situation, topology.Difference) bool
	// format formats a value for display. If it is nil, the value's JSON is displayed.
	format func(canonical string) string
	// isHarmless is true if adding the argument does not change message handling.
	isHarmless bool
}

func (e explanation) isKnown() bool { return e.added != "" }

const unknownEffect = "The effect on messages is unknown."

// explain returns a difference with its effect on messages.
func (s situation) explain(d topology.Difference) topology.Difference {
	row := knownSettings[d.Key]
	effective := d
	if s.isComplete && row.precedence != policyIsIrrelevant && s.settings[d.Key] != nil {
		effective.Live = topology.CanonicalValue(s.settings[d.Key])
	}

	switch {
	case d.Key == ArgQueueType && d.Meaning == topology.EqualInEffect:
		return d.Explained("Messages are not affected, because the queue has the right type without the argument too.")
	case effective.Live == d.Want:
		return d.Explained("Messages are not affected while a policy sets the configured value.")
	case s.kind == Stream && slices.Contains(row.voidsPolicyOn, Stream):
		return d.Explained("A stream has no such setting.")
	case row.isIgnoredBy(s.version):
		return d.Explained("Messages are not affected, because RabbitMQ {version} ignores it.", "{version}", s.version)
	case !row.effect.isKnown():
		return d.Explained(unknownEffect)
	}

	effective = row.effect.apply(s, effective)
	effective.Live = d.Live
	return effective
}

// isIgnoredBy reports whether a RabbitMQ version is older than the setting.
func (row setting) isIgnoredBy(version string) bool {
	return version != "" && slices.ContainsFunc(row.support, func(rule supportRule) bool {
		return rule.consequence == brokerIgnores && !AtLeast(version, rule.since)
	})
}

func (e explanation) apply(s situation, d topology.Difference) topology.Difference {
	template := e.changed
	switch {
	case d.Live == "":
		template = e.missing
	case d.Want == "":
		template = e.added
	}
	if e.special != nil {
		template = cmp.Or(e.special(s, d), template)
	}

	want, live := d.Want, d.Live
	if e.format != nil {
		want, live = e.format(want), e.format(live)
	}

	d.Loss = topology.LossIf(e.loses != nil && e.loses(s, d))
	template = strings.NewReplacer(s.phrases()...).Replace(template)
	return d.Explained(template, append(s.names(), "{want}", want, "{live}", live)...)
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
	return topology.ShowDuration(time.Duration(ms) * time.Millisecond)
}

// showLimit shows a delivery limit, and explains a negative limit for each RabbitMQ version.
func showLimit(canonical string) string {
	if n, err := strconv.ParseInt(canonical, 10, 64); err == nil && n < 0 {
		return canonical + " (none on RabbitMQ 4, and a single delivery on 3.10)"
	}
	return canonical
}
