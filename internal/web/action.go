package web

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// previewLife is how long a preview can be confirmed.
const previewLife = 10 * time.Minute

// jobRequest asks for a scan, or for the preview of an action. Without Groups, Keys and Search it selects all
// messages.
type jobRequest struct {
	Topic  string        `json:"topic"`
	Role   topology.Role `json:"role"`
	Action action        `json:"action"`
	Groups []string      `json:"groups"`
	Keys   []string      `json:"keys"`
	// Whole includes the messages of other topics. Only a discovered topic allows it.
	Whole bool `json:"whole"`
	// Search selects the messages that contain this text.
	Search string `json:"search"`
	// By has the fields that a summary groups by: see [ops.Summarize].
	By []string `json:"by"`
	// After is the id of a message list. The new list continues it.
	After string `json:"after"`
	// To is the queue that a replay sends to, instead of the topic's work queue.
	To string `json:"to"`
}

// confirmation is the optional body of a confirmation. It cannot change what the preview selected, or its target.
type confirmation struct {
	// Rate is the most messages that a replay sends in a second; 0 is no limit.
	Rate float64 `json:"rate"`
}

func decodeBody[T any](r *http.Request) (body T, err error) {
	decoder := json.NewDecoder(r.Body)
	decoder.DisallowUnknownFields() // a misspelt selection must not mean all messages
	err = decoder.Decode(&body)
	return body, err
}

func invalid(err error) (jobView, *refusal) {
	return jobView{}, &refusal{http.StatusBadRequest, "invalid request: " + err.Error()}
}

func readOnly(a action) *refusal {
	return &refusal{http.StatusForbidden, "this page is read-only: restart redeliver ui with --allow-writes to " + string(a)}
}

func (s *Server) startJob(r *http.Request) (jobView, *refusal) {
	req, err := decodeBody[jobRequest](r)
	if err != nil {
		return invalid(err)
	}
	if req.Action.writes() && !s.cfg.AllowWrites {
		return jobView{}, readOnly(req.Action)
	}
	if req.Role != topology.RoleDeadLetter && req.Role != topology.RoleParked {
		return invalid(fmt.Errorf("role %q: use dead_letter or parked", req.Role))
	}
	polled := s.poller.current().Value
	topic, refused := polled.find(req.Topic)
	if refused != nil {
		return jobView{}, refused
	}
	t, err := polled.target(topic.manifest, req)
	if err != nil {
		return invalid(err)
	}
	// Only an expression needs the second argument.
	filter, err := (&ops.Filters{Groups: req.Groups, Keys: req.Keys, Search: req.Search}).Filter(s.ctx, nil)
	switch {
	case err != nil:
		return invalid(err)
	case req.To != "" && req.Action != actionReplay:
		return invalid(fmt.Errorf("action %q has no target queue: remove it", req.Action))
	case req.To == t.name:
		return invalid(fmt.Errorf("the target %q is the source queue: choose another queue", req.To))
	}
	s.jobs.mu.Lock()
	defer s.jobs.mu.Unlock()
	view := jobView{Action: req.Action, To: req.To, asked: req}
	var run work
	switch req.Action {
	case actionSummary:
		run = s.summarize(t, filter, req.By)
	case actionMessages:
		listed, refused := s.jobs.listedBy(req.After, t.queueID)
		if refused != nil {
			return jobView{}, refused
		}
		run = s.listMessages(t, filter, listed)
	case actionReplay, actionExport, actionPurge:
		run, view.Preview = s.preview(t, req, filter), true
	default:
		return invalid(fmt.Errorf("action %q: use summary, messages, replay, export or purge", req.Action))
	}
	return s.start(t, view, run)
}

