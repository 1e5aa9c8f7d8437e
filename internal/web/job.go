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
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/actionlog"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
)

var errCancelled = errors.New("cancelled")

// action is the kind of a job.
type action string

const (
	actionSummary  action = "summary"
	actionMessages action = "messages"
	actionReplay   action = "replay"
	actionExport   action = "export"
	actionPurge    action = "purge"
	actionFind     action = "find"
	// These two are for waiting retries.
	actionRetry      action = "retry"
	actionDeadLetter action = "dead-letter"
)

func (a action) onlyShows() bool { return a == actionSummary || a == actionMessages }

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
	set     *ops.TopicSet
	members []topology.Manifest // the topics of set
	// isSearch says that the job finds a message. Such a job has only searched, the queues that it may scan.
	isSearch bool
	searched []queueID
}

// jobView is a job's state as the API returns it. A job is a background scan, replay, export or purge of one queue. The
// last three start with a preview: a dry run that selects messages, which the user then confirms.
type jobView struct {
	ID      string        `json:"id"`
	Action  action        `json:"action"`
	Role    topology.Role `json:"role"`
	Preview bool          `json:"preview"`
	Whole   bool          `json:"whole"`
	State   jobState      `json:"state"`
	Error   string        `json:"error,omitempty"`
	Ended   time.Time     `json:"ended,omitzero"`
	// User started the job, and CancelledBy cancelled it. Each is empty unless a proxy names the users.
	User        string `json:"user,omitempty"`
	CancelledBy string `json:"cancelled_by,omitempty"`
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
	// StalledSeconds is how long a running job has got no further, if that is unusually long.
	StalledSeconds int `json:"stalled_seconds,omitempty"`
	result

	isConfirmed bool       // a replay, export or purge, and not its preview
	request     jobRequest // the request of its preview
	rate        float64    // of a confirmed replay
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
	Topics []topicCountView `json:"topics,omitempty"`
	// Trace is the answer of a search for a message.
	Trace *ops.Trace `json:"trace,omitempty"`
	// Patch has the changes of a replay's patch.
	Patch *ops.PatchView `json:"patch,omitempty"`
	// Unanswered is how many replicas did not answer, so that their retries are missing.
	Unanswered int `json:"unanswered,omitempty"`
	// Undecided is as in [ops.Unknown], and IsIncomplete says that anything was unknown. Notes say what.
	Undecided    int  `json:"undecided,omitempty"`
	IsIncomplete bool `json:"incomplete,omitempty"`
	// Blocked is as in [ops.Unknown].
	Blocked int `json:"blocked,omitempty"`
	// More says that further messages match. A request with After set to this job's id lists them. In a preview,
	// it says that the limit was reached, so that further messages may match.
	More bool `json:"more,omitempty"`
	// SelectedIDs names the first messages of a preview with a limit. Another preview may select others.
	SelectedIDs []string `json:"selected_ids,omitempty"`
	// FurtherCommand is a command line that replays the messages that a preview could not reach, and its own.
	FurtherCommand string `json:"further_command,omitempty"`
	// Missed is how many messages the job should have read and did not. Lost is how many it made the broker drop.
	Missed int `json:"missed"`
	Lost   int `json:"lost"`

	listedKeys ops.KeyCounts // the messages of this and earlier pages
	selection  *selection    // the messages of a preview, or of an export that allows a purge
	file       *spool        // the file of a complete export, until it is saved
	removed    keysByQueue   // the messages that a confirmed action has removed, until the other selections know them
}

// with adds what the job could not see.
func (r result) with(u ops.Unknown) result {
	r.Unanswered, r.Undecided, r.IsIncomplete = len(u.Unanswered), u.Undecided, u.IsIncomplete()
	r.Blocked = u.Blocked
	return r
}

// jobFunc is the body of a job. topic is nil in a job across all topics.
type jobFunc func(ctx context.Context, topic ops.Topic, progress func(transfer.Report)) (result, error)

// job is guarded by jobs.mu.
type job struct {
	target
	owner   tab
	cancel  context.CancelCauseFunc
	view    jobView
	advance advance

	// These are set after the job has ended: see retention.go.
	measuredBytes int
	expiry        *time.Timer
	released      release
}

type jobs struct {
	mu       sync.Mutex
	all      []*job // oldest first
	running  sync.WaitGroup
	maxBytes int // of the kept results
}

// start runs a job in the background. It refuses if another job is running on the same queue, because each scan would
// hide the messages that it has received from the other. The caller holds s.jobs.mu.
func (s *Server) start(owner tab, t target, view jobView, run jobFunc) (jobView, *apiError) {
	js := &s.jobs
	if s.ctx.Err() != nil {
		return view, &apiError{http.StatusServiceUnavailable, "redeliver ui is stopping: start it again"}
	}
	for _, j := range js.all {
		if j.view.State == stateRunning && j.overlaps(t) {
			return view, j.busyError()
		}
	}

	ctx, cancel := context.WithCancelCause(s.ctx)
	view.ID, view.State, view.Whole = rand.Text(), stateRunning, t.isWholeQueue
	view.Role = t.role
	view.User = owner.user
	if broker, err := brokers.All.Find(t.manifest.Broker); err == nil {
		view.MarksDone = broker.MarksDone
	}
	j := &job{target: t, owner: owner, cancel: cancel, view: view, advance: advance{since: time.Now()}}
	js.all = append(js.all, j)
	js.running.Go(func() {
		defer cancel(nil)
		var r result
		var topic ops.Topic
		var err error
		if t.set == nil && !t.isSearch {
			topic, err = s.cfg.Source.Open(ctx, t.manifest)
		}
		if err == nil {
			r, err = run(ctx, topic, func(report transfer.Report) {
				js.mu.Lock()
				defer js.mu.Unlock()
				j.advance.note(report)
				j.view.BlockedBy = report.BlockedBy
				if view.isConfirmed {
					j.view.Done = report.Moved
				} else {
					j.view.Done, j.view.Total = report.Scanned(), report.Found
				}
			})
		}
		if mayAskInstances := t.role == ops.RoleWaiting || t.isSearch; !mayAskInstances {
			err = ops.ExplainTimeout(err)
		}
		s.finish(ctx, j, r, err)
	})
	return view, nil
}

