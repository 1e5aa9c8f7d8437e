package web

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"strconv"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/actionlog"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// startAllTopics starts a summary, or the preview of a replay, across all topics of the page.
func (s *Server) startAllTopics(owner tab, snap *snapshot, req jobRequest, filter ops.Filter) (jobView, *apiError) {
	switch {
	case req.Role == ops.RoleWaiting, req.Action != actionSummary && req.Action != actionReplay:
		return badRequest(errors.New("all_topics only summarizes and replays dead or parked messages: name one topic"))
	case req.Topic != "", req.To != "", req.Patch != "", req.Whole:
		return badRequest(errors.New("topic, to, patch and whole are for one queue: remove them, or all_topics"))
	}

	var manifests []topology.Manifest
	for _, topic := range snap.topics {
		manifests = append(manifests, topic.manifest)
	}
	set, err := ops.NewTopicSet(s.cfg.Source.Open, req.Role, manifests, slices.Collect(maps.Values(snap.places))...)
	if err != nil {
		return badRequest(err)
	}

	t := target{role: req.Role, set: set, members: manifests}
	view := jobView{
		Action: req.Action, Preview: req.Action == actionReplay, NewerThan: req.NewerThan, OlderThan: req.OlderThan,
		request: req,
	}
	scan := summarizeSet
	if view.Preview {
		scan = previewSet
	}

	s.jobs.mu.Lock()
	defer s.jobs.mu.Unlock()
	return s.start(owner, t, view, func(ctx context.Context, _ ops.Topic, progress func(transfer.Report)) (result, error) {
		r, err := scan(ctx, t, req, filter, cumulative(progress))
		r.Notes = append(r.Notes, snap.notes...)
		r.IsIncomplete = r.IsIncomplete || len(snap.notes) > 0
		return r, err
	})
}

func summarizeSet(ctx context.Context, t target, req jobRequest, f ops.Filter, p ops.SetProgress) (result, error) {
	report, err := t.set.Summarize(ctx, f, p, req.By...)
	limitGroups(&report.Summary)
	return t.setResult(report, report.Matched), err
}

func previewSet(ctx context.Context, t target, req jobRequest, f ops.Filter, p ops.SetProgress) (result, error) {
	selected, err := t.set.Select(ctx, f, req.Limit, p)
	if err == nil {
		err = selected.NoteSideEffects(ctx, transfer.Target{})
	}

	r := t.setResult(selected.SetReport, selected.Selected)
	if err != nil || selected.Selected == 0 {
		return r, err
	}

	r.selection = &selection{set: selected, gone: keysByQueue{}}
	return r, nil
}

// replaySet replays the selection of a preview, once. The caller holds s.jobs.mu.
func (s *Server) replaySet(preview *job, rate float64) (jobView, *apiError) {
	t, user, selected := preview.target, preview.owner.user, preview.view.selection
	next := jobView{
		Action: actionReplay, Total: selected.set.Selected, isConfirmed: true, request: preview.view.request, rate: rate,
	}

	batch := rand.Text()
	previewed := actionlog.PreviewOf(selected.set.SetReport, preview.view.IsIncomplete)
	logRequest := func(m topology.Manifest, queue string) actionlog.Request {
		req := s.actionLogRequest(user, target{queueID: queueID{name: queue}, manifest: m}, next.request)
		req.Batch = batch
		req.Preview = previewed
		req.Options["all-topics"] = []string{"true"}
		delete(req.Options, "accept-loss") // it does not apply across topics
		return req
	}
	run := func(ctx context.Context, _ ops.Topic, progress func(transfer.Report)) (result, error) {
		tracker := selected.track()
		logged := func(topic ops.Topic, m topology.Manifest, queue string) ops.Topic {
			tracked := trackedTopic{topic, tracker, queueID{ops.PlaceOf(m), queue}}
			return s.cfg.Actions.Topic(tracked, logRequest(m, queue))
		}
		report, err := selected.set.Replay(ctx, ops.SetReplayOptions{
			Move: ops.MoveOptions{Rate: rate}, Progress: cumulative(progress), Logged: logged,
		})

		// A replay can be cancelled between two topics, so the next topic's run records that it did not start.
		if i := slices.IndexFunc(report.Topics, isWaiting); i >= 0 && err != nil {
			c := report.Topics[i]
			err = s.cfg.Actions.Stopped(ctx, string(actionReplay), logRequest(t.manifestOf(c), c.Queue), err)
		}
		if err == nil {
			err = report.TopicsError()
		}

		r := t.setResult(report, report.Moved)
		r.removed = tracker.removed
		return r, err
	}
	return s.startOnce(preview, next, run)
}

