package web

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// findRequest asks what happened to a message.
type findRequest struct {
	ID string `json:"id"`
	// Topic is empty for all topics of the page.
	Topic           string `json:"topic"`
	ReadsHoldQueues bool   `json:"hold_queues"`
}

// findSpelling words the remedies for the form that finds a message.
var findSpelling = transfer.Spelling{
	ops.ReadHoldQueues:      `check "Read hold queues"`,
	transfer.AcceptTheLoss:  "restart redeliver ui with --accept-loss, and search the queue's own tab",
	transfer.SeeOtherTopics: "run redeliver ui with the queue's name",
	transfer.PassReplicas:   "restart redeliver ui with --replica",
	transfer.PassToken:      "restart redeliver ui with --action-token-file",
}

// routeInstances adds the routes that ask the instances about single messages.
func (s *Server) routeInstances(api *http.ServeMux) {
	api.Handle("POST /api/find", endpoint(s.startFind))
}

// startFind starts a job, because a search may scan queues.
func (s *Server) startFind(r *http.Request) (jobView, *apiError) {
	req, err := decodeBody[findRequest](r.Body)
	if err != nil {
		return badRequest(err)
	}
	if strings.TrimSpace(req.ID) == "" {
		return badRequest(errors.New("the id is empty: give it a value"))
	}

	snap := s.poller.current().Value
	if snap == nil {
		return jobView{}, &apiError{http.StatusConflict, "the topics have not been read yet: try again in a moment"}
	}
	topics := snap.topics
	if req.Topic != "" {
		topic, apiErr := snap.find(req.Topic)
		if apiErr != nil {
			return jobView{}, apiErr
		}
		topics = []*topicState{topic}
	}

	o := ops.FindOptions{
		ID: req.ID, Places: slices.Collect(maps.Values(snap.places)), Replicas: s.cfg.Replicas, Open: s.cfg.Source.Open,
		ReadsHoldQueues: req.ReadsHoldQueues,
	}
	t := target{isSearch: true}
	for _, topic := range topics {
		o.Topics = append(o.Topics, topic.manifest)
		t.searched = append(t.searched, searchedQueues(topic.manifest, req.ReadsHoldQueues)...)
	}

	run := func(ctx context.Context, _ ops.Topic, progress func(transfer.Report)) (result, error) {
		o.Progress = cumulative(progress)
		trace, err := ops.Find(ctx, o)
		if err != nil {
			return result{}, err
		}

		if req.Topic == "" && len(snap.notes) > 0 {
			trace.Notes = append(trace.Notes, snap.notes...)
			trace.IsIncomplete = true
		}
		trace.Spell(findSpelling)
		return result{Trace: &trace}, nil
	}

	s.jobs.mu.Lock()
	defer s.jobs.mu.Unlock()
	return s.start(s.tab(r), t, jobView{Action: actionFind}, run)
}

// searchedQueues returns the queues of a topic that a search may scan.
func searchedQueues(m topology.Manifest, readsHoldQueues bool) (queues []queueID) {
	roles := []topology.Role{topology.RoleDeadLetter, topology.RoleParked}
	if readsHoldQueues {
		roles = append(roles, ops.RoleWaiting)
	}

	for _, role := range roles {
		if queue, err := ops.FailedQueue(m, role); err == nil {
			queues = append(queues, queueID{ops.PlaceOf(m), queue.Name})
		}
	}
	return queues
}

// covers reports whether a job may scan a queue.
func (t target) covers(queue queueID) bool {
	return t.queueID == queue || slices.Contains(t.searched, queue) || t.set != nil && t.set.Has(queue.place, queue.name)
}
