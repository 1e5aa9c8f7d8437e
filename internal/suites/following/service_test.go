package following

import (
	"context"
	"encoding/json"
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
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// service is a topic's configuration, its running clients, and the ledger of its messages.
type service struct {
	*tftest.Workspace
	library
	t                        *testing.T
	broker, name, routingKey string
	// topic and deadLetters are further attributes of their resources.
	topic, deadLetters string

	manifest  redeliver.Manifest
	publisher redeliver.Publisher
	replicas  []consumer
	// stopNewest shuts the last replica down.
	stopNewest func()
	// sent counts the messages of the traffic.
	sent int
	tally
	// These count handler calls, and the subscriptions that have begun and ended.
	calls, subscriptions, drains atomic.Int64

	mu     sync.Mutex
	ledger map[string]entry
}

// entry is the history of a message. Its id begins with ok, flaky, rejected or doomed.
type entry struct {
	attempts []int
	times    []time.Time
	delays   []time.Duration
	ends     []redeliver.EventKind
}

func (s *service) apply(attributes string, resources ...string) tftest.Output {
	s.t.Helper()
	return s.Configure(append(resources, fmt.Sprintf(`
resource "redeliver_%[1]s_dead_letter_queue" "it" {
  topic = %[2]q
  %[3]s
}
resource "redeliver_%[1]s_topic" "it" {
  name              = %[2]q
  dead_letter_queue = redeliver_%[1]s_dead_letter_queue.it.name
  %[4]s
  %[5]s
}
output "manifest" { value = redeliver_%[1]s_topic.it.manifest }
output "digest" { value = provider::redeliver::policy_digest(redeliver_%[1]s_topic.it.manifest) }
`, s.broker, s.name, s.deadLetters, s.topic, attributes))...).Apply()
}

// deliver writes the applied manifest, and waits until every client reports Terraform's digest.
func (s *service) deliver() (digest string) {
	s.t.Helper()
	var state struct {
		Outputs map[string]struct{ Value string }
	}
	s.Must(json.Unmarshal([]byte(s.State().String()), &state))
	s.Must(os.Rename(s.Write("next", state.Outputs["manifest"].Value), s.file()))
	digest = state.Outputs["digest"].Value
	for _, c := range s.replicas {
		s.until("a replica has the manifest", func() bool { return c.Health().Policy == digest })
	}
	if p, ok := s.publisher.(redeliver.HealthReporter); ok {
		s.until("the publisher has the manifest", func() bool { return p.Health().Policy == digest })
	}
	return digest
}

func (s *service) file() string { return filepath.Join(s.Dir, "manifest") }

// start opens the clients, which run until the test ends.
func (s *service) start() {
	ctx := s.t.Context()
	var err error
	s.manifest, err = redeliver.FollowManifest(ctx, redeliver.ManifestFile(s.file()), 100*time.Millisecond)
	s.Must(err)
	s.publisher, err = s.publish(ctx, s.config())
	s.Must(err)
	s.addReplica()
	stopOldest := s.stopNewest
	s.t.Cleanup(func() { stopOldest(); s.stopNewest(); _ = s.publisher.Close() })
	s.addReplica()
}

func (s *service) addReplica() {
	c, err := s.consume(s.t.Context(), s.config())
	s.Must(err)
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := c.Run(ctx); ctx.Err() == nil {
			s.t.Errorf("a consumer ended: %v", err)
		}
	})
	s.replicas, s.stopNewest = append(s.replicas, c), func() { cancel(); running.Wait() }
}

func (s *service) config() config {
	c := redeliver.Config{Logger: slog.New(slog.NewTextHandler(drainCounter{&s.drains}, nil)), OnEvent: s.note}
	return config{s.manifest, redeliver.HandlerFunc(s.handle), c}
}

// drainCounter reads the consumers' log, because no event reports the end of a drain.
type drainCounter struct{ *atomic.Int64 }

func (c drainCounter) Write(line []byte) (int, error) {
	c.Add(int64(strings.Count(string(line), `msg="shut down"`)))
	return len(line), nil
}

// traffic publishes with this pause between messages, until its result is called.
func (s *service) traffic(pause time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		kinds := append(slices.Repeat([]string{"ok", "ok", "ok", "flaky"}, 3), "rejected")
		for ; ctx.Err() == nil; s.sent++ {
			s.send(fmt.Sprint(kinds[s.sent%len(kinds)], "-", s.sent))
			_ = sleep.For(ctx, pause)
		}
	})
	return func() { cancel(); running.Wait() }
}

