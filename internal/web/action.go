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
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/mergepatch"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/idtrail"
)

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
	if snap == nil {
		return jobView{}, &apiError{http.StatusConflict, "the topics have not been read yet: try again in a moment"}
	}
	if req.AllTopics {
		return s.startAllTopics(s.tab(r), snap, req, filter)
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
		listedKeys, apiErr := s.jobs.keysListedBy(req.After, s.tab(r), t.queueID)
		if apiErr != nil {
			return jobView{}, apiErr
		}
		run = s.listMessages(t, filter, listedKeys)
	default:
		run, view.Preview = s.preview(t, req, filter), true
	}

	// The command takes no filter along, so it would widen a filtered selection. That includes the groups and messages
	// that the user ticks after a scan.
	if filter == nil && req.Action == actionReplay {
		run = withFurtherCommand(run, s.furtherCommand(t, req))
	}
	return s.start(s.tab(r), t, view, run)
}

// preview returns a job that does a dry run of the action, and records the keys of the selected messages. The confirmed
// action touches only these messages, and no later arrivals.
func (s *Server) preview(t target, req jobRequest, filter ops.Filter) jobFunc {
	return func(ctx context.Context, topic ops.Topic, progress func(transfer.Report)) (r result, err error) {
		selectedKeys := ops.KeyCounts{}
		selected := 0
		var ids []string
		isFull := func() bool { return req.Limit > 0 && selected == req.Limit }

		// The filter applies the limit too, because a scan may pass it more messages than it moves.
		o := s.peekOptions(func(msg *ops.Message) bool {
			if isFull() || filter != nil && !filter(msg) {
				return false
			}
			selected++
			if req.Limit > 0 && len(ids) < maxSelectedIDs {
				ids = append(ids, knownID(msg))
			}
			return selectedKeys.Add(msg)
		}, progress)
		o.Limit = req.Limit

		switch {
		case req.Action.moves():
			dryRun := req.moveOptions()
			dryRun.DryRun = true
			r, err = move(ctx, topic, t.role, o, dryRun)
		case req.Action == actionPurge:
			r, selectedKeys, err = previewPurge(ctx, topic, t.role, o, len(req.Keys) > 0)
		default:
			o.Each = func(*ops.Message) error { return nil }
			var report ops.PeekResult
			report, err = topic.Peek(ctx, t.role, o)
			r = peekResult(report)
		}

		r.More = isFull()
		r.SelectedIDs = ids
		if err == nil && r.Count > 0 {
			r.selection = &selection{keys: selectedKeys, gone: keysByQueue{}}
		}
		return r, err
	}
}

// maxSelectedIDs is how many messages a preview with a limit names.
const maxSelectedIDs = 20

// knownID is the id that a message was published with, even if the broker has given its copy another.
func knownID(msg *ops.Message) string { return idtrail.All(msg.ID, msg.Headers)[0] }

var errPreview = errors.New("only a preview")

// previewPurge starts a purge and declines its confirmation. A purge that would be refused thus fails here too, before
// the scan. isByKey says that the user has picked single messages, so that no late arrival can be selected. The keys
// leave out the messages that may have arrived during the scan.
func previewPurge(
	ctx context.Context, topic ops.Topic, role topology.Role, o ops.PeekOptions, isByKey bool,
) (result, ops.KeyCounts, error) {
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
	r.Found, r.Scanned = scanCount+report.Others+report.Missed, scanCount+report.Others
	return r, report.Keys, err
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
	return s.withResult(r, func(j *job) (jobView, *apiError) {
		switch v := j.view; {
		case !v.Preview:
			return jobView{}, &apiError{http.StatusGone, "this job is not a preview: preview the action first"}
		case v.selection == nil:
			return jobView{}, j.refusal(http.StatusGone, "selected no messages")
		case v.selection.set != nil:
			return s.replaySet(j, c.Rate)
		}
		return s.startAction(j, j.view.Action, c)
	})
}

// startAction starts an action on the selection of a job. The caller holds s.jobs.mu.
func (s *Server) startAction(j *job, a action, c confirmation) (jobView, *apiError) {
	t, user, selected := j.target, j.owner.user, j.view.selection
	// total becomes the action's limit. It includes the messages that failed in the dry run, because failed messages
	// use up the limit too.
	total := selected.keys.Size()
	next := jobView{Action: a, To: j.view.To, Total: total, isConfirmed: true, request: j.view.request, rate: c.Rate}
	previewed := j.view.asLoggedPreview()

	run := func(ctx context.Context, topic ops.Topic, progress func(transfer.Report)) (r result, err error) {
		o := s.peekOptions(maps.Clone(selected.keys).Take, progress)
		o.Limit = total
		if a == actionExport {
			r, err = export(ctx, topic, t.role, o, c.Format)
			if err == nil && c.Format == ops.FormatJSONL { // only a backup allows a purge
				r.selection = selected
			}
			return r, err
		}

		tracker := selected.track()
		logged := s.actionLogRequest(user, t, next.request)
		logged.Confirmed = total
		logged.Preview = previewed
		topic = s.cfg.Actions.Topic(trackedTopic{topic, tracker, t.queueID}, logged)
		if a.moves() {
			options := next.request.moveOptions()
			options.Rate, options.Confirmed = c.Rate, total
			r, err = move(ctx, topic, t.role, o, options)
		} else {
			var report ops.PurgeResult
			report, err = topic.Purge(ctx, t.role, ops.PurgeOptions{
				Filter: o.Filter, Counted: true, AcceptLoss: o.AcceptLoss, Progress: progress,
			})
			r = purgeResult(report)
		}
		r.Missed = max(r.Missed, previewed.Missed)
		r.removed = tracker.removed
		return r, err
	}
	return s.startOnce(j, next, run)
}

// startOnce starts the job that uses the selection of j. If that job is refused, the selection stays usable. The caller
// holds s.jobs.mu.
func (s *Server) startOnce(j *job, next jobView, run jobFunc) (jobView, *apiError) {
	view, apiErr := s.start(j.owner, j.target, next, run)
	if apiErr == nil {
		j.release(releaseUsed)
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
