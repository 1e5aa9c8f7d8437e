package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Place is a vhost or a region of a broker. An empty Scope is the default vhost, or the configured region.
type Place struct{ Broker, Scope string }

// PlaceOf returns the place of a topic.
func PlaceOf(m topology.Manifest) Place {
	const regionField = 3 // in arn:partition:service:region:account:name
	if arn := strings.Split(m.WorkQueue.ARN, ":"); len(arn) > regionField {
		return Place{m.Broker, arn[regionField]}
	}
	return Place{m.Broker, m.VHost}
}

// Name is a queue or topic name in a place. Account is set if the name came from a queue's URL or ARN.
type Name struct {
	Place         Place
	Account, Text string
}

// Discovered holds the topics of a place.
type Discovered struct {
	// Manifests cover every queue. See [topology.Discovery] for how they differ from those of Terraform.
	Manifests []topology.Manifest
	// Unlisted are queues without a known purpose. Lists omit them, but a user can select them by name, and a replay
	// can return messages to them.
	Unlisted []topology.Manifest
	// Unreadable has the queues that could not be read, and Notes say what else was left out.
	Unreadable []UnreadableStream
	Notes      []string
	// Location describes the place, for use in output and errors.
	Location string
	// IsPartial is true for the result of [ListDeniedError.Find].
	IsPartial bool
}

// ListDeniedError says that the user may not list a place's queues, but may know their names.
type ListDeniedError struct {
	Err error
	// Find reads only the queues of the topic that has this name or queue.
	Find func(ctx context.Context, name string) (Discovered, error)
}

func (e *ListDeniedError) Error() string { return e.Err.Error() }

// AllNotes says all that was left out, with the reasons.
func (d Discovered) AllNotes() []string { return append(UnreadableNotes(d.Unreadable), d.Notes...) }

// Topics returns the topics that have a queue of this name, or else the topic of this name.
func (d Discovered) Topics(name Name) ([]topology.Manifest, error) {
	var byQueue, byTopic []topology.Manifest
	for _, m := range d.Manifests {
		switch {
		case name.Account != "" && !strings.Contains(m.WorkQueue.ARN, ":"+name.Account+":"):
			return nil, fmt.Errorf("queue %q is in account %s, but the credentials are for %s: "+
				"use a profile for that account, or pass the topic's manifest", name.Text, name.Account, d.Location)
		case slices.Contains(m.QueueNames(), name.Text):
			byQueue = append(byQueue, m)
		case m.Topic == name.Text && name.Account == "":
			byTopic = append(byTopic, m)
		}
	}
	switch {
	case len(byQueue) > 0:
		return byQueue, nil
	case len(byTopic) > 0:
		return byTopic, nil
	case d.findUnlisted(name.Text) != nil:
		return d.findUnlisted(name.Text), nil
	}
	index := slices.IndexFunc(d.Unreadable, func(u UnreadableStream) bool { return u.Stream == name.Text })
	if index >= 0 {
		return nil, errors.New(d.Unreadable[index].String())
	}
	fix := "check the name and the flags that select the broker, or run redeliver status to list the topics"
	if similarNames := d.similarNames(name.Text); len(similarNames) > 0 {
		fix = "did you mean " + strings.Join(similarNames, " or ") + "?"
	}
	return nil, fmt.Errorf("%q is not a file, and not a queue or topic in %s: %s", name.Text, d.Location, fix)
}

func (d Discovered) findUnlisted(name string) []topology.Manifest {
	index := slices.IndexFunc(d.Unlisted, func(m topology.Manifest) bool {
		return m.WorkQueue.Name == name
	})
	if index >= 0 {
		return d.Unlisted[index : index+1]
	}
	return nil
}

// FailureQueueManifest resolves a name that the user typed, given the result of [Discovered.Topics]. If it names a
// dead-letter or parked queue, or an idle queue without related queues, the manifest covers every message in that
// queue. Otherwise the result is the topic's manifest, and the topic must have a queue with the given role.
func (d Discovered) FailureQueueManifest(
	name string, topics []topology.Manifest, role topology.Role,
) (topology.Manifest, error) {
	hasSeveralQueues := func(m topology.Manifest) bool { return len(m.QueueNames()) > 1 }
	if unlisted := d.findUnlisted(name); unlisted != nil && !slices.ContainsFunc(topics, hasSeveralQueues) {
		topics = unlisted
	}
	m := topics[0]
	for _, q := range QueuesOf(m) {
		holdsFailures := q.Role == topology.RoleDeadLetter || q.Role == topology.RoleParked
		isStandalone := q.Role == topology.RoleWork && len(m.QueueNames()) == 1 && !m.Discovery.InUse
		if q.Name != name || !holdsFailures && !isStandalone {
			continue
		}
		queueManifest := m.Standalone(role, q.Manifest)
		queueManifest.Discovery.Topics = slices.Concat(d.Manifests, d.Unlisted)
		switch {
		case isStandalone, m.Discovery.WholeQueue && len(m.Discovery.ByName) > 0:
			// The queue's role is only a guess. Record that in ByName, so that [OpenDiscovered] refuses to change it.
			queueManifest.Discovery.ByName, queueManifest.Discovery.InUse = []string{name}, m.Discovery.InUse
		case len(topics) == 1:
			queueManifest.Topic = m.Topic
		}
		return queueManifest, nil
	}
	if len(topics) > 1 && m.Topic == topics[1].Topic && m.Group() != "" && topics[1].Group() != "" {
		return m, Invalidf("%q matches %d topics, such as those of the groups %q and %q: "+
			"add --consumer-group, or name the %s itself", name, len(topics), m.Group(), topics[1].Group(), RoleName(role))
	}
	if len(topics) > 1 {
		return m, Invalidf("%q matches %d topics, such as %q and %q: name the %s itself, or a work queue", name, len(topics), m.WorkQueue.Name, topics[1].WorkQueue.Name, RoleName(role))
	}
	if _, err := FailedQueue(m, role); err != nil {
		return m, fmt.Errorf("%q is not a %s, and none was found for topic %q in %s: "+
			"name that queue itself, or pass a manifest", name, RoleName(role), m.Topic, d.Location)
	}
	return m, nil
}

// similarNames returns up to three quoted names that resemble a name, the closest first.
func (d Discovered) similarNames(name string) []string {
	name = strings.ToLower(name)
	distances := map[string]int{}
	for _, m := range slices.Concat(d.Manifests, d.Unlisted) {
		for _, other := range append(m.QueueNames(), m.Topic) {
			lower := strings.ToLower(other)
			n := topology.EditDistance(name, lower)
			if n <= min(3, len(name)/3) || len(name) > 2 && strings.Contains(lower, name) {
				distances[strconv.Quote(other)] = n
			}
		}
	}
	names := slices.SortedFunc(maps.Keys(distances), func(a, b string) int { return cmp.Or(distances[a]-distances[b], strings.Compare(a, b)) })
	return names[:min(3, len(names))]
}
