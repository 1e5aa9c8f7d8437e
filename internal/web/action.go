package web

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/transfer"
)

// previewLife is how long a preview can be confirmed.
const previewLife = 10 * time.Minute

// jobRequest asks for a scan, or for the preview of an action. Without Groups and Keys it selects all messages.
type jobRequest struct {
	Topic  string        `json:"topic"`
	Role   topology.Role `json:"role"`
	Action action        `json:"action"`
	Groups []string      `json:"groups"`
	Keys   []string      `json:"keys"`
}

func (s *Server) startJob(r *http.Request) (jobView, *refusal) {
	invalid := func(err error) (jobView, *refusal) {
		return jobView{}, &refusal{http.StatusBadRequest, "invalid request: " + err.Error()}
	}
	var req jobRequest
	decoder := json.NewDecoder(r.Body)
	decoder.DisallowUnknownFields() // a misspelt selection must not mean all messages
	if err := decoder.Decode(&req); err != nil {
		return invalid(err)
	}
	if req.Action.writes() && !s.cfg.AllowWrites {
		return jobView{}, &refusal{http.StatusForbidden, "this page is read-only: restart redeliver ui with --allow-writes to " + string(req.Action)}
	}
	if req.Role != topology.RoleDeadLetter && req.Role != topology.RoleParked {
		return invalid(fmt.Errorf("role %q: use dead_letter or parked", req.Role))
	}
	topic, refused := s.poller.current().Value.find(req.Topic)
	if refused != nil {
		return jobView{}, refused
	}
	queue, err := ops.FailedQueue(topic.manifest, req.Role)
	if err != nil {
		return invalid(err)
	}
	filter, err := (&ops.Filters{Groups: req.Groups, Keys: req.Keys}).Filter(s.ctx, nil) // only an expression needs the second argument
	if err != nil {
		return invalid(err)
	}
	t, view := target{queueID{ops.PlaceOf(topic.manifest), queue.Name}, topic.manifest, req.Role}, jobView{Action: req.Action}
	var run work
	switch req.Action {
	case actionSummary:
		run = s.summarize(t, filter)
	case actionMessages:
		run = s.listMessages(t, filter)
	case actionReplay, actionExport, actionPurge:
		run, view.Preview = s.preview(t, req.Action, filter), true
	default:
		return invalid(fmt.Errorf("action %q: use summary, messages, replay, export or purge", req.Action))
	}
	s.jobs.mu.Lock()
	defer s.jobs.mu.Unlock()
	return s.start(t, view, run)
}

// keySet counts messages by their key. Exact duplicates share a key.
type keySet map[string]int

// take is a filter that matches each counted message once.
func (k keySet) take(msg *ops.Message) bool {
	key := msg.Key()
	if k[key] == 0 {
		return false
	}
	k[key]--
	return true
}

// preview records the selected messages. The action later touches only those, whatever has arrived since.
func (s *Server) preview(t target, a action, filter ops.Filter) work {
	return func(ctx context.Context, topic ops.Topic, progress func(transfer.Report)) (r result, err error) {
		selected := keySet{}
		o := s.peekOptions(func(msg *ops.Message) bool {
			wanted := filter == nil || filter(msg)
			if wanted {
				selected[msg.Key()]++
			}
			return wanted
		}, progress)
		if a == actionReplay {
			r, err = replay(ctx, topic, t.role, o, true)
		} else {
			o.Each = func(*ops.Message) error { return nil }
			var got ops.Peeked
			got, err = topic.Peek(ctx, t.role, o)
			r = result{Found: got.Scanned + got.Missed, Scanned: got.Scanned, Count: got.Matched, Notes: got.Notes}
		}
		if err == nil && r.Count > 0 {
			r.selected = selected
		}
		return r, err
	}
}

// confirm runs the action of a preview, once. The request carries no selection of its own.
func (s *Server) confirm(r *http.Request) (jobView, *refusal) {
	return s.withJob(r, func(j *job) (jobView, *refusal) {
		p := j.view
		if p.selected == nil || time.Since(p.Ended) > previewLife {
			return jobView{}, &refusal{http.StatusConflict, "this preview is unfinished, empty, used or older than 10 minutes: preview the action again"}
		}
		view, refused := s.start(j.target, jobView{Action: p.Action, Total: p.Count, confirmed: true},
			func(ctx context.Context, topic ops.Topic, progress func(transfer.Report)) (result, error) {
				o := s.peekOptions(p.selected.take, progress)
				o.Limit = p.Count
				switch p.Action {
				case actionReplay:
					return replay(ctx, topic, j.role, o, false)
				case actionPurge:
					got, err := topic.Purge(ctx, j.role, ops.PurgeOptions{Filter: o.Filter, AcceptLoss: o.AcceptLoss, OtherTopics: o.OtherTopics, Progress: progress})
					return result{Count: got.Messages, Notes: got.Notes}, err
				default:
					return export(ctx, topic, j.role, o)
				}
			})
		if refused == nil {
			j.view.selected = nil
		}
		return view, refused
	})
}

func replay(ctx context.Context, topic ops.Topic, role topology.Role, o ops.PeekOptions, dryRun bool) (result, error) {
	got, err := topic.Move(ctx, role, ops.MoveOptions{
		Replay: true, DryRun: dryRun, Filter: o.Filter, Limit: o.Limit, AcceptLoss: o.AcceptLoss, OtherTopics: o.OtherTopics, Progress: o.Progress,
	})
	r := result{Found: got.Found, Scanned: scanned(got.Report), Count: got.Moved, Failed: got.Failed, Unconfirmed: got.Doubtful, Notes: got.Notes}
	if got.Unacked != nil {
		r.Found += int(*got.Unacked)
	}
	if got.Unseen != "" {
		r.Notes = append(r.Notes, got.Unseen)
	}
	for _, f := range got.Failures {
		r.Notes = append(r.Notes, fmt.Sprintf("%s, such as %q: %v", ops.MessageCount(f.Count), f.MessageID, f.Err))
	}
	return r, err
}

// export writes to a private temporary file, and keeps it only if it has all previewed messages.
func export(ctx context.Context, topic ops.Topic, role topology.Role, o ops.PeekOptions) (result, error) {
	file, err := os.CreateTemp("", "redeliver-export-")
	if err != nil {
		return result{}, fmt.Errorf("%w: set TMPDIR to a writable directory", err)
	}
	got, err := ops.Export(ctx, topic, role, o, file)
	if err = errors.Join(err, file.Close()); err == nil && got.Matched < o.Limit {
		err = fmt.Errorf("only %s of the %s in the preview could be read: export again", ops.Count(got.Matched), ops.MessageCount(o.Limit))
	}
	if err != nil {
		return result{Notes: got.Notes}, errors.Join(err, os.Remove(file.Name()))
	}
	return result{Count: got.Matched, Notes: got.Notes, file: file.Name()}, nil
}

// download serves a complete export once. Its Content-Length makes the browser reject a transfer that breaks off.
func (s *Server) download(w http.ResponseWriter, r *http.Request) {
	job, refused := s.withJob(r, func(j *job) (jobView, *refusal) {
		view := j.view
		if view.file == "" {
			return view, &refusal{http.StatusConflict, "this job has no complete export, or it was already downloaded: export again"}
		}
		j.view.file = ""
		return view, nil
	})
	if refused != nil {
		refused.write(w)
		return
	}
	defer os.Remove(job.file)
	w.Header().Set("Content-Type", "application/jsonl")
	http.ServeFile(w, r, job.file)
}
