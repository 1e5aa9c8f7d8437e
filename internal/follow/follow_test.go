package follow_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/memory"
	"github.com/redeliver/terraform-provider-redeliver/internal/publisher"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

const takesEffect = 10 * time.Second

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// source is a manifest that a test edits.
type source struct{ text atomic.Pointer[[]byte] }

func (s *source) follow(t *testing.T, m topology.Manifest) redeliver.Manifest {
	t.Helper()
	s.text.Store(new(m.Encode()))
	followed, err := redeliver.FollowManifest(t.Context(), func(ctx context.Context) ([]byte, error) {
		if text := *s.text.Load(); text != nil {
			return text, nil
		}
		<-ctx.Done()
		return nil, ctx.Err()
	}, 0)
	check(t, err)
	return followed
}

func (s *source) write(text []byte) {
	s.text.Store(&text)
	time.Sleep(takesEffect)
}

// service is a consumer whose handler fails for the id "bad", and takes 12 s for ids that start with "slow". For
// ids that start with "long", it takes 10 minutes, unless it is cancelled.
type service struct {
	source
	*consumer.Follower
	t        *testing.T
	topic    redelivertest.Topic
	renamed  string
	broker   *memory.Broker
	connects atomic.Int64

	mu            sync.Mutex
	calls         map[string][]time.Time
	running, most int
}

// doc returns the manifest. With renamed, the same topic has other queues.
func (s *service) doc() topology.Manifest { return withQueues(s.t, s.topic, s.renamed) }

func withQueues(t *testing.T, topic redelivertest.Topic, name string) topology.Manifest {
	t.Helper()
	topic.Name = name
	m := topology.ManifestOf(redelivertest.Manifest(t, topic))
	m.Topic = "orders"
	m.Fingerprint = m.Digest()
	return m
}

func (s *service) Handle(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
	id := string(m.Body)
	s.mu.Lock()
	s.calls[id] = append(s.calls[id], time.Now())
	s.running++
	s.most = max(s.most, s.running)
	s.mu.Unlock()
	if strings.HasPrefix(id, "slow") {
		time.Sleep(12 * time.Second)
	}
	var err error
	if strings.HasPrefix(id, "long") {
		err = sleep.For(ctx, 10*time.Minute)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running--; id == "bad" {
		return redeliver.Retry(errors.New("boom"))
	}
	return redeliver.FromError(err)
}

func (s *service) publish(id string) {
	check(s.t, s.broker.Publish(s.doc().WorkQueue.Name, redeliver.Message{ID: id, Body: []byte(id)}))
	synctest.Wait()
}

func (s *service) wantCalls(id string, n int) []time.Time {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.calls[id]) != n {
		s.t.Fatalf("%q had %d calls, want %d", id, len(s.calls[id]), n)
	}
	return s.calls[id]
}

func (s *service) wantHealth(status redeliver.HealthStatus, m topology.Manifest, reason string) {
	s.t.Helper()
	h := s.Health()
	hasReason := strings.Contains(fmt.Sprint(h.Reasons, h.Errors), reason)
	if h.Status != status || h.Policy != m.PolicyDigest() || h.Paused != m.Paused || !hasReason {
		s.t.Errorf("health is %+v, want %s with %s and %q", h, status, m.PolicyDigest(), reason)
	}
}

func onEveryBroker(t *testing.T, test func(*testing.T, *service)) {
	t.Helper()
	for _, name := range []string{"rabbitmq 3.10", "rabbitmq 4.3", "sqs", "nats", "redis", "kafka"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { test(t, start(t, name, redeliver.KeyLimit{})) })
		})
	}
}

func start(t *testing.T, name string, limit redeliver.KeyLimit) *service {
	t.Helper()
	broker, version, _ := strings.Cut(name, " ")
	s := &service{t: t, calls: map[string][]time.Time{}}
	s.topic = redelivertest.Topic{Broker: broker, MaxRetries: 2, Delays: []time.Duration{time.Minute}}
	if broker == "sqs" {
		s.topic.DeadLetterVia = "send" // the model's redrive policy cannot change
	}
	var err error
	s.broker, err = memory.NewRealTime(version, topology.DefaultConsumerTimeout)
	check(t, err)
	check(t, s.broker.Provision(s.doc()))
	cfg := redeliver.Config{Logger: slog.New(slog.DiscardHandler), OnEvent: func(e redeliver.Event) {
		if e.Kind == redeliver.EventConnected {
			s.connects.Add(1)
		}
	}}
	cfg.KeyLimit = limit
	o := s.broker.Client().Attach(consumer.Options{Config: cfg, Handler: s})
	s.Follower, err = consumer.Follow(t.Context(), s.follow(t, s.doc()), o)
	check(t, err)
	go func() { _ = s.Run(t.Context()) }() // Close returns the same
	t.Cleanup(func() {
		check(t, s.Close())
		time.Sleep(time.Hour) // the broker's timers end
	})
	return s
}

