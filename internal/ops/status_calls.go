package ops

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// RunningCalls are the handler calls of a topic in all replicas that have answered.
type RunningCalls struct {
	Count         int     `json:"count"`
	OldestSeconds float64 `json:"oldest_seconds"`
	// Oldest has at most [retrying.MaxCalls] calls, oldest first. It lacks the calls of a replica that needs a token.
	Oldest []RunningCall `json:"oldest"`
}

// RunningCall is a handler call, with the replica that runs it.
type RunningCall struct {
	retrying.Call
	Instance string `json:"instance"`
}

// addCalls adds the calls of the topic's replicas, and reports those that hang.
func (s *Status) addCalls(r Replicas, m topology.Manifest, queues []instanceQueue) {
	calls := RunningCalls{Oldest: []RunningCall{}}
	var hung, outdated []string
	for _, q := range queues {
		if q.Calls == nil {
			outdated = appendNew(outdated, q.instance)
			continue
		}

		s.Calls = &calls
		calls.Count += q.Calls.Count
		calls.OldestSeconds = max(calls.OldestSeconds, q.Calls.OldestSeconds)
		for _, call := range q.Calls.Oldest {
			calls.Oldest = append(calls.Oldest, RunningCall{call, q.instance})
		}

		if q.Calls.Hang {
			hung = appendNew(hung, q.instance)
		}
		if q.Calls.NeedsToken {
			s.Notes = appendNew(s.Notes, fmt.Sprintf("the running calls are counted, but not listed: %v.",
				r.missingToken(q.Queue)))
		}
	}

	slices.SortStableFunc(calls.Oldest, func(a, b RunningCall) int { return cmp.Compare(b.AgeSeconds, a.AgeSeconds) })
	calls.Oldest = calls.Oldest[:min(len(calls.Oldest), retrying.MaxCalls)]

	if len(outdated) > 0 {
		s.Notes = append(s.Notes, fmt.Sprintf("the running calls of %s are unknown: upgrade %s.",
			instanceList(outdated), plural.Of(len(outdated), "it", "them")))
	} else if len(queues) > 0 {
		s.removeBacklogNotes()
	}

	if len(hung) > 0 {
		s.removeStalls() // they only guess at the cause
		oldest := time.Duration(calls.OldestSeconds) * time.Second
		s.NeedsAttention = slices.Insert(s.NeedsAttention, 0, fmt.Sprintf("handler calls of topic %q block %s, and the "+
			"oldest has run for %s: check whether they hang, and set HandlerTimeout, or lower the sidecar's --timeout",
			m.Topic, instanceList(hung), topology.FormatDuration(oldest)))
	}
}

// instanceList names the first of some replicas.
func instanceList(names []string) string {
	const listed = 3

	text := plural.Of(len(names), "instance ", "instances ") + strings.Join(names[:min(len(names), listed)], ", ")
	if len(names) > listed {
		text += fmt.Sprintf(" and %d more", len(names)-listed)
	}
	return text
}

// removeStalls removes the broker's signs of blocked work, because the replicas have told the cause.
func (s *Status) removeStalls() {
	for _, q := range s.Queues {
		s.NeedsAttention = slices.DeleteFunc(s.NeedsAttention, func(text string) bool {
			return slices.Contains(q.Stalls, text)
		})
	}
}

func (s *Status) removeBacklogNotes() {
	for _, q := range s.Queues {
		s.Notes = slices.DeleteFunc(s.Notes, func(text string) bool { return text == backlogNote(q) })
	}
}
