package nats_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
)

// otherTeam is a server with another team's streams and subscribers.
type otherTeam struct {
	t        *testing.T
	conn     *natsgo.Conn
	js       jetstream.JetStream
	cfg      nats.Config
	replicas int
}

// newOtherTeam starts a server. The publisher's user may not ask about streams.
func newOtherTeam(t *testing.T) otherTeam {
	t.Helper()
	server := natstest.New(t, natstest.Options{})
	url, err := server.SetUser(t.Context(), "writer", `{publish: ["*", "_INBOX.>"], subscribe: ["_INBOX.>"]}`)
	testkit.Must(t, err)
	conn, js := server.Connect(t)

	return otherTeam{t, conn.Conn, js, nats.Config{URL: url}, 1}
}

// create creates a stream whose subject is its name.
func (o otherTeam) create(cfg jetstream.StreamConfig) (jetstream.Stream, redeliver.Publisher) {
	o.t.Helper()
	cfg.Replicas = o.replicas
	stream, err := o.js.CreateStream(o.t.Context(), cfg)
	testkit.Must(o.t, err)

	return stream, publisherTo(o.t, o.cfg, redeliver.Destination{Name: cfg.Name})
}

// subscribe subscribes, and replies unless reply is "". It returns a function that counts the arrivals.
func (o otherTeam) subscribe(subject, reply string) func() int {
	o.t.Helper()
	counter, err := o.conn.SubscribeSync(subject)
	testkit.Must(o.t, err)
	if reply != "" {
		_, err = o.conn.Subscribe(subject, func(m *natsgo.Msg) { _ = m.Respond([]byte(reply)) })
		testkit.Must(o.t, err)
	}
	testkit.Must(o.t, o.conn.Flush())

	return func() int {
		testkit.Must(o.t, o.conn.Flush())
		n, _, _ := counter.Pending()
		return n
	}
}

func (o otherTeam) count(stream jetstream.Stream) uint64 {
	o.t.Helper()
	info, err := stream.Info(o.t.Context())
	testkit.Must(o.t, err)

	return info.State.Msgs
}

// expectFinal checks that a message fails for a cause, without resending until RetryTimeout.
func expectFinal(t *testing.T, p redeliver.Publisher, msg redeliver.Outgoing, kind error, cause string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 25*time.Second)
	defer cancel()

	err := p.Publish(ctx, msg)
	if !errors.Is(err, kind) || errors.Is(err, redeliver.ErrUnreachable) || ctx.Err() != nil ||
		!strings.Contains(err.Error(), cause) {
		t.Errorf("got %v, want %q with %q", err, kind, cause)
	}
	if health := redeliver.PublisherHealth(p).Health(); health.Status == redeliver.HealthDown {
		t.Errorf("the health is %+v", health)
	}
}

func TestDestinationWithOnlyASubscriber(t *testing.T) {
	t.Parallel()
	for name, reply := range map[string]string{"text": "ok", "error": `{"error":{"code":500}}`, "silent": ""} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := newOtherTeam(t)
			arrivals := o.subscribe("rpc", reply)
			p := publisherTo(t, o.cfg, redeliver.Destination{Name: "rpc"})

			expectFinal(t, p, redeliver.Outgoing{}, redeliver.ErrUnroutable, "subscriber")
			if n := arrivals(); n != 1 {
				t.Errorf("the message arrived %d times", n)
			}
		})
	}
}

func TestDestinationWithAStreamAndASubscriber(t *testing.T) {
	t.Parallel()
	o := newOtherTeam(t)
	stream, p := o.create(jetstream.StreamConfig{Name: "events"})
	arrivals := o.subscribe("events", "ok")

	testkit.Must(t, p.Publish(t.Context(), make([]redeliver.Outgoing, 2000)...))
	if arrivals() != 2000 || o.count(stream) != 2000 {
		t.Errorf("%d messages arrived, and %d are stored", arrivals(), o.count(stream))
	}
}

func TestDestinationMisspelled(t *testing.T) {
	t.Parallel()
	o := newOtherTeam(t)
	o.create(jetstream.StreamConfig{Name: "events"})
	p := publisherTo(t, o.cfg, redeliver.Destination{AllowNoSubscriber: true})

	testkit.Must(t, p.Publish(t.Context(), redeliver.Outgoing{RoutingKey: "events"}))
	expectFinal(t, p, redeliver.Outgoing{RoutingKey: "evnets"}, redeliver.ErrQueueNotFound, `"evnets"`)
	testkit.Must(t, p.Publish(t.Context(), redeliver.Outgoing{RoutingKey: "_INBOX.left"}))
}

