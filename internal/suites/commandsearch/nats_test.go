package commandsearch

import (
	"errors"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

type natsWorld struct {
	directory
	t       *testing.T
	server  *natstest.Server
	js      jetstream.JetStream
	m       topology.Manifest
	variant int
}

func newNATS(t *testing.T, s scenario) world {
	t.Helper()
	return newNATSWith(t, s, natstest.Options{})
}

func newNATSWith(t *testing.T, s scenario, opts natstest.Options) *natsWorld {
	t.Helper()
	w := &natsWorld{t: t, server: natstest.New(t, opts), variant: s.Variant}
	_, w.js = w.server.Connect(t)
	for _, topic := range []string{review, mails, orders} {
		w.m = w.server.Provision(t, natstopology.Spec{
			Names: topology.Names{Topic: topic}, DeadLetterQueue: w.queue(deadLetters),
			StreamOptions: natstopology.StreamOptions{Replicas: opts.Nodes},
			Retry:         topology.RetryPolicy{MaxRetries: 3, Delays: []time.Duration{time.Minute}},
		})
		w.directory = append(w.directory, w.m)
	}
	return w
}

func (w *natsWorld) manifest() topology.Manifest { return w.m }
func (w *natsWorld) byName() []string            { return []string{w.queue(deadLetters), "--nats"} }
func (w *natsWorld) env() []string               { return []string{natsadmin.EnvName("url") + "=" + w.server.URL()} }

func (w *natsWorld) queue(topic string) string {
	if topic == deadLetters {
		return "orders-dlq"
	}
	return topic
}

func (w *natsWorld) store(letters []letter) {
	for _, l := range letters {
		_, err := w.js.PublishMsg(w.t.Context(), &nats.Msg{Subject: w.queue(deadLetters), Data: []byte(l.body()), Header: nats.Header{
			topology.HeaderMessageID: {l.ID}, topology.HeaderFailedIn: {l.topic}, topology.HeaderOriginalRoutingKey: {l.topic},
		}})
		testkit.Must(w.t, err)
	}
}

func (w *natsWorld) stream(topic string) jetstream.Stream {
	stream, err := w.js.Stream(w.t.Context(), w.queue(topic))
	testkit.Must(w.t, err)
	return stream
}

func (w *natsWorld) depth(topic string) int { return len(w.bodies(topic)) }

func (w *natsWorld) bodies(topic string) (bodies []string) {
	for stream, next := w.stream(topic), uint64(1); ; {
		m, err := stream.GetMsg(w.t.Context(), next, jetstream.WithGetMsgSubject(">"))
		if errors.Is(err, jetstream.ErrMsgNotFound) {
			return bodies
		}
		testkit.Must(w.t, err)
		bodies, next = append(bodies, string(m.Data)), m.Sequence+1
	}
}

// cause has a full stream refuse new messages, or drop old ones.
func (w *natsWorld) cause(f fault) func() {
	limit := func(n int64) {
		for _, topic := range []string{review, mails, orders} {
			cfg := w.stream(topic).CachedInfo().Config
			cfg.MaxMsgs, cfg.Discard = n, []jetstream.DiscardPolicy{jetstream.DiscardNew, jetstream.DiscardOld}[w.variant%2]
			_, err := w.js.UpdateStream(w.t.Context(), cfg)
			testkit.Must(w.t, err)
		}
	}
	if f != fullTarget {
		return nil
	}
	limit(targetLimit)
	return func() { limit(-1) }
}
