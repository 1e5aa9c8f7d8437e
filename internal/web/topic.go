package web

import (
	"net/http"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
)

// maxShownRetries is how many retries the schedule shows. topic.js has the same number.
const maxShownRetries = 100

type topicView struct {
	pollView
	// Topic is nil until a poll has succeeded.
	Topic *topicDetail `json:"topic,omitempty"`
}

type topicDetail struct {
	ops.Status
	ID       string   `json:"id"`
	Location string   `json:"location"`
	History  []sample `json:"history"`
	// Discovered is true if the topic was read from the broker instead of a manifest. It then has no Policy, Schedule
	// or Drift.
	Discovered bool                       `json:"discovered"`
	Policy     string                     `json:"policy,omitempty"`
	Schedule   []ops.Retry                `json:"schedule,omitempty"`
	Drift      loadResult[ops.VerifyView] `json:"drift"`
	Audit      loadResult[ops.Audit]      `json:"audit"`
	Verdict    verdict                    `json:"verdict"`
	// IsAuditDenied says that the credentials may not audit, which is normal for the role operator.
	IsAuditDenied bool `json:"audit_denied,omitempty"`
	// GroupTitle labels a message's group, which is a record's key on Kafka.
	GroupTitle string `json:"group_title,omitempty"`
	// Retries is nil if there is no topic that could have waiting retries.
	Retries *retriesView `json:"retries,omitempty"`
	// Whole is true for a queue whose jobs (scans, replays, exports and purges) always cover all of its messages, and
	// not only this topic's.
	Whole map[topology.Role]bool `json:"whole"`
	// Jobs has each queue's running job, or else its last replay or purge, so that a reloaded page can show it.
	Jobs map[topology.Role]jobView `json:"jobs"`
}

// retriesView names a topic's waiting retries by its work queue, and counts the replicas that a scan asks.
type retriesView struct {
	Name     string `json:"name"`
	Replicas int    `json:"replicas"`
}

func (s *Server) topic(r *http.Request) (topicView, *apiError) {
	lastPoll := s.poll()
	v := topicView{pollView: s.pollView(r, lastPoll)}
	if lastPoll.Value == nil {
		return v, nil
	}
	t, apiErr := lastPoll.Value.find(r.PathValue("id"))
	if apiErr != nil {
		return v, apiErr
	}
	check := s.checks(lastPoll.Value).of(t)
	v.Topic = &topicDetail{
		Status: t.status, ID: t.id, Location: t.status.Location, History: t.history, Discovered: t.manifest.Discovery != nil,
		Verdict: check.verdict, Audit: check.audit, IsAuditDenied: check.isAuditDenied,
		Jobs: map[topology.Role]jobView{}, Whole: map[topology.Role]bool{},
	}
	if !v.Topic.Discovered {
		m := t.manifest
		m.Retry.MaxRetries = min(m.Retry.MaxRetries, maxShownRetries)
		v.Topic.Policy, v.Topic.Schedule, v.Topic.Drift = t.status.Policy, ops.Schedule(m, 0), check.drift
	}
	if broker, err := brokers.All.Find(t.manifest.Broker); err == nil {
		v.Topic.GroupTitle = broker.GroupTitle
	}
	if name := t.manifest.WorkQueue.Name; name != "" && !coversWholeQueue(t.manifest, name) {
		v.Topic.Retries = &retriesView{name, len(s.cfg.Replicas.Addresses)}
		if job, found := s.jobs.latest(queueID{ops.PlaceOf(t.manifest), name}); found {
			v.Topic.Jobs[ops.RoleWaiting] = job
		}
	}
	for _, q := range t.status.Queues {
		v.Topic.Whole[q.Role] = coversWholeQueue(t.manifest, q.Name)
		if job, found := s.jobs.latest(queueID{ops.PlaceOf(t.manifest), q.Name}); found {
			v.Topic.Jobs[q.Role] = job
		}
	}
	return v, nil
}
