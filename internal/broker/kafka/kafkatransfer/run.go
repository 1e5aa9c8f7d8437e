package kafkatransfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/record"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
)

// Window is the most records that are copied before they are marked as done in the queue's cursor (its committed
// offsets).
const Window = 256

// run is one scan, move or purge.
type run struct {
	Selection
	transfer.Report
	source *source
	cursor *cursorWriter
	// route writes the records to the target topic. It is nil in a scan or purge.
	route    *Route
	requeuer *requeuer
	// usesCursor is false in a scan, which has no cursor to fill.
	usesCursor bool
}

func (r *run) close() {
	if r.route != nil {
		r.route.Close()
	}
	if r.requeuer != nil {
		r.requeuer.close()
	}
	if r.cursor != nil && r.cursor.lock != nil {
		r.cursor.lock.Release()
	}
}

// run moves the selected records. If ctx ends, it finishes the records in flight.
func (r *run) run(ctx context.Context) error {
	r.Found = r.source.unreadCount()
	if r.route != nil {
		r.Warnings = r.route.Warnings
	}
	detachedCtx := context.WithoutCancel(ctx)
	err := r.Run(ctx, transfer.Stream[*kgo.Record]{
		Window: Window,
		ID:     record.ID,
		Done:   r.source.done,
		Read:   func(n int) ([]*kgo.Record, error) { return r.source.read(ctx, n) },
		Move:   func(records []*kgo.Record) error { return r.move(ctx, records) },
	}, &r.Report)
	// The first value of Found was an estimate that included offsets without a record.
	r.Found = r.source.readCount() + r.source.unreadCount()
	if err == nil {
		err = r.requeuer.finish(ctx)
	}
	if !r.DryRun && r.Doubtful == 0 {
		_ = r.cursor.commitAll(detachedCtx) // the report is correct even if this fails
	}
	if unreadCount, err := r.source.currentUnreadCount(detachedCtx); err == nil {
		r.Left = r.source.keptCount() + unreadCount
	}
	if hiddenCount := r.source.hiddenCount(); hiddenCount > 0 && err == nil && (r.Limit == 0 || r.Moved < r.Limit) {
		r.Missed = hiddenCount
		r.Advice = "an open transaction hides the newest records; try again when it has ended"
	}
	// Only the user of a purge expects that the content is gone.
	if !r.DryRun && r.Moved > 0 && r.route == nil {
		r.Warnings = append(r.Warnings, fmt.Sprintf("Kafka cannot delete single records. Group %q marks these as done, "+
			"so they no longer wait. Other clients can read them in Kafka topic %q until its retention deletes them.",
			r.source.Group, r.source.Topic))
	}
	r.Warnings = append(r.Warnings, r.requeuer.warnings(r.DryRun)...)
	r.ReportProgress(r.Report)
	return err
}

// move copies or purges records of one partition. If ctx ends, it moves either all of them or none.
func (r *run) move(ctx context.Context, records []*kgo.Record) error {
	if r.DryRun {
		return r.pretend(ctx, records)
	}
	if err := r.makeSpace(ctx, records); err != nil {
		return err
	}

	ctx = context.WithoutCancel(ctx)
	if r.route == nil {
		return r.markDone(ctx, records)
	}
	// Check the lock before copying. If it was lost, another run may be copying the same records.
	if err := r.cursor.lock.Check(ctx); err != nil {
		return fmt.Errorf("checking group %q: %w", r.source.Group, err)
	}
	var copiedRecords []*kgo.Record
	var fatalErr error
	for i, err := range r.route.Add(ctx, records) {
		if err == nil {
			copiedRecords = append(copiedRecords, records[i])
			continue
		}
		r.fail(err, errors.Is(err, ErrUnconfirmed), records[i])
		if !isRecordError(err) {
			fatalErr = cmp.Or(fatalErr, err)
		}
	}
	return cmp.Or(r.markDone(ctx, copiedRecords), fatalErr)
}

// pretend counts records in a dry run, and fails if a real run would be refused.
func (r *run) pretend(ctx context.Context, records []*kgo.Record) error {
	if r.usesCursor && !r.requeuer.isUsed {
		if r.cursor.canMark(records) {
			p := r.source.partitions[records[0].Partition]
			p.State = p.stateAfter(records)
		} else if err := r.requeuer.open(ctx); err != nil {
			return err
		} else {
			r.requeuer.isUsed = true
		}
	}
	r.Moved += len(records)
	return nil
}

// makeSpace requeues the skipped records before these, if the cursor could not list them any longer.
func (r *run) makeSpace(ctx context.Context, records []*kgo.Record) error {
	if r.cursor.canMark(records) {
		return nil
	}
	return r.requeuer.requeueBelow(ctx, r.source.partitions[records[0].Partition], intervalOf(records[0]).from)
}

// commit marks records as done in the cursor. It requeues the records between them if the cursor cannot list those.
func (r *run) commit(ctx context.Context, records []*kgo.Record) error {
	// Check the space again, because the cursor must now list the failed records as skipped too.
	if err := r.makeSpace(ctx, records); err != nil {
		return err
	}

	p := r.source.partitions[records[0].Partition]
	var err error
	if r.cursor.canMark(records) {
		err = r.cursor.commit(ctx, 0, map[int32]progress.State{p.ID: p.stateAfter(records)})
	} else {
		err = r.requeuer.requeueBelow(ctx, p, endOf(records), records...)
	}
	if err == nil {
		p.doneCount += len(records)
	}
	return err
}

// markDone marks records as done in the cursor, and counts them in the report.
func (r *run) markDone(ctx context.Context, records []*kgo.Record) error {
	if len(records) == 0 {
		return nil
	}
	if err := r.commit(ctx, records); err != nil {
		r.fail(err, r.route != nil || errors.Is(err, ErrUnconfirmed), records...)
		return err
	}
	for _, rec := range records {
		r.Count(record.ID(rec), transfer.Done)
	}
	return nil
}

func (r *run) fail(err error, isUnconfirmed bool, records ...*kgo.Record) {
	for _, rec := range records {
		r.Fail(record.ID(rec), err, isUnconfirmed, transfer.SameText)
	}
}