// preview records the selected messages. The action later touches only those, whatever has arrived since.
func (s *Server) preview(t target, req jobRequest, filter ops.Filter) work {
	return func(ctx context.Context, topic ops.Topic, progress func(transfer.Report)) (r result, err error) {
		selected := ops.KeyCounts{}
		o := s.peekOptions(func(msg *ops.Message) bool {
			wanted := filter == nil || filter(msg)
			if wanted {
				selected[msg.Key()]++
			}
			return wanted
		}, progress)
		switch req.Action {
		case actionReplay:
			r, err = replay(ctx, topic, t.role, o, ops.MoveOptions{Queue: req.To, DryRun: true})
		case actionPurge:
			r, err = previewPurge(ctx, topic, t.role, o)
		default:
			o.Each = func(*ops.Message) error { return nil }
			var got ops.Peeked
			got, err = topic.Peek(ctx, t.role, o)
			r = peeked(got)
		}
		if err == nil && r.Count > 0 {
			r.selected = selected
		}
		return r, err
	}
}

var errPreview = errors.New("only a preview")

// previewPurge starts a purge and declines its confirmation. A purge that would be refused thus fails here too, before
// the scan.
func previewPurge(ctx context.Context, topic ops.Topic, role topology.Role, o ops.PeekOptions) (result, error) {
	var would ops.Purged
	seen := 0
	got, err := topic.Purge(ctx, role, ops.PurgeOptions{
		AcceptLoss: o.AcceptLoss, Progress: o.Progress,
		Filter:  func(msg *ops.Message) bool { seen++; return o.Filter(msg) },
		Confirm: func(p ops.Purged) error { would = p; return errPreview },
	})
	if errors.Is(err, errPreview) {
		got, err = would, nil
	}
	r := purged(got)
	r.Found, r.Scanned = seen+got.Others+got.Missed, seen+got.Others
	return r, err
}

func purged(p ops.Purged) result {
	return result{Count: p.Messages, Missed: p.Missed, Lost: p.Lost, Notes: append(ops.OthersNote(p.Others), p.Notes...)}
}

// confirm runs the action of a preview, once. The request carries no selection of its own.
func (s *Server) confirm(r *http.Request) (jobView, *refusal) {
	c, err := decodeBody[confirmation](r)
	if err != nil && !errors.Is(err, io.EOF) {
		return invalid(err)
	}
	if err := transfer.ValidatePace(0, c.Rate); err != nil {
		return invalid(err)
	}
	return s.withJob(r, func(j *job) (jobView, *refusal) {
		if !j.view.Preview || j.view.selected == nil {
			const text = "this preview is incomplete, expired or already used: preview the action again"
			return jobView{}, &refusal{http.StatusConflict, text}
		}
		return s.act(j, s.user(r), j.view.Action, c.Rate)
	})
}

// purgeExported purges the messages of a saved export, once.
func (s *Server) purgeExported(r *http.Request) (jobView, *refusal) {
	if !s.cfg.AllowWrites {
		return jobView{}, readOnly(actionPurge)
	}
	return s.withJob(r, func(j *job) (jobView, *refusal) {
		if v := j.view; !v.confirmed || v.selected == nil || v.file != nil {
			return jobView{}, &refusal{http.StatusConflict, "this export was not saved or has expired: export again"}
		}
		return s.act(j, s.user(r), actionPurge, 0)
	})
}

// act starts an action on the selection of a job, and uses that selection up. The caller holds s.jobs.mu.
func (s *Server) act(j *job, user string, a action, rate float64) (jobView, *refusal) {
	selected, to := j.view.selected, j.view.To
	total := selected.Size() // includes messages that the dry run refused, which also count towards a limit
	next := jobView{Action: a, To: to, Total: total, confirmed: true, asked: j.view.asked, user: user}
	view, refused := s.start(j.target, next,
		func(ctx context.Context, topic ops.Topic, progress func(transfer.Report)) (result, error) {
			o := s.peekOptions(maps.Clone(selected).Take, progress)
			o.Limit = total
			topic = s.cfg.Actions.Topic(topic, s.logged(j.target, next))
			switch a {
			case actionReplay:
				return replay(ctx, topic, j.role, o, ops.MoveOptions{Queue: to, Rate: rate})
			case actionPurge:
				got, err := topic.Purge(ctx, j.role, ops.PurgeOptions{
					Filter: o.Filter, Counted: true, AcceptLoss: o.AcceptLoss, Progress: progress,
				})
				return purged(got), err
			default:
				r, err := export(ctx, topic, j.role, o)
				if err == nil {
					r.selected = selected
				}
				return r, err
			}
		})
	if refused == nil {
		j.release()
	}
	return view, refused
}

