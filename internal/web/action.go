package web

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/mergepatch"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// previewTTL is how long a preview can be confirmed.
const previewTTL = 10 * time.Minute

// confirmation is the optional body of a confirmation. It cannot change the preview's selection or target.
type confirmation struct {
	// Rate is the most messages that a replay sends in a second; 0 is no limit.
	Rate float64 `json:"rate"`
	// Format is the format of an export, by default JSON Lines.
	Format string `json:"format"`
}

func decodeBody[T any](r io.Reader) (body T, err error) {
	decoder := json.NewDecoder(r)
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
	var body bytes.Buffer
	req, err := decodeBody[jobRequest](io.TeeReader(r.Body, &body))
	if err != nil {
		return badRequest(err)
	}
	if req.Action.writes() && !s.cfg.AllowWrites {
		return jobView{}, readOnlyError(req.Action)
	}
	filter, err := req.parse(s.ctx, body.Bytes())
	if err != nil {
		return badRequest(err)
	}
	snap := s.poller.current().Value
	if req.AllTopics {
		return s.startAllTopics(snap, req, filter)
	}
	topic, apiErr := snap.find(req.Topic)
	if apiErr != nil {
		return jobView{}, apiErr
	}
	t, err := snap.target(topic.manifest, req)
	if err != nil {
		return badRequest(err)
	}
	if req.To == t.name {
		return badRequest(fmt.Errorf("the target %q is the source queue: choose another queue", req.To))
	}
	s.jobs.mu.Lock()
	defer s.jobs.mu.Unlock()
	view := jobView{Action: req.Action, To: req.To, NewerThan: req.NewerThan, OlderThan: req.OlderThan, request: req}
	view.ListedIDs = describeIDs(req.IDs)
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
	default:
		run, view.Preview = s.preview(t, req, filter), true
	}
	return s.start(t, view, run)
}

// preview returns a job that does a dry run of the action, and records the keys of the selected messages. The confirmed
// action touches only these messages, and no later arrivals.
func (s *Server) preview(t target, req jobRequest, filter ops.Filter) jobFunc {
	return func(ctx context.Context, topic ops.Topic, progress func(transfer.Report)) (r result, err error) {
		selectedKeys := ops.KeyCounts{}
		selected := 0
		isFull := func() bool { return req.Limit > 0 && selected == req.Limit }

		// The filter applies the limit too, because a scan may pass it more messages than it moves.
		o := s.peekOptions(func(msg *ops.Message) bool {
			if isFull() || filter != nil && !filter(msg) {
				return false
			}
			selected++
			return selectedKeys.Add(msg)
		}, progress)
		o.Limit = req.Limit

		switch {
		case req.Action.moves():
			dryRun := req.moveOptions()
			dryRun.DryRun = true
			r, err = move(ctx, topic, t.role, o, dryRun)
		case req.Action == actionPurge:
			r, err = previewPurge(ctx, topic, t.role, o, len(req.Keys) > 0)
			selectedKeys = r.selectedKeys // without the messages that may have arrived during the scan
			r.selectedKeys = nil
		default:
			o.Each = func(*ops.Message) error { return nil }
			var report ops.PeekResult
			report, err = topic.Peek(ctx, t.role, o)
			r = peekResult(report)
		}

		r.More = isFull()
		if err == nil && r.Count > 0 {
			r.selectedKeys = selectedKeys
		}
		return r, err
	}
}

var errPreview = errors.New("only a preview")

// previewPurge starts a purge and declines its confirmation. A purge that would be refused thus fails here too, before
// the scan. isByKey says that the user has picked single messages, so that no late arrival can be selected.
func previewPurge(
	ctx context.Context, topic ops.Topic, role topology.Role, o ops.PeekOptions, isByKey bool,
) (result, error) {
	var dryRun ops.PurgeResult
	scanCount := 0
	report, err := topic.Purge(ctx, role, ops.PurgeOptions{
		AcceptLoss: o.AcceptLoss, Progress: o.Progress, Counted: isByKey,
		Filter:  func(msg *ops.Message) bool { scanCount++; return o.Filter(msg) },
		Confirm: func(p ops.PurgeResult) error { dryRun = p; return errPreview },
	})
	if errors.Is(err, errPreview) {
		report, err = dryRun, nil
	}
	r := purgeResult(report)
	r.selectedKeys = report.Keys
	r.Found, r.Scanned = scanCount+report.Others+report.Missed, scanCount+report.Others
	return r, err
}

func purgeResult(p ops.PurgeResult) result {
	notes := append(ops.OthersNote(p.Others), p.Notes...)
	return result{Count: p.Messages, Missed: p.Missed, Lost: p.Lost, Notes: notes}.with(p.Unknown)
}

