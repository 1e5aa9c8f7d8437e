package ops

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Opener binds a manifest to its broker.
type Opener func(context.Context, topology.Manifest) (Topic, error)

// OpenDiscovered opens a topic whose manifest was discovered from the broker. The result refuses to change a queue
// whose role is a guess. If the user selected a whole queue and not a topic, a replay returns each message to its
// origin: the topic in which it failed.
func OpenDiscovered(ctx context.Context, m topology.Manifest, open Opener) (Topic, error) {
	topic, err := open(ctx, m)
	if err != nil {
		return nil, err
	}
	return discoveredTopic{Topic: topic, m: m, open: open}, nil
}

type discoveredTopic struct {
	Topic
	m    topology.Manifest
	open Opener
}

// Verify returns an empty report if the manifest has no work queue, because there is then no topic to compare.
func (t discoveredTopic) Verify(ctx context.Context) (verify.Report, error) {
	if len(t.m.WorkQueues()) == 0 {
		return verify.Report{VHost: t.m.VHost, Topic: t.m.Topic}, nil
	}
	return t.Topic.Verify(ctx)
}

// checkChangeAllowed refuses to change a queue if only its name suggests that it is a dead-letter or parked queue.
func (t discoveredTopic) checkChangeAllowed(role topology.Role) error {
	switch q, err := FailedQueue(t.m, role); {
	case err != nil || !slices.Contains(t.m.Discovery.ByName, q.Name):
		return err
	case t.m.Discovery.WholeQueue:
		fix := "replay its messages instead"
		if t.m.Discovery.InUse {
			fix = "stop its consumers and replay its messages"
		}
		return Invalidf("queue %q may be a work queue and not a %s, because no queue dead-letters to it: %s, or pass a "+
			"manifest that names it", q.Name, RoleName(role), fix)
	default:
		return Invalidf("only its name suggests that queue %q is the %s of topic %q: "+
			"to change that queue, pass its own name", q.Name, RoleName(role), t.m.Topic)
	}
}

func (t discoveredTopic) Purge(ctx context.Context, role topology.Role, o PurgeOptions) (PurgeResult, error) {
	if err := t.checkChangeAllowed(role); err != nil {
		return PurgeResult{}, err
	}
	return t.Topic.Purge(ctx, role, o)
}

// Move adds a note to a replay whose messages another queue has too.
func (t discoveredTopic) Move(ctx context.Context, role topology.Role, o MoveOptions) (MoveResult, error) {
	result, err := t.move(ctx, role, o)

	router := t.m.Discovery.Router
	source, sourceErr := FailedQueue(t.m, role)
	if !o.Replay || result.Moved == 0 || router == nil || sourceErr != nil {
		return result, err
	}

	if other := router.CopiedTo(source.Name); other != "" {
		result.Notes = append(result.Notes, fmt.Sprintf("queue %q receives copies of messages in queue %q, so a replay "+
			"of both repeats them. Run redeliver audit to see the binding.", other, source.Name))
	}
	return result, err
}

func (t discoveredTopic) move(ctx context.Context, role topology.Role, o MoveOptions) (MoveResult, error) {
	d := t.m.Discovery
	if role == RoleWaiting {
		if o.DeadLetter {
			if err := t.checkChangeAllowed(topology.RoleDeadLetter); err != nil {
				return NotMoved(), err
			}
		}
		return t.Topic.Move(ctx, role, o)
	}
	switch replay := d.WholeQueue && o.Replay; {
	case replay && o.Queue == "" && o.Exchange == "":
		return t.replay(ctx, role, o)
	case !replay || d.InUse:
		if err := t.checkChangeAllowed(role); err != nil {
			return NotMoved(), err
		}
	}
	if o.Exchange != "" && d.Router != nil {
		return t.moveToExchange(ctx, role, o)
	}
	return t.Topic.Move(ctx, role, o)
}