// replay replays the messages that o selects. move has the target, the rate and whether it is a dry run.
func replay(
	ctx context.Context, topic ops.Topic, role topology.Role, o ops.PeekOptions, move ops.MoveOptions,
) (result, error) {
	move.Replay, move.Filter, move.Limit = true, o.Filter, o.Limit
	move.AcceptLoss, move.Progress = o.AcceptLoss, o.Progress
	got, err := topic.Move(ctx, role, move)
	r := result{
		Found: got.Found, Scanned: got.Scanned(), Count: got.Moved, Failed: got.Failed, Unconfirmed: got.Doubtful,
		Missed: got.Report.Missed, Lost: got.Lost, Notes: got.Notes,
	}
	if got.Unacked != nil {
		r.Found += int(*got.Unacked)
		if r.Count < o.Limit || o.Limit == 0 { // as in a peek
			r.Missed += int(*got.Unacked)
		}
	}
	if got.Unseen != "" {
		r.Notes = append(r.Notes, got.Unseen)
	}
	for _, f := range got.Failures {
		if err != nil && strings.Contains(err.Error(), f.Err.Error()) {
			continue
		}
		r.Notes = append(r.Notes, fmt.Sprintf("%s, such as %q: %v", ops.MessageCount(f.Count), f.MessageID, f.Err))
	}
	return r, err
}

// spool is a temporary file. It is unlinked at once if the system allows that, so that even a crash leaves nothing behind.
type spool struct {
	*os.File
	size   int64
	linked bool
}

func (f *spool) discard() {
	_ = f.Close() // its content is no longer needed
	if f.linked {
		_ = os.Remove(f.Name()) // the system clears its temporary directory eventually
	}
}

// export writes to a spool, and keeps it only if it has all previewed messages.
func export(ctx context.Context, topic ops.Topic, role topology.Role, o ops.PeekOptions) (result, error) {
	temp, err := os.CreateTemp("", "redeliver-export-")
	if err != nil {
		return result{}, fmt.Errorf("%w: set TMPDIR to a writable directory", err)
	}
	file := &spool{File: temp, linked: os.Remove(temp.Name()) != nil}
	got, err := ops.Export(ctx, topic, role, o, file)
	if err == nil && got.Matched < o.Limit {
		err = fmt.Errorf("only %s of the %s in the preview could be read: export again", ops.Count(got.Matched), ops.MessageCount(o.Limit))
	}
	if err == nil {
		file.size, err = file.Seek(0, io.SeekCurrent)
	}
	r := result{Missed: got.Missed, Lost: got.Lost, Notes: got.Notes}
	if err != nil {
		file.discard()
		return r, err
	}
	r.Count, r.file = got.Matched, file
	return r, nil
}

// download serves a complete export until it is saved. Its Content-Length makes the browser reject a transfer that
// breaks off.
func (s *Server) download(w http.ResponseWriter, r *http.Request) {
	job, refused := s.showJob(r)
	if refused == nil && job.file == nil {
		refused = &refusal{http.StatusConflict, "this job has no complete export, or it was already saved: export again"}
	}
	if refused != nil {
		refused.write(w)
		return
	}
	w.Header().Set("Content-Type", "application/jsonl")
	http.ServeContent(w, r, "", time.Time{}, io.NewSectionReader(job.file, 0, job.file.size))
}

// saved records that the browser has the whole file of an export.
func (s *Server) saved(r *http.Request) (jobView, *refusal) {
	return s.withJob(r, func(j *job) (jobView, *refusal) {
		j.removeFile()
		return j.view, nil
	})
}
