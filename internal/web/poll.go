package web

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

const (
	// slowPollInterval is how long discovered topics, drift and audit findings are reused.
	slowPollInterval = time.Minute
	// historyLength is how long samples are kept.
	historyLength = 15 * time.Minute
)

// poller reads the statuses of all topics. Its cache runs one poll at a time.
type poller struct {
	cache[snapshot]
	cfg          Config
	jobs         *jobs
	topics       Topics
	staleNotes   []string // a note, if the last discovery failed
	discoveredAt time.Time
	// checks loads beside the polls, so that a slow check delays no count.
	checks cache[checks]
}

// snapshot is the result of one poll. It is never modified.
type snapshot struct {
	topics []*topicState // most urgent first
	byID   map[string]*topicState
	notes  []string
	places map[ops.Place]ops.Discovered
	// discoveredAt is when the topics were listed.
	discoveredAt time.Time
}

type topicState struct {
	id       string
	manifest topology.Manifest
	status   ops.Status
	history  []sample // oldest first, never empty
}

// sample is a topic's message counts by role. A count is nil if the topic has no such queue, or if it is unknown.
type sample struct {
	At     time.Time `json:"at"`
	Work   *int64    `json:"work"`
	Hold   *int64    `json:"hold"`
	Dead   *int64    `json:"dead_letter"`
	Parked *int64    `json:"parked"`
}

// poll returns the last snapshot. After an action of the page, the next poll does not wait for the interval.
func (s *Server) poll() loadResult[snapshot] {
	s.poller.expire(s.jobs.ended().lastChange())
	return s.poller.get(s, s.cfg.Interval, s.poller.load)
}

// find returns the topic with this id. The receiver may be nil.
func (s *snapshot) find(id string) (*topicState, *apiError) {
	if s == nil || s.byID[id] == nil {
		return nil, &apiError{
			http.StatusNotFound, "this topic is not on the broker or in the manifests: choose one from the overview",
		}
	}
	return s.byID[id], nil
}

// coversWholeQueue reports whether scans, replays, exports and purges always cover all messages of a queue, instead of
// only the topic's messages. They do if the queue has no topic, or if only its name links it to a topic.
func coversWholeQueue(m topology.Manifest, queue string) bool {
	return m.Discovery != nil && (m.Discovery.WholeQueue || slices.Contains(m.Discovery.ByName, queue))
}

// target resolves the queue of a request. If the request covers the messages of all topics, the queue is resolved by
// its name, as on the command line.
func (s *snapshot) target(m topology.Manifest, req jobRequest) (target, error) {
	queue, err := ops.FailedQueue(m, req.Role)
	t := target{
		queueID: queueID{ops.PlaceOf(m), queue.Name}, manifest: m, role: req.Role,
		isWholeQueue: req.Whole || coversWholeQueue(m, queue.Name),
	}
	if err != nil || !t.isWholeQueue {
		return t, err
	}
	// Find the topics that were discovered in the queue's place (its vhost or region). Compare the places of their
	// manifests instead of indexing s.places, because the map key of the default region lacks the region's name.
	for _, discovery := range s.places {
		if m.Discovery == nil || len(discovery.Manifests) == 0 || ops.PlaceOf(discovery.Manifests[0]) != t.place {
			continue
		}
		topics, err := discovery.Topics(ops.Name{Text: t.name})
		if err == nil {
			t.manifest, err = discovery.FailureQueueManifest(t.name, topics, t.role)
		}
		return t, err
	}
	return t, fmt.Errorf("a manifest covers only its own topic: run redeliver ui with the queue name %q", t.name)
}

