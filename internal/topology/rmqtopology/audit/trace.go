package audit

import (
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// maxSteps bounds the hold queues that one dead letter is followed through, so that an audit takes linear time.
const maxSteps = 32

// traceResult records where the dead letters of a queue go.
type traceResult struct {
	// targets are the queues that certainly receive some of the dead letters.
	targets []*queue
	// unroutableKey is a routing key, taken from the queue's bindings, with which its dead letters reach no queue.
	// unroutableForwardedKey is the same for messages that arrive as another queue's dead letters.
	unroutableKey, unroutableForwardedKey *routes.Key
	// receivesDeadLetters is true if the queue receives dead letters of another queue.
	receivesDeadLetters bool
	// loop is the queues through which the dead letters return, and ends with the queue itself. It is nil if they do
	// not return.
	loop []*queue
	// hasOutsideCopy is true if a queue outside the loop receives a copy.
	hasOutsideCopy bool
}

func (v *vhost) traceAll() {
	for _, q := range v.queues {
		if !q.hasRoute {
			continue
		}
		for _, key := range v.publishedKeys(q) {
			t := trace{vhost: v, origin: q, key: key}
			t.follow(q, key, nil, false)
		}
		slices.SortFunc(q.targets, func(a, b *queue) int { return strings.Compare(a.Name, b.Name) })
		q.targets = slices.Compact(q.targets)
	}
}

// publishedKeys returns the routing keys that publishers use for a queue. A queue without bindings is reached by its name.
func (v *vhost) publishedKeys(q *queue) []routes.Key {
	keys := v.routes.Keys(q.Name)
	if len(keys) == 0 || !q.route.KeepsKey {
		return []routes.Key{{Text: q.Name}}
	}
	// A wildcard binding on a dead-letter exchange only returns retries to the queue, so it adds no new keys.
	isReturnBinding := func(k routes.Key) bool { return k.IsWildcard && v.sourceCounts[k.Exchange] > 0 }
	if publisherKeys := slices.DeleteFunc(slices.Clone(keys), isReturnBinding); len(publisherKeys) > 0 {
		return publisherKeys
	}
	return keys
}

// trace follows one dead letter of origin.
type trace struct {
	*vhost
	origin *queue
	// key is the routing key that the message last had in origin.
	key   routes.Key
	steps int
}

// follow dead-letters the message from q. path is the queues that it has entered since it left the origin.
func (t *trace) follow(q *queue, key routes.Key, path []*queue, hasOutsideCopy bool) {
	if !q.route.KeepsKey {
		key = routes.Key{Text: q.route.Key}
	}
	reached := t.routes.Publish(q.route.Exchange, routes.Message{Key: key.Text, AnyHeaders: true})
	if reached.IsEmpty() {
		unroutableKey := &q.unroutableForwardedKey
		if q == t.origin {
			unroutableKey = &q.unroutableKey
		}
		if *unroutableKey == nil || (*unroutableKey).IsWildcard && !key.IsWildcard {
			*unroutableKey = &key
		}
	}
	hasOutsideCopy = hasOutsideCopy || len(reached.Certain)+len(reached.Possible) > 1
	for _, name := range reached.Certain {
		next := t.byName[name]
		if q == t.origin {
			q.targets = append(q.targets, next)
		}
		next.receivesDeadLetters = next.receivesDeadLetters || next != q
		if next == t.origin && next.loop == nil {
			next.loop, next.hasOutsideCopy = append(slices.Clone(path), next), hasOutsideCopy
		}
		switch {
		case t.steps == maxSteps:
		case next == t.origin && next.route.KeepsKey && key != t.key:
			// The message is back with a different routing key, so its next failure takes another route. Follow that
			// too.
			t.steps, t.key = t.steps+1, key
			t.follow(next, key, nil, hasOutsideCopy)
		case next != t.origin && next.forwardsAfterDelay() && !slices.Contains(path, next):
			t.steps++
			t.follow(next, key, append(slices.Clone(path), next), hasOutsideCopy)
		}
	}
}
