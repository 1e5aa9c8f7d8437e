package rmqtopology

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Recognised is a topic that was found among a broker's queues.
type Recognised struct {
	Identity
	// WorkQueue is true if the work queue exists, or its shards if Shards is above 0.
	WorkQueue bool
	// Shards is the number of a sequenced topic's shards, or 0 if the topic has one work queue.
	Shards int
	// DeadLetterQueue and ParkedQueue are the names of those queues, or "" if they do not exist.
	DeadLetterQueue, ParkedQueue string
	// Ladder is true if there are hold queues that return messages to the topic.
	Ladder bool
}

// RecogniseTopics finds the topics of a convention among a vhost's queues, sorted by name. template gives the
// vhost, the convention and the consumer group; its topic is ignored.
//
// A queue belongs to a topic if it has the name that the convention derives. A work queue is recognised only if another
// queue of its topic exists, or if it dead-letters to a queue by the convention's route. A queue on its own gives no
// evidence. If conventions share names, the work queue's dead-letter route tells them apart.
func RecogniseTopics(template Identity, queues []Queue) []Recognised {
	queuesByName := make(map[string]Queue, len(queues))
	holdsByTarget := map[string][]Queue{} // hold queues, by the queue that they return messages to
	topics := map[string]bool{}
	for _, q := range queues {
		queuesByName[q.Name] = q
		if workQueue, ok := q.Arguments[ArgDeadLetterKey].(string); ok && q.Arguments[ArgMessageTTL] != nil {
			holdsByTarget[workQueue] = append(holdsByTarget[workQueue], q)
		}
		base, _ := template.Convention.SplitDerived(q.Name)
		base = cmp.Or(base, q.Name)
		topics[base] = true
		if topic, ok := strings.CutSuffix(base, "-"+template.ConsumerGroup); ok && template.ConsumerGroup != "" {
			topics[topic] = true
		}
	}
	var out []Recognised
	for _, topic := range slices.Sorted(maps.Keys(topics)) {
		id := template
		id.Topic = topic
		if id.Validate() != nil {
			continue
		}
		if found := id.recognise(queuesByName, holdsByTarget); found.isTopic() {
			out = append(out, found)
		}
	}
	return out
}

func (r Recognised) isTopic() bool { return r.DeadLetterQueue != "" || r.ParkedQueue != "" || r.Ladder }

// recognise finds the queues of one topic.
func (id Identity) recognise(queuesByName map[string]Queue, holdsByTarget map[string][]Queue) Recognised {
	r := Recognised{Identity: id}
	exists := func(name string) bool { _, ok := queuesByName[name]; return ok && name != "" }
	work := id.WorkQueueName()
	for r.Shards < MaxSequenceShards && !exists(work) && exists(id.ShardQueueName(r.Shards)) {
		r.Shards++
	}
	holds := holdsByTarget[work]
	for shard := range r.Shards {
		holds = append(holds, holdsByTarget[id.ShardQueueName(shard)]...)
	}
	r.WorkQueue = r.Shards > 0 || exists(work)
	refs, _ := id.RecogniseLadder(holds)
	r.Ladder = len(refs) > 0
	if name := id.ParkedQueueName(); exists(name) {
		r.ParkedQueue = name
	}
	if r.Shards > 0 {
		work = id.ShardQueueName(0)
	}
	if !id.fitsWorkQueue(queuesByName[work]) {
		return Recognised{Identity: id} // it belongs to another convention with the same names
	}
	if name, _ := queuesByName[work].Arguments[ArgDeadLetterKey].(string); r.WorkQueue && exists(name) {
		r.DeadLetterQueue = name
	} else if name := id.DeadLetterQueueName(); exists(name) {
		r.DeadLetterQueue = name
	}
	return r
}

