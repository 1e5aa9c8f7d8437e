package web

import (
	"cmp"
	"net/http"
	"slices"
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
	// IsBehindProxy says that the page has a public URL.
	IsBehindProxy bool `json:"behind_proxy"`
	// IsRecounting says that the poll is older than the page's last action, and that another poll is under way.
	IsRecounting bool `json:"recounting,omitempty"`
}

func (s *Server) pollView(req *http.Request, r loadResult[snapshot]) pollView {
	var age time.Duration
	if !r.At.IsZero() {
		age = time.Since(r.At)
	}
	return pollView{
		At:            r.At,
		Error:         r.Error,
		Age:           age.Seconds(),
		Interval:      s.cfg.Interval.Seconds(),
		Writable:      s.cfg.AllowWrites,
		AcceptLoss:    s.cfg.AcceptLoss,
		User:          s.user(req),
		ActionLog:     s.cfg.Actions != nil,
		IsBehindProxy: s.cfg.PublicURL != nil,
		IsRecounting:  r.isBefore(s.jobs.ended().lastChange()),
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

// topicRow is one topic in the overview. Problems and Unseen are those of its status.
type topicRow struct {
	ID       string   `json:"id"`
	Name     string   `json:"name"`
	Location string   `json:"location"`
	Queues   []string `json:"queues"`
	Problems []string `json:"problems"`
	Unseen   []string `json:"unseen"`
	Verdict  verdict  `json:"verdict"`
	// Shared has the roles of the queues whose counts include other topics' messages.
	Shared    []topology.Role `json:"shared,omitempty"`
	Paused    bool            `json:"paused,omitempty"`
	Consumers *int            `json:"consumers"`
	Acked     *float64        `json:"acked_per_second"`
	// These are as in [ops.Status].
	Retrying      int64  `json:"retrying"`
	MaybeRetrying int64  `json:"maybe_retrying"`
	ConsumerUnit  string `json:"consumer_unit"`
	// HasHoldQueues says that a search for a message can read hold queues.
	HasHoldQueues bool `json:"has_hold_queues,omitempty"`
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

	checks := s.checks(lastPoll.Value)
	v.Notes = slices.Concat(lastPoll.Value.notes, checks.notes)
	for _, t := range byUrgency(lastPoll.Value.topics, checks) {
		row := topicRow{
			ID: t.id, Name: t.status.Topic, Location: t.status.Location, Problems: t.status.NeedsAttention,
			Unseen: t.status.Unchecked, Paused: t.status.Paused, ConsumerUnit: t.status.ConsumerUnit,
			Retrying: t.status.Retrying, MaybeRetrying: t.status.MaybeRetrying, Verdict: checks.of(t).verdict,
			Consumers: sumByRole(t.status, topology.RoleWork, ownConsumers),
			Acked:     sumByRole(t.status, topology.RoleWork, func(q ops.Queue) *float64 { return q.Acked }),
			First:     t.history[0], Last: t.history[len(t.history)-1],
		}
		row.HasHoldQueues = len(t.manifest.HoldQueues) > 0
		for _, q := range t.status.Queues {
			row.Queues = append(row.Queues, q.Name)
			if q.Shared {
				row.Shared = append(row.Shared, q.Role)
			}
		}
		v.Discovered = v.Discovered || t.manifest.Discovery != nil
		v.Topics = append(v.Topics, row)
	}
	return v, nil
}

// ownConsumers returns nil for a queue whose consumers another queue counts.
func ownConsumers(q ops.Queue) *int {
	if q.SharesConsumers {
		return nil
	}
	return q.Consumers
}

// byUrgency returns the topics worst first: broken or blocked, with failed messages, in doubt, then the rest. Within
// each class they keep the order of their statuses.
func byUrgency(topics []*topicState, c checks) []*topicState {
	class := func(t *topicState) int {
		switch v := c.of(t).verdict; {
		case len(v.Errors) > 0 || t.status.Problems() > 0:
			return 0
		case len(t.status.NeedsAttention) > 0:
			return 1
		case len(v.Warnings)+len(v.Unchecked)+len(t.status.Unchecked) > 0:
			return 2
		}
		return 3
	}
	return slices.SortedStableFunc(slices.Values(topics), func(a, b *topicState) int {
		return cmp.Compare(class(a), class(b))
	})
}