func (s *service) send(id string) {
	s.update(id, func(*entry) {})
	m := redeliver.Outgoing{ID: id, Body: []byte(id), RoutingKey: s.routingKey}
	if err := s.publisher.Publish(s.t.Context(), m); err != nil {
		s.t.Errorf("publishing %s: %v", id, err)
	}
}

func (s *service) update(id string, change func(*entry)) entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.ledger[id]
	change(&e)
	s.ledger[id] = e
	return e
}

func (s *service) entry(id string) entry { return s.update(id, func(*entry) {}) }

func (s *service) handle(_ context.Context, m *redeliver.Message) redeliver.Outcome {
	s.calls.Add(1)
	e := s.update(string(m.Body), func(e *entry) {
		e.attempts, e.times = append(e.attempts, m.Attempt()), append(e.times, time.Now())
	})
	switch kind, _, _ := strings.Cut(string(m.Body), "-"); {
	case kind == "rejected":
		return redeliver.Reject(errors.New(kind))
	case kind == "doomed", kind == "flaky" && len(e.attempts) == 1:
		return redeliver.Retry(errors.New(kind))
	}
	return redeliver.Ack()
}

func (s *service) note(event redeliver.Event) {
	switch event.Kind {
	case redeliver.EventConnected:
		s.subscriptions.Add(1)
	case redeliver.EventRetried:
		s.update(string(event.Message.Body), func(e *entry) { e.delays = append(e.delays, event.Delay.Round(time.Second)) })
	case redeliver.EventAcked, redeliver.EventDeadLettered:
		s.update(string(event.Message.Body), func(e *entry) { e.ends = append(e.ends, event.Kind) })
	}
}

func (s *service) until(what string, holds func() bool) {
	s.t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			s.t.Fatalf("timed out before %s: %+v, %+v", what, s.replicas[0].Health(), s.replicas[1].Health())
		}
	}
}

// fail publishes a message that always fails, and waits for its first retry to begin.
func (s *service) fail(id string) {
	s.t.Helper()
	s.send(id)
	s.until(id+" fails", func() bool { return len(s.entry(id).delays) > 0 })
}

func (s *service) ended(id string) entry {
	s.t.Helper()
	s.until(id+" ends", func() bool { return len(s.entry(id).ends) > 0 })
	return s.entry(id)
}

func (s *service) ids() (ids []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id := range s.ledger {
		ids = append(ids, id)
	}
	return ids
}

// tally sums up the messages that have ended.
type tally struct {
	// dead are the ids that belong in the dead-letter queue.
	dead              []string
	repeated, charged int
}

// settle expects each message to be acked or dead-lettered, as its id says, and moves it from the ledger to the tally.
func (s *service) settle() {
	for _, id := range s.ids() {
		e, end := s.ended(id), redeliver.EventAcked
		if strings.HasPrefix(id, "rejected") || strings.HasPrefix(id, "doomed") {
			s.dead, end = append(s.dead, id), redeliver.EventDeadLettered
		}
		if e.ends[0] != end || len(e.attempts) == 0 {
			s.t.Fatalf("%s: %+v, want a handler call and %s", id, e, end)
		}
		if end == redeliver.EventAcked {
			s.repeated, s.charged = s.repeated+len(e.ends)-1, s.charged+e.attempts[0]-1
		}
		s.mu.Lock()
		delete(s.ledger, id)
		s.mu.Unlock()
	}
}

// audit settles the ledger, and compares the dead-letter queue with it.
func (s *service) audit() {
	s.settle()
	var dead []string
	want := slices.Compact(slices.Sorted(slices.Values(s.dead)))
	s.until("the dead letters have arrived", func() bool {
		dead = nil
		note := func(d *redeliver.DeadMessage) bool { dead = append(dead, string(d.Body)); return false }
		s.Must(s.replay(s.t.Context(), s.config(), redeliver.ReplayOptions{DryRun: true, Filter: note}))
		return len(dead) >= len(want)
	})
	if slices.Sort(dead); !slices.Equal(slices.Compact(dead), want) {
		s.t.Errorf("the dead letters are %v, want %v", dead, want)
	}
	s.t.Logf("%d messages of traffic, %d dead letters, %d acked twice, %d deliveries counted before a first call",
		s.sent, len(want), s.repeated, s.charged)
}
