package web

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
)

// maxJobs is how many jobs are remembered.
const maxJobs = 32

var errCancelled = errors.New("cancelled")

// action is the kind of a job.
type action string

const (
	actionSummary  action = "summary"
	actionMessages action = "messages"
	actionReplay   action = "replay"
	actionExport   action = "export"
	actionPurge    action = "purge"
	// These two are for waiting retries.
	actionRetry      action = "retry"
	actionDeadLetter action = "dead-letter"
)

func (a action) moves() bool  { return a == actionReplay || a == actionRetry || a == actionDeadLetter }
func (a action) writes() bool { return a.moves() || a == actionPurge }

// jobState says whether a job is running, or how it ended.
type jobState string

const (
	stateRunning   jobState = "running"
	stateDone      jobState = "done"
	stateCancelled jobState = "cancelled"
	stateFailed    jobState = "failed"
)

// queueID identifies a queue, which several topics may share.
type queueID struct {
	place ops.Place
	name  string
}

// target is a topic's dead-letter or parked queue, or its waiting retries.
type target struct {
	queueID
	manifest     topology.Manifest
	role         topology.Role
	isWholeQueue bool // all messages of the queue, and not only the topic's
	// set is the queues of a job across all topics. Such a job has no queueID and no manifest.
	set *ops.TopicSet
}

// jobView is a job's state as the API returns it. A job is a background scan, replay, export or purge of one queue. The
// last three start with a preview: a dry run that selects messages, which the user then confirms.
type jobView struct {
	ID      string    `json:"id"`
	Action  action    `json:"action"`
	Preview bool      `json:"preview"`
	Whole   bool      `json:"whole"`
	State   jobState  `json:"state"`
	Error   string    `json:"error,omitempty"`
	Ended   time.Time `json:"ended,omitzero"`
	// To is the target queue of a replay, or empty for the topic's work queue.
	To string `json:"to,omitempty"`
	// NewerThan and OlderThan are the instants that the request's times stand for.
	NewerThan string `json:"newer_than,omitempty"`
	OlderThan string `json:"older_than,omitempty"`
	// ListedIDs names the first ids of the request, as the server has read them.
	ListedIDs string `json:"listed_ids,omitempty"`
	// MarksDone is true if the broker cannot delete single messages, so that a purge only marks them as done.
	MarksDone bool `json:"marks_done,omitempty"`
	// Done and Total give the progress. They count scanned messages or, for a confirmed action, the messages of its
	// preview.
	Done  int `json:"done"`
	Total int `json:"total"`
	// BlockedBy is the reason of the alarm that the job waits for.
	BlockedBy string `json:"blocked_by,omitempty"`
	result

	isConfirmed bool       // a replay, export or purge, and not its preview
	request     jobRequest // the request of its preview
	user        string     // the user who confirmed the action, if known
}

// result holds the counts and findings of a job, even if the job was cancelled or failed.
type result struct {
	// Found is how many messages the queue had, and Scanned how many were read.
	Found   int `json:"found"`
	Scanned int `json:"scanned"`
	// Count is how many messages a preview selected, or how many were replayed, exported or purged.
	Count       int           `json:"count"`
	Failed      int           `json:"failed"`
	Unconfirmed int           `json:"unconfirmed"`
	Notes       []string      `json:"notes"`
	Groups      []ops.Group   `json:"groups,omitempty"`
	Messages    []messageView `json:"messages,omitempty"`
	// Topics has the counts of a job across all topics.
	Topics []ops.TopicCount `json:"topics,omitempty"`
	// Patch has the changes of a replay's patch.
	Patch *ops.PatchView `json:"patch,omitempty"`
	// Unanswered is how many replicas did not answer, so that their retries are missing.
	Unanswered int `json:"unanswered,omitempty"`
	// Undecided is as in [ops.Unknown], and IsIncomplete says that anything was unknown. Notes say what.
	Undecided    int  `json:"undecided,omitempty"`
	IsIncomplete bool `json:"incomplete,omitempty"`
	// More says that further messages match. A request with After set to this job's id lists them. In a preview,
	// it says that the limit was reached, so that further messages may match.
	More bool `json:"more,omitempty"`
	// Missed is how many messages the job should have read and did not. Lost is how many it made the broker drop.
	Missed int `json:"missed"`
	Lost   int `json:"lost"`

	listedKeys   ops.KeyCounts // the messages of this and earlier pages, until the list is replaced or expires
	selectedKeys ops.KeyCounts // the selection of a preview or an export, until it is used, replaced or expired
	file         *spool        // the file of a complete export, until it is saved

	setSelection *ops.SetSelection // as selectedKeys, for a preview across all topics
}

