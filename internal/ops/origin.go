package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Opener binds a manifest to its broker.
type Opener func(context.Context, topology.Manifest) (Topic, error)

// OpenDiscovered opens a discovered topic. The result refuses to change a queue whose role is a guess, and replays the
// messages of a whole queue to their origins.
func OpenDiscovered(ctx context.Context, m topology.Manifest, open Opener) (Topic, error) {
	topic, err := open(ctx, m)
	if err != nil {
		return nil, err
	}
	return discovered{Topic: topic, m: m, open: open}, nil
}

type discovered struct {
	Topic
	m    topology.Manifest
	open Opener
}

// Verify has nothing to compare if the manifest describes no topic.
func (t discovered) Verify(ctx context.Context) (verify.Report, error) {
	if len(t.m.WorkQueues()) == 0 {
		return verify.Report{VHost: t.m.VHost, Topic: t.m.Topic}, nil
	}
	return t.Topic.Verify(ctx)
}

// mayChange refuses to change a queue whose role is a guess.
func (t discovered) mayChange(role topology.Role) error {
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

func (t discovered) Purge(ctx context.Context, role topology.Role, o PurgeOptions) (Purged, error) {
	if err := t.mayChange(role); err != nil {
		return Purged{}, err
	}
	return t.Topic.Purge(ctx, role, o)
}

func (t discovered) Move(ctx context.Context, role topology.Role, o MoveOptions) (Moved, error) {
	d := t.m.Discovery
	switch replay := d.WholeQueue && o.Replay; {
	case replay && o.Queue == "" && o.Exchange == "":
		return t.replay(ctx, role, o)
	case !replay || d.InUse:
		if err := t.mayChange(role); err != nil {
			return NotMoved(), err
		}
	}
	if o.Exchange != "" && d.Router != nil {
		return t.moveToExchange(ctx, role, o)
	}
	return t.Topic.Move(ctx, role, o)
}

// moveToExchange adds a note if messages reach several queues.
func (t discovered) moveToExchange(ctx context.Context, role topology.Role, o MoveOptions) (Moved, error) {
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
	moved, err := t.Topic.Move(ctx, role, o)
	if len(subscribers) > 0 {
		queues := list(slices.Sorted(maps.Keys(subscribers)))
		moved.Notes = append(moved.Notes, fmt.Sprintf("exchange %q copies messages to several of the queues %s, "+
			"also to those where they did not fail; --to selects one queue.", o.Exchange, queues))
	}
	return moved, err
}

func (t discovered) Importer(ctx context.Context, role topology.Role, to ImportTarget) (Importer, error) {
	switch {
	case to.Queue != "":
	case to.Replay && t.m.Discovery.WholeQueue:
		queue, err := FailedQueue(t.m, role)
		if err != nil {
			return nil, err
		}
		sole := newOrigins(t.m.Discovery.Topics, queue.Name).sole
		if sole == nil {
			return nil, Invalidf("queue %q does not belong to exactly one topic: choose a target with --to", queue.Name)
		}
		topic, err := openOrigin(ctx, t.open, *sole, queue)
		if err != nil {
			return nil, err
		}
		return topic.Importer(ctx, topology.RoleParked, to)
	case !to.Replay:
		if err := t.mayChange(role); err != nil {
			return nil, err
		}
	}
	return t.Topic.Importer(ctx, role, to)
}

// replay returns each message to the topic that it failed in. It scans the queue once for each such topic, so that the
// guards of that topic's replay apply. The first scan also finds the topics.
func (t discovered) replay(ctx context.Context, role topology.Role, o MoveOptions) (Moved, error) {
	queue, err := FailedQueue(t.m, role)
	if err != nil {
		return NotMoved(), err
	}
	r := &originReplay{
		o: o, queue: queue, open: t.open, origins: newOrigins(t.m.Discovery.Topics, queue.Name), total: NotMoved(),
		selected: map[*topology.Manifest]KeyCounts{},
	}
	r.total.Observer = o.Observer
	if t.m.Discovery.InUse {
		r.noTarget = t.mayChange(role)
	}
	if sole := r.origins.sole; sole != nil {
		err = r.pass(ctx, sole, true)
	} else {
		var seen Peeked
		seen, err = t.Peek(ctx, role, PeekOptions{AcceptLoss: o.AcceptLoss, Filter: r.firstScan(nil)})
		if err != nil && seen.Lost == 0 {
			return NotMoved(), err
		}
		r.total.Found, r.total.Left, r.total.Unacked, r.total.Notes = seen.Found, seen.Found-seen.Lost, seen.Unacked, seen.Notes
		r.total.Lost = seen.Lost
		if n := seen.Found - seen.Scanned; n > 0 {
			r.total.Missed = n
			r.total.Unseen = MessageCount(n) + " could not be scanned for an origin; run the command again"
		}
	}
	if err == nil && o.AcceptLoss && len(r.pending) > 1 {
		err = &AdviceError{Where: InQueues(r.origins.queuesOf(r.pending[0])...), error: fmt.Errorf(
			"its messages failed in %d topics, and the scan for each can use up a delivery: replay one topic at a time",
			len(r.pending))}
	}
	if r.withoutOrigin && r.noTarget == nil && t.mayChange(role) != nil {
		r.total.Notes = append(r.total.Notes, fmt.Sprintf("no queue dead-letters to %q: check that it is not a work "+
			"queue before you choose a target.", queue.Name))
	}
	for _, m := range r.pending {
		if err != nil || o.Limit > 0 && r.total.Moved >= o.Limit {
			break
		}
		err = r.pass(ctx, m, false)
	}
	return r.total, err
}

// originReplay is one replay of a whole queue.
type originReplay struct {
	o       MoveOptions
	queue   topology.ManifestQueue
	open    Opener
	origins origins
	// pending are the topics that the first scan found, and selected has the messages of each.
	pending  []*topology.Manifest
	selected map[*topology.Manifest]KeyCounts
	total    Moved
	// withoutOrigin says that some messages have no topic. noTarget, if set, is why --to cannot take them either.
	withoutOrigin bool
	noTarget      error
}

// firstScan returns the filter of the first scan. Among the messages that the caller's filter matches, it selects the
// given topic's, and records the other topics' for later scans.
func (r *originReplay) firstScan(topic *topology.Manifest) Filter {
	return func(msg *Message) bool {
		switch origin := r.origins.of(msg.OriginalQueue); {
		case r.o.Filter != nil && !r.o.Filter(msg):
			r.total.Skipped++
		case origin == nil:
			r.leave(msg)
		case origin == topic:
			return true
		default:
			if r.selected[origin] == nil {
				r.pending, r.selected[origin] = append(r.pending, origin), KeyCounts{}
			}
			r.selected[origin].add(msg)
		}
		return false
	}
}

// maxAdvice is how many unknown origins a report lists.
const maxAdvice = 20

var errMoreOrigins = errors.New("the message has no known topic either: replay the messages above, and run this again")

// leave counts a message that has no topic. Messages that need the same advice are one failure.
func (r *originReplay) leave(msg *Message) {
	r.withoutOrigin = true
	same := func(a, b error) bool { return a.Error() == b.Error() }
	var err error = noOrigin(msg)
	switch listed := func(f transfer.Failure) bool { return same(f.Err, err) }; {
	case r.noTarget != nil:
		err = fmt.Errorf("the message does not record a known origin, and %s", r.noTarget.Error())
	case len(r.total.Failures) >= maxAdvice && !slices.ContainsFunc(r.total.Failures, listed):
		err = errMoreOrigins
	}
	r.total.Fail(msg.ID, err, false, same)
}

// openOrigin opens a topic with source as its parked queue. The topic keeps its real dead-letter queue, because the
// loss guards check the route to that queue.
func openOrigin(ctx context.Context, open Opener, m topology.Manifest, source topology.ManifestQueue) (Topic, error) {
	m.Parked = &topology.ManifestTarget{ManifestQueue: source, RoutingKey: source.Name}
	return open(ctx, m)
}

// pass replays the messages of one topic.
func (r *originReplay) pass(ctx context.Context, of *topology.Manifest, first bool) error {
	m := *of
	if m.Discovery != nil { // a message may name its origin in terms that only the other topics explain
		m.Discovery = new(*m.Discovery)
		m.Discovery.Topics = r.origins.topics
	}
	topic, err := openOrigin(ctx, r.open, m, r.queue)
	if err != nil {
		return err
	}
	o, total := r.o, &r.total
	o.Filter, o.OtherTopics = r.selected[of].Take, true
	if first {
		o.Filter = r.firstScan(of)
	}
	if o.Limit > 0 {
		o.Limit -= total.Moved
	}
	if o.Progress != nil {
		found, before := total.Found, total.Moved
		o.Progress = func(now transfer.Report) {
			r.o.Progress(transfer.Report{Found: max(found, now.Found), Moved: before + now.Moved, Left: now.Left})
		}
	}
	moved, err := topic.Move(ctx, topology.RoleParked, o)
	if first {
		total.Found, total.Unacked = moved.Found, moved.Unacked
	}
	total.Moved, total.Failed, total.Doubtful = total.Moved+moved.Moved, total.Failed+moved.Failed, total.Doubtful+moved.Doubtful
	total.Lost, total.Missed = total.Lost+moved.Lost, max(total.Missed, moved.Missed)
	total.Left, total.Unseen = moved.Left, cmp.Or(total.Unseen, moved.Unseen)
	total.Failures = append(total.Failures, moved.Failures...)
	if moved.Moved > 0 {
		topic := fmt.Sprintf("topic %q", of.Topic)
		if of.ConsumerGroup != "" {
			topic += fmt.Sprintf(", group %q", of.ConsumerGroup)
		}
		total.Notes = append(total.Notes, fmt.Sprintf("%s: %s.", topic, MessageCount(moved.Moved)))
	}
	total.Notes = append(total.Notes, moved.Notes...)
	return err
}

// origins maps the queue that a message failed in to its topic.
type origins struct {
	topics []topology.Manifest
	// byQueue has the work and hold queues. A hold queue that topics share maps to nil.
	byQueue map[string]*topology.Manifest
	// sole is the topic of the source queue, if it has exactly one.
	sole *topology.Manifest
}

func newOrigins(topics []topology.Manifest, source string) origins {
	o := origins{topics: topics, byQueue: map[string]*topology.Manifest{}}
	var sharing []*topology.Manifest
	for i := range topics {
		m := &topics[i]
		if len(m.WorkQueues()) == 0 || m.WorkQueue.Name == source {
			continue
		}
		for _, q := range QueuesOf(*m) {
			switch _, shared := o.byQueue[q.Name]; {
			case q.Name == source:
				sharing = append(sharing, m)
			case q.Role == topology.RoleHold && shared:
				o.byQueue[q.Name] = nil
			case q.Role == topology.RoleWork, q.Role == topology.RoleHold:
				o.byQueue[q.Name] = m
			}
		}
	}
	if len(sharing) == 1 {
		o.sole = sharing[0]
	}
	return o
}

// queuesOf lists the queues whose messages return to a topic.
func (o origins) queuesOf(m *topology.Manifest) []string {
	return slices.DeleteFunc(m.QueueNames(), func(name string) bool { return o.byQueue[name] != m })
}

// of returns the topic of a queue, or nil. A message that names no queue belongs to the only topic of the source, if that
// topic's own replay would take it.
func (o origins) of(queue string) *topology.Manifest {
	if m, known := o.byQueue[queue]; known || queue != "" || o.sole == nil || !o.sole.Owns("") {
		return m
	}
	return o.sole
}
