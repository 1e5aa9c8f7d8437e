package kafkatransfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/record"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
)

// Window is the most records that are copied before the cursor passes them.
const Window = 256

// run is one scan, move or purge.
type run struct {
	Selection
	transfer.Report
	source *source
	marker *marker
	// route is nil if nothing is copied.
	route *Route
}

func (r *run) close() {
	if r.route != nil {
		r.route.Close()
	}
	if r.marker != nil && r.marker.lock != nil {
		r.marker.lock.Release()
	}
}

// run moves the selected records. If ctx ends, it finishes those in flight.
func (r *run) run(ctx context.Context) error {
	r.Found = r.source.unread()
	if r.route != nil {
		r.Warnings = r.route.Warnings
	}
	finish := context.WithoutCancel(ctx)
	err := r.Run(ctx, transfer.Stream[*kgo.Record]{
		Window: Window,
		ID:     record.ID,
		Done:   r.source.done,
		Read:   func(n int) ([]*kgo.Record, error) { return r.source.read(ctx, n) },
		Move:   func(records []*kgo.Record) error { return r.move(finish, records) },
	}, &r.Report)
	if !r.DryRun && r.Doubtful == 0 {
		_ = r.marker.tidy(finish) // the counts hold without it
	}
	r.count(finish)
	if hidden := r.source.hidden(); hidden > 0 && err == nil && (r.Limit == 0 || r.Moved < r.Limit) {
		r.Missed = hidden
		r.Advice = "an open transaction hides the newest records; run the command again when it has ended"
	}
	if !r.DryRun && r.Moved > 0 {
		r.Warnings = append(r.Warnings, fmt.Sprintf("Kafka cannot delete single records. Group %q marks these as done, "+
			"so they no longer wait. Other clients can read them in Kafka topic %q until its retention deletes them.",
			r.source.Group, r.source.Topic))
	}
	r.Tell(r.Report)
	return err
}

// count corrects Found, which counted offsets without a record too, and sets Left.
func (r *run) count(ctx context.Context) {
	r.Found = r.source.taken() + r.source.unread()
	if later, err := r.source.unreadNow(ctx); err == nil {
		if r.Left = r.source.taken() + later; !r.DryRun {
			r.Left -= r.Moved
		}
	}
}

// move takes records of one partition, as far as the cursor can list those that stay.
func (r *run) move(ctx context.Context, records []*kgo.Record) error {
	if r.DryRun && r.route == nil {
		r.Moved += len(records)
		return nil
	}
	var full error
	if n := r.marker.fitting(records); n < len(records) {
		records, full = records[:n], errFull
	}
	switch {
	case len(records) == 0:
		return full
	case r.DryRun:
		r.marker.pretend(records)
		r.Moved += len(records)
		return full
	case r.route == nil:
		return cmp.Or(r.pass(ctx, records), full)
	}
	if err := r.marker.lock.Check(ctx); err != nil { // another run may have these records by now
		return fmt.Errorf("checking group %q: %w", r.source.Group, err)
	}
	var copied []*kgo.Record
	var fatal error
	for i, err := range r.route.Add(ctx, records) {
		if err == nil {
			copied = append(copied, records[i])
			continue
		}
		if r.fail(err, errors.Is(err, ErrUnconfirmed), records[i]); !isAboutRecord(err) {
			fatal = cmp.Or(fatal, err)
		}
	}
	if n := r.marker.fitting(copied); n < len(copied) { // the failures need space too
		r.fail(errFull, true, copied[n:]...)
		copied, full = copied[:n], errFull
	}
	return cmp.Or(r.pass(ctx, copied), fatal, full)
}

// pass moves the cursor past records.
func (r *run) pass(ctx context.Context, records []*kgo.Record) error {
	if len(records) == 0 {
		return nil
	}
	if err := r.marker.pass(ctx, records); err != nil {
		r.fail(err, r.route != nil || errors.Is(err, ErrUnconfirmed), records...)
		return err
	}
	for _, done := range records {
		r.Count(record.ID(done), transfer.Done)
	}
	return nil
}

func (r *run) fail(err error, unknown bool, records ...*kgo.Record) {
	for _, failed := range records {
		r.Fail(record.ID(failed), err, unknown, func(a, b error) bool { return a.Error() == b.Error() })
	}
}