func TestNewPolicyKeepsTheSubscriptionAndWaitingMessages(t *testing.T) {
	t.Parallel()
	onEveryBroker(t, func(t *testing.T, s *service) {
		s.publish("bad")
		s.topic.MaxRetries, s.topic.Delays = 4, []time.Duration{5 * time.Second}
		s.write(s.doc().Encode())
		s.wantHealth(redeliver.HealthOK, s.doc(), "")
		time.Sleep(time.Hour)
		at := s.wantCalls("bad", 5)
		if first, rest := at[1].Sub(at[0]), at[4].Sub(at[1]); first < 45*time.Second || rest > 25*time.Second {
			t.Errorf("the first retry took %s, and the other three %s", first, rest)
		}
		if n := s.connects.Load(); n != 1 || s.Stats().DeadLettered != 1 {
			t.Errorf("%d subscriptions, %+v", n, s.Stats())
		}
	})
}

func TestLowerLimitAppliesAtTheNextFailure(t *testing.T) {
	t.Parallel()
	onEveryBroker(t, func(_ *testing.T, s *service) {
		s.publish("bad")
		s.topic.MaxRetries = 1
		s.write(s.doc().Encode())
		time.Sleep(time.Hour)
		s.wantCalls("bad", 2)
	})
}

func TestLongPauseSpendsNoRetry(t *testing.T) {
	t.Parallel()
	onEveryBroker(t, func(t *testing.T, s *service) {
		s.publish("bad")
		paused := s.doc()
		paused.Paused = true
		s.write(paused.Encode())
		s.publish("new")
		time.Sleep(13 * time.Hour)
		s.wantHealth(redeliver.HealthDegraded, paused, "pauses the topic")
		s.wantCalls("bad", 1)
		s.wantCalls("new", 0)
		s.write(s.doc().Encode())
		s.wantCalls("new", 1)
		time.Sleep(time.Hour)
		if stats := s.Stats(); stats.Handled < 1+3 || stats.DeadLettered != 1 {
			t.Errorf("%+v", stats)
		}
	})
}

func TestAResumeThatCannotSubscribeIsDown(t *testing.T) {
	t.Parallel()
	onEveryBroker(t, func(t *testing.T, s *service) {
		paused := s.doc()
		paused.Paused = true
		s.write(paused.Encode())
		s.write(nil)
		time.Sleep(takesEffect)
		s.wantHealth(redeliver.HealthDegraded, paused, "remove paused") // an unreadable manifest does not end the pause
		for _, text := range [][]byte{withQueues(t, s.topic, "absent").Encode(), {}} {
			s.write(text)
			time.Sleep(takesEffect)
			h := s.Health()
			if reasons := fmt.Sprint(h.Reasons, h.Errors); h.Status != redeliver.HealthDown || h.Paused ||
				!strings.Contains(reasons, "absent") || strings.Contains(reasons, "remove paused") {
				t.Errorf("health is %+v", h)
			}
		}
		s.write(paused.Encode())
		s.wantHealth(redeliver.HealthDegraded, paused, "remove paused")
		s.write(s.doc().Encode())
		s.wantHealth(redeliver.HealthOK, s.doc(), "")
	})
}

func TestUnusableManifestChangesNothing(t *testing.T) {
	t.Parallel()
	onEveryBroker(t, func(t *testing.T, s *service) {
		good, elsewhere, other := s.doc(), redelivertest.Topic{Broker: "nats"}, s.topic
		if good.Broker == "nats" {
			elsewhere.Broker = "redis"
		}
		other.Name = "payments"
		for reason, text := range map[string][]byte{
			"empty": {}, "JSON": good.Encode()[:100], "deadline": nil,
			"restart the service": redelivertest.Manifest(t, elsewhere).Bytes(),
			"payments":            redelivertest.Manifest(t, other).Bytes(),
			"absent":              withQueues(t, s.topic, "absent").Encode(),
		} {
			s.write(text)
			time.Sleep(takesEffect)
			s.wantHealth(redeliver.HealthDegraded, good, reason)
			s.publish(reason)
			s.wantCalls(reason, 1)
		}
		s.write(good.Encode())
		time.Sleep(takesEffect)
		if s.wantHealth(redeliver.HealthOK, good, ""); s.connects.Load() != 1 {
			t.Errorf("%d subscriptions", s.connects.Load())
		}
	})
}