func TestDestinationWaitsForAKnownStream(t *testing.T) {
	t.Parallel()
	o := newOtherTeam(t)
	_, p := o.create(jetstream.StreamConfig{Name: "events"})
	testkit.Must(t, p.Publish(t.Context(), redeliver.Outgoing{}))
	testkit.Must(t, o.js.DeleteStream(t.Context(), "events"))

	result := make(chan error, 1)
	go func() { result <- p.Publish(t.Context(), redeliver.Outgoing{}) }()
	testkit.WaitFor(t, func() (bool, string) {
		return redeliver.PublisherHealth(p).Health().Status != redeliver.HealthOK, "no attempt has failed"
	})

	o.create(jetstream.StreamConfig{Name: "events"})
	testkit.Must(t, <-result)
}

func TestDestinationWithoutAcks(t *testing.T) {
	t.Parallel()
	o := newOtherTeam(t)
	stream, p := o.create(jetstream.StreamConfig{Name: "events", NoAck: true, Duplicates: time.Second})

	expectFinal(t, p, redeliver.Outgoing{}, redeliver.ErrUnconfirmed, "no_ack")
	if n := o.count(stream); n != 1 {
		t.Errorf("the stream has %d messages", n)
	}
}

func TestDestinationLimits(t *testing.T) {
	t.Parallel()
	o := newOtherTeam(t)
	_, p := o.create(jetstream.StreamConfig{Name: "small", MaxMsgSize: 100, MaxMsgs: 1, Discard: jetstream.DiscardNew})

	expectFinal(t, p, redeliver.Outgoing{Body: make([]byte, 101)}, redeliver.ErrInvalidMessage, "size")
	expectFinal(t, p, redeliver.Outgoing{ID: "a", Body: make([]byte, 100)}, redeliver.ErrInvalidMessage, "size")
	testkit.Must(t, p.Publish(t.Context(), redeliver.Outgoing{Body: make([]byte, 100)}))
	expectFinal(t, p, redeliver.Outgoing{}, redeliver.ErrRefused, "maximum messages")
}

func TestDestinationFeatures(t *testing.T) {
	t.Parallel()
	newOtherTeam(t).checkFeatures()
}

func TestDestinationOnACluster(t *testing.T) {
	testtier.Full(t) // it waits for the server's election timeout
	t.Parallel()
	server := natstest.New(t, natstest.Options{Nodes: 3})
	conn, js := server.Connect(t)
	o := otherTeam{t, conn.Conn, js, nats.Config{URL: server.URL()}, 3}
	o.checkFeatures()

	writer, err := server.SetUser(t.Context(), "writer", `{publish: ["*"], subscribe: ["_INBOX.>"]}`)
	testkit.Must(t, err)
	for _, url := range []string{server.URL(), writer} {
		p := publisherTo(t, nats.Config{URL: url}, redeliver.Destination{Name: "evnets"})
		expectFinal(t, p, redeliver.Outgoing{}, redeliver.ErrQueueNotFound, `"evnets"`)
	}

	stream, unused := o.create(jetstream.StreamConfig{Name: "events"})
	used := publisherTo(t, nats.Config{URL: writer}, redeliver.Destination{Name: "events"})
	testkit.Must(t, used.Publish(t.Context(), redeliver.Outgoing{}))
	for node := range o.replicas {
		if natstest.NodeName(node) == stream.CachedInfo().Cluster.Leader {
			testkit.Must(t, server.Sudden(node).Kill())
		}
	}

	result := make(chan error, 1)
	go func() { result <- unused.Publish(t.Context(), redeliver.Outgoing{}) }()
	testkit.Must(t, used.Publish(t.Context(), redeliver.Outgoing{}))
	testkit.Must(t, <-result)
}

