package ops

import (
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// InstancePause is one reason why a replica starts no handler call.
type InstancePause struct {
	Instance string `json:"instance"`
	retrying.Pause
}

// addPauses lists the pauses of the topic's replicas. If all are paused, it reports that in place of its symptoms.
// hasAll says that every replica has answered.
func (s *Status) addPauses(m topology.Manifest, queues []instanceQueue, hasAll bool) {
	isAllPaused := hasAll && len(queues) > 0
	for _, q := range queues {
		isAllPaused = isAllPaused && len(q.Pauses) > 0
		for _, pause := range q.Pauses {
			isSame := func(p InstancePause) bool { return p.Instance == q.instance && p.By == pause.By }
			if !slices.ContainsFunc(s.Pauses, isSame) { // each shard reports it
				s.Pauses = append(s.Pauses, InstancePause{q.instance, pause})
			}
		}
	}
	if !isAllPaused || m.Paused {
		return
	}

	s.removeStalls()
	for _, q := range s.Queues {
		if q.Messages != nil {
			s.NeedsAttention = slices.DeleteFunc(s.NeedsAttention, func(text string) bool { return text == noConsumersText(q) })
		}
	}

	var remedies []string
	for _, pause := range s.Pauses {
		remedies = appendNew(remedies, resumeRemedy(pause.By))
	}
	s.NeedsAttention = slices.Insert(s.NeedsAttention, 0, fmt.Sprintf("every instance of topic %q is paused: "+
		"to continue, %s", m.Topic, strings.Join(remedies, ", and ")))
}

func resumeRemedy(by retrying.Pauser) string {
	switch by {
	case retrying.ByOperator:
		return "pass the same topic and instances to redeliver resume"
	case retrying.ByManifest:
		return "remove paused from the manifest that the instances use"
	default:
		return "let the application end its pause"
	}
}
