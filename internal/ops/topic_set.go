package ops

import (
	"context"
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// TopicSet is the dead-letter or parked queues of several topics. It has a shared queue once.
type TopicSet struct {
	open   Opener
	role   topology.Role
	queues []*setQueue
	// notes name the queues that were left out.
	notes []string
	// maxSelected is lower in tests.
	maxSelected int
}

// setQueue is one queue of a [TopicSet].
type setQueue struct {
	topology.ManifestQueue
	place Place
	// topics are the set's topics that name the queue.
	topics []topology.Manifest
	// reader is the manifest through which the queue is scanned.
	reader  topology.Manifest
	origins originIndex
	// isSelected reports whether a topic of origins belongs to the set. It is set only for a discovered queue.
	isSelected func(topology.Manifest) bool
	// hasReusedOrigin says that a scan has met a message whose topic now sends its failures to another queue.
	hasReusedOrigin bool
}

// NewTopicSet collects the topics' queues of a role. places has the discoveries that any of the topics came from.
func NewTopicSet(open Opener, role topology.Role, topics []topology.Manifest, places ...Discovered) (*TopicSet, error) {
	s := &TopicSet{open: open, role: role, maxSelected: maxSelected}
	for _, m := range topics {
		if queue, err := FailedQueue(m, role); err == nil {
			s.add(m, queue)
		}
	}
	if len(s.queues)+len(s.notes) == 0 {
		return nil, fmt.Errorf("none of the topics has a %s: run redeliver status to list their queues", RoleName(role))
	}

	estates := estatesOf(places, topics)
	for _, q := range s.queues {
		switch d := q.topics[0].Discovery; {
		case d == nil:
			q.useManifests()
		case estates[q.place] != nil:
			q.useDiscovery(role, estates[q.place])
		default:
			q.useDiscovery(role, &estate{topicIndex: indexTopics(d.Topics, ""), isListed: listed(topics)})
		}
	}
	return s, nil
}

func (s *TopicSet) add(m topology.Manifest, queue topology.ManifestQueue) {
	if d := m.Discovery; d != nil && d.WholeQueue && d.InUse {
		s.notes = append(s.notes, fmt.Sprintf("queue %q is left out: it is in use and no queue dead-letters to it, "+
			"so it may be a work queue.", queue.Name))
		return
	}

	isSameTopic := func(other topology.Manifest) bool {
		return other.WorkQueue.Name == m.WorkQueue.Name && other.Group() == m.Group()
	}
	for _, q := range s.queues {
		if q.Name == queue.Name && q.ARN == queue.ARN && q.place == PlaceOf(m) {
			if !slices.ContainsFunc(q.topics, isSameTopic) {
				q.topics = append(q.topics, m)
			}
			return
		}
	}
	s.queues = append(s.queues, &setQueue{ManifestQueue: queue, place: PlaceOf(m), topics: []topology.Manifest{m}})
}

// Has reports whether the set reads a queue.
func (s *TopicSet) Has(place Place, queue string) bool {
	return slices.ContainsFunc(s.queues, func(q *setQueue) bool { return q.place == place && q.Name == queue })
}

// useManifests lets the queue's messages belong only to the topics whose manifests name it.
func (q *setQueue) useManifests() {
	q.origins = newOriginIndex(q.topics, q.Name)
	q.reader = q.topics[0]

	// The work queues of two groups can have one name, which then identifies neither.
	for i, m := range q.topics {
		if q.origins.byQueue[m.WorkQueue.Name] != &q.topics[i] {
			delete(q.origins.byQueue, m.WorkQueue.Name)
		}
	}
}

// estate is the discovered topics of one place. The set's queues in that place share it.
type estate struct {
	topicIndex
	// isListed has the topics of the set, and isAllListed says that it has all topics of the place.
	isListed    map[*topology.Discovery]bool
	isAllListed bool
}

func estatesOf(places []Discovered, selected []topology.Manifest) map[Place]*estate {
	isListed := listed(selected)
	isLeftOut := func(m topology.Manifest) bool { return !isListed[m.Discovery] }

	estates := map[Place]*estate{}
	for _, place := range places {
		if len(place.Manifests) == 0 {
			continue
		}
		estates[PlaceOf(place.Manifests[0])] = &estate{
			topicIndex:  indexTopics(slices.Concat(place.Manifests, place.Unlisted), ""),
			isListed:    isListed,
			isAllListed: !slices.ContainsFunc(place.Manifests, isLeftOut),
		}
	}
	return estates
}

func listed(topics []topology.Manifest) map[*topology.Discovery]bool {
	isListed := map[*topology.Discovery]bool{}
	for _, m := range topics {
		isListed[m.Discovery] = true
	}
	return isListed
}

// useDiscovery lets the queue's messages belong to any topic of its place, because a consumer that publishes its own
// dead letters leaves no route to discover.
func (q *setQueue) useDiscovery(role topology.Role, e *estate) {
	first := q.topics[0]
	isWholeQueue := func(m topology.Manifest) bool { return len(m.WorkQueues()) == 0 }
	coversAll := e.isAllListed || slices.ContainsFunc(q.topics, isWholeQueue)
	q.isSelected = func(m topology.Manifest) bool { return coversAll || e.isListed[m.Discovery] }

	q.reader = first.Standalone(role, q.ManifestQueue)
	q.reader.Discovery.Topics = e.topics
	if first.Discovery.WholeQueue {
		q.reader.Discovery.ByName = first.Discovery.ByName
	}

	q.origins = e.forSource(q.Name)
	if slices.Contains(first.Discovery.ByName, q.Name) {
		q.origins.soleTopic = nil // the queue's role is a guess, so each message must record where it failed
	}
}

// attribution returns the topic in which a message failed, or nil if that is unknown. isOther says that the message
// belongs to a topic outside the set.
type attribution func(*Message) (topic *topology.Manifest, isOther bool)

func (s *TopicSet) attributionOf(ctx context.Context, q *setQueue) attribution {
	switch {
	case q.isSelected != nil:
		checkReuse := newReuseCheck(ctx, s.open, q.Name)
		return func(msg *Message) (*topology.Manifest, bool) {
			topic := q.origins.topicOf(msg.OriginalQueue)
			if topic != nil && checkReuse(topic, msg) != nil {
				q.hasReusedOrigin = true
				return nil, false
			}
			return topic, topic != nil && !q.isSelected(*topic)
		}
	case len(q.topics) == 1:
		return func(msg *Message) (*topology.Manifest, bool) {
			if q.reader.Owns(msg.OriginalQueue) {
				return &q.topics[0], false
			}
			return nil, msg.OriginalQueue != ""
		}
	}

	parsers := make([]messageParser, len(q.topics))
	for i, m := range q.topics {
		topic, _ := s.open(ctx, m) // the topic's replay reports the error
		parsers[i], _ = topic.(messageParser)
	}
	return func(msg *Message) (*topology.Manifest, bool) { return q.soleOwner(s.role, parsers, msg) }
}

// soleOwner is the [attribution] of a queue that several manifests name. Each may use other header names, so each
// parses the message, and the owner's result replaces msg.
func (q *setQueue) soleOwner(role topology.Role, parsers []messageParser, msg *Message) (*topology.Manifest, bool) {
	var owner *topology.Manifest
	hasOrigin := false
	scanned := *msg

	for i, parser := range parsers {
		parsed := scanned
		if parser != nil {
			parsed = parser.parseAgain(role, scanned)
		}
		if parsed.OriginalQueue == "" {
			continue
		}
		hasOrigin = true

		// A manifest also owns its former hold queues and shards, which the index lacks.
		topic := &q.topics[i]
		indexed := q.origins.byQueue[parsed.OriginalQueue]
		if indexed == topic || indexed == nil && topic.Owns(parsed.OriginalQueue) {
			if owner != nil {
				return nil, false
			}
			owner = topic
			*msg = parsed
		}
	}
	return owner, owner == nil && hasOrigin
}

// openForReplay opens a topic so that the returned role reads from the queue.
func (s *TopicSet) openForReplay(ctx context.Context, q *setQueue, m topology.Manifest) (Topic, topology.Role, error) {
	if m.Discovery == nil {
		topic, err := s.open(ctx, m)
		return topic, s.role, err
	}

	m.Discovery = new(*m.Discovery)
	m.Discovery.ByName = nil // the selected messages record that they failed in this topic
	topic, err := q.origins.openTarget(ctx, s.open, m, q.ManifestQueue)
	return topic, topology.RoleParked, err
}
