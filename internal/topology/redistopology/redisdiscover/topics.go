// Package redisdiscover finds the topics among the streams and groups of a Redis database. It does no I/O.
//
// Redis does not record where failed messages go, so only names link a topic to its dead-letter and parked queues.
package redisdiscover

import (
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// Database is the streams of a database or cluster, sorted by name.
type Database []redistopology.Stream

// Stream returns the stream that has a key.
func (d Database) Stream(key string) (s redistopology.Stream, found bool) {
	at, found := slices.BinarySearchFunc(d, key, func(s redistopology.Stream, key string) int { return strings.Compare(s.Name, key) })
	if found {
		s = d[at]
	}
	return s, found
}

// RoleOf infers a stream's role from its key.
func RoleOf(key string) topology.Role {
	// Without a topic, the derived names are just the suffixes.
	switch suffixes := (topology.Names{}); {
	case strings.HasSuffix(key, suffixes.DeadLetterQueue()):
		return topology.RoleDeadLetter
	case strings.HasSuffix(key, suffixes.ParkedQueue()):
		return topology.RoleParked
	}
	return topology.RoleWork
}

// Topic is a group of a stream that is not a dead-letter or parked queue.
type Topic struct {
	topology.Names
	Stream redistopology.Stream
	// Group names the consumer group. The group may not exist: a stream without groups still counts as a topic if a
	// dead-letter or parked queue is named after it.
	Group string
	// DeadLetterQueue and ParkedQueue are the streams that are named after the topic, or "".
	DeadLetterQueue, ParkedQueue string
}

// newTopic builds the named topic and finds its dead-letter and parked queues. It first tries the convention that the
// group's name implies.
func (d Database) newTopic(name string, s redistopology.Stream, group string) Topic {
	t := Topic{Names: topology.Names{Topic: name, Convention: topology.Redeliver}, Stream: s, Group: group}
	conventions := redistopology.Conventions()
	if group == string(topology.Shove) {
		t.Convention = topology.Shove
		slices.Reverse(conventions)
	}
	for _, c := range conventions {
		id := redistopology.Identity{Names: topology.Names{Topic: name, Convention: c}, ExistingStream: s.Name}
		for role, key := range map[topology.Role]*string{topology.RoleDeadLetter: &t.DeadLetterQueue, topology.RoleParked: &t.ParkedQueue} {
			if live, found := d.Stream(id.FailureKey(role)); found && *key == "" {
				*key = live.Name
			}
		}
		if t.hasFailureQueue() && !slices.Contains(conventions, topology.Convention(group)) {
			t.Convention = c
			break
		}
	}
	return t
}

func (t Topic) hasFailureQueue() bool { return t.DeadLetterQueue+t.ParkedQueue != "" }

// Topics lists the topics. At most one topic of a stream is named after the stream. The other topics are named
// after their group, if that name is unique.
func (d Database) Topics() []Topic {
	var topics []Topic
	nameCounts := map[string]int{}
	for _, s := range d {
		nameCounts[s.Name]++
		if RoleOf(s.Name) != topology.RoleWork {
			continue
		}
		main, found := d.mainGroup(s)
		if found {
			topics = append(topics, d.newTopic(s.Name, s, main))
		}
		for _, g := range s.Groups {
			if !found || g.Name != main {
				topics = append(topics, d.newTopic(g.Name, s, g.Name))
				nameCounts[g.Name]++
			}
		}
	}
	for i, t := range topics {
		// If the name is ambiguous or empty, use STREAM-GROUP, and append underscores until that is unique.
		if name := t.Topic; nameCounts[name] > 1 && name != t.Stream.Name || name == "" {
			for name = t.Stream.Name + "-" + t.Group; nameCounts[name] > 0; {
				name += "_"
			}
			nameCounts[name]++
			topics[i] = d.newTopic(name, t.Stream, t.Group)
		}
	}
	return topics
}

// mainGroup returns the group whose topic is named after the stream. It prefers a group with the name of the stream or
// of a convention. Otherwise a dead-letter or parked queue must be named after the stream. The result is then the only
// group that has no such queue named after itself, or the default group if the stream has no groups.
func (d Database) mainGroup(s redistopology.Stream) (group string, found bool) {
	for _, name := range []string{s.Name, string(topology.Redeliver), string(topology.Shove)} {
		if _, found := s.Group(name); found {
			return name, true
		}
	}
	unlinkedGroups := slices.DeleteFunc(slices.Clone(s.Groups), func(g redistopology.Group) bool {
		return d.newTopic(g.Name, s, g.Name).hasFailureQueue()
	})
	switch {
	case !d.newTopic(s.Name, s, "").hasFailureQueue():
	case len(s.Groups) == 0:
		return string(topology.Redeliver), true
	case len(unlinkedGroups) == 1:
		return unlinkedGroups[0].Name, true
	}
	return "", false
}

// Manifests describes each topic, and each dead-letter or parked queue that belongs to no topic.
func (d Database) Manifests() []topology.Manifest {
	template := topology.Manifest{
		Version: topology.ManifestVersion, Broker: redistopology.Name, Convention: topology.Redeliver, Headers: redistopology.Headers(topology.Redeliver),
		Retry: topology.ManifestRetry{Strategy: topology.InPlace}, Final: topology.FinalPublish, Park: topology.ParkPublish,
	}
	var topics []topology.Manifest
	for _, t := range d.Topics() {
		m, bodyField := template, t.Stream.BodyField
		m.Topic, m.WorkQueue = t.Topic, topology.ManifestQueue{
			Name: t.Topic, Redis: &topology.RedisQueue{
				Stream: t.Stream.Name, Existing: true, Group: t.Group, BodyField: bodyField,
			},
		}
		m.DeadLetter, m.Parked = redistopology.Target(t.DeadLetterQueue, bodyField),
			redistopology.Target(t.ParkedQueue, bodyField)
		// A dead-letter queue with a custom name looks like a topic that has only the default group.
		mayHoldDeadLetters := t.Group == redistopology.FailureGroup && len(t.Stream.Groups) == 1
		m.Discovery, m.Fingerprint = &topology.Discovery{ByName: []string{t.DeadLetterQueue, t.ParkedQueue}, InUse: !mayHoldDeadLetters}, m.Digest()
		topics = append(topics, m)
	}
	var failureQueues []string
	for _, s := range d {
		if RoleOf(s.Name) != topology.RoleWork {
			failureQueues = append(failureQueues, s.Name)
		}
	}
	return topology.WithStandaloneQueues(topics, failureQueues, func(key string) topology.Manifest {
		return template.Standalone(RoleOf(key), redistopology.Target(key, redistopology.DefaultBodyField).ManifestQueue)
	})
}

// Audit reports the streams and groups that lose messages or leave them stuck.
func (d Database) Audit() (findings []topology.Finding) {
	for _, s := range d {
		findings = append(findings, redistopology.AuditStream(s, string(topology.Redeliver))...)
	}
	for _, t := range d.Topics() {
		if len(t.Stream.Groups) == 0 {
			findings = append(findings, topology.Finding{
				Rule: redistopology.RuleNoGroup, Severity: topology.SeverityWarning, Object: t.Stream.Name,
				Effect: fmt.Sprintf("Stream %q has a queue for failed messages but no group; XADD may have recreated it "+
					"after it was lost.", t.Stream.Name),
				Fix: "Create the group at id 0, for example with terraform apply.",
			})
		}
	}
	return findings
}