// checkFeatures sends the server's headers to streams that allow them, and to a stream that does not.
func (o otherTeam) checkFeatures() {
	t := o.t
	ordinary, toOrdinary := o.create(jetstream.StreamConfig{Name: "ordinary"})
	cases := []struct {
		stream  jetstream.StreamConfig
		headers map[string]any
		left    uint64
	}{
		{jetstream.StreamConfig{Name: "ttl", AllowMsgTTL: true}, map[string]any{"Nats-TTL": "1s"}, 0},
		{jetstream.StreamConfig{Name: "rollup", AllowRollup: true}, map[string]any{"Nats-Rollup": "sub"}, 2},
		{jetstream.StreamConfig{Name: "counter", AllowMsgCounter: true}, map[string]any{"Nats-Incr": "+1"}, 2},
		{jetstream.StreamConfig{Name: "window"}, map[string]any{"Nats-Msg-Id": "a"}, 1},
		{jetstream.StreamConfig{Name: "forwarded"}, map[string]any{"Nats-Expected-Stream": "orders"}, 2},
		{
			jetstream.StreamConfig{Name: "later", Subjects: []string{"later", "due"}, AllowMsgSchedules: true},
			map[string]any{"Nats-Schedule": "@at 2099-01-01T00:00:00Z", "Nats-Schedule-Target": "due"},
			1,
		},
	}
	for _, tc := range cases {
		stream, p := o.create(tc.stream)
		msg := redeliver.Outgoing{Headers: tc.headers}

		testkit.Must(t, p.Publish(t.Context(), msg, msg))
		testkit.WaitFor(t, func() (bool, string) { return o.count(stream) == tc.left, tc.stream.Name })
		testkit.Must(t, toOrdinary.Publish(t.Context(), msg))
	}

	if n := o.count(ordinary); n != uint64(len(cases)) {
		t.Errorf("the stream without features has %d messages", n)
	}
}

func TestDestinationBrokerHeaders(t *testing.T) {
	t.Parallel()
	o := newOtherTeam(t)
	o.create(jetstream.StreamConfig{Name: "events"})
	p := publisherTo(t, o.cfg, redeliver.Destination{Name: "events", BrokerHeaders: true})
	first := redeliver.Outgoing{Headers: map[string]any{"Nats-Expected-Last-Subject-Sequence": 0}}

	testkit.Must(t, p.Publish(t.Context(), first))
	expectFinal(t, p, first, redeliver.ErrRefused, "wrong last sequence")
	expectFinal(t, p, redeliver.Outgoing{Headers: map[string]any{"Nats-Rollup": "sub"}}, redeliver.ErrRefused, "rollup")

	stream, _ := o.create(jetstream.StreamConfig{Name: "state", AllowRollup: true})
	p = publisherTo(t, o.cfg, redeliver.Destination{Name: "state", BrokerHeaders: true})
	rollup := redeliver.Outgoing{Headers: map[string]any{"Nats-Rollup": "sub"}}
	testkit.Must(t, p.Publish(t.Context(), rollup, rollup))
	testkit.WaitFor(t, func() (bool, string) { return o.count(stream) == 1, "the rollup has kept a message" })
}

func TestDestinationInAnotherDomain(t *testing.T) {
	t.Parallel()
	hub, leaf := natstest.NewLeaf(t)
	conn, js := hub.Connect(t)
	o := otherTeam{t, conn.Conn, js, nats.Config{URL: leaf.URL()}, 1}
	_, p := o.create(jetstream.StreamConfig{Name: "events"})

	testkit.WaitFor(t, func() (bool, string) {
		return p.Publish(t.Context(), redeliver.Outgoing{}) == nil, "the leaf node does not know the subject"
	})
	misspelled := publisherTo(t, o.cfg, redeliver.Destination{Name: "evnets"})
	expectFinal(t, misspelled, redeliver.Outgoing{}, redeliver.ErrQueueNotFound, `"evnets"`)
}

func TestPublisherWithOnlyASubscriber(t *testing.T) {
	t.Parallel()
	o := newTopic(t, orders())
	p := o.publisher(time.Minute)
	testkit.Must(t, o.js.DeleteStream(t.Context(), "orders"))
	arrivals := otherTeam{t: t, conn: o.js.Conn()}.subscribe("orders", "ok")

	expectFinal(t, p, redeliver.Outgoing{}, redeliver.ErrUnroutable, "no stream")
	if n := arrivals(); n != 1 {
		t.Errorf("the message arrived %d times", n)
	}
}
