package natstopology

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

const republish = "republish"

// mapping is a stream's subject_transform or republish.
type mapping struct {
	Source      string `json:"src"`
	Destination string `json:"dest"`
}

func (c Config) mapping(name string) (m mapping) {
	_ = json.Unmarshal(c[name], &m) // most streams have none
	m.Source = cmp.Or(m.Source, ">")
	return m
}

// reaches reports whether the mapping can produce one of these subjects.
func (m mapping) reaches(subjects ...string) bool {
	var pattern []string
	for token := range strings.SplitSeq(m.Destination, ".") {
		function := strings.ToLower(strings.ReplaceAll(token, " ", ""))
		switch {
		case strings.HasPrefix(function, "{{split"), strings.HasPrefix(function, "{{slice"):
			token = ">" // these functions return several tokens
		case strings.HasPrefix(token, "{{"), strings.HasPrefix(token, "$"):
			token = "*"
		}
		pattern = append(pattern, token)
	}
	return m.Destination != "" && OverlapsAny(subjects, strings.Join(pattern, "."))
}

// sources names the streams that a stream copies. A stream of another account or domain has its API as a prefix.
func (c Config) sources() (names []string) {
	var sources []struct {
		Name     string
		External struct{ API string }
	}
	_ = json.Unmarshal(c["sources"], &sources) // most streams have none

	for _, s := range sources {
		names = append(names, strings.TrimPrefix(s.External.API+"/"+s.Name, "/"))
	}
	return names
}

// MirroredStream names the stream that a mirror copies; "" if the stream is no mirror.
func (c Config) MirroredStream() string { return decode[string](decode[Config](c[Mirror])["name"]) }

// stores reports whether a stream can store new messages under a subject.
func (c Config) stores(subject string) bool {
	settings := Stream.Read(c)
	transform := c.mapping(SubjectTransform)

	switch {
	case settings[Mirror] != "" || len(c.sources()) > 0 || transform.reaches(subject):
		return true
	case transform.Destination != "" && Covers(transform.Source, subject):
		return false
	default:
		return OverlapsAny(ListOf(settings, Subjects), subject)
	}
}

// CopyHazards reports the sources and republish settings that copy messages between the queues of one topic.
func CopyHazards(queues []LiveQueue) (hazards []topology.Finding) {
	for _, from := range queues {
		for _, to := range queues {
			if from.Want.Stream == to.Want.Stream {
				continue
			}

			if slices.Contains(to.Stream.sources(), from.Want.Stream) {
				hazards = append(hazards, copyHazard(from, to, "sources", to.Want.Stream))
			}
			if from.Stream.mapping(republish).reaches(to.subjects()...) {
				hazards = append(hazards, copyHazard(from, to, republish, from.Want.Stream))
			}
		}
	}
	return hazards
}

// subjects returns the subjects whose messages belong to the queue.
func (q LiveQueue) subjects() []string {
	if len(q.Want.Subjects) > 0 {
		return q.Want.Subjects
	}
	return ListOf(Stream.Read(q.Stream), Subjects)
}

// copyHazard describes the setting of the stream owner that copies messages.
func copyHazard(from, to LiveQueue, setting, owner string) topology.Finding {
	effect := "a replay delivers them twice"
	if to.Role == topology.RoleWork {
		effect = "failed messages are delivered again without end"
	}

	return topology.Finding{
		Rule: RuleCopies, Key: from.Want.Stream + "/" + to.Want.Stream,
		Title: fmt.Sprintf("Stream %q is copied to stream %q", from.Want.Stream, to.Want.Stream),
		Effect: fmt.Sprintf("NATS copies the messages of stream %q to stream %q, so %s.",
			from.Want.Stream, to.Want.Stream, effect),
		Fix: fmt.Sprintf("Remove the setting %s from stream %q.", setting, owner),
	}
}
