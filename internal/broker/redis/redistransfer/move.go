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

// Selection says which entries a run takes, and how fast.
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
	// gone counts the entries that another client removed first.
	gone int
}

// Move copies the selected entries to the target, and deletes them. It ignores entries that arrive after it began. If ctx
// ends, it finishes the entries in flight. It stops after the first batch with a failure, which would also hit the next.
func Move(ctx context.Context, o Options) (transfer.Report, error) {
	r := &run{Options: o}
	r.Left = -1
	if err := r.open(ctx); err != nil {
		return r.Report, err
	}
	finish := context.WithoutCancel(ctx)
	err := o.Run(ctx, transfer.Stream[*Entry]{
		Window: Window,
		ID:     (*Entry).MessageID,
		Done:   r.source.done,
		Read:   func(n int) ([]*Entry, error) { return r.source.read(finish, n) },
		Move:   func(entries []*Entry) error { return r.move(finish, entries) },
	}, &r.Report)
	if !errors.Is(err, ErrUnconfirmed) {
		if left, err := o.Conn.XLen(finish, o.Source).Result(); err == nil {
			r.Left = int(left)
		}
	}
	if r.gone > 0 {
		r.Warnings = append(r.Warnings, fmt.Sprintf("another client removed %d of the messages from stream %q first; they count as skipped.", r.gone, o.Source))
	}
	o.Tell(r.Report)
	return r.Report, err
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
	r.Found, r.source = int(key.Length), source{conn: r.Conn, stream: r.Source, next: "-", last: key.LastID, width: 1}
	if !r.Discard && (!r.DryRun || r.Target.Stream != "") {
		if r.route, err = OpenRoute(ctx, r.Conn, r.Target); err != nil {
			return err
		}
		r.Warnings = r.route.Warnings
	}
	if !r.DryRun { // no entry has this id, so the call only proves the permission
		_, err = r.source.remove(ctx, &Entry{ID: "0-0"})
	}
	return err
}

func (r *run) move(ctx context.Context, entries []*Entry) (fatal error) {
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
		r.skip(len(entries) - n)
		if n == len(entries) {
			r.observe(transfer.Done, entries...)
		} else if n > 0 { // Redis does not say which entries the other client removed
			r.observe(transfer.Unconfirmed, entries...)
		}
		return nil
	}
	from := r.Source
	if r.Conn.Cluster && redistopology.HashTag(from) != redistopology.HashTag(r.route.Stream) {
		from = ""
	}
	var copied []*Entry
	for i, err := range r.route.add(ctx, entries, from) {
		switch e := entries[i]; {
		case errors.Is(err, errGone):
			r.skip(1)
		case err != nil:
			fatal = cmp.Or(fatal, r.fail(err, errors.Is(err, ErrUnconfirmed), e))
		case from == "" || len(e.Fields) > maxScriptFields:
			copied = append(copied, e)
		default:
			r.Moved++
			r.observe(transfer.Done, e)
		}
	}
	if len(copied) > 0 {
		if _, err := r.source.remove(ctx, copied...); err != nil {
			return r.fail(err, true, copied...)
		}
		r.Moved += len(copied)
		r.observe(transfer.Done, copied...)
	}
	return fatal
}

// observe decodes the ids only if the run has an observer.
func (r *run) observe(result transfer.Result, entries ...*Entry) {
	if r.Report.Observer == nil {
		return
	}
	for _, e := range entries {
		r.Report.Observer(e.MessageID(), result)
	}
}

func (r *run) skip(gone int) { r.Skipped, r.gone = r.Skipped+gone, r.gone+gone }

func (r *run) fail(err error, unknown bool, entries ...*Entry) error {
	for _, e := range entries {
		r.Fail(e.MessageID(), err, unknown, func(a, b error) bool { return a.Error() == b.Error() })
	}
	return err
}
