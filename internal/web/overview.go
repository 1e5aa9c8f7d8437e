package web

import (
	"net/http"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// pollView is the part of an API response that describes the last poll of the broker and the server's settings. At is
// zero until a poll has succeeded.
type pollView struct {
	At         time.Time `json:"at,omitzero"`
	Error      string    `json:"error,omitempty"`
	Age        float64   `json:"age_seconds"`
	Interval   float64   `json:"interval_seconds"`
	Writable   bool      `json:"writable"`
	AcceptLoss bool      `json:"accept_loss"`
	User       string    `json:"user,omitempty"`
	ActionLog  bool      `json:"action_log"`
}

func (s *Server) pollView(req *http.Request, r loadResult[snapshot]) pollView {
	var age time.Duration
	if !r.At.IsZero() {
		age = time.Since(r.At)
	}
	return pollView{
		r.At, r.Error, age.Seconds(), s.cfg.Interval.Seconds(), s.cfg.AllowWrites, s.cfg.AcceptLoss,
		s.user(req), s.cfg.Actions != nil,
	}
}

type overviewView struct {
	pollView
	Discovered bool       `json:"discovered"`
	Notes      []string   `json:"notes"`
	Topics     []topicRow `json:"topics"`
	// AllTopicsJob is the running job across all topics, or else the last such replay, for a reloaded page.
	AllTopicsJob *jobView `json:"all_topics_job,omitempty"`
}

// topicRow is one topic in the overview. Unseen lists the checks that could not be made.
type topicRow struct {
	ID        string   `json:"id"`
	Name      string   `json:"name"`
	Location  string   `json:"location"`
	Queues    []string `json:"queues"`
	Problems  []string `json:"problems"`
	Unseen    []string `json:"unseen"`
	Paused    bool     `json:"paused,omitempty"`
	Consumers *int     `json:"consumers"`
	Acked     *float64 `json:"acked_per_second"`
	// These are as in [ops.Status].
	Retrying      int64  `json:"retrying"`
	MaybeRetrying int64  `json:"maybe_retrying"`
	ConsumerUnit  string `json:"consumer_unit"`
	// First and Last are the oldest and newest samples of the topic's recent message counts.
	First sample `json:"first"`
	Last  sample `json:"last"`
}

func (s *Server) overview(r *http.Request) (overviewView, *apiError) {
	lastPoll := s.poll()
	v := overviewView{pollView: s.pollView(r, lastPoll), Topics: []topicRow{}}
	if lastPoll.Value == nil {
		return v, nil
	}
	if job, found := s.jobs.latest(queueID{}); found {
		v.AllTopicsJob = &job
	}
	v.Notes = lastPoll.Value.notes
	for _, t := range lastPoll.Value.topics {
		row := topicRow{
			ID: t.id, Name: t.manifest.Topic, Location: t.status.Location, Problems: t.status.NeedsAttention,
			Unseen: t.status.Unchecked, Paused: t.status.Paused, ConsumerUnit: t.status.ConsumerUnit,
			Retrying: t.status.Retrying, MaybeRetrying: t.status.MaybeRetrying,
			Consumers: sumByRole(t.status, topology.RoleWork, func(q ops.Queue) *int { return q.Consumers }),
			Acked:     sumByRole(t.status, topology.RoleWork, func(q ops.Queue) *float64 { return q.Acked }),
			First:     t.history[0], Last: t.history[len(t.history)-1],
		}
		for _, q := range t.status.Queues {
			row.Queues = append(row.Queues, q.Name)
		}
		v.Discovered = v.Discovered || t.manifest.Discovery != nil
		v.Topics = append(v.Topics, row)
	}
	return v, nil
}
