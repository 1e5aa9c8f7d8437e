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

// RoleOf is what a key says that its stream is for.
func RoleOf(key string) topology.Role {
	switch suffixes := (topology.Names{}); {
	case strings.HasSuffix(key, suffixes.DeadLetterQueue()):
		return topology.RoleDeadLetter
	case strings.HasSuffix(key, suffixes.ParkedQueue()):
		return topology.RoleParked
	}
	return topology.RoleWork
}

// Topic is a group of a stream that is no dead-letter or parked queue.
type Topic struct {
	topology.Names
	Stream redistopology.Stream
	// Group is missing from the stream if only the name of a dead-letter or parked queue points to the topic.
	Group string
	// DeadLetterQueue and ParkedQueue are the streams that are named after the topic, or "".
	DeadLetterQueue, ParkedQueue string
}

// topic links a topic of this name to its queues. The group's convention comes first.
func (d Database) topic(name string, s redistopology.Stream, group string) Topic {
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
		if t.linked() && !slices.Contains(conventions, topology.Convention(group)) {
			t.Convention = c
			break
		}
	}
	return t
}

func (t Topic) linked() bool { return t.DeadLetterQueue+t.ParkedQueue != "" }

// Topics lists the topics. One group of a stream can take the stream's name. The others keep their own, if that is unique.
func (d Database) Topics() []Topic {
	var topics []Topic
	uses := map[string]int{}
	for _, s := range d {
		if uses[s.Name]++; RoleOf(s.Name) != topology.RoleWork {
			continue
		}
		main, found := d.mainGroup(s)
		if found {
			topics = append(topics, d.topic(s.Name, s, main))
		}
		for _, g := range s.Groups {
			if !found || g.Name != main {
				topics = append(topics, d.topic(g.Name, s, g.Name))
				uses[g.Name]++
			}
		}
	}
	for i, t := range topics {
		if name := t.Topic; uses[name] > 1 && name != t.Stream.Name || name == "" {
			for name = t.Stream.Name + "-" + t.Group; uses[name] > 0; {
				name += "_"
			}
			uses[name]++
			topics[i] = d.topic(name, t.Stream, t.Group)
		}
	}
	return topics
}

// mainGroup is the group whose topic is named after the stream: a convention's group, or else the only one that can own the
// queues which are named after the stream.
func (d Database) mainGroup(s redistopology.Stream) (group string, found bool) {
	for _, name := range []string{s.Name, string(topology.Redeliver), string(topology.Shove)} {
		if _, found := s.Group(name); found {
			return name, true
		}
	}
	free := slices.DeleteFunc(slices.Clone(s.Groups), func(g redistopology.Group) bool { return d.topic(g.Name, s, g.Name).linked() })
	switch {
	case !d.topic(s.Name, s, "").linked():
	case len(s.Groups) == 0:
		return string(topology.Redeliver), true
	case len(free) == 1:
		return free[0].Name, true
	}
	return "", false
}

// Manifests describes each topic, and each dead-letter or parked queue that has none.
func (d Database) Manifests() []topology.Manifest {
	blank := topology.Manifest{
		Version: topology.ManifestVersion, Broker: redistopology.Name, Convention: topology.Redeliver, Headers: redistopology.Headers(topology.Redeliver),
		Retry: topology.ManifestRetry{Strategy: topology.InPlace}, Final: topology.FinalPublish, Park: topology.ParkPublish,
	}
	var topics []topology.Manifest
	for _, t := range d.Topics() {
		m, body := blank, t.Stream.BodyField
		m.Topic, m.WorkQueue = t.Topic, topology.ManifestQueue{Name: t.Topic, Redis: &topology.RedisQueue{Stream: t.Stream.Name, Existing: true, Group: t.Group, BodyField: body}}
		m.DeadLetter, m.Parked = redistopology.Target(t.DeadLetterQueue, body), redistopology.Target(t.ParkedQueue, body)
		// A dead-letter queue with a name of its own looks like a topic that has only the default group.
		mayHoldDeadLetters := t.Group == redistopology.FailureGroup && len(t.Stream.Groups) == 1
		m.Discovery, m.Fingerprint = &topology.Discovery{ByName: []string{t.DeadLetterQueue, t.ParkedQueue}, InUse: !mayHoldDeadLetters}, m.Digest()
		topics = append(topics, m)
	}
	var failure []string
	for _, s := range d {
		if RoleOf(s.Name) != topology.RoleWork {
			failure = append(failure, s.Name)
		}
	}
	return topology.WithLoneQueues(topics, failure, func(key string) topology.Manifest {
		return blank.Alone(RoleOf(key), redistopology.Target(key, redistopology.DefaultBodyField).ManifestQueue)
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
				Consequence: fmt.Sprintf("Stream %q has a queue for failed messages but no group; XADD may have recreated it after it was lost.", t.Stream.Name),
				Fix:         "Create the group at id 0, for example with terraform apply.",
			})
		}
	}
	return findings
}