// with adds what the job could not see.
func (r result) with(u ops.Unknown) result {
	r.Unanswered, r.Undecided, r.IsIncomplete = len(u.Unanswered), u.Undecided, u.IsIncomplete()
	return r
}

// jobFunc is the body of a job. topic is nil in a job across all topics.
type jobFunc func(ctx context.Context, topic ops.Topic, progress func(transfer.Report)) (result, error)

type job struct {
	target
	cancel context.CancelCauseFunc
	view   jobView // guarded by jobs.mu
}

type jobs struct {
	mu      sync.Mutex
	all     []*job // oldest first
	running sync.WaitGroup
}

// start runs a job in the background. It refuses if another job is running on the same queue, because each scan would
// hide the messages that it has received from the other. The caller holds s.jobs.mu.
func (s *Server) start(t target, view jobView, run jobFunc) (jobView, *apiError) {
	js := &s.jobs
	if s.ctx.Err() != nil {
		return view, &apiError{http.StatusServiceUnavailable, "redeliver ui is stopping: start it again"}
	}
	for _, j := range js.all {
		if j.view.State != stateRunning || !j.overlaps(t) {
			continue
		}
		problem := j.title() + " already has a running job"
		if j.set != nil {
			problem = `"Recover all topics" already has a running job`
		}
		return view, &apiError{http.StatusConflict, problem + ": wait for it or cancel it"}
	}
	i := slices.IndexFunc(js.all, func(j *job) bool { return j.view.State != stateRunning })
	if i >= 0 && len(js.all) >= maxJobs {
		js.all[i].removeFile()
		js.all[i].clearResults()
		js.all = slices.Delete(js.all, i, i+1)
	}
	ctx, cancel := context.WithCancelCause(s.ctx)
	view.ID, view.State, view.Whole = rand.Text(), stateRunning, t.isWholeQueue
	if broker, err := brokers.All.Find(t.manifest.Broker); err == nil {
		view.MarksDone = broker.MarksDone
	}
	j := &job{t, cancel, view}
	js.all = append(js.all, j)
	js.running.Go(func() {
		defer cancel(nil)
		var r result
		var topic ops.Topic
		var err error
		if t.set == nil {
			topic, err = s.cfg.Source.Open(ctx, t.manifest)
		}
		if err == nil {
			r, err = run(ctx, topic, func(report transfer.Report) {
				js.mu.Lock()
				defer js.mu.Unlock()
				j.view.BlockedBy = report.BlockedBy
				if view.isConfirmed {
					j.view.Done = report.Moved
				} else {
					j.view.Done, j.view.Total = report.Scanned(), report.Found
				}
			})
		}
		s.finish(j, r, err, ctx.Err() != nil)
	})
	return view, nil
}

func (s *Server) finish(j *job, r result, err error, wasCancelled bool) {
	s.jobs.mu.Lock()
	if unseen := j.view.request.UnseenIDs(); len(unseen) > 0 && err == nil && !r.More && !j.view.isConfirmed {
		r.Notes = append(r.Notes, "No scanned message has these IDs: "+describeIDs(unseen)+".")
	}
	r.Notes = redactAll(r.Notes)
	for i, note := range r.Notes {
		r.Notes[i] = j.spelling().Text(note)
	}
	s.jobs.limitRetainedResults(j, r)
	j.view.result, j.view.Error, j.view.Ended = r, j.spelling().Text(errorText(err)), time.Now()
	switch {
	case err == nil:
		j.view.State = stateDone
	case wasCancelled:
		j.view.State = stateCancelled
	default:
		j.view.State = stateFailed
	}
	v := j.view
	s.jobs.mu.Unlock()
	if v.isConfirmed {
		line := fmt.Sprintf("%s of %s %s: %s of %s, %d failed, %d unconfirmed",
			v.Action, j.title(), v.State, ops.FormatCount(v.Count), ops.MessageCount(v.Total), v.Failed, v.Unconfirmed)
		if v.Lost > 0 {
			line += fmt.Sprintf(", %d lost", v.Lost)
		}
		if v.user != "" {
			line += fmt.Sprintf(", user %q", v.user)
		}
		if v.To != "" {
			line += fmt.Sprintf(", target %q", v.To)
		}
		if err != nil {
			line += fmt.Sprintf(": %q", v.Error)
		}
		s.cfg.Log(line)
	}
}

