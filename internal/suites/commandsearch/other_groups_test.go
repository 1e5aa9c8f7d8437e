package commandsearch

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	goredis "github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redis"
)

const events = "events"

type groupConsumer interface {
	conformance.Observable
	Run(context.Context) error
	Close() error
}

// fanOut is a world in which several groups read the stream events.
type fanOut interface {
	subscribe(topic string) topology.Manifest
	unsubscribe(topic string)
	open(redeliver.Manifest, redeliver.Handler) (groupConsumer, error)
	publishEvent()
	// forwardLast publishes a new message with the headers of the stream's last one, as another client may.
	forwardLast()
}

func (w *natsWorld) createEvents() {
	_, err := w.js.CreateOrUpdateStream(w.t.Context(), jetstream.StreamConfig{Name: events})
	testkit.Must(w.t, err)
}

func (w *natsWorld) subscribe(topic string) topology.Manifest {
	w.createEvents()
	return w.server.Provision(w.t, natstopology.Spec{
		Names: topology.Names{Topic: topic}, ExistingStream: events, DeadLetterQueue: w.queue(deadLetters),
	})
}

func (w *natsWorld) unsubscribe(topic string) {
	testkit.Must(w.t, w.js.DeleteConsumer(w.t.Context(), events, topic+"-consumer"))
}

func (w *natsWorld) open(m redeliver.Manifest, h redeliver.Handler) (groupConsumer, error) {
	return nats.Open(w.t.Context(), nats.Config{URL: w.server.URL(), Manifest: m, Handler: h, Consumer: quiet})
}

func (w *natsWorld) publishEvent() {
	_, err := w.js.Publish(w.t.Context(), events, []byte("{}"))
	testkit.Must(w.t, err)
}

func (w *natsWorld) forwardLast() {
	last, err := w.stream(events).GetLastMsgForSubject(w.t.Context(), events)
	testkit.Must(w.t, err)

	last.Header.Set(natstopology.HeaderMessageID, "forwarded")
	_, err = w.js.PublishMsg(w.t.Context(), &natsgo.Msg{Subject: events, Header: last.Header, Data: last.Data})
	testkit.Must(w.t, err)
}

func (w *redisWorld) createEvents() {
	if w.client.Exists(w.t.Context(), events).Val() == 0 {
		testkit.Must(w.t, w.client.Do(w.t.Context(), "xadd", events, "maxlen", 0, "*", "payload", "").Err())
	}
}

func (w *redisWorld) subscribe(topic string) topology.Manifest {
	w.createEvents()
	return w.server.Provision(w.t, redistopology.Spec{
		Identity:        redistopology.Identity{Names: topology.Names{Topic: topic}, ExistingStream: events},
		DeadLetterQueue: w.queue(deadLetters),
	})
}

func (w *redisWorld) unsubscribe(topic string) {
	testkit.Must(w.t, w.client.XGroupDestroy(w.t.Context(), events, topic).Err())
}

func (w *redisWorld) open(m redeliver.Manifest, h redeliver.Handler) (groupConsumer, error) {
	return redis.Open(w.t.Context(), redis.Config{URL: w.url, Manifest: m, Handler: h, Consumer: quiet})
}

func (w *redisWorld) publishEvent() {
	testkit.Must(w.t, w.client.Do(w.t.Context(), "xadd", events, "*", "payload", "{}").Err())
}

func (w *redisWorld) forwardLast() {
	last, err := w.client.XRevRangeN(w.t.Context(), events, "+", "-", 1).Result()
	testkit.Must(w.t, err)

	last[0].Values["payload"] = "another event"
	testkit.Must(w.t, w.client.XAdd(w.t.Context(), &goredis.XAddArgs{Stream: events, Values: last[0].Values}).Err())
}

// service is one group's consumer.
type service struct {
	groupConsumer
	t        *testing.T
	manifest redeliver.Manifest
	isDown   atomic.Bool
}

func startService(t *testing.T, w fanOut, m redeliver.Manifest) *service {
	t.Helper()
	s := &service{t: t, manifest: m}

	var err error
	s.groupConsumer, err = w.open(m, s)
	testkit.Must(t, err)

	go func() { _ = s.Run(context.Background()) }() // Close returns the same error
	t.Cleanup(func() { testkit.Must(t, s.Close()) })
	return s
}

func (s *service) Handle(_ context.Context, m *redeliver.Message) redeliver.Outcome {
	if _, isMarked := m.Headers[topology.HeaderReplayMark]; isMarked {
		s.t.Error("a handler got a replay's mark, and could forward it")
	}
	if group, hasGroup := m.Headers[topology.HeaderFailedGroup]; hasGroup && m.Headers[topology.HeaderReplays] != nil {
		s.t.Errorf("a replayed message still names the group %v", group)
	}
	if s.isDown.Load() {
		return redeliver.Retry(errors.New("the database is down"))
	}
	return redeliver.Ack()
}

func (s *service) await(acked, deadLettered, skipped uint64) {
	s.t.Helper()
	conformance.WaitForStats(s.t, s, func(got redeliver.Stats) bool {
		return got.Acked == acked && got.DeadLettered == deadLettered && got.Skipped == skipped
	})
}

