package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/nats/api"
	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	natstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/nats"
	"github.com/redeliver/terraform-provider-redeliver/internal/transfer"
)

// Options say which messages go where.
type Options struct {
	Conn *api.Conn
	// Source is the stream that has the messages.
	Source string
	// Target receives the copies. Without a target stream, set Discard, or set DryRun to scan.
	Target Target
	// Own selects the topic's messages, and Filter selects among those. Nil selects all.
	Own, Filter func(*Message) bool
	// Limit is the most messages to move, and Rate the most per second; 0 is no limit.
	Limit int
	Rate  float64
	// Discard deletes the messages without copying them. DryRun only counts them as moved.
	Discard, DryRun bool
	// Progress, if set, is called a few times a second.
	Progress func(transfer.Report)
}

// Report is the result of a run.
type Report struct {
	transfer.Report
	// Warnings are sentences about other consumers that receive the copies.
	Warnings []string
}

type run struct {
	Options
	transfer.Report
	source source
	route  *Route
	// told is the time of the last progress call, and due is when the rate allows the next messages.
	told, due time.Time
}

// Move copies the selected messages to the target, and deletes each after its copy is confirmed. It ignores messages that
// arrive after it began. If ctx ends, it finishes the messages in flight. Failures of single messages are in the report.
func Move(ctx context.Context, o Options) (Report, error) {
	r := &run{Options: o, Report: transfer.Report{Left: -1}}
	if err := r.open(ctx); err != nil {
		return Report{Report: r.Report}, err
	}
	err := r.all(ctx)
	if !errors.Is(err, ErrUnconfirmed) {
		if stream, err := o.Conn.Stream(context.WithoutCancel(ctx), o.Source); err == nil {
			r.Left = Count(stream)
		}
	}
	r.tell(true)
	out := Report{Report: r.Report}
	if r.route != nil {
		out.Warnings = r.route.Warnings()
	}
	return out, err
}

// Count is the number of messages in a stream.
func Count(s api.Stream) int { return int(min(s.State.Msgs, math.MaxInt)) } //nolint:gosec // it is bounded

func (r *run) open(ctx context.Context) error {
	if err := cmp.Or(transfer.ValidatePace(r.Limit, r.Rate), natstopology.ValidateName("stream", r.Source)); err != nil {
		return err
	}
	if r.Target.Stream == r.Source {
		return errors.New("the target is the source queue")
	}
	stream, err := r.Conn.Stream(ctx, r.Source)
	if err != nil {
		return err
	}
	r.Found = Count(stream)
	r.source = source{conn: r.Conn, stream: r.Source, next: max(1, stream.State.FirstSeq), last: stream.State.LastSeq, width: Window}
	if stream.State.Bytes > readBytes { // until the size of its messages is known
		r.source.width = 1
	}
	if r.DryRun && r.Target.Stream == "" {
		return nil
	}
	if stream.Settings()[natstopology.DenyDelete] != "" {
		return fmt.Errorf("stream %q has %s, so its messages cannot be removed: export them, and import the file", r.Source, natstopology.DenyDelete)
	}
	if r.Discard {
		return nil
	}
	load := Load{stream.State.Msgs, stream.State.Bytes}
	if r.Limit > 0 {
		load.Messages = min(load.Messages, uint64(r.Limit))
		load.Bytes = min(load.Bytes, load.Messages*uint64(max(0, r.Conn.MaxPayload())))
	}
	r.route, err = Open(ctx, r.Conn, r.Target, load)
	return err
}

func (r *run) all(ctx context.Context) error {
	batch, paced := uint64(Window), r.Rate > 0 && !r.DryRun
	if paced {
		batch = uint64(min(Window, max(1, r.Rate/10)))
	}
	for !r.source.done() && !r.full(0) {
		if sleep.For(ctx, time.Until(r.due)) != nil { // before the read, so that no stale message is moved
			return context.Cause(ctx)
		}
		begun, before := time.Now(), r.Moved
		messages, err := r.source.read(batch)
		if err == nil {
			err = r.move(r.choose(ctx, messages))
		}
		if err = cmp.Or(err, context.Cause(ctx)); err != nil {
			return err
		}
		if paced {
			r.due = begun.Add(time.Duration(float64(r.Moved-before) / r.Rate * float64(time.Second)))
		}
		r.tell(false)
	}
	return nil
}

func (r *run) full(chosen int) bool { return r.Limit > 0 && r.Moved+r.Doubtful+chosen >= r.Limit }

// choose returns the messages to move with their copies, and counts the others.
func (r *run) choose(ctx context.Context, messages []*Message) (chosen []*Message, copies []*nats.Msg) {
	for _, m := range messages {
		switch {
		case ctx.Err() != nil || r.full(len(chosen)):
			r.source.next = m.Sequence // a failure below frees a place for it
			return chosen, copies
		case r.Own != nil && !r.Own(m):
			r.Skipped++
			r.Others++
		case r.Filter != nil && !r.Filter(m):
			r.Skipped++
		case r.route == nil:
			chosen = append(chosen, m)
		default:
			if made, err := r.route.Copy(m, m.copyID()); err != nil {
				r.Fail(m.ID(), err, false, SameReason)
			} else {
				chosen, copies = append(chosen, m), append(copies, made)
			}
		}
	}
	return chosen, copies
}

func (r *run) move(messages []*Message, copies []*nats.Msg) (fatal error) {
	if r.DryRun || len(messages) == 0 {
		r.Moved += len(messages)
		return nil
	}
	if !r.Discard {
		var stored []*Message
		for i, err := range r.route.Publish(copies) {
			if err == nil {
				stored = append(stored, messages[i])
				continue
			}
			if r.Fail(messages[i].ID(), err, errors.Is(err, ErrUnconfirmed), SameReason); Fatal(err) {
				fatal = err
			}
		}
		messages = stored
	}
	for i, err := range r.source.remove(messages) {
		if err == nil {
			r.Moved++
			continue
		}
		r.Fail(messages[i].ID(), err, true, SameReason)
		fatal = err
	}
	return fatal
}

func (r *run) tell(last bool) {
	if now := time.Now(); r.Progress != nil && (last || now.Sub(r.told) >= transfer.ProgressEvery) {
		r.told = now
		r.Progress(r.Clone())
	}
}