// confirm runs the action of a preview, once. The request carries no selection of its own.
func (s *Server) confirm(r *http.Request) (jobView, *apiError) {
	c, err := decodeBody[confirmation](r.Body)
	if err != nil && !errors.Is(err, io.EOF) {
		return badRequest(err)
	}
	c.Format = cmp.Or(c.Format, ops.FormatJSONL)
	_, err = ops.ExportAs(c.Format)
	if err := cmp.Or(err, transfer.ValidatePace(0, c.Rate)); err != nil {
		return badRequest(err)
	}
	return s.withJob(r, func(j *job) (jobView, *apiError) {
		if j.view.setSelection != nil {
			return s.replaySet(j, s.user(r), c.Rate)
		}
		if !j.view.Preview || j.view.selectedKeys == nil {
			const text = "this preview is incomplete, expired or already used: preview the action again"
			return jobView{}, &apiError{http.StatusConflict, text}
		}
		return s.startAction(j, s.user(r), j.view.Action, c)
	})
}

// purgeExported purges the messages of a saved export, once.
func (s *Server) purgeExported(r *http.Request) (jobView, *apiError) {
	if !s.cfg.AllowWrites {
		return jobView{}, readOnlyError(actionPurge)
	}
	return s.withJob(r, func(j *job) (jobView, *apiError) {
		if v := j.view; !v.isConfirmed || v.selectedKeys == nil || v.file != nil {
			const text = "this export is CSV, was not saved or has expired: export again as JSON Lines"
			return jobView{}, &apiError{http.StatusConflict, text}
		}
		return s.startAction(j, s.user(r), actionPurge, confirmation{})
	})
}

// startAction starts an action on the selection of a job, and clears that selection, so that it is used only once. The
// caller holds s.jobs.mu.
func (s *Server) startAction(j *job, user string, a action, c confirmation) (jobView, *apiError) {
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
			switch {
			case a.moves():
				options := next.request.moveOptions()
				options.Rate, options.Confirmed = c.Rate, total
				return move(ctx, topic, j.role, o, options)
			case a == actionPurge:
				report, err := topic.Purge(ctx, j.role, ops.PurgeOptions{
					Filter: o.Filter, Counted: true, AcceptLoss: o.AcceptLoss, Progress: progress,
				})
				return purgeResult(report), err
			default:
				r, err := export(ctx, topic, j.role, o, c.Format)
				if err == nil && c.Format == ops.FormatJSONL { // only a backup allows a purge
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

// move moves the messages that o selects. The parameter how holds the target, the patch, the rate and whether it is a
// dry run.
func move(
	ctx context.Context, topic ops.Topic, role topology.Role, o ops.PeekOptions, how ops.MoveOptions,
) (result, error) {
	how.Filter, how.Limit, how.Replicas = o.Filter, o.Limit, o.Replicas
	how.AcceptLoss, how.Progress = o.AcceptLoss, o.Progress
	var patch *ops.PatchView
	if how.Patch != nil && how.DryRun {
		patch = &ops.PatchView{}
		how.Patched = func(id string, changes []mergepatch.Change) { patch.Add(id, shortened(changes)) }
	}
	report, err := topic.Move(ctx, role, how)
	r := result{
		Found: report.Found, Scanned: report.Scanned(), Count: report.Moved, Failed: report.Failed,
		Unconfirmed: report.Doubtful, Patch: patch,
		Missed: report.Report.Missed, Lost: report.Lost, Notes: report.AllNotes(),
	}.with(report.Unknown)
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

// shortened truncates the long values of changes.
func shortened(changes []mergepatch.Change) []mergepatch.Change {
	changes = slices.Clone(changes)
	for i := range changes {
		for _, value := range []*string{&changes[i].Old, &changes[i].New} {
			if text, isTruncated := ops.TruncateText(*value, false); isTruncated {
				*value = text + "..."
			}
		}
	}
	return changes
}

// spool is a temporary file. It is unlinked at once if the system allows that, so that even a crash leaves nothing behind.
type spool struct {
	*os.File
	format      string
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
func export(
	ctx context.Context, topic ops.Topic, role topology.Role, o ops.PeekOptions, format string,
) (result, error) {
	write, err := ops.ExportAs(format)
	if err != nil {
		return result{}, err
	}
	temp, err := os.CreateTemp("", "redeliver-export-")
	if err != nil {
		return result{}, fmt.Errorf("%w: set TMPDIR to a writable directory", err)
	}
	file := &spool{File: temp, format: format, needsRemove: os.Remove(temp.Name()) != nil}
	report, err := write(ctx, topic, role, o, file)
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
	if job.file.format == ops.FormatCSV {
		w.Header().Set("Content-Type", "text/csv; charset=utf-8")
	}
	http.ServeContent(w, r, "", time.Time{}, io.NewSectionReader(job.file, 0, job.file.size))
}

// markSaved records that the browser has the whole file of an export.
func (s *Server) markSaved(r *http.Request) (jobView, *apiError) {
	return s.withJob(r, func(j *job) (jobView, *apiError) {
		j.removeFile()
		return j.view, nil
	})
}