// limitRetainedResults bounds memory, so that a queue keeps at most one selection and one message list. If r has
// either, it clears the queue's earlier result of that kind, and schedules j's result to be cleared after previewTTL.
// The caller holds js.mu.
func (js *jobs) limitRetainedResults(j *job, r result) {
	if r.selectedKeys == nil && r.setSelection == nil && r.Messages == nil {
		return
	}
	for _, old := range js.all {
		if old.queueID == j.queueID && (old.view.Action == actionMessages) == (j.view.Action == actionMessages) {
			old.clearResults()
		}
	}
	time.AfterFunc(previewTTL, func() {
		js.mu.Lock()
		defer js.mu.Unlock()
		j.clearResults()
	})
}

func (j *job) clearResults() {
	j.view.setSelection = nil
	j.view.selectedKeys = nil
	j.view.listedKeys = nil
	j.view.Messages = nil
}

// keysListedBy returns the keys of the messages that the job with this id, and the pages before it, have listed. It
// returns no keys if id is "". The caller holds js.mu.
func (js *jobs) keysListedBy(id string, queue queueID) (ops.KeyCounts, *apiError) {
	if id == "" {
		return ops.KeyCounts{}, nil
	}
	for _, j := range js.all {
		if j.view.ID == id && j.queueID == queue && j.view.listedKeys != nil {
			return j.view.listedKeys, nil
		}
	}
	return nil, &apiError{http.StatusConflict, "this list has expired: list the messages again"}
}

// withJob calls use with the job that a request names, holding s.jobs.mu.
func (s *Server) withJob(r *http.Request, use func(*job) (jobView, *apiError)) (jobView, *apiError) {
	s.jobs.mu.Lock()
	defer s.jobs.mu.Unlock()
	i := slices.IndexFunc(s.jobs.all, func(j *job) bool { return j.view.ID == r.PathValue("id") })
	if i < 0 {
		return jobView{}, &apiError{http.StatusNotFound, "this job has expired: start it again"}
	}
	return use(s.jobs.all[i])
}

func (s *Server) showJob(r *http.Request) (jobView, *apiError) {
	return s.withJob(r, func(j *job) (jobView, *apiError) { return j.view, nil })
}

func (s *Server) cancelJob(r *http.Request) (jobView, *apiError) {
	return s.withJob(r, func(j *job) (jobView, *apiError) {
		j.cancel(errCancelled)
		return j.view, nil
	})
}

// latest returns a queue's running job, or else its last action that changed messages.
func (js *jobs) latest(queue queueID) (jobView, bool) {
	js.mu.Lock()
	defer js.mu.Unlock()
	for _, j := range slices.Backward(js.all) {
		if v := j.view; j.queueID == queue && (v.State == stateRunning || v.isConfirmed && v.Action.writes()) {
			return v, true
		}
	}
	return jobView{}, false
}

// close waits for all jobs, after the server's context has ended.
func (js *jobs) close() {
	// Take the lock before Wait, so that a concurrent start has finished adding its job to js.running.
	js.mu.Lock()
	all := slices.Clone(js.all)
	js.mu.Unlock()
	js.running.Wait()
	js.mu.Lock()
	defer js.mu.Unlock()
	for _, j := range all {
		j.removeFile()
		j.clearResults()
	}
}

func (j *job) removeFile() {
	if j.view.file != nil {
		j.view.file.discard()
		j.view.file = nil
	}
}
