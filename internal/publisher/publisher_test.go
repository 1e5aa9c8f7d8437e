package publisher_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/publisher"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

const roundTrip = 10 * time.Millisecond

var (
	errDown = publisher.TemporaryError{Err: redeliver.ErrUnreachable}
	errLost = publisher.TemporaryError{Err: redeliver.ErrUnconfirmed}
)

// script is a transport that answers each attempt after one round trip.
type script struct {
	answer func(id string, attempt int) error

	mu       sync.Mutex
	sent     []*redeliver.Message
	attempts map[string]int
}

func (s *script) Send(msg *redeliver.Message, _ topology.Destination, done func(error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sent = append(s.sent, msg)
	s.attempts[msg.ID]++
	err := s.answer(msg.ID, s.attempts[msg.ID])
	time.AfterFunc(roundTrip, func() { done(err) })
}

func (*script) Close(context.Context) error { return nil }

func confirm(string, int) error { return nil }

func setup(t *testing.T, topic redelivertest.Topic, cfg redeliver.PublisherConfig, answer func(string, int) error) (redeliver.Publisher, *script) {
	t.Helper()
	s := &script{answer: answer, attempts: map[string]int{}}
	return publisher.New(topology.ManifestOf(redelivertest.Manifest(t, topic)), cfg, s, time.Now), s
}

func failures(t *testing.T, err error) []redeliver.PublishFailure {
	t.Helper()
	failed, ok := errors.AsType[*redeliver.PublishError](err)
	if !ok {
		t.Fatalf("got %v, want a PublishError", err)
	}
	return failed.Failed
}

func TestOrderSurvivesFailures(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, s := setup(t, redelivertest.Topic{Sequenced: true}, redeliver.PublisherConfig{}, func(id string, attempt int) error {
			switch {
			case id == "a1" && attempt < 3:
				return errLost
			case id == "b1":
				return redeliver.ErrRefused
			default:
				return nil
			}
		})
		var msgs []redeliver.Outgoing
		for _, id := range strings.Fields("a1 a2 b1 b2 c1 c2") {
			msgs = append(msgs, redeliver.Outgoing{ID: id, OrderingKey: id[:1]})
		}
		failed := failures(t, p.Publish(t.Context(), msgs...))
		if len(failed) != 2 || failed[0].Index != 2 || !errors.Is(failed[0].Err, redeliver.ErrRefused) ||
			failed[1].ID != "b2" || !strings.Contains(failed[1].Err.Error(), "not sent: an earlier message") {
			t.Errorf("failed: %v", failed)
		}
		var sent []string
		for _, m := range s.sent {
			sent = append(sent, m.ID)
		}
		if want := strings.Fields("a1 b1 c1 c2 a1 a1 a2"); !slices.Equal(sent, want) {
			t.Errorf("sent %q, want %q", sent, want)
		}
	})
}

func TestRetryTimeout(t *testing.T) {
	t.Parallel()
	for timeout, want := range map[time.Duration]time.Duration{0: 30 * time.Second, time.Minute: time.Minute, -1: 0} {
		synctest.Test(t, func(t *testing.T) {
			p, _ := setup(t, redelivertest.Topic{}, redeliver.PublisherConfig{RetryTimeout: timeout}, func(id string, attempt int) error {
				if id == "lost" && attempt == 1 {
					return errLost
				}
				return errDown
			})
			msgs := make([]redeliver.Outgoing, 1500) // more than the window
			msgs[0].ID = "lost"
			start := time.Now()
			err := p.Publish(t.Context(), msgs...)
			if took := time.Since(start); took < want || took > want+3*time.Second {
				t.Errorf("timeout %s: took %s", timeout, took)
			}
			failed := failures(t, err)
			if len(failed) != len(msgs) || !errors.Is(err, redeliver.ErrUnreachable) {
				t.Fatalf("timeout %s: %v", timeout, err)
			}
			for _, f := range failed {
				if errors.Is(f.Err, redeliver.ErrUnconfirmed) != (f.ID == "lost") {
					t.Fatalf("message %q: %v", f.ID, f.Err)
				}
			}
		})
	}
}

func TestCancel(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, s := setup(t, redelivertest.Topic{}, redeliver.PublisherConfig{}, confirm)
		ctx, cancel := context.WithTimeout(t.Context(), roundTrip*3/2)
		defer cancel()
		msgs := make([]redeliver.Outgoing, 2500)
		msgs[1000].Body = []byte("sent")
		failed := failures(t, p.Publish(ctx, msgs...))
		if len(s.sent) != 2000 || len(failed) != 1500 {
			t.Fatalf("%d sent, %d failed", len(s.sent), len(failed))
		}
		for _, f := range failed {
			if !errors.Is(f.Err, context.DeadlineExceeded) || errors.Is(f.Err, redeliver.ErrUnconfirmed) != (f.Index < 2000) {
				t.Fatalf("message %d: %v", f.Index, f.Err)
			}
		}
		clear(msgs[1000].Body)
		if body := string(s.sent[1000].Body); body != "sent" {
			t.Errorf("reusing the buffer changed a message in flight to %q", body)
		}
		if err := p.Publish(ctx, redeliver.Outgoing{}); !errors.Is(err, context.DeadlineExceeded) || len(s.sent) != 2000 {
			t.Errorf("after the deadline: %v, %d sent", err, len(s.sent))
		}
	})
}

func TestCloseWaitsForCalls(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, _ := setup(t, redelivertest.Topic{}, redeliver.PublisherConfig{}, confirm)
		start, result := time.Now(), make(chan error, 1)
		go func() { result <- p.Publish(t.Context(), redeliver.Outgoing{}) }()
		synctest.Wait()
		if err := errors.Join(p.Close(), p.Close()); err != nil || time.Since(start) != roundTrip {
			t.Errorf("Close returned %v after %s", err, time.Since(start))
		}
		if err := <-result; err != nil {
			t.Error(err)
		}
		if err := p.Publish(t.Context(), redeliver.Outgoing{}); !errors.Is(err, redeliver.ErrPublisherClosed) {
			t.Errorf("after Close: %v", err)
		}
	})
}
