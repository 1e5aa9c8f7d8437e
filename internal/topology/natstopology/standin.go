package natstopology

import (
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// StandInStream guesses the settings of a stream that is managed elsewhere, so that a substitute can be created for
// development. It takes the subjects from the consumer filters of the topics that read the stream.
func StandInStream(name string, manifests []topology.Manifest) topology.JetStreamSettings {
	var subjects []string
	for _, m := range manifests {
		if q := m.WorkQueue.JetStream; q.Stream == name {
			for _, subject := range q.Subjects {
				if !Overlap(subject, "$JS.>") { // NATS refuses a stream that overlaps its API
					subjects = addSubject(subjects, subject)
				}
			}
		}
	}
	if len(subjects) == 0 {
		subjects = []string{name + ".>"}
	}
	settings := StreamOptions{}.settings(subjects)
	settings[Retention] = RetentionLimits
	return settings
}

// addSubject adds a subject to the list. A stream cannot have overlapping subjects, so it merges them into their
// common prefix and ">".
func addSubject(subjects []string, subject string) []string {
	at := slices.IndexFunc(subjects, func(other string) bool { return Overlap(other, subject) })
	if at < 0 {
		return append(subjects, subject)
	}
	if Covers(subjects[at], subject) {
		return subjects
	}
	for words := strings.Split(subject, "."); !Covers(subject, subjects[at]); words = words[:len(words)-1] {
		words[len(words)-1] = ">"
		subject = strings.Join(words, ".")
	}
	return addSubject(slices.Delete(subjects, at, at+1), subject)
}