// isWaiting reports whether a topic of a stopped replay had messages left to replay, and no error of its own.
func isWaiting(c ops.TopicCount) bool {
	return c.Error == "" && c.Moved+c.Failed+c.Unconfirmed < c.Selected
}

// manifestOf returns the manifest of one of a set's topics. A topic that the page does not list has only its name.
func (t target) manifestOf(c ops.TopicCount) topology.Manifest {
	for _, m := range t.members {
		if m.Topic == c.Topic && ops.PlaceOf(m).Scope == c.Scope {
			return m
		}
	}
	return topology.Manifest{Topic: c.Topic}
}

// topicCountView is a topic's row in the result of a job across all topics.
type topicCountView struct {
	ops.TopicCount
	// ID is empty unless the topic's page shows this queue.
	ID string `json:"id,omitempty"`
}

type memberKey struct{ scope, topic, group, queue string }

// memberIDs returns the ids of a set's topics.
func (t target) memberIDs() map[memberKey]string {
	ids := map[memberKey]string{}
	for i, id := range topicIDs(t.members) {
		m := t.members[i]
		if queue, err := ops.FailedQueue(m, t.role); err == nil {
			ids[memberKey{ops.PlaceOf(m).Scope, m.Topic, m.Group(), queue.Name}] = id
		}
	}
	return ids
}

func (t target) setResult(report ops.SetReport, count int) result {
	r := result{
		Found: report.Scanned + report.Missed, Scanned: report.Scanned, Count: count, Failed: report.Failed,
		Unconfirmed: report.Unconfirmed, Missed: report.Missed, Lost: report.Lost, Groups: report.Groups,
		Notes: slices.Clone(report.Notes),
	}.with(report.Unknown)

	ids := t.memberIDs()
	for _, c := range report.Topics {
		c.Error = t.spelling().Text(connerr.Redact(c.Error))
		r.Topics = append(r.Topics, topicCountView{c, ids[memberKey{c.Scope, c.Topic, c.Group, c.Queue}]})
	}
	r.IsIncomplete = r.IsIncomplete || report.TopicsError() != nil
	return r
}

// cumulative adds up the progress of one queue after another.
func cumulative(progress func(transfer.Report)) ops.SetProgress {
	var sum transfer.Report
	return func(string, int) func(transfer.Report) {
		before := sum
		return func(r transfer.Report) {
			sum.Found = before.Found + r.Found
			sum.Moved = before.Moved + r.Moved
			sum.Skipped = before.Skipped + r.Skipped
			sum.Failed = before.Failed + r.Failed
			sum.Doubtful = before.Doubtful + r.Doubtful
			sum.BlockedBy = r.BlockedBy
			progress(sum)
		}
	}
}

// overlaps reports whether two jobs could hide messages from each other. All sets have the same, empty queueID.
func (t target) overlaps(other target) bool {
	if t.isSearch || other.isSearch {
		return slices.ContainsFunc(t.searched, other.covers) || slices.ContainsFunc(other.searched, t.covers)
	}

	return t.queueID == other.queueID ||
		t.set != nil && t.set.Has(other.place, other.name) ||
		other.set != nil && other.set.Has(t.place, t.name)
}

func (t target) title() string {
	if t.set != nil {
		return "all topics"
	}
	return "queue " + strconv.Quote(t.name)
}