func TestNewQueuesFinishRunningJobsWithinTheWorkers(t *testing.T) {
	t.Parallel()
	onEveryBroker(t, func(t *testing.T, s *service) {
		for i := range 16 {
			if i == 6 {
				s.renamed = "renamed"
				check(t, s.broker.Provision(s.doc()))
			}
			s.publish(fmt.Sprint("slow", i))
		}
		s.write(s.doc().Encode())
		s.wantHealth(redeliver.HealthOK, s.doc(), "")
		s.wantCalls("slow6", 1) // a free worker did not wait for the drain
		time.Sleep(time.Minute)
		if stats := s.Stats(); stats.Handled != 16 || stats.Acked != 16 || s.most != redeliver.DefaultWorkers {
			t.Errorf("%d handlers at once, %+v", s.most, stats)
		}
	})
}

func TestManualPauseOutlastsNewQueues(t *testing.T) {
	t.Parallel()
	onEveryBroker(t, func(t *testing.T, s *service) {
		s.Pause()
		s.renamed = "renamed"
		check(t, s.broker.Provision(s.doc()))
		s.write(s.doc().Encode())
		s.publish("new")
		s.wantCalls("new", 0)
		s.Resume()
		time.Sleep(time.Second)
		s.wantCalls("new", 1)
	})
}

// slowSender confirms a message after 20 s, unless it was closed.
type slowSender struct {
	queues chan<- string
	closed atomic.Bool
}

func (s *slowSender) Send(_ *redeliver.Message, to topology.Destination, done func(error)) {
	time.AfterFunc(20*time.Second, func() {
		if !s.closed.Load() {
			s.queues <- to.Queue
		}
		done(nil)
	})
}

func (s *slowSender) Close(context.Context) error {
	s.closed.Store(true)
	return nil
}

func TestPublisherFollowsAndFinishesItsCalls(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var s source
		queues := make(chan string, 2)
		m := s.follow(t, withQueues(t, redelivertest.Topic{}, "old"))
		p, err := publisher.Open(t.Context(), m, redeliver.PublisherConfig{},
			func(context.Context, topology.Manifest) (publisher.Transport, error) {
				return &slowSender{queues: queues}, nil
			})
		check(t, err)
		first := make(chan error)
		go func() { first <- p.Publish(t.Context(), redeliver.Outgoing{}) }()
		s.write(withQueues(t, redelivertest.Topic{}, "new").Encode())
		s.write([]byte("{"))
		check(t, errors.Join(p.Publish(t.Context(), redeliver.Outgoing{}), <-first))
		if h := redeliver.PublisherHealth(p).Health(); h.Status != redeliver.HealthDegraded {
			t.Errorf("%+v", h)
		}
		check(t, p.Close())
		if got := []string{<-queues, <-queues}; !slices.Equal(got, []string{"old", "new"}) {
			t.Error(got)
		}
	})
}

func TestFileSurvivesTheSwapOfAConfigMap(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	path := filepath.Join(dir, "orders.json")
	check(t, os.Symlink("..data/orders.json", path))
	swap := func(retries int) string {
		m, version := redelivertest.Manifest(t, redelivertest.Topic{MaxRetries: retries}), t.TempDir()
		check(t, os.WriteFile(filepath.Join(version, "orders.json"), m.Bytes(), 0o600))
		check(t, os.Symlink(version, filepath.Join(dir, "..tmp")))
		check(t, os.Rename(filepath.Join(dir, "..tmp"), filepath.Join(dir, "..data")))
		return m.Policy()
	}
	swap(1)
	m, err := redeliver.FollowManifest(t.Context(), redeliver.ManifestFile(path), time.Nanosecond)
	check(t, err)
	want := swap(2)
	if next, err := m.Latest(t.Context()); err != nil || next.Policy() != want || want == m.Policy() {
		t.Errorf("the policy went from %s to %s, want %s: %v", m.Policy(), next.Policy(), want, err)
	}
	check(t, os.Remove(path))
	if next, err := m.Latest(t.Context()); !errors.Is(err, os.ErrNotExist) || next.Policy() != want {
		t.Errorf("without the file, the policy is %s: %v", next.Policy(), err)
	}
}
