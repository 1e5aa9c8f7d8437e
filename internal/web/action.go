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

// previewTTL is how long a preview can be confirmed.
const previewTTL = 10 * time.Minute

// jobRequest asks for a scan, or for the preview of an action. Without Groups, Keys and Search it selects all messages.
// Groups names groups of a summary. Keys has message fingerprints: see [ops.Message.Key].
type jobRequest struct {
	Topic  string        `json:"topic"`
	Role   topology.Role `json:"role"`
	Action action        `json:"action"`
	Groups []string      `json:"groups"`
	Keys   []string      `json:"keys"`
	// Whole selects from the whole queue, including the messages of other topics that share it. It is allowed only for
	// a topic that was discovered on the broker, and not for a topic from a manifest file.
	Whole bool `json:"whole"`
	// Search selects the messages that contain this text.
	Search string `json:"search"`
	// By has the fields that a summary groups by: see [ops.Summarize].
	By []string `json:"by"`
	// After is the id of an earlier job that listed messages. The new list continues that job's list.
	After string `json:"after"`
	// To is the queue that a replay sends to, instead of the topic's work queue.
	To string `json:"to"`
}

// confirmation is the optional body of a confirmation. It cannot change the preview's selection or target.
type confirmation struct {
	// Rate is the most messages that a replay sends in a second; 0 is no limit.
	Rate float64 `json:"rate"`
}

func decodeBody[T any](r *http.Request) (body T, err error) {
	decoder := json.NewDecoder(r.Body)
	// Reject unknown fields. A misspelt filter would otherwise be ignored, and the request would select all messages.
	decoder.DisallowUnknownFields()
	err = decoder.Decode(&body)
	return body, err
}

func badRequest(err error) (jobView, *apiError) {
	return jobView{}, &apiError{http.StatusBadRequest, "invalid request: " + err.Error()}
}

func readOnlyError(a action) *apiError {
	return &apiError{
		http.StatusForbidden, "this page is read-only: restart redeliver ui with --allow-writes to " + string(a),
	}
}

func (s *Server) startJob(r *http.Request) (jobView, *apiError) {
	req, err := decodeBody[jobRequest](r)
	if err != nil {
		return badRequest(err)
	}
	if req.Action.writes() && !s.cfg.AllowWrites {
		return jobView{}, readOnlyError(req.Action)
	}
	if req.Role != topology.RoleDeadLetter && req.Role != topology.RoleParked {
		return badRequest(fmt.Errorf("role %q: use dead_letter or parked", req.Role))
	}
	snap := s.poller.current().Value
	topic, apiErr := snap.find(req.Topic)
	if apiErr != nil {
		return jobView{}, apiErr
	}
	t, err := snap.target(topic.manifest, req)
	if err != nil {
		return badRequest(err)
	}
	// Pass nil as the function that aborts the scan. Only a filter with a Where expression calls it, and the page does
	// not offer Where.
	filter, err := (&ops.Filters{Groups: req.Groups, Keys: req.Keys, Search: req.Search}).Filter(s.ctx, nil)
	switch {
	case err != nil:
		return badRequest(err)
	case req.To != "" && req.Action != actionReplay:
		return badRequest(fmt.Errorf("action %q has no target queue: remove it", req.Action))
	case req.To == t.name:
		return badRequest(fmt.Errorf("the target %q is the source queue: choose another queue", req.To))
	}
	s.jobs.mu.Lock()
	defer s.jobs.mu.Unlock()
	view := jobView{Action: req.Action, To: req.To, request: req}
	var run jobFunc
	switch req.Action {
	case actionSummary:
		run = s.summarize(t, filter, req.By)
	case actionMessages:
		listedKeys, apiErr := s.jobs.keysListedBy(req.After, t.queueID)
		if apiErr != nil {
			return jobView{}, apiErr
		}
		run = s.listMessages(t, filter, listedKeys)
	case actionReplay, actionExport, actionPurge:
		run, view.Preview = s.preview(t, req, filter), true
	default:
		return badRequest(fmt.Errorf("action %q: use summary, messages, replay, export or purge", req.Action))
	}
	return s.start(t, view, run)
}