// startBillingAndMailing runs two services on one stream, which share the dead-letter queue. Billing is down.
func startBillingAndMailing(t *testing.T, broker string) (r *run, w fanOut, billing, mailing *service) {
	t.Helper()
	r = newRun(t, broker, scenario{Command: "replay"})
	w, _ = r.world.(fanOut)

	start := func(topic string) *service {
		encoded := w.subscribe(topic).Encode()
		testkit.Must(t, os.WriteFile(filepath.Join(r.dir, topic+".json"), encoded, 0o600))
		m, err := redeliver.ParseManifest(encoded)
		testkit.Must(t, err)
		return startService(t, w, m)
	}

	mailing = start("mailing") // it runs before the other group exists
	billing = start("billing")
	billing.isDown.Store(true)

	awaitNextSecond()
	return r, w, billing, mailing
}

func TestAReplayReachesOnlyTheGroupThatFailed(t *testing.T) {
	t.Parallel()
	const messages = 10

	for name, c := range map[string]struct {
		lines []string
		// mailsAgain is how many messages mailing handles a second time.
		mailsAgain uint64
	}{
		"a manifest":    {lines: []string{"dlq replay billing.json"}},
		"all topics":    {lines: []string{"dlq replay --all-topics billing.json mailing.json"}},
		"every group":   {lines: []string{"dlq replay billing.json --all-groups"}, mailsAgain: messages},
		"a target":      {lines: []string{"dlq replay billing.json --to events"}, mailsAgain: messages},
		"another topic": {lines: []string{"dlq replay mailing.json --other-topics"}, mailsAgain: messages},
		"an import": {
			lines:      []string{"dlq export billing.json out", "dlq import billing.json out --replay"},
			mailsAgain: messages,
		},
	} {
		for _, broker := range []string{"nats", "redis"} {
			t.Run(broker+"/"+name, func(t *testing.T) {
				t.Parallel()
				r, w, billing, mailing := startBillingAndMailing(t, broker)
				for range messages {
					w.publishEvent()
				}
				billing.await(0, messages, 0)
				billing.isDown.Store(false)

				for _, line := range c.lines {
					r.expectLine(line, 0)
				}
				billing.await(messages, messages, 0)
				mailing.await(messages+c.mailsAgain, 0, messages-c.mailsAgain)

				w.forwardLast()
				billing.await(messages+1, messages, 0)
				mailing.await(messages+c.mailsAgain+1, 0, messages-c.mailsAgain)
			})
		}
	}
}

func TestTwoFailedGroupsEachGetOneCopy(t *testing.T) {
	t.Parallel()
	for _, broker := range []string{"nats", "redis"} {
		t.Run(broker, func(t *testing.T) {
			t.Parallel()
			r, w, billing, mailing := startBillingAndMailing(t, broker)
			mailing.isDown.Store(true)
			w.publishEvent()
			for _, s := range []*service{billing, mailing} {
				s.await(0, 1, 0)
				s.isDown.Store(false)
			}

			r.expectLine("dlq replay --all-topics --"+broker, 0, "2 replayed", "Other clients handle")
			billing.await(1, 1, 1)
			mailing.await(1, 1, 1)
		})
	}
}

// replayToStoppedServices replays one message of billing while neither service runs.
func replayToStoppedServices(t *testing.T, broker string) (w fanOut, billing, mailing redeliver.Manifest) {
	t.Helper()
	r, w, failed, healthy := startBillingAndMailing(t, broker)
	w.publishEvent()
	failed.await(0, 1, 0)
	healthy.await(1, 0, 0)

	testkit.Must(t, failed.Close())
	testkit.Must(t, healthy.Close())
	r.expectLine("dlq replay billing.json", 0)
	return w, failed.manifest, healthy.manifest
}

func TestAStoppedGroupSkipsAReplayAfterItsRestart(t *testing.T) {
	t.Parallel()
	for _, broker := range []string{"nats", "redis"} {
		t.Run(broker, func(t *testing.T) {
			t.Parallel()
			w, billing, mailing := replayToStoppedServices(t, broker)

			startService(t, w, mailing).await(0, 0, 1)
			startService(t, w, billing).await(1, 0, 0)
		})
	}
}

func TestAFailedTopicThatTakesAnothersNamesGetsItsReplay(t *testing.T) {
	t.Parallel()
	for _, broker := range []string{"nats", "redis"} {
		t.Run(broker, func(t *testing.T) {
			t.Parallel()
			w, _, mailing := replayToStoppedServices(t, broker)

			w.unsubscribe("mailing")
			w.unsubscribe("billing")
			w.subscribe("mailing")

			// The new group starts at the first message, so it gets the original too.
			startService(t, w, mailing).await(2, 0, 0)
		})
	}
}

func TestASharedQueueIsTitledWithoutATopic(t *testing.T) {
	t.Parallel()
	for _, broker := range []string{"nats", "redis"} {
		t.Run(broker, func(t *testing.T) {
			t.Parallel()
			r, w, billing, _ := startBillingAndMailing(t, broker)
			w.publishEvent()
			billing.await(0, 1, 0)

			r.expectLine("dlq summary billing.json", 0, "of topic billing")

			summary := r.expectLine("dlq summary "+strings.Join(r.byName(), " "), 0, "1 scanned")
			if strings.Contains(summary, "of topic") {
				t.Errorf("the summary of the whole queue names one topic:\n%s", summary)
			}
		})
	}
}