// fitsWorkQueue reports whether a queue can be the convention's work queue. It must have an allowed type, and either
// the convention's dead-letter exchange or none. A queue that dead-letters and has a TTL is a hold queue instead.
func (id Identity) fitsWorkQueue(work Queue) bool {
	if kind, hasType := work.Arguments[ArgQueueType].(string); hasType &&
		!slices.Contains(QueueTypes(id.Convention), topology.QueueType(kind)) {
		return false
	}
	exchange, hasRoute := work.Arguments[ArgDeadLetterExchange]
	if !hasRoute {
		return true
	}
	exchangeName := schemeOf(id.Convention).deadLetterExchange
	return exchangeName != nil && exchange == exchangeName(id.base()) && work.Arguments[ArgMessageTTL] == nil
}

// Unrecognised returns the topic's hold queues that are missing from refs, the result of [Identity.RecogniseLadder].
// They have the convention's names and return messages to the topic, but follow a gap in the convention's numbering.
func (id Identity) Unrecognised(queues []Queue, refs []HoldRef) []string {
	var out []string
	for _, q := range queues {
		base, _ := id.Convention.SplitDerived(q.Name)
		if base == id.base() && q.Arguments[ArgDeadLetterKey] == id.WorkQueueName() && q.Arguments[ArgMessageTTL] != nil &&
			!slices.ContainsFunc(refs, func(ref HoldRef) bool { return ref.Name == q.Name }) {
			out = append(out, q.Name)
		}
	}
	// Sort shorter names first, so that the number 2 comes before 10.
	slices.SortFunc(out, func(a, b string) int { return cmp.Or(len(a)-len(b), cmp.Compare(a, b)) })
	return out
}

// GuessIdentity guesses a queue's topic and convention from only its name and arguments. Among the conventions that
// give this name to a queue of this role, it chooses the one with the closest arguments. ok is false if no convention
// matches the queue's type and dead-letter exchange.
func GuessIdentity(role topology.Role, vhost, name string, arguments topology.Arguments) (id Identity, ok bool) {
	minDistance := 0
	for _, convention := range topology.Conventions() {
		candidate := Identity{Topic: name, VHost: vhost, Convention: convention}
		if role != topology.RoleWork {
			candidate.Topic, _ = convention.SplitDerived(name)
		}
		want, err := candidate.expectedQueue(role, arguments)
		if err != nil || want.Name != name {
			continue
		}
		distance := 0
		for _, d := range DiffQueue(want, LiveQueue{Name: name, Durable: true, Arguments: arguments}) {
			switch {
			case d.Meaning == topology.EqualInEffect:
			case d.Key == ArgDeadLetterExchange, d.Key == ArgQueueType:
				distance += 100 // these tell conventions apart, whereas users add and remove limits
			default:
				distance++
			}
		}
		if key, hasRoute := arguments[ArgDeadLetterKey]; hasRoute && role == topology.RoleWork &&
			key != candidate.DeadLetterQueueName() {
			distance += 10 // a custom dead-letter queue name is possible, but less likely
		}
		if !ok || distance < minDistance {
			id, minDistance, ok = candidate, distance, true
		}
	}
	return id, ok && minDistance < 100
}

// expectedQueue computes the topic's queue for a role. It takes the settings that the convention leaves open from
// arguments.
func (id Identity) expectedQueue(role topology.Role, arguments topology.Arguments) (Queue, error) {
	kind, _ := arguments[ArgQueueType].(string)
	s := Spec{Identity: id}
	if slices.Contains(QueueTypes(id.Convention), topology.QueueType(kind)) {
		s.QueueType = topology.QueueType(kind)
	}
	var objects Objects
	var err error
	switch role {
	case topology.RoleDeadLetter:
		objects, err = s.BuildDeadLetterQueue()
	case topology.RoleParked:
		objects, err = s.BuildParkedQueue()
	default:
		s.AllowMessageLoss = true
		s.DeadLetterQueue, _ = arguments[ArgDeadLetterKey].(string)
		objects, err = s.BuildWorkQueue()
	}
	if err != nil {
		return Queue{}, err
	}
	return objects.Queues[0], nil
}
