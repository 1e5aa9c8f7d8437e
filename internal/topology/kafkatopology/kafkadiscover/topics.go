// Package kafkadiscover finds the topics among the Kafka topics and consumer groups of a cluster. It does no I/O.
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

// Topic is a consumer group of a Kafka topic. The group may not exist yet, if other queues are named after it.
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
	deadLetterName = regexp.MustCompile(`(?i)^dl[qt][._-].|.[._-](dl[qt]|dead[._-]?letters?([._-]?(queue|topic))?)$`)
	holdName       = regexp.MustCompile(`^(.+)-hold-([0-9]+m?s)$`)
	springHoldName = regexp.MustCompile(`^(.+)-retry(?:-([0-9]+))?(?:-[0-9]+)?$`)
	notInNames     = regexp.MustCompile(`[^A-Za-z0-9._-]`)
)

// finder has the indexes of a cluster.
type finder struct {
	Found
	// readers has the sorted groups of each Kafka topic, except the group of its dead-letter cursor. reads has the
	// Kafka topics of each group.
	readers, reads map[string][]string
	// holds and springHolds have the hold queues by the start of their names.
	holds, springHolds map[string][]Hold
	// linked has the Kafka topics that belong to a topic, and named the names of the work queues.
	linked, named map[string]bool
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
		if f.Failures[name] == "" && !f.linked[name] {
			f.addGroups(name)
		}
	}
	for _, name := range names {
		if !f.linked[name] {
			f.addUnstarted(name)
		}
	}
	slices.SortFunc(f.Topics, func(a, b Topic) int { return cmp.Compare(a.WorkName(), b.WorkName()) })
	return f.Found
}

