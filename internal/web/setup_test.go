package web

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer/jsonl"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// fake is a broker whose topics share one dead-letter queue. Tests use it only while the server is blocked.
type fake struct {
	manifests      []topology.Manifest
	dead, replayed []ops.Message
	// down fails every poll. A scan fails with broken, or waits for its cancellation, after stallAfter messages.
	down, broken error
	stallAfter   int
	// lost fails every discovery, and slow is how long a poll takes.
	lost error
	slow time.Duration
	// unmovable is the ID of a message that a replay refuses.
	unmovable string
	notes     []string
	// Every scan reports missed and dropped messages. move has the options of the last replay.
	missed, dropped int
	move            ops.MoveOptions

	discoveries, polls, audits, verifies, scans int

	// turn lets one scan run at a time, because a recovery visits several queues at once. A goroutine that waited for a
	// mutex instead would stop the fake clock.
	turn chan struct{}
}

func (f *fake) lock()   { f.turn <- struct{}{} }
func (f *fake) unlock() { <-f.turn }

func (f *fake) Open(ctx context.Context, m topology.Manifest) (ops.Topic, error) {
	open := func(context.Context, topology.Manifest) (ops.Topic, error) { return fakeTopic{fake: f}, nil }
	if m.Discovery != nil {
		return ops.OpenDiscovered(ctx, m, open)
	}
	return open(ctx, m)
}

// Statuses gives the last topic the dead letters.
func (f *fake) Statuses(_ context.Context, manifests []topology.Manifest) (out []ops.Status, _ error) {
	f.polls++
	time.Sleep(f.slow)
	for i, m := range manifests {
		queues := ops.QueuesOf(m)
		if i == len(manifests)-1 {
			queues[len(queues)-1].Messages = new(int64(len(f.dead)))
		}
		out = append(out, ops.Status{Topic: m.Topic, Queues: queues, NeedsAttention: ops.NewStatus(m, queues).NeedsAttention})
	}
	return out, f.down
}

func (f *fake) Audit(context.Context, ops.Place) (ops.Audit, error) {
	f.audits++
	return ops.NewAudit(2, []topology.Finding{{Object: "dlq"}, {Object: "unrelated"}}, nil, nil), nil
}

func (f *fake) add(cause string, ids ...string) {
	for _, id := range ids {
		msg := ops.Message{Record: func() jsonl.Record { return jsonl.Record{Body: []byte(id)} }}
		msg.ID, msg.Cause = id, cause
		f.dead = append(f.dead, msg)
	}
}

type fakeTopic struct {
	ops.Topic
	*fake
}

func (t fakeTopic) Verify(context.Context) (verify.Report, error) {
	t.verifies++
	return verify.Report{}, nil
}

// scan passes the matching messages to use, and removes them if asked.
func (f *fake) scan(ctx context.Context, filter ops.Filter, remove bool, use func(*ops.Message) error) (transfer.Report, error) {
	f.lock()
	defer f.unlock()

	f.scans++
	r := transfer.Report{Found: len(f.dead), Missed: f.missed, Lost: f.dropped}
	for i := 0; i < len(f.dead); i++ {
		msg := f.dead[i]
		switch {
		case f.stallAfter > 0 && r.Moved == f.stallAfter && f.broken != nil:
			return r, f.broken
		case f.stallAfter > 0 && r.Moved == f.stallAfter:
			f.unlock()
			<-ctx.Done()
			f.lock()
			return r, context.Cause(ctx)
		case filter != nil && !filter(&msg):
			r.Skipped++
			continue
		}
		if err := use(&msg); err != nil {
			return r, err
		}
		if r.Moved++; remove {
			f.dead = append(f.dead[:i], f.dead[i+1:]...)
			i--
		}
	}
	return r, nil
}

func (t fakeTopic) Peek(ctx context.Context, _ topology.Role, o ops.PeekOptions) (ops.PeekResult, error) {
	r, err := t.scan(ctx, o.Filter, false, o.Each)
	return ops.PeekResult{
		Found: r.Found, Scanned: r.Scanned(), Matched: r.Moved, Missed: r.Missed, Lost: r.Lost, Notes: t.notes,
	}, err
}

