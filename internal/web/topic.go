package web

import (
	"context"
	"net/http"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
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
	v.Topic = &topicDetail{
		Status: t.status, ID: t.id, Location: t.status.Location, History: t.history, Discovered: t.manifest.Discovery != nil,
		Audit: s.audit(t), Jobs: map[topology.Role]jobView{}, Whole: map[topology.Role]bool{},
	}
	if !v.Topic.Discovered {
		m := t.manifest
		m.Retry.MaxRetries = min(m.Retry.MaxRetries, maxShownRetries)
		v.Topic.Policy, v.Topic.Schedule, v.Topic.Drift = t.status.Policy, ops.Schedule(m, 0), s.verify(t)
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

func (s *Server) verify(t *topicState) loadResult[ops.VerifyView] {
	return s.drift.forKey(t.id).get(s, slowPollInterval, func(ctx context.Context) (ops.VerifyView, error) {
		topic, err := s.cfg.Source.Open(ctx, t.manifest)
		if err != nil {
			return ops.VerifyView{}, err
		}
		report, err := topic.Verify(ctx)
		report.Unseen, report.Notes = redactAll(report.Unseen), redactAll(report.Notes)
		return ops.NewVerifyView(report), err
	})
}

// audit returns the findings about a topic's queues. All topics of a vhost or region share one audit.
func (s *Server) audit(t *topicState) loadResult[ops.Audit] {
	place := ops.PlaceOf(t.manifest)
	r := s.audits.forKey(place).get(s, slowPollInterval, func(ctx context.Context) (ops.Audit, error) {
		return s.cfg.Source.Audit(ctx, place)
	})
	if r.Value == nil {
		return r
	}
	topicAudit := ops.Audit{
		Findings: []ops.Finding{}, Notes: redactAll(r.Value.Notes), Unchecked: redactAll(r.Value.Unchecked),
	}
	for _, f := range r.Value.Findings {
		if slices.ContainsFunc(t.status.Queues, func(q ops.Queue) bool { return q.Name == f.Object || slices.Contains(q.Objects, f.Object) }) {
			topicAudit.Findings = append(topicAudit.Findings, f)
		}
	}
	if n := len(r.Value.Findings) - len(topicAudit.Findings); n > 0 {
		topicAudit.Notes = append(topicAudit.Notes,
			"Other queues and policies have "+ops.FormatCount(n)+plural.Of(n, " finding", " findings")+": run redeliver audit.")
	}
	r.Value = &topicAudit
	return r
}