// preview returns a job that does a dry run of the action, and records the keys of the selected messages. The confirmed
// action touches only these messages, and no later arrivals.
func (s *Server) preview(t target, req jobRequest, filter ops.Filter) jobFunc {
	return func(ctx context.Context, topic ops.Topic, progress func(transfer.Report)) (r result, err error) {
		selectedKeys := ops.KeyCounts{}
		o := s.peekOptions(func(msg *ops.Message) bool {
			isMatch := filter == nil || filter(msg)
			if isMatch {
				selectedKeys[msg.Key()]++
			}
			return isMatch
		}, progress)
		switch req.Action {
		case actionReplay:
			r, err = replay(ctx, topic, t.role, o, ops.MoveOptions{Queue: req.To, DryRun: true})
		case actionPurge:
			r, err = previewPurge(ctx, topic, t.role, o)
		default:
			o.Each = func(*ops.Message) error { return nil }
			var report ops.PeekResult
			report, err = topic.Peek(ctx, t.role, o)
			r = peekResult(report)
		}
		if err == nil && r.Count > 0 {
			r.selectedKeys = selectedKeys
		}
		return r, err
	}
}

var errPreview = errors.New("only a preview")

// previewPurge starts a purge and declines its confirmation. A purge that would be refused thus fails here too, before
// the scan.
func previewPurge(ctx context.Context, topic ops.Topic, role topology.Role, o ops.PeekOptions) (result, error) {
	var dryRun ops.PurgeResult
	scanCount := 0
	report, err := topic.Purge(ctx, role, ops.PurgeOptions{
		AcceptLoss: o.AcceptLoss, Progress: o.Progress,
		Filter:  func(msg *ops.Message) bool { scanCount++; return o.Filter(msg) },
		Confirm: func(p ops.PurgeResult) error { dryRun = p; return errPreview },
	})
	if errors.Is(err, errPreview) {
		report, err = dryRun, nil
	}
	r := purgeResult(report)
	r.Found, r.Scanned = scanCount+report.Others+report.Missed, scanCount+report.Others
	return r, err
}

func purgeResult(p ops.PurgeResult) result {
	return result{Count: p.Messages, Missed: p.Missed, Lost: p.Lost, Notes: append(ops.OthersNote(p.Others), p.Notes...)}
}

// confirm runs the action of a preview, once. The request carries no selection of its own.
func (s *Server) confirm(r *http.Request) (jobView, *apiError) {
	c, err := decodeBody[confirmation](r)
	if err != nil && !errors.Is(err, io.EOF) {
		return badRequest(err)
	}
	if err := transfer.ValidatePace(0, c.Rate); err != nil {
		return badRequest(err)
	}
	return s.withJob(r, func(j *job) (jobView, *apiError) {
		if !j.view.Preview || j.view.selectedKeys == nil {
			const text = "this preview is incomplete, expired or already used: preview the action again"
			return jobView{}, &apiError{http.StatusConflict, text}
		}
		return s.startAction(j, s.user(r), j.view.Action, c.Rate)
	})
}

// purgeExported purges the messages of a saved export, once.
func (s *Server) purgeExported(r *http.Request) (jobView, *apiError) {
	if !s.cfg.AllowWrites {
		return jobView{}, readOnlyError(actionPurge)
	}
	return s.withJob(r, func(j *job) (jobView, *apiError) {
		if v := j.view; !v.isConfirmed || v.selectedKeys == nil || v.file != nil {
			return jobView{}, &apiError{http.StatusConflict, "this export was not saved or has expired: export again"}
		}
		return s.startAction(j, s.user(r), actionPurge, 0)
	})
}

