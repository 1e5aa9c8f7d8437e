package ops

import (
	"fmt"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// PauseResult is the result of a pause or a resume.
type PauseResult struct {
	// Action is "pause" or "resume".
	Action string           `json:"action"`
	Topics []PausedTopic    `json:"topics"`
	Missed []MissedInstance `json:"missed"`
	Notes  []string         `json:"notes"`
}

// PausedTopic lists the instances on which a topic was paused or resumed.
type PausedTopic struct {
	Topic     string           `json:"topic"`
	Group     string           `json:"consumer_group,omitempty"`
	Instances []PausedInstance `json:"instances"`
	// Summary says in words what was done.
	Summary string `json:"summary"`
}

// PausedInstance is the state of a topic in one instance, after the action.
type PausedInstance struct {
	// Address is shared by the instances behind a load balancer.
	Address string `json:"address"`
	// Running counts its handler calls.
	Running int              `json:"running"`
	Pauses  []retrying.Pause `json:"pauses,omitempty"`
}

// MissedInstance is an address at which the action has failed, or may have.
type MissedInstance struct {
	Address string `json:"address"`
	Error   string `json:"error"`
}

// IsComplete reports whether no instance was missed, and every topic had one.
func (r PauseResult) IsComplete() bool {
	hasNoInstance := func(t PausedTopic) bool { return len(t.Instances) == 0 }
	return len(r.Missed) == 0 && !slices.ContainsFunc(r.Topics, hasNoInstance)
}

const pauseIsNotLasting = "the pause ends with each process and skips new instances: for a lasting one, " +
	"set paused = true."

// remainingPauses has advice for the pauses that a resume does not end.
var remainingPauses = []struct {
	by     retrying.Pauser
	advice string
}{
	{retrying.ByManifest, "by its manifest: remove paused = true, and apply"},
	{retrying.ByApplication, "by the application, which has called Pause or is not ready for its sidecar"},
}

func newPauseResult(
	manifests []topology.Manifest, instances []*instance, missed []MissedInstance, o PauseOptions,
) PauseResult {
	r := PauseResult{Action: o.Action(), Missed: append([]MissedInstance{}, missed...), Notes: []string{}}
	for _, in := range instances {
		if in.err != nil {
			r.Missed = append(r.Missed, MissedInstance{in.client.String(), in.err.Error()})
		}
	}

	isAnyChanged := false
	for _, m := range manifests {
		topic := PausedTopic{Topic: m.Topic, Group: m.Group(), Instances: []PausedInstance{}}
		for _, in := range instances {
			if paused, ok := in.describe(m); ok {
				topic.Instances = append(topic.Instances, paused)
			}
		}
		topic.Summary = topic.summarize(o)
		r.Topics = append(r.Topics, topic)

		isAnyChanged = isAnyChanged || len(topic.Instances) > 0
		if len(topic.Instances) == 0 && len(r.Missed) == 0 {
			r.Notes = append(r.Notes, fmt.Sprintf("none of the instances consumes topic %q: check their addresses.", m.Topic))
		}
		if o.Resume {
			r.Notes = append(r.Notes, topic.remainingPauseNotes()...)
		}
	}

	if isAnyChanged && !o.Resume {
		r.Notes = append(r.Notes, pauseIsNotLasting)
	}
	return r
}

// describe returns false if the instance was missed, or does not consume the topic.
func (in *instance) describe(m topology.Manifest) (_ PausedInstance, ok bool) {
	paused := PausedInstance{Address: in.client.String()}
	var seen []string
	for _, state := range in.states {
		if consumes(state, m) && !slices.Contains(seen, state.Consumer) {
			seen = append(seen, state.Consumer)
			paused.Running += state.Running
			paused.Pauses = append(paused.Pauses, state.Pauses...)
		}
	}
	return paused, in.err == nil && len(seen) > 0
}

func (t PausedTopic) summarize(o PauseOptions) string {
	if o.Resume {
		return "resumed " + instanceCount(len(t.Instances))
	}

	running := 0
	isOpenEnded := false
	var until time.Time
	for _, in := range t.Instances {
		running += in.Running
		for _, pause := range in.Pauses {
			isOpenEnded = isOpenEnded || pause.By == retrying.ByOperator && pause.Until.IsZero()
			if pause.Until.After(until) {
				until = pause.Until
			}
		}
	}

	summary := "paused " + instanceCount(len(t.Instances))
	if isOpenEnded && o.For > 0 {
		summary += "; an earlier pause lasts until a resume"
	} else if !until.IsZero() {
		summary += " until " + until.UTC().Format(time.RFC3339)
	}
	if running > 0 {
		summary += fmt.Sprintf("; %s %s still running", FormatCount(running), plural.Of(running, "call is", "calls are"))
	}
	return summary
}

func (t PausedTopic) remainingPauseNotes() (notes []string) {
	for _, remaining := range remainingPauses {
		n := 0
		for _, in := range t.Instances {
			if slices.ContainsFunc(in.Pauses, func(p retrying.Pause) bool { return p.By == remaining.by }) {
				n++
			}
		}
		if n > 0 {
			notes = append(notes, fmt.Sprintf("topic %q stays paused on %s %s.", t.Topic, instanceCount(n), remaining.advice))
		}
	}
	return notes
}

func instanceCount(n int) string { return FormatCount(n) + plural.Of(n, " instance", " instances") }
