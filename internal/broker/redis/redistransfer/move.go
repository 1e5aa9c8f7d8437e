package redistransfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// Selection says which entries a run (one scan, move or purge) takes, and how fast.
type Selection = transfer.Selection[*Entry]

// Options say which entries go where.
type Options struct {
	Selection
	Conn *redisapi.Conn
	// Source is the stream that has the entries.
	Source string
	// Target receives the copies. Without a target stream, set Discard, or set DryRun to scan.
	Target Target
}

type run struct {
	Options
	transfer.Report
	source source
	route  *Route
	// alreadyRemoved counts the entries that another client removed first.
	alreadyRemoved int
}

// Move copies the selected entries to the target, and deletes them. It ignores entries that arrive after it began. If
// ctx ends, it finishes the entries in flight. It stops after the first batch with a failure, because the next batch
// would fail too.
func Move(ctx context.Context, o Options) (transfer.Report, error) {
	r := &run{Options: o}
	r.Left = -1
	if err := r.open(ctx); err != nil {
		return r.Report, err
	}
	detachedCtx := context.WithoutCancel(ctx)
	err := o.Run(ctx, transfer.Stream[*Entry]{
		Window: Window,
		ID:     (*Entry).MessageID,
		Done:   r.source.done,
		Read:   func(n int) ([]*Entry, error) { return r.source.read(detachedCtx, n) },
		Move:   func(entries []*Entry) error { return r.move(detachedCtx, entries) },
	}, &r.Report)
	if !errors.Is(err, ErrUnconfirmed) {
		if length, err := o.Conn.XLen(detachedCtx, o.Source).Result(); err == nil {
			r.Left = int(length)
		}
	}
	if r.route != nil {
		r.Warnings = append(r.Warnings, r.route.Warnings()...)
	}
	if r.alreadyRemoved > 0 {
		r.Warnings = append(r.Warnings, fmt.Sprintf(
			"another client removed %d of the messages from stream %q first; they count as skipped.",
			r.alreadyRemoved, o.Source))
	}
	if !o.DryRun {
		r.Warnings = append(r.Warnings, FailoverWarnings(o.Conn)...)
	}
	o.ReportProgress(r.Report)
	return r.Report, err
}

// FailoverWarnings has [redisapi.Conn.TakeFailoverWarning], if there is one.
func FailoverWarnings(conn *redisapi.Conn) []string {
	if warning := conn.TakeFailoverWarning(); warning != "" {
		return []string{warning + "."}
	}
	return nil
}

func (r *run) open(ctx context.Context) error {
	if err := transfer.ValidatePace(r.Limit, r.Rate); err != nil {
		return err
	}
	if r.Target.Stream == r.Source {
		return errors.New("the target is the source queue")
	}
	key, err := r.Conn.InspectStream(ctx, r.Source)
	if err != nil {
		return err
	}
	r.Found, r.source = int(key.Length), source{
		conn: r.Conn, stream: r.Source, nextID: "-", lastID: key.LastID, batchSize: 1,
	}
	if !r.Discard && (!r.DryRun || r.Target.Stream != "") {
		if r.route, err = OpenRoute(ctx, r.Conn, r.Target); err != nil {
			return err
		}
	}
	// Test the permission to delete before anything is copied, by deleting an id that no entry can have.
	if !r.DryRun {
		_, err = r.source.remove(ctx, &Entry{ID: "0-0"})
	}
	return err
}

func (r *run) move(ctx context.Context, entries []*Entry) (fatalErr error) {
	switch {
	case r.DryRun:
		r.Moved += len(entries)
		return nil
	case r.Discard:
		n, err := r.source.remove(ctx, entries...)
		if err != nil {
			return r.fail(err, errors.Is(err, ErrUnconfirmed), entries...)
		}
		r.Moved += n
		r.countAlreadyRemoved(len(entries) - n)
		if n == len(entries) {
			r.notifyObserver(transfer.Done, entries...)
		} else if n > 0 { // Redis does not say which entries the other client removed
			r.notifyObserver(transfer.Unconfirmed, entries...)
		}
		return nil
	}
	// One script adds each copy and deletes its original. It cannot span cluster slots, so if the hash tags differ, the
	// originals are deleted afterwards.
	deleteFrom := r.Source
	if r.Conn.Cluster && redistopology.HashTag(deleteFrom) != redistopology.HashTag(r.route.Stream) {
		deleteFrom = ""
	}
	var toDelete []*Entry
	for i, err := range r.route.add(ctx, entries, deleteFrom) {
		switch e := entries[i]; {
		case errors.Is(err, errEntryGone):
			r.countAlreadyRemoved(1)
		case err != nil:
			fatalErr = cmp.Or(fatalErr, r.fail(err, errors.Is(err, ErrUnconfirmed), e))
		case deleteFrom == "" || len(e.Fields) > maxScriptFields:
			toDelete = append(toDelete, e)
		default:
			r.Moved++
			r.notifyObserver(transfer.Done, e)
		}
	}
	if len(toDelete) > 0 {
		if _, err := r.source.remove(ctx, toDelete...); err != nil {
			return r.fail(err, true, toDelete...)
		}
		r.Moved += len(toDelete)
		r.notifyObserver(transfer.Done, toDelete...)
	}
	return fatalErr
}

// notifyObserver reports a result for each entry to the run's observer. It decodes the ids only if there is an
// observer.
func (r *run) notifyObserver(result transfer.Result, entries ...*Entry) {
	if r.Report.Observer == nil {
		return
	}
	for _, e := range entries {
		r.Report.Observer(e.MessageID(), result)
	}
}

func (r *run) countAlreadyRemoved(n int) {
	r.Skipped, r.alreadyRemoved = r.Skipped+n, r.alreadyRemoved+n
}

func (r *run) fail(err error, isUnconfirmed bool, entries ...*Entry) error {
	for _, e := range entries {
		r.Fail(e.MessageID(), err, isUnconfirmed, transfer.SameText)
	}
	return err
}