// startAction starts an action on the selection of a job, and clears that selection, so that it is used only once. The
// caller holds s.jobs.mu.
func (s *Server) startAction(j *job, user string, a action, rate float64) (jobView, *apiError) {
	selectedKeys, to := j.view.selectedKeys, j.view.To
	// total becomes the action's limit. It includes the messages that failed in the dry run, because failed messages
	// use up the limit too.
	total := selectedKeys.Size()
	next := jobView{Action: a, To: to, Total: total, isConfirmed: true, request: j.view.request, user: user}
	view, apiErr := s.start(j.target, next,
		func(ctx context.Context, topic ops.Topic, progress func(transfer.Report)) (result, error) {
			o := s.peekOptions(maps.Clone(selectedKeys).Take, progress)
			o.Limit = total
			topic = s.cfg.Actions.Topic(topic, s.actionLogRequest(j.target, next))
			switch a {
			case actionReplay:
				return replay(ctx, topic, j.role, o, ops.MoveOptions{Queue: to, Rate: rate})
			case actionPurge:
				report, err := topic.Purge(ctx, j.role, ops.PurgeOptions{
					Filter: o.Filter, Counted: true, AcceptLoss: o.AcceptLoss, Progress: progress,
				})
				return purgeResult(report), err
			default:
				r, err := export(ctx, topic, j.role, o)
				if err == nil {
					r.selectedKeys = selectedKeys
				}
				return r, err
			}
		})
	if apiErr == nil {
		j.clearResults()
	}
	return view, apiErr
}

// replay replays the messages that o selects. The parameter move holds the target, the rate and whether it is a dry
// run.
func replay(
	ctx context.Context, topic ops.Topic, role topology.Role, o ops.PeekOptions, move ops.MoveOptions,
) (result, error) {
	move.Replay, move.Filter, move.Limit = true, o.Filter, o.Limit
	move.AcceptLoss, move.Progress = o.AcceptLoss, o.Progress
	report, err := topic.Move(ctx, role, move)
	r := result{
		Found: report.Found, Scanned: report.Scanned(), Count: report.Moved, Failed: report.Failed,
		Unconfirmed: report.Doubtful,
		Missed:      report.Report.Missed, Lost: report.Lost, Notes: report.Notes,
	}
	if report.Unacked != nil {
		r.Found += int(*report.Unacked)
		// Count the messages that other consumers have unacked as missed, unless the replay stopped at its limit
		// anyway.
		if r.Count < o.Limit || o.Limit == 0 {
			r.Missed += int(*report.Unacked)
		}
	}
	if report.MissedAdvice != "" {
		r.Notes = append(r.Notes, report.MissedAdvice)
	}
	for _, f := range report.Failures {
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
	size        int64
	needsRemove bool
}

func (f *spool) discard() {
	_ = f.Close() // its content is no longer needed
	if f.needsRemove {
		_ = os.Remove(f.Name()) // the system clears its temporary directory eventually
	}
}

// export writes to a spool, and keeps it only if it has all previewed messages.
func export(ctx context.Context, topic ops.Topic, role topology.Role, o ops.PeekOptions) (result, error) {
	temp, err := os.CreateTemp("", "redeliver-export-")
	if err != nil {
		return result{}, fmt.Errorf("%w: set TMPDIR to a writable directory", err)
	}
	file := &spool{File: temp, needsRemove: os.Remove(temp.Name()) != nil}
	report, err := ops.Export(ctx, topic, role, o, file)
	if err == nil && report.Matched < o.Limit {
		err = fmt.Errorf("only %s of the %s in the preview could be read: export again", ops.FormatCount(report.Matched),
			ops.MessageCount(o.Limit))
	}
	if err == nil {
		file.size, err = file.Seek(0, io.SeekCurrent)
	}
	r := result{Missed: report.Missed, Lost: report.Lost, Notes: report.Notes}
	if err != nil {
		file.discard()
		return r, err
	}
	r.Count, r.file = report.Matched, file
	return r, nil
}

// download serves a complete export until the browser reports that it has saved the file. Its Content-Length makes the
// browser reject a transfer that breaks off.
func (s *Server) download(w http.ResponseWriter, r *http.Request) {
	job, apiErr := s.showJob(r)
	if apiErr == nil && job.file == nil {
		apiErr = &apiError{http.StatusConflict, "this job has no complete export, or it was already saved: export again"}
	}
	if apiErr != nil {
		apiErr.write(w)
		return
	}
	w.Header().Set("Content-Type", "application/jsonl")
	http.ServeContent(w, r, "", time.Time{}, io.NewSectionReader(job.file, 0, job.file.size))
}

// markSaved records that the browser has the whole file of an export.
func (s *Server) markSaved(r *http.Request) (jobView, *apiError) {
	return s.withJob(r, func(j *job) (jobView, *apiError) {
		j.removeFile()
		return j.view, nil
	})
}
