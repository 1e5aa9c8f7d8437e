package web

import (
	"context"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

const otherReaderNote = "another client may be reading the queue, and a scan cannot see the messages that it holds; " +
	"scan again when it has stopped."

// recordedTopic keeps the result of its last peek.
type recordedTopic struct {
	ops.Topic
	peek ops.PeekResult
}

func (t *recordedTopic) Peek(ctx context.Context, role topology.Role, o ops.PeekOptions) (_ ops.PeekResult, err error) {
	t.peek, err = t.Topic.Peek(ctx, role, o)
	return t.peek, err
}

// mindingReaders marks a scan without a match as incomplete, if another reader may hold messages that the broker has
// not counted yet (O7). The messages that it has counted are already among the missed ones.
func (s *Server) mindingReaders(t target, scan jobFunc) jobFunc {
	if t.role == ops.RoleWaiting { // a work queue is meant to have consumers
		return scan
	}

	return func(ctx context.Context, topic ops.Topic, progress func(transfer.Report)) (result, error) {
		recorded := &recordedTopic{Topic: topic}
		r, err := scan(ctx, recorded, progress)
		if err != nil || r.Count > 0 || r.Missed > 0 {
			return r, err
		}

		hasUncountedUnacked := recorded.peek.Unacked == nil && s.hasPolledUnacked(t.queueID)
		if recorded.peek.Consumers > 0 || hasUncountedUnacked {
			r.IsIncomplete = true
			r.Notes = append(r.Notes, otherReaderNote)
		}
		return r, nil
	}
}

// hasPolledUnacked reports whether a queue had unacked messages at the last poll.
func (s *Server) hasPolledUnacked(queue queueID) bool {
	hasUnacked := func(q ops.Queue) bool { return q.Name == queue.name && q.Unacked != nil && *q.Unacked > 0 }
	return slices.ContainsFunc(s.poller.current().Value.topics, func(t *topicState) bool {
		return ops.PlaceOf(t.manifest) == queue.place && slices.ContainsFunc(t.status.Queues, hasUnacked)
	})
}