func (t fakeTopic) Move(ctx context.Context, _ topology.Role, o ops.MoveOptions) (ops.MoveResult, error) {
	t.lock()
	t.move = o
	t.unlock()

	chosen := 0
	filter := func(msg *ops.Message) bool {
		if o.Limit > 0 && chosen == o.Limit || !o.Filter(msg) {
			return false
		}
		chosen++
		if msg.ID == t.unmovable {
			o.Observer.Notify(msg.ID, transfer.Failed)
		}
		return msg.ID != t.unmovable
	}
	r, err := t.scan(ctx, filter, !o.DryRun, func(msg *ops.Message) error {
		if !o.DryRun {
			t.replayed = append(t.replayed, *msg)
			o.Observer.Notify(msg.ID, transfer.Done)
		}
		return nil
	})
	return ops.MoveResult{Report: r}, err
}

func (t fakeTopic) Purge(ctx context.Context, _ topology.Role, o ops.PurgeOptions) (ops.PurgeResult, error) {
	return o.PurgeMatching(func(peek ops.PeekOptions, discard bool) (ops.PeekResult, error) {
		r, err := t.scan(ctx, peek.Filter, discard, func(msg *ops.Message) error {
			if discard {
				o.Observer.Notify(msg.ID, transfer.Done)
			}
			return peek.Each(msg)
		})
		return ops.PeekResult{Matched: r.Moved, Missed: r.Missed, Lost: r.Lost}, err
	})
}

// page is a server and its fake broker, on a fake clock.
type page struct {
	*fake
	t      *testing.T
	server *Server
	log    []string
	// headers are sent with every request.
	headers map[string]string
}

// withPage runs a test against a server with so many topics, which has not been asked anything yet.
func withPage(t *testing.T, topics int, cfg Config, test func(t *testing.T, p *page)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := &page{fake: &fake{turn: make(chan struct{}, 1)}, t: t}
		for i := range topics {
			name := fmt.Sprintf("topic-%04d", i)
			p.manifests = append(p.manifests, topology.Manifest{
				Broker: "rabbitmq", VHost: "/", Topic: name, WorkQueue: topology.ManifestQueue{Name: name},
				DeadLetter: &topology.ManifestTarget{ManifestQueue: topology.ManifestQueue{Name: "dlq"}},
			})
		}
		cfg.Source, cfg.Interval, cfg.Log = p.fake, 5*time.Second, func(line string) { p.log = append(p.log, line) }
		cfg.Topics = func(context.Context) (Topics, error) {
			p.discoveries++
			return Topics{Shown: p.manifests, Places: map[ops.Place]ops.Discovered{{}: {Manifests: p.manifests}}}, p.lost
		}
		p.server = New(t.Context(), cfg)
		defer p.server.Close()
		test(t, p)
	})
}

// send makes an authorized request, and waits until the server has nothing left to do.
func (p *page) send(method, path string, body []byte, change ...func(*http.Request)) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, "http://127.0.0.1:8080"+path, bytes.NewReader(body))
	r.Header.Set("Authorization", "Bearer "+p.server.token())
	for name, value := range p.headers {
		r.Header.Set(name, value)
	}
	for _, f := range change {
		f(r)
	}
	w := httptest.NewRecorder()
	p.server.ServeHTTP(w, r)
	synctest.Wait()
	return w
}

func decode[T any](t *testing.T, w *httptest.ResponseRecorder) (v T) {
	t.Helper()
	if err := json.Unmarshal(w.Body.Bytes(), &v); err != nil || w.Code != http.StatusOK {
		t.Fatalf("status %d, %v: %s", w.Code, err, w.Body)
	}
	return v
}

func (p *page) overview() overviewView {
	return decode[overviewView](p.t, p.send(http.MethodGet, "/api/overview", nil))
}

func (p *page) topic(i int) topicView {
	return decode[topicView](p.t, p.send(http.MethodGet, "/api/topics/"+topicID(p.manifests[i]), nil))
}

// request asks for a job on the dead-letter queue of a topic.
func (p *page) request(topic int, req jobRequest) *httptest.ResponseRecorder {
	p.overview()
	req.Topic, req.Role = topicID(p.manifests[topic]), topology.RoleDeadLetter
	body, _ := json.Marshal(req)
	return p.send(http.MethodPost, "/api/jobs", body)
}

func (p *page) post(job jobView, verb string) *httptest.ResponseRecorder {
	return p.send(http.MethodPost, "/api/jobs/"+job.ID+"/"+verb, nil)
}

// job is the current state of the job in a response.
func (p *page) job(w *httptest.ResponseRecorder) jobView {
	p.t.Helper()
	return decode[jobView](p.t, p.send(http.MethodGet, "/api/jobs/"+decode[jobView](p.t, w).ID, nil))
}

func (p *page) refused(w *httptest.ResponseRecorder, status int) {
	p.t.Helper()
	if w.Code != status {
		p.t.Errorf("status %d, want %d: %s", w.Code, status, w.Body)
	}
}
