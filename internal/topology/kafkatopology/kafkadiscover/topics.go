// Package kafkadiscover finds the topics among the Kafka topics and consumer groups of a cluster. It does no I/O. A
// "topic" here is one consumer group of a "Kafka topic", together with its hold, replay, dead-letter and parked queues.
//
// Kafka does not record where failed records go, so only names link a topic to its other queues.
package kafkadiscover

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// Found is a cluster, with the purpose of each Kafka topic.
type Found struct {
	Cluster kafkatopology.Cluster
	// Topics are sorted by the name of the work queue.
	Topics []Topic
	// Failures are the dead-letter and parked queues, with or without a topic.
	Failures map[string]topology.Role
}

// Topic is a consumer group of a Kafka topic. The group need not exist yet: it can be inferred from the names of its
// other queues.
type Topic struct {
	kafkatopology.Identity
	// Holds are sorted by delay.
	Holds []Hold
	// Replay, DeadLetterQueue and ParkedQueue are the Kafka topics that are named after the topic, or "".
	Replay, DeadLetterQueue, ParkedQueue string
}

// Hold is a hold queue. Its delay is 0 if its name does not state a delay.
type Hold struct {
	topology.KafkaSource
	Delay time.Duration
}

// KafkaTopics lists the topic's Kafka topics, the work topic first.
func (t Topic) KafkaTopics() []string {
	names := []string{t.Topic, t.Replay, t.DeadLetterQueue, t.ParkedQueue}
	for _, hold := range t.Holds {
		names = append(names, hold.Topic)
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}

var (
	deadLetterName   = regexp.MustCompile(`(?i)^dl[qt][._-].|.[._-](dl[qt]|dead[._-]?letters?([._-]?(queue|topic))?)$`)
	holdName         = regexp.MustCompile(`^(.+)-hold-([0-9]+m?s)$`)
	springHoldName   = regexp.MustCompile(`^(.+)-retry(?:-([0-9]+))?(?:-[0-9]+)?$`)
	illegalNameChars = regexp.MustCompile(`[^A-Za-z0-9._-]`)
)

// finder has the indexes of a cluster.
type finder struct {
	Found
	// groupsByTopic has the sorted groups of each Kafka topic, except the [kafkatopology.CursorGroup], which only
	// tracks replays and purges. topicsByGroup has the Kafka topics that each group reads.
	groupsByTopic, topicsByGroup map[string][]string
	// holds maps BASE to the hold queues named BASE-hold-DELAY, and springHolds to Spring's BASE-retry topics.
	holds, springHolds map[string][]Hold
	// linkedTopics is the set of Kafka topics that already belong to a Topic. usedNames is the set of assigned work
	// queue names.
	linkedTopics, usedNames map[string]bool
}

// Find finds the topics of a cluster. It leaves out Kafka's own topics, and those that lack the prefix.
func Find(c kafkatopology.Cluster, prefix string) Found {
	c.Topics = maps.Clone(c.Topics)
	maps.DeleteFunc(c.Topics, func(name string, _ kafkatopology.Topic) bool {
		return strings.HasPrefix(name, "__") || !strings.HasPrefix(name, prefix)
	})
	f := newFinder(c)
	names := slices.Sorted(maps.Keys(c.Topics)) // a name comes before those that are derived from it
	for _, name := range names {
		if f.Failures[name] == "" && !f.linkedTopics[name] {
			f.addGroups(name)
		}
	}
	for _, name := range names {
		if !f.linkedTopics[name] {
			f.addUnstarted(name)
		}
	}
	slices.SortFunc(f.Topics, func(a, b Topic) int { return cmp.Compare(a.WorkName(), b.WorkName()) })
	return f.Found
}

// OtherReaders names each group that reads a Kafka topic, and is not part of a topic there. The form is that of
// [kafkatopology.GroupObject].
func (f Found) OtherReaders() (objects []string) {
	isPart := map[string]bool{}
	for _, t := range f.Topics {
		isPart[kafkatopology.GroupObject(t.Topic, t.Group())] = true
		isPart[kafkatopology.GroupObject(t.Replay, t.Group())] = true
		for _, hold := range t.Holds {
			isPart[kafkatopology.GroupObject(hold.Topic, hold.Group)] = true
		}
	}

	for name, groups := range newFinder(f.Cluster).groupsByTopic {
		for _, group := range groups {
			if object := kafkatopology.GroupObject(name, group); !isPart[object] {
				objects = append(objects, object)
			}
		}
	}
	slices.Sort(objects)
	return objects
}

func newFinder(c kafkatopology.Cluster) *finder {
	f := &finder{
		Found:         Found{Cluster: c, Failures: map[string]topology.Role{}},
		groupsByTopic: map[string][]string{}, topicsByGroup: map[string][]string{}, holds: map[string][]Hold{},
		springHolds: map[string][]Hold{}, linkedTopics: map[string]bool{}, usedNames: map[string]bool{},
	}
	for _, id := range slices.Sorted(maps.Keys(c.Groups)) {
		names := slices.AppendSeq(slices.Clone(c.Groups[id].Subscribed), maps.Keys(c.Groups[id].Commits))
		slices.Sort(names)
		for _, name := range slices.Compact(names) {
			if f.firstExisting(name) != "" && id != kafkatopology.CursorGroup(name) {
				f.groupsByTopic[name], f.topicsByGroup[id] = append(f.groupsByTopic[name], id), append(f.topicsByGroup[id], name)
			}
		}
	}
	for name := range c.Topics {
		_, hasCursor := c.Groups[kafkatopology.CursorGroup(name)]
		hold := Hold{KafkaSource: topology.KafkaSource{Topic: name}}
		switch holdMatch, springMatch := holdName.FindStringSubmatch(name), springHoldName.FindStringSubmatch(name); {
		case strings.HasSuffix(name, topology.Names{}.ParkedQueue()):
			f.Failures[name] = topology.RoleParked
		case deadLetterName.MatchString(name), hasCursor && len(f.groupsByTopic[name]) == 0:
			f.Failures[name] = topology.RoleDeadLetter
		case holdMatch != nil:
			hold.Delay = delayOf(holdMatch[2])
			f.holds[holdMatch[1]] = append(f.holds[holdMatch[1]], hold)
		case springMatch != nil:
			// Read the number in the name as milliseconds, unless a "-retry-0" topic shows that the topics are numbered
			// by attempt.
			if f.firstExisting(springMatch[1]+"-retry-0") == "" {
				hold.Delay = delayOf(springMatch[2] + "ms")
			}
			f.springHolds[springMatch[1]] = append(f.springHolds[springMatch[1]], hold)
		}
	}
	return f
}

// delayOf parses a delay. It returns 0 if text is not a valid delay.
func delayOf(text string) time.Duration {
	if delay, err := time.ParseDuration(text); err == nil && delay <= topology.MaxDelay {
		return delay
	}
	return 0
}

// firstExisting returns the first of the names that exists as a Kafka topic, or "".
func (f *finder) firstExisting(names ...string) string {
	for _, name := range names {
		if _, found := f.Cluster.Topics[name]; found {
			return name
		}
	}
	return ""
}

// baseNameOf returns the name that a hold or replay topic is derived from, or "".
func baseNameOf(name string) string {
	if match := holdName.FindStringSubmatch(name); match != nil {
		return match[1]
	}
	if baseName, found := strings.CutSuffix(name, kafkatopology.ReplaySuffix); found {
		return baseName
	}
	return ""
}

// addGroups adds a topic for each group of a Kafka topic.
func (f *finder) addGroups(name string) {
	var topics []Topic
	for _, group := range f.groupsByTopic[name] {
		if !f.isSuperseded(name, group) {
			topics = append(topics, f.link(f.identify(name, group), group))
		}
	}
	var unlinkedTopics []*Topic
	for i := range topics {
		if t := &topics[i]; t.DeadLetterQueue+t.ParkedQueue == "" && len(t.Holds) == 0 {
			unlinkedTopics = append(unlinkedTopics, t)
		}
	}
	if len(unlinkedTopics) == 1 && unlinkedTopics[0].Replay == "" && !f.usedNames[name] {
		// Exactly one group has no queues named after it. Give it the queues that are named after the Kafka topic
		// alone, because they can belong to no other group.
		id := kafkatopology.Identity{Names: topology.Names{Topic: name}}
		if t := f.link(id, unlinkedTopics[0].Group()); t.DeadLetterQueue != "" {
			*unlinkedTopics[0], unlinkedTopics, f.usedNames[name] = t, nil, true
		}
	}
	f.linkSpring(name, unlinkedTopics)
	for _, t := range topics {
		f.add(t)
	}
}

// isSuperseded reports whether an idle group of redeliver consumers was superseded on a Kafka topic by a change of
// group_id. Groups never share a replay topic, which receives one group's replayed dead letters. Another group that
// reads this group's replay topic is therefore its successor, if that group is running or has higher offsets.
func (f *finder) isSuperseded(name, group string) bool {
	old := f.Cluster.Groups[group]
	isRedeliverGroup := slices.ContainsFunc(slices.Collect(maps.Values(old.Commits[name])),
		func(c kafkatopology.Commit) bool { return c.Ours })
	if !isRedeliverGroup || old.Consumes(name) {
		return false
	}
	identity := kafkatopology.Identity{Names: topology.Names{Topic: name}}
	if identity.Group() != group {
		identity.ConsumerGroup = group
	}
	exists := func(topic string) bool { return f.firstExisting(topic) != "" }
	isSuccessor := func(id string) bool {
		next := f.Cluster.Groups[id]
		return next.Consumes(name) || sumOffsets(next, name) > sumOffsets(old, name)
	}
	return slices.ContainsFunc(append([]string{identity.ReplayTopic()}, f.topicsByGroup[group]...),
		func(replay string) bool {
			return kafkatopology.IsReplayTopicOf(replay, name, exists) &&
				slices.ContainsFunc(f.groupsByTopic[replay], isSuccessor)
		})
}

// sumOffsets adds up a group's offsets in a Kafka topic.
func sumOffsets(g kafkatopology.Group, topic string) (n int64) {
	for _, commit := range g.Commits[topic] {
		n += commit.Offset
	}
	return n
}

// identify infers a topic's Convention and ConsumerGroup from the group's id and from the hold and replay topics that
// the group reads. It then adjusts ConsumerGroup until the work queue's name is unique.
func (f *finder) identify(name, group string) kafkatopology.Identity {
	id := kafkatopology.Identity{Names: topology.Names{Topic: name, ConsumerGroup: group}}
	if rest, hasPrefix := strings.CutPrefix(group, name+"-"); hasPrefix {
		if part, found := strings.CutSuffix(rest, "-consumer"); found {
			id.Convention, id.ConsumerGroup = topology.Shove, part
		} else if rest == "consumer" || rest == "fifo" {
			id.Convention, id.ConsumerGroup = topology.Shove, ""
		}
	}
	for _, other := range f.topicsByGroup[group] {
		if baseName := baseNameOf(other); baseName == name {
			id.ConsumerGroup = ""
		} else if part, found := strings.CutPrefix(baseName, name+"-"); found && f.firstExisting(baseName) == "" {
			id.ConsumerGroup = part
		}
	}
	id.ConsumerGroup = illegalNameChars.ReplaceAllString(id.ConsumerGroup, "_")
	for f.usedNames[id.WorkName()] || id.ConsumerGroup != "" && f.firstExisting(id.WorkName()) != "" {
		id.ConsumerGroup = cmp.Or(id.ConsumerGroup,
			strings.TrimPrefix(illegalNameChars.ReplaceAllString(group, "_"), name+"-"))
		if f.usedNames[id.WorkName()] || f.firstExisting(id.WorkName()) != "" {
			id.ConsumerGroup += "_"
		}
	}
	f.usedNames[id.WorkName()] = true
	return id
}

// link builds a Topic from the existing queues whose names derive from id. It assumes redeliver's naming convention. If
// id has the convention of the shove library, that is kept only if the topic has a dead-letter queue and no hold,
// replay or parked queue, which shove lacks.
func (f *finder) link(id kafkatopology.Identity, group string) Topic {
	isShove := id.Convention == topology.Shove
	id.Convention = topology.Redeliver
	t := Topic{Identity: id, Holds: slices.Clone(f.holds[id.Base()])}
	t.DeadLetterQueue, t.ParkedQueue = f.firstExisting(id.DeadLetterQueue()), f.firstExisting(id.ParkedQueue())
	if readers := f.groupsByTopic[id.ReplayTopic()]; len(readers) == 0 || slices.Contains(readers, group) {
		t.Replay = f.firstExisting(id.ReplayTopic())
	}
	for i := range t.Holds {
		t.Holds[i].Group = group
	}
	if isShove && t.Replay+t.ParkedQueue == "" && len(t.Holds) == 0 {
		sharedQueue := topology.Names{Topic: id.Topic}.DeadLetterQueue()
		t.DeadLetterQueue = f.firstExisting(t.DeadLetterQueue, sharedQueue)
		if t.DeadLetterQueue != "" {
			t.Convention = topology.Shove
		}
	}
	t.setGroup(group)
	return t
}

func (t *Topic) setGroup(group string) {
	t.GroupID = ""
	if t.Group() != group {
		t.GroupID = group
	}
}

// linkSpring assigns Spring's retry and dead-letter topics, whose names include no group. Spring reads each of them
// with a group that has the same suffix: if "billing-dlt" reads "orders-dlt", they belong to the group "billing". If
// there is a dead-letter topic but no such group, all the given topics share them.
func (f *finder) linkSpring(name string, topics []*Topic) {
	deadLetters := f.firstExisting(name+"-dlt", name+".DLT")
	springGroup := func(t *Topic, queue string) string { return t.Group() + strings.TrimPrefix(queue, name) }
	reads := func(t *Topic, queue string) bool {
		return slices.Contains(f.groupsByTopic[queue], springGroup(t, queue))
	}
	owners := slices.DeleteFunc(slices.Clone(topics), func(t *Topic) bool {
		return !reads(t, deadLetters) &&
			!slices.ContainsFunc(f.springHolds[name], func(hold Hold) bool { return reads(t, hold.Topic) })
	})
	if len(owners) == 0 && deadLetters != "" {
		owners = topics
	}
	for _, t := range owners {
		t.Convention, t.DeadLetterQueue = topology.Spring, deadLetters
		for _, hold := range f.springHolds[name] {
			hold.Group = springGroup(t, hold.Topic)
			if reads(t, hold.Topic) || len(f.groupsByTopic[hold.Topic]) == 0 {
				t.Holds = append(t.Holds, hold)
			}
		}
	}
}

// addUnstarted adds the topic that a queue is named after, if its group has not started or has expired.
func (f *finder) addUnstarted(queue string) {
	baseName := baseNameOf(queue)
	if base, found := strings.CutSuffix(queue, topology.Names{}.DeadLetterQueue()); found &&
		len(f.groupsByTopic[base]) == 0 {
		// For a dead-letter queue, accept the base name only if it is an existing Kafka topic. Only a hold or replay
		// topic is enough evidence to read a name as TOPIC-GROUP.
		baseName = f.firstExisting(base)
	}
	// Split baseName into the longest existing Kafka topic and the consumer group that follows it.
	name := baseName
	for name != "" && f.firstExisting(name) == "" {
		name = name[:max(0, strings.LastIndex(name, "-"))]
	}
	id := kafkatopology.Identity{Names: topology.Names{Topic: name}}
	id.ConsumerGroup = strings.TrimPrefix(baseName[len(name):], "-")
	if name == "" || f.Failures[name] != "" || f.usedNames[baseName] || id.WorkName() != baseName {
		return
	}
	if t := f.link(id, id.Group()); t.DeadLetterQueue+t.ParkedQueue != "" || baseName == name {
		f.usedNames[baseName] = true
		f.add(t)
	}
}

func (f *finder) add(t Topic) {
	slices.SortFunc(t.Holds, func(a, b Hold) int {
		return cmp.Or(cmp.Compare(a.Delay, b.Delay), cmp.Compare(a.Topic, b.Topic))
	})
	for _, name := range t.KafkaTopics() {
		f.linkedTopics[name] = true
	}
	f.Topics = append(f.Topics, t)
}