func newFinder(c kafkatopology.Cluster) *finder {
	f := &finder{
		Found:   Found{Cluster: c, Failures: map[string]topology.Role{}},
		readers: map[string][]string{}, reads: map[string][]string{}, holds: map[string][]Hold{},
		springHolds: map[string][]Hold{}, linked: map[string]bool{}, named: map[string]bool{},
	}
	for _, id := range slices.Sorted(maps.Keys(c.Groups)) {
		names := slices.AppendSeq(slices.Clone(c.Groups[id].Subscribed), maps.Keys(c.Groups[id].Commits))
		slices.Sort(names)
		for _, name := range slices.Compact(names) {
			if f.existing(name) != "" && id != kafkatopology.CursorGroup(name) {
				f.readers[name], f.reads[id] = append(f.readers[name], id), append(f.reads[id], name)
			}
		}
	}
	for name := range c.Topics {
		_, hasCursor := c.Groups[kafkatopology.CursorGroup(name)]
		hold := Hold{KafkaSource: topology.KafkaSource{Topic: name}}
		switch own, spring := holdName.FindStringSubmatch(name), springHoldName.FindStringSubmatch(name); {
		case strings.HasSuffix(name, topology.Names{}.ParkedQueue()):
			f.Failures[name] = topology.RoleParked
		case deadLetterName.MatchString(name), hasCursor && len(f.readers[name]) == 0:
			f.Failures[name] = topology.RoleDeadLetter
		case own != nil:
			hold.Delay = delayOf(own[2])
			f.holds[own[1]] = append(f.holds[own[1]], hold)
		case spring != nil:
			if f.existing(spring[1]+"-retry-0") == "" { // otherwise the numbers count attempts
				hold.Delay = delayOf(spring[2] + "ms")
			}
			f.springHolds[spring[1]] = append(f.springHolds[spring[1]], hold)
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

// existing returns the first of the names that exists as a Kafka topic, or "".
func (f *finder) existing(names ...string) string {
	for _, name := range names {
		if _, found := f.Cluster.Topics[name]; found {
			return name
		}
	}
	return ""
}

// stemOf returns the name that a hold or replay topic is derived from, or "".
func stemOf(name string) string {
	if match := holdName.FindStringSubmatch(name); match != nil {
		return match[1]
	}
	if stem, found := strings.CutSuffix(name, kafkatopology.ReplaySuffix); found {
		return stem
	}
	return ""
}

// addGroups adds a topic for each group of a Kafka topic.
func (f *finder) addGroups(name string) {
	var topics []Topic
	for _, group := range f.readers[name] {
		if !f.isFormer(name, group) {
			topics = append(topics, f.link(f.identify(name, group), group))
		}
	}
	var free []*Topic
	for i := range topics {
		if t := &topics[i]; t.DeadLetterQueue+t.ParkedQueue == "" && len(t.Holds) == 0 {
			free = append(free, t)
		}
	}
	if len(free) == 1 && free[0].Replay == "" && !f.named[name] { // no other group can own the topic's queues
		id := kafkatopology.Identity{Names: topology.Names{Topic: name}}
		if t := f.link(id, free[0].Group()); t.DeadLetterQueue != "" {
			*free[0], free, f.named[name] = t, nil, true
		}
	}
	f.linkSpring(name, free)
	for _, t := range topics {
		f.add(t)
	}
}

// isFormer reports whether an idle group of redeliver consumers was superseded on a Kafka topic by a change of
// group_id. Groups never share a replay topic. Another group that reads this group's replay topic is therefore its
// successor, if that group is running or has higher offsets.
func (f *finder) isFormer(name, group string) bool {
	old := f.Cluster.Groups[group]
	ours := slices.ContainsFunc(slices.Collect(maps.Values(old.Commits[name])),
		func(c kafkatopology.Commit) bool { return c.Ours })
	if !ours || old.Consumes(name) {
		return false
	}
	named := kafkatopology.Identity{Names: topology.Names{Topic: name}}
	if named.Group() != group {
		named.ConsumerGroup = group
	}
	exists := func(topic string) bool { return f.existing(topic) != "" }
	succeeds := func(id string) bool {
		next := f.Cluster.Groups[id]
		return next.Consumes(name) || passed(next, name) > passed(old, name)
	}
	return slices.ContainsFunc(append([]string{named.ReplayTopic()}, f.reads[group]...), func(replay string) bool {
		return kafkatopology.IsReplayTopicOf(replay, name, exists) && slices.ContainsFunc(f.readers[replay], succeeds)
	})
}

// passed adds up a group's offsets in a Kafka topic.
func passed(g kafkatopology.Group, topic string) (n int64) {
	for _, commit := range g.Commits[topic] {
		n += commit.Offset
	}
	return n
}

// identify returns the names of a group's topic. Its work queue gets a unique name.
func (f *finder) identify(name, group string) kafkatopology.Identity {
	id := kafkatopology.Identity{Names: topology.Names{Topic: name, ConsumerGroup: group}}
	if rest, own := strings.CutPrefix(group, name+"-"); own {
		if part, found := strings.CutSuffix(rest, "-consumer"); found {
			id.Convention, id.ConsumerGroup = topology.Shove, part
		} else if rest == "consumer" || rest == "fifo" {
			id.Convention, id.ConsumerGroup = topology.Shove, ""
		}
	}
	for _, other := range f.reads[group] {
		if stem := stemOf(other); stem == name {
			id.ConsumerGroup = ""
		} else if part, found := strings.CutPrefix(stem, name+"-"); found && f.existing(stem) == "" {
			id.ConsumerGroup = part
		}
	}
	id.ConsumerGroup = notInNames.ReplaceAllString(id.ConsumerGroup, "_")
	for f.named[id.WorkName()] || id.ConsumerGroup != "" && f.existing(id.WorkName()) != "" {
		id.ConsumerGroup = cmp.Or(id.ConsumerGroup, strings.TrimPrefix(notInNames.ReplaceAllString(group, "_"), name+"-"))
		if f.named[id.WorkName()] || f.existing(id.WorkName()) != "" {
			id.ConsumerGroup += "_"
		}
	}
	f.named[id.WorkName()] = true
	return id
}

// link finds the queues that the conventions redeliver and shove name after a topic. It keeps the shove convention only
// if the topic has a dead-letter queue and no kind of queue that shove lacks.
func (f *finder) link(id kafkatopology.Identity, group string) Topic {
	shove := id.Convention == topology.Shove
	id.Convention = topology.Redeliver
	t := Topic{Identity: id, Holds: slices.Clone(f.holds[id.Base()])}
	t.DeadLetterQueue, t.ParkedQueue = f.existing(id.DeadLetterQueue()), f.existing(id.ParkedQueue())
	if readers := f.readers[id.ReplayTopic()]; len(readers) == 0 || slices.Contains(readers, group) {
		t.Replay = f.existing(id.ReplayTopic())
	}
	for i := range t.Holds {
		t.Holds[i].Group = group
	}
	if shove && t.Replay+t.ParkedQueue == "" && len(t.Holds) == 0 {
		shared := topology.Names{Topic: id.Topic}.DeadLetterQueue()
		if t.DeadLetterQueue = f.existing(t.DeadLetterQueue, shared); t.DeadLetterQueue != "" {
			t.Convention = topology.Shove
		}
	}
	t.setGroup(group)
	return t
}

func (t *Topic) setGroup(group string) {
	if t.GroupID = ""; t.Group() != group {
		t.GroupID = group
	}
}

// linkSpring links Spring's queues, whose names have no group. Spring reads each of them with a group of the same
// suffix. If no such group exists, all groups share them.
func (f *finder) linkSpring(name string, topics []*Topic) {
	deadLetters := f.existing(name+"-dlt", name+".DLT")
	reader := func(t *Topic, queue string) string { return t.Group() + strings.TrimPrefix(queue, name) }
	reads := func(t *Topic, queue string) bool { return slices.Contains(f.readers[queue], reader(t, queue)) }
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
			if hold.Group = reader(t, hold.Topic); reads(t, hold.Topic) || len(f.readers[hold.Topic]) == 0 {
				t.Holds = append(t.Holds, hold)
			}
		}
	}
}

// addUnstarted adds the topic that a queue is named after, if its group has not started or has expired.
func (f *finder) addUnstarted(queue string) {
	stem := stemOf(queue)
	if base, found := strings.CutSuffix(queue, topology.Names{}.DeadLetterQueue()); found && len(f.readers[base]) == 0 {
		stem = f.existing(base) // only a hold or replay topic shows that the name contains a group
	}
	name := stem
	for name != "" && f.existing(name) == "" {
		name = name[:max(0, strings.LastIndex(name, "-"))]
	}
	id := kafkatopology.Identity{Names: topology.Names{Topic: name}}
	id.ConsumerGroup = strings.TrimPrefix(stem[len(name):], "-")
	if name == "" || f.Failures[name] != "" || f.named[stem] || id.WorkName() != stem {
		return
	}
	if t := f.link(id, id.Group()); t.DeadLetterQueue+t.ParkedQueue != "" || stem == name {
		f.named[stem] = true
		f.add(t)
	}
}

func (f *finder) add(t Topic) {
	slices.SortFunc(t.Holds, func(a, b Hold) int {
		return cmp.Or(cmp.Compare(a.Delay, b.Delay), cmp.Compare(a.Topic, b.Topic))
	})
	for _, name := range t.KafkaTopics() {
		f.linked[name] = true
	}
	f.Topics = append(f.Topics, t)
}