func (p *poller) load(ctx context.Context) (snapshot, error) {
	if time.Since(p.discoveredAt) >= slowPollInterval {
		discovery, err := p.cfg.Topics(ctx)
		switch {
		case err == nil:
			p.topics, p.staleNotes = discovery, nil
		case p.discoveredAt.IsZero():
			return snapshot{}, err
		default:
			p.staleNotes = []string{"The list of topics may be out of date: " + err.Error()}
		}
		p.discoveredAt = time.Now()
	}
	manifests := p.topics.Shown
	readAt := time.Now()
	statuses, err := p.cfg.Source.Statuses(ctx, manifests)
	if err = cmp.Or(err, p.cfg.Replicas.CountRetries(ctx, manifests, statuses)); err != nil {
		return snapshot{}, err
	}
	previous, now := p.current().Value, time.Now()
	next := snapshot{
		byID: map[string]*topicState{}, notes: redactAll(slices.Concat(p.staleNotes, p.topics.Notes)),
		places: p.topics.Places, discoveredAt: p.discoveredAt,
	}
	ids := topicIDs(manifests)
	ended := p.jobs.ended()
	for i, m := range manifests {
		t := &topicState{id: ids[i], manifest: m, status: redactStatus(statuses[i])}
		if next.byID[t.id] != nil {
			continue
		}
		if old, notFound := previous.find(t.id); notFound == nil {
			t.history = old.history
		}
		for len(t.history) > 0 && now.Sub(t.history[0].At) > historyLength {
			t.history = t.history[1:]
		}
		t.status = ended.recount(m, t.status, readAt, t.history)
		// Appending is safe although earlier snapshots share the array, because they do not read past their own length.
		t.history = append(t.history, sample{
			now, depth(t.status, topology.RoleWork), depth(t.status, topology.RoleHold),
			depth(t.status, topology.RoleDeadLetter), depth(t.status, topology.RoleParked),
		})
		next.topics, next.byID[t.id] = append(next.topics, t), t
	}
	slices.SortStableFunc(next.topics, func(a, b *topicState) int { return ops.CompareUrgency(a.status, b.status) })
	return next, nil
}

// topicIDs returns each topic's id. It includes the consumer group only if nothing else tells two topics apart.
func topicIDs(manifests []topology.Manifest) []string {
	ids := make([]string, len(manifests))
	groups := map[string][]string{}
	for i, m := range manifests {
		ids[i] = topicID(m)
		groups[ids[i]] = append(groups[ids[i]], m.WorkQueue.Reader())
	}

	for i, m := range manifests {
		group := m.WorkQueue.Reader()
		if slices.ContainsFunc(groups[ids[i]], func(other string) bool { return other != group }) {
			sum := sha256.Sum256([]byte(ids[i] + group))
			ids[i] = fmt.Sprintf("%x", sum[:8])
		}
	}
	return ids
}

// topicID stays the same across restarts, and is safe in a URL whatever the names contain.
func topicID(m topology.Manifest) string {
	queue := m.WorkQueue.Name + m.WorkQueue.ARN
	// A queue that belongs to no topic may be named like a topic. Hash its queue names too, to keep the ids distinct.
	if m.WorkQueue.Name == "" {
		queue += fmt.Sprintf("%q", m.QueueNames())
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q", ops.PlaceOf(m), m.Topic, queue))
	return fmt.Sprintf("%x", sum[:8])
}

func redactStatus(s ops.Status) ops.Status {
	s.Unchecked, s.Notes, s.Queues = redactAll(s.Unchecked), redactAll(s.Notes), slices.Clone(s.Queues)
	for i := range s.Queues {
		s.Queues[i].UncheckedReason = connerr.Redact(s.Queues[i].UncheckedReason)
	}
	return s
}

// depth adds up the known message counts of the queues that have a role.
func depth(s ops.Status, role topology.Role) *int64 {
	return sumByRole(s, role, func(q ops.Queue) *int64 { return q.Messages })
}

func sumByRole[N int | int64 | float64](s ops.Status, role topology.Role, value func(ops.Queue) *N) (sum *N) {
	for _, q := range s.Queues {
		if n := value(q); q.Role == role && n != nil {
			if sum == nil {
				sum = new(N)
			}
			*sum += *n
		}
	}
	return sum
}