// moveToExchange moves messages to an exchange, and adds a note if the exchange routes any of them to several queues.
func (t discoveredTopic) moveToExchange(ctx context.Context, role topology.Role, o MoveOptions) (MoveResult, error) {
	filter, subscribers := o.Filter, map[string]bool{}
	o.Filter = func(msg *Message) bool {
		if filter != nil && !filter(msg) {
			return false
		}
		route := topology.Route{Exchange: o.Exchange, RoutingKey: cmp.Or(o.RoutingKey, msg.OriginalRoutingKey)}
		if queues := t.m.Discovery.Router.Receivers(route); len(queues) > 1 {
			for _, name := range queues {
				subscribers[name] = true
			}
		}
		return true
	}
	result, err := t.Topic.Move(ctx, role, o)
	if len(subscribers) > 0 {
		queues := quotedList(slices.Sorted(maps.Keys(subscribers)))
		result.Notes = append(result.Notes, fmt.Sprintf("exchange %q copies messages to several of the queues %s, "+
			"also to those where they did not fail; to reach only one, %s.", o.Exchange, queues, transfer.ChooseTarget))
	}
	return result, err
}

func (t discoveredTopic) Importer(ctx context.Context, role topology.Role, to ImportTarget) (Importer, error) {
	switch {
	case to.Queue != "":
	case to.Replay && t.m.Discovery.WholeQueue:
		queue, err := FailedQueue(t.m, role)
		if err != nil {
			return nil, err
		}
		soleTopic := newOriginIndex(t.m.Discovery.Topics, queue.Name).soleTopic
		if soleTopic == nil {
			return nil, Invalidf("queue %q does not belong to exactly one topic: %s", queue.Name, transfer.ChooseTarget)
		}
		topic, err := openOrigin(ctx, t.open, *soleTopic, queue)
		if err != nil {
			return nil, err
		}
		return topic.Importer(ctx, topology.RoleParked, to)
	case !to.Replay:
		if err := t.checkChangeAllowed(role); err != nil {
			return nil, err
		}
	}
	return t.Topic.Importer(ctx, role, to)
}

// originIndex maps the queue that a message failed in to its topic.
type originIndex struct {
	topics []topology.Manifest
	// byQueue has the work and hold queues. A hold queue that topics share maps to nil.
	byQueue map[string]*topology.Manifest
	// soleTopic is the topic of the source queue, if it has exactly one.
	soleTopic *topology.Manifest
}

func newOriginIndex(topics []topology.Manifest, source string) originIndex {
	return indexTopics(topics, source).forSource(source)
}

// topicIndex is the part of an [originIndex] that many source queues can share.
type topicIndex struct {
	topics  []topology.Manifest
	byQueue map[string]*topology.Manifest
	// users has the topics that name a queue in any role.
	users map[string][]*topology.Manifest
}

// indexTopics indexes the topics. The queue source is no origin, and neither is a topic that has it as its work queue.
func indexTopics(topics []topology.Manifest, source string) topicIndex {
	index := topicIndex{
		topics: topics, byQueue: map[string]*topology.Manifest{}, users: map[string][]*topology.Manifest{},
	}
	for i := range topics {
		m := &topics[i]
		if len(m.WorkQueues()) == 0 || source != "" && m.WorkQueue.Name == source {
			continue
		}
		for _, q := range QueuesOf(*m) {
			index.users[q.Name] = append(index.users[q.Name], m)
			switch _, isShared := index.byQueue[q.Name]; {
			case q.Name == source:
			case q.Role == topology.RoleHold && isShared:
				index.byQueue[q.Name] = nil
			case q.Role == topology.RoleWork, q.Role == topology.RoleHold:
				index.byQueue[q.Name] = m
			}
		}
	}
	return index
}

func (index topicIndex) forSource(source string) originIndex {
	if _, isOrigin := index.byQueue[source]; isOrigin {
		index = indexTopics(index.topics, source)
	}

	o := originIndex{topics: index.topics, byQueue: index.byQueue}
	if users := index.users[source]; len(users) == 1 {
		o.soleTopic = users[0]
	}
	return o
}

// queuesOf lists the queues whose messages return to a topic.
func (o originIndex) queuesOf(m *topology.Manifest) []string {
	return slices.DeleteFunc(m.QueueNames(), func(name string) bool { return o.byQueue[name] != m })
}

// topicOf returns the topic of the queue in which a message failed, or nil. If that queue is unknown (""), it returns
// soleTopic. The exception is a soleTopic whose dead-letter or parked queue may be shared with other topics, as decided
// by [topology.Manifest.Owns]: the result is then nil.
func (o originIndex) topicOf(queue string) *topology.Manifest {
	if m, known := o.byQueue[queue]; known || queue != "" || o.soleTopic == nil || !o.soleTopic.Owns("") {
		return m
	}
	return o.soleTopic
}