func (j *job) busyError() *apiError {
	problem := j.title() + " already has a running job"
	if j.isSearch {
		problem = `"Find message" is running, and may scan the same queues`
	} else if j.set != nil {
		problem = `"Recover all topics" already has a running job on dead letters`
		if j.role == topology.RoleParked {
			problem = `"Recover all topics" already has a running job on parked messages`
		}
	}
	if j.view.User != "" {
		problem += fmt.Sprintf(", started by %q", j.view.User)
	}
	return &apiError{http.StatusConflict, problem + ": wait for it or cancel it"}
}

func (s *Server) finish(ctx context.Context, j *job, r result, err error) {
	s.jobs.mu.Lock()
	if unseen := j.view.request.UnseenIDs(); len(unseen) > 0 && err == nil && !r.More && !j.view.isConfirmed {
		r.Notes = append(r.Notes, "No scanned message has these IDs: "+describeIDs(unseen)+".")
	}
	r.Notes = redactAll(r.Notes)
	for i, note := range r.Notes {
		r.Notes[i] = j.spelling().Text(note)
	}

	for _, other := range s.jobs.all {
		other.noteRemoved(r.removed)
	}
	r.removed = nil

	j.view.result, j.view.Error, j.view.Ended = r, j.spelling().Text(errorText(err)), time.Now()
	switch {
	case err == nil:
		j.view.State = stateDone
	case ctx.Err() != nil:
		j.view.State = stateCancelled
		j.view.CancelledBy = actionlog.CancelledBy(ctx)
	default:
		j.view.State = stateFailed
	}
	j.measuredBytes = measure(j.view.request, r)
	s.jobs.keep(j)

	v, title := j.view, j.title()
	s.jobs.mu.Unlock()
	if v.isConfirmed {
		s.cfg.Log(v.logLine(title))
	}
}

// find returns the job with this id. The caller holds js.mu.
func (js *jobs) find(id string) (*job, *apiError) {
	i := slices.IndexFunc(js.all, func(j *job) bool { return j.view.ID == id })
	if i < 0 {
		const text = "this job is too old, or from before a restart of redeliver ui: start it again"
		return nil, &apiError{http.StatusGone, text}
	}
	return js.all[i], nil
}

// keysListedBy returns the keys of the messages that the job with this id, and the pages before it, have listed. It
// returns no keys if id is "". The caller holds js.mu.
func (js *jobs) keysListedBy(id string, asker tab, queue queueID) (ops.KeyCounts, *apiError) {
	if id == "" {
		return ops.KeyCounts{}, nil
	}
	j, apiErr := js.find(id)
	if apiErr != nil {
		return nil, apiErr
	}
	if apiErr := j.checkResult(asker); apiErr != nil {
		return nil, apiErr
	}
	if j.queueID != queue || j.view.listedKeys == nil {
		return nil, &apiError{http.StatusBadRequest, "the job in after has listed no messages of this queue: remove after"}
	}
	return j.view.listedKeys, nil
}

// withJob calls use with the job that a request names, holding s.jobs.mu.
func (s *Server) withJob(r *http.Request, use func(*job) (jobView, *apiError)) (jobView, *apiError) {
	s.jobs.mu.Lock()
	defer s.jobs.mu.Unlock()
	j, apiErr := s.jobs.find(r.PathValue("id"))
	if apiErr != nil {
		return jobView{}, apiErr
	}
	return use(j)
}

// withResult is [Server.withJob] for a request that uses the result of one of its own tab's jobs.
func (s *Server) withResult(r *http.Request, use func(*job) (jobView, *apiError)) (jobView, *apiError) {
	return s.withJob(r, func(j *job) (jobView, *apiError) {
		if apiErr := j.checkResult(s.tab(r)); apiErr != nil {
			return jobView{}, apiErr
		}
		return use(j)
	})
}

func (s *Server) showJob(r *http.Request) (jobView, *apiError) {
	return s.withJob(r, func(j *job) (jobView, *apiError) {
		// Without its groups or messages, a scan would look as if it had found none (O7).
		if j.released != "" && !j.view.isConfirmed {
			return jobView{}, j.refusal(http.StatusGone, string(j.released))
		}
		return j.currentView(), nil
	})
}

// cancelJob cancels the job of any tab, because a job blocks its queue for all.
func (s *Server) cancelJob(r *http.Request) (jobView, *apiError) {
	return s.withJob(r, func(j *job) (jobView, *apiError) {
		j.cancel(actionlog.CancelledError{User: s.user(r)})
		return j.view, nil
	})
}

// latest returns a queue's running job, or else its last action that changed messages.
func (js *jobs) latest(queue queueID) (jobView, bool) {
	js.mu.Lock()
	defer js.mu.Unlock()
	for _, j := range slices.Backward(js.all) {
		if j.isSearch {
			continue
		}
		if v := j.view; j.queueID == queue && (v.State == stateRunning || v.isConfirmed && v.Action.writes()) {
			return j.currentView(), true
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
		j.release(releaseExpired)
	}
}

func (j *job) removeFile() {
	if j.view.file != nil {
		j.view.file.release()
		j.view.file = nil
	}
}
