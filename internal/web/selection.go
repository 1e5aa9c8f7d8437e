package web

import (
	"context"
	"maps"
	"sync"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// selection is the messages that the user may confirm. It has the keys of one queue, or else a set across all topics.
type selection struct {
	keys ops.KeyCounts
	set  *ops.SetSelection
	// gone has the messages that other actions of the page have removed since the preview. Exact duplicates share a
	// key, so a later arrival would otherwise take the place of each (O1).
	gone keysByQueue
}

type keysByQueue map[queueID]ops.KeyCounts

func (k keysByQueue) add(queue queueID, key string, n int) {
	if k[queue] == nil {
		k[queue] = ops.KeyCounts{}
	}
	k[queue][key] += n
}

// keyCount is the most keys that the selection holds.
func (s *selection) keyCount() int {
	n := len(s.keys)
	if s.set != nil {
		n += s.set.Matched
	}
	for _, keys := range s.gone {
		n += len(keys)
	}
	return n
}

// noteRemoved tells a job's selection which messages another action has removed.
func (j *job) noteRemoved(removed keysByQueue) {
	s := j.view.selection
	if s == nil {
		return
	}

	for queue, keys := range removed {
		if !j.overlaps(target{queueID: queue}) {
			continue
		}
		for key, n := range keys {
			if s.set != nil || s.keys[key] > 0 {
				s.gone.add(queue, key, n)
			}
		}
	}
}

// tracker follows one confirmed action. It spares the messages that are gone from the action's selection, and records
// the messages that the action removes.
type tracker struct {
	mu            sync.Mutex
	gone, removed keysByQueue
	// unsettled has the keys of the selected messages that have no result yet, by id and in order. A result names only
	// the id.
	unsettled map[queuedID][]string
}

// queuedID is a message's id in one queue.
type queuedID struct {
	queue queueID
	id    string
}

func (s *selection) track() *tracker {
	t := &tracker{gone: keysByQueue{}, removed: keysByQueue{}, unsettled: map[queuedID][]string{}}
	for queue, keys := range s.gone {
		t.gone[queue] = maps.Clone(keys)
	}
	return t
}

// filter wraps take, which uses up one of the selection's copies of a message each time that it returns true.
func (t *tracker) filter(queue queueID, take ops.Filter) ops.Filter {
	return func(msg *ops.Message) bool {
		t.mu.Lock()
		defer t.mu.Unlock()

		isSelected := take(msg)
		for isSelected && len(t.gone[queue]) > 0 && t.gone[queue].Take(msg) {
			isSelected = take(msg)
		}

		if isSelected {
			id := queuedID{queue, msg.ID}
			t.unsettled[id] = append(t.unsettled[id], msg.Key())
		}
		return isSelected
	}
}

func (t *tracker) observer(queue queueID, next transfer.Observer) transfer.Observer {
	return func(id string, result transfer.Result, otherIDs ...string) {
		t.settle(queuedID{queue, id}, result)
		if next != nil {
			next(id, result, otherIDs...)
		}
	}
}

func (t *tracker) settle(id queuedID, result transfer.Result) {
	t.mu.Lock()
	defer t.mu.Unlock()

	keys := t.unsettled[id]
	if len(keys) == 0 { // the message failed before the filter
		return
	}

	// An unconfirmed message counts as removed, because its copy may have arrived.
	if result != transfer.Failed {
		t.removed.add(id.queue, keys[0], 1)
	}
	t.unsettled[id] = keys[1:]
	if len(keys) == 1 {
		delete(t.unsettled, id)
	}
}

// trackedTopic is a topic whose moves and purges of one queue pass through a tracker.
type trackedTopic struct {
	ops.Topic
	tracker *tracker
	queue   queueID
}

func (t trackedTopic) Move(ctx context.Context, role topology.Role, o ops.MoveOptions) (ops.MoveResult, error) {
	o.Filter = t.tracker.filter(t.queue, o.Filter)
	o.Observer = t.tracker.observer(t.queue, o.Observer)
	return t.Topic.Move(ctx, role, o)
}

func (t trackedTopic) Purge(ctx context.Context, role topology.Role, o ops.PurgeOptions) (ops.PurgeResult, error) {
	o.Filter = t.tracker.filter(t.queue, o.Filter)
	o.Observer = t.tracker.observer(t.queue, o.Observer)
	return t.Topic.Purge(ctx, role, o)
}
