package web

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"time"
)

const (
	// previewTTL is how long a job keeps its result, so that a preview can be confirmed or a list continued.
	previewTTL = 10 * time.Minute
	// maxKeptBytes bounds the results of all tabs. Only the newest result can exceed it, and is then the only one.
	maxKeptBytes = 256 << 20
	// keyBytes is about what a message's key or id takes in a map, and jobBytes is the least that a result counts for.
	keyBytes = 100
	jobBytes = 64 << 10
	// maxReleasedJobs is how many jobs are remembered after their results, for their counts and their refusals.
	maxReleasedJobs = 256
)

// tabHeader carries a random name that the page chooses each time that it loads.
const tabHeader = "X-Redeliver-Tab"

// tab is the owner of a job's result. Requests without a user or without a tab's name count as one user or one tab.
type tab struct{ user, name string }

func (s *Server) tab(r *http.Request) tab {
	const maxNameBytes = 64
	name := r.Header.Get(tabHeader)
	return tab{s.user(r), strings.Clone(name[:min(len(name), maxNameBytes)])}
}

// release says why a job no longer has its result. It completes a sentence such as "this preview ...".
type release string

const (
	releaseUsed     release = "was already used"
	releaseExpired  release = "expired after 10 minutes"
	releaseReplaced release = "was replaced by a newer one in the same tab"
	releaseEvicted  release = "was dropped to free memory for newer results"
)

// refusal says why a job's result cannot be used, and how to get another.
func (j *job) refusal(status int, reason string) *apiError {
	subject, fix := "scan", "scan again"
	switch v := j.view; {
	case v.Preview:
		subject, fix = "preview", "preview again"
	case v.Action == actionExport:
		subject, fix = "export", "export again"
	case v.Action == actionMessages:
		subject, fix = "list", "list the messages again"
	}
	return &apiError{status, "this " + subject + " " + reason + ": " + fix}
}

// checkResult refuses unless the job has a result for this tab. The page offers a new preview after status 410.
func (j *job) checkResult(asker tab) *apiError {
	switch {
	case j.owner != asker:
		return j.refusal(http.StatusForbidden, "belongs to another tab")
	case j.view.State != stateDone:
		return j.refusal(http.StatusGone, "did not finish")
	case j.released != "":
		return j.refusal(http.StatusGone, string(j.released))
	}
	return nil
}

// measure estimates the memory of a result and its request, without the selection.
func measure(req jobRequest, r result) int {
	n := jobBytes + len(req.IDList) + len(req.Patch)
	n += keyBytes * (len(req.IDs) + len(req.Keys) + len(req.Groups) + len(r.listedKeys))
	for i := range r.Messages {
		n += r.Messages[i].memorySize()
	}

	r.Messages = nil
	rest, _ := json.Marshal(r) // the request for the job reports a failure
	return n + len(rest)
}

// keptBytes is about how much memory the job's result takes now.
func (j *job) keptBytes() int {
	if s := j.view.selection; s != nil {
		return j.measuredBytes + keyBytes*s.keyCount()
	}
	return j.measuredBytes
}

// keep starts the ten minutes of a job that has ended, and releases the results that must give way to it. The caller
// holds js.mu.
func (js *jobs) keep(j *job) {
	j.expiry = time.AfterFunc(previewTTL, func() {
		js.mu.Lock()
		defer js.mu.Unlock()
		j.release(releaseExpired)
		js.forgetOldest()
	})

	for _, old := range js.all {
		if old != j && old.view.State != stateRunning && j.replaces(old) {
			old.release(releaseReplaced)
		}
	}
	for old := js.nextToEvict(j); old != nil; old = js.nextToEvict(j) {
		old.release(releaseEvicted)
	}
	js.forgetOldest()
}

// replaces reports whether the page shows j in the place of old. A tab has one summary, one list, one linked
// message and one dialog for each queue of a topic.
func (j *job) replaces(old *job) bool {
	hasResult := j.view.State == stateDone && j.view.Count > 0
	isSameView := j.owner == old.owner && j.view.request.Topic == old.view.request.Topic && j.role == old.role
	areScans := j.view.Action.onlyShows() || old.view.Action.onlyShows()
	isSameKind := j.view.Action == old.view.Action || !areScans
	return hasResult && isSameView && isSameKind && j.isLookup() == old.isLookup()
}

// isLookup reports whether the job fetches the message of a link, which the page shows beside a list.
func (j *job) isLookup() bool {
	req := &j.view.request
	return req.Action == actionMessages && req.IDList == "" && len(req.IDs)+len(req.Keys) > 0
}

// nextToEvict returns the result to release, or nil if the results fit. A tab that has more than an equal share pays
// for its newest result itself. Otherwise the tab with the most memory does. Each gives up its oldest result first.
func (js *jobs) nextToEvict(newest *job) *job {
	total := 0
	bytesOf := map[tab]int{}
	oldestOf := map[tab]*job{}
	for _, j := range slices.Backward(js.all) {
		if j.view.State == stateRunning || j.released != "" {
			continue
		}
		total += j.keptBytes()
		bytesOf[j.owner] += j.keptBytes()
		if j != newest {
			oldestOf[j.owner] = j
		}
	}
	if total <= js.maxBytes {
		return nil
	}

	if own := oldestOf[newest.owner]; own != nil && bytesOf[own.owner] > js.maxBytes/len(bytesOf) {
		return own
	}
	var largest *job
	for owner, j := range oldestOf {
		if largest == nil || bytesOf[owner] > bytesOf[largest.owner] {
			largest = j
		}
	}
	return largest
}

// release frees a job's result, and keeps its counts. The first reason stays.
func (j *job) release(reason release) {
	if j.released != "" {
		return
	}
	j.released = reason
	j.expiry.Stop()
	j.removeFile()

	j.target = target{queueID: j.queueID}
	j.view.request = jobRequest{}
	j.view.selection = nil
	j.view.listedKeys = nil
	j.view.Messages = nil
	j.view.Groups = nil
	j.view.Patch = nil
	if !j.view.isConfirmed { // a reloaded page shows the topics of the last replay
		j.view.Topics = nil
	}
}

// forgetOldest keeps only the newest released jobs. The caller holds js.mu.
func (js *jobs) forgetOldest() {
	excess := -maxReleasedJobs
	for _, j := range js.all {
		if j.released != "" {
			excess++
		}
	}

	js.all = slices.DeleteFunc(js.all, func(j *job) bool {
		if j.released == "" || excess <= 0 {
			return false
		}
		excess--
		return true
	})
}
