package natstopology

import "github.com/redeliver/terraform-provider-redeliver/internal/topology"

// sandbox renames a topic's streams. Streams cannot share a subject, so the prefix becomes each subject's first word.
func sandbox(m *topology.Manifest, s topology.Sandbox) {
	if s.Prefix == "" {
		return
	}
	q := m.WorkQueue.JetStream
	q.Stream = s.Rename(q.Stream)
	for i, subject := range q.Subjects {
		q.Subjects[i] = s.Prefix + "." + subject
	}
	if q.StreamSettings[Subjects] != "" {
		q.StreamSettings[Subjects] = listText(q.Subjects)
	}
	if q.ConsumerSettings[FilterSubjects] != "" {
		q.ConsumerSettings[FilterSubjects] = listText(q.Subjects)
	}
	m.DeadLetter = Target(s.Rename(m.QueueOf(topology.RoleDeadLetter).Name))
	m.Parked = Target(s.Rename(m.QueueOf(topology.RoleParked).Name))
}
