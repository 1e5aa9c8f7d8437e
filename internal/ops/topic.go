package ops

import (
	"context"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/mergepatch"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// Topic is the topic of a manifest on its broker. It is safe for concurrent use. A role parameter selects the
// dead-letter queue, the parked queue, or the waiting retries (see [RoleWaiting]).
type Topic interface {
	// Verify compares the broker with the manifest.
	Verify(ctx context.Context) (verify.Report, error)
	// Status returns the current state of the topic's queues. It reads no message.
	Status(ctx context.Context) (Status, error)
	// Peek reads messages of a queue and leaves them there. The result's notes are valid even after an error.
	Peek(ctx context.Context, role topology.Role, o PeekOptions) (PeekResult, error)
	// Move moves messages of a queue to another place.
	Move(ctx context.Context, role topology.Role, o MoveOptions) (MoveResult, error)
	// Purge discards the messages of a queue.
	Purge(ctx context.Context, role topology.Role, o PurgeOptions) (PurgeResult, error)
	// Importer prepares to publish exported messages: see [Import].
	Importer(ctx context.Context, role topology.Role, to ImportTarget) (Importer, error)
}

// InvalidError says that a request is invalid regardless of the broker's state.
type InvalidError struct{ error }

func (e *InvalidError) Unwrap() error { return e.error }

// Invalidf makes an [InvalidError].
func Invalidf(format string, args ...any) error { return &InvalidError{fmt.Errorf(format, args...)} }

// FailedQueue is the queue of a topic that has this role: its dead-letter queue or its parked queue. For
// [RoleWaiting] it is the work queue, which gives the retries their name.
func FailedQueue(m topology.Manifest, role topology.Role) (topology.ManifestQueue, error) {
	if role == RoleWaiting {
		return m.WorkQueue, nil
	}
	target := m.DeadLetter
	if role == topology.RoleParked {
		target = m.Parked
	}
	if target == nil {
		return topology.ManifestQueue{}, fmt.Errorf("topic %q has no %s in its manifest", m.Topic, RoleName(role))
	}
	return target.ManifestQueue, nil
}

// PeekOptions say which messages are read.
type PeekOptions struct {
	// Limit is the maximum number of messages; 0 is no limit.
	Limit int
	// Filter selects the messages; nil selects all.
	Filter Filter
	// AcceptLoss peeks even if that may lose a message. OtherTopics also reads messages of other topics that share the queue.
	AcceptLoss, OtherTopics bool
	// Each, if set, receives the messages instead of [PeekResult.Messages]. An error ends the scan, and Peek returns it.
	Each func(*Message) error
	// Progress, if set, is called a few times a second. The report counts matching messages as Moved.
	Progress func(transfer.Report)
	// Replicas are asked only for [RoleWaiting].
	Replicas Replicas

	// These are set only by a purge. See [transfer.Selection].
	isCounted, records, isUnfiltered bool
	observer                         transfer.Observer
}

// PeekResult is the result of a peek.
type PeekResult struct {
	// Consumers is how many other consumers the queue had, if the broker reports that. They may hold messages that the
	// broker's statistics do not include yet.
	Consumers int
	// Found is how many messages the queue had, and Scanned how many were read.
	Found, Scanned int
	// Matched is how many messages were returned or passed to Each. Missed is how many the scan should have read and did not.
	Matched, Missed int
	// Lost is how many messages the broker dropped because of the scan.
	Lost int
	// Others is how many messages were skipped because they belong to another topic.
	Others int
	// Unacked is how many messages other consumers held unacked before the scan, or nil if that is unknown.
	Unacked  *int64
	Messages []Message
	Unknown
	// Notes are caveats about the result on this broker, a sentence each.
	Notes []string

	mayBeLate []int // see [transfer.Report]
}

// MoveOptions select the messages and the target of a move.
type MoveOptions struct {
	transfer.Target
	// DeadLetter and Replicas are only for [RoleWaiting]. DeadLetter makes the dead-letter queue the target.
	DeadLetter bool
	Replicas   Replicas
	Limit      int
	Rate       float64
	Filter     Filter
	// DryRun only counts the messages that would move.
	DryRun bool
	// Progress, if set, is called a few times a second.
	Progress func(transfer.Report)
	// Patch, if set, edits each body before it is published to the target. Patched, if set, then receives each
	// message's id with its changes.
	Patch   *mergepatch.Patch
	Patched func(id string, changes []mergepatch.Change)
	// Observer is passed on as [transfer.Selection.Observer].
	Observer transfer.Observer
	// Confirmed is how many messages the user has confirmed, or 0 if there was no preview.
	Confirmed int
}

// MoveResult is the result of a move.
type MoveResult struct {
	transfer.Report
	// Unacked is how many messages other consumers held when the move began, or nil if that is unknown.
	Unacked *int64
	// MissedAdvice describes the messages that the move should have read and did not, and says what to do. It is "" if
	// there are none.
	MissedAdvice string
	Unknown
	Notes []string
}

// AllNotes returns Notes, after a note on the messages of other topics.
func (r MoveResult) AllNotes() []string { return append(OthersNote(r.Others), r.Notes...) }

// NotMoved returns the result of a move that was refused before it began. Its Left is -1, which means unknown.
func NotMoved() MoveResult { return MoveResult{Report: transfer.Report{Left: -1}} }

// PurgeOptions select the messages of a purge, and say how it is confirmed.
type PurgeOptions struct {
	// OtherTopics also discards messages of other topics that share the queue.
	OtherTopics bool
	// Confirm, if set, first receives the counts of the messages to discard. If it returns an error, Purge discards
	// nothing and returns that error.
	Confirm func(PurgeResult) error
	// Filter, if set, selects the messages. The others are requeued as in a peek. AcceptLoss allows that even if
	// requeuing may lose a message.
	Filter     Filter
	AcceptLoss bool
	// Counted says that Filter selects only messages that an earlier scan has shown to the user, or exported.
	Counted bool
	// Progress, if set, is called a few times a second. There may be two scans.
	Progress func(transfer.Report)
	// Observer is passed on as [transfer.Selection.Observer].
	Observer transfer.Observer

	needsTwoScans bool // see [transfer.Abilities].PurgesInTwoRuns
}

// PurgeResult is the result of a purge.
type PurgeResult struct {
	// Messages is how many messages were discarded.
	Messages int
	// Keys has the messages to discard. It is set only for [PurgeOptions].Confirm.
	Keys KeyCounts
	// Unacked is how many messages other consumers held when the purge began, or nil if that is unknown. Kept is how
	// many of them stay in the queue.
	Unacked *int64
	Kept    int64
	// Others is how many messages stay because they belong to another topic.
	Others int
	// Missed and Notes are copied from the scan's result.
	Missed int
	Notes  []string
	// Lost is how many unselected messages the broker dropped.
	Lost int
	Unknown
}

// OthersNote returns a note that n messages of other topics were skipped, or nil if n is 0.
func OthersNote(n int) []string {
	if n == 0 {
		return nil
	}
	return []string{
		fmt.Sprintf("%s from other topics or of unknown origin %s skipped; to see %s, %s.", MessageCount(n),
			plural.Of(n, "was", "were"), plural.Of(n, "it", "them"), transfer.SeeOtherTopics),
	}
}
