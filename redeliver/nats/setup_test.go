package nats_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/natstransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
)

var errBoom = errors.New("boom")

// topic is a provisioned topic on a server of its own.
type topic struct {
	t      *testing.T
	server *natstest.Server
	js     jetstream.JetStream
	doc    topology.Manifest
	wires  wires
	urls   map[topology.AccessRole]string
	// last is the consumer that was opened last.
	last *nats.Consumer
}

// orders is the usual topic. Its leases outlast a test.
func orders() natstopology.Spec {
	return natstopology.Spec{
		Names: topology.Names{Topic: "orders"}, DeadLetterQueue: "orders-dlq", AckWait: 5 * time.Minute,
		Retry: topology.RetryPolicy{Strategy: topology.InPlace, MaxRetries: 3, Delays: []time.Duration{20 * time.Millisecond}},
	}
}

func newTopic(t *testing.T, spec natstopology.Spec) *topic {
	t.Helper()
	return newTopicOn(t, natstest.New(t, natstest.Options{}), spec)
}

func newTopicOn(t *testing.T, server *natstest.Server, spec natstopology.Spec) *topic {
	t.Helper()
	o := &topic{t: t, server: server, urls: map[topology.AccessRole]string{}}
	_, o.js = server.Connect(t)
	if spec.ExistingStream != "" {
		_, err := o.js.CreateStream(t.Context(), jetstream.StreamConfig{Name: spec.ExistingStream, Subjects: []string{spec.ExistingStream + ".>"}})
		testkit.Must(t, err)
	}
	o.doc = server.Provision(t, spec)
	return o
}

// config connects as a user with exactly the computed permissions of a role.
func (o *topic) config(role topology.AccessRole) nats.Config {
	o.t.Helper()
	m, err := redeliver.ParseManifest(o.doc.Encode())
	testkit.Must(o.t, err)
	if o.urls[role] == "" {
		o.urls[role] = o.server.URLForRole(o.t, o.doc, role)
	}
	return nats.Config{URL: o.urls[role], Manifest: m, Options: []natsgo.Option{natsgo.SetCustomDialer(&o.wires)}}
}

// consume runs a consumer until the test ends.
func (o *topic) consume(settings redeliver.Config, handler redeliver.HandlerFunc) *nats.Consumer {
	o.t.Helper()
	cfg, log := o.config(topology.AccessConsumer), conformance.NewLog(o.t)
	cfg.Handler, cfg.Consumer = handler, settings
	cfg.Consumer.Logger, cfg.Consumer.DrainTimeout = slog.New(slog.NewTextHandler(log, nil)), time.Minute
	return o.run(nats.Open(o.t.Context(), cfg))
}

func (o *topic) run(c *nats.Consumer, err error) *nats.Consumer {
	o.t.Helper()
	testkit.Must(o.t, err)
	go func() { _ = c.Run(context.Background()) }() // Close returns the same
	o.t.Cleanup(func() { _ = c.Close() })
	o.last = c
	return c
}

// disconnect ends the last consumer's session. Its user is denied meanwhile, because it would reconnect otherwise.
func (o *topic) disconnect() {
	before := o.last.Stats().SessionsLost
	defer o.wires.refuse(&natsapi.PermissionError{Subject: ">"})()
	conformance.WaitForStats(o.t, o.last, func(s redeliver.Stats) bool { return s.SessionsLost > before })
}

func (o *topic) publish(id string, body []byte, header natsgo.Header) {
	o.t.Helper()
	_, err := o.js.PublishMsg(o.t.Context(), &natsgo.Msg{Subject: o.doc.WorkQueue.JetStream.Subjects[0], Data: body, Header: header}, jetstream.WithMsgID(id))
	testkit.Must(o.t, err)
}

func (o *topic) stream(name string) jetstream.Stream {
	o.t.Helper()
	s, err := o.js.Stream(o.t.Context(), name)
	testkit.Must(o.t, err)
	return s
}

func (o *topic) changeStream(name string, change func(*jetstream.StreamConfig)) {
	o.t.Helper()
	config := o.stream(name).CachedInfo().Config
	change(&config)
	_, err := o.js.UpdateStream(o.t.Context(), config)
	testkit.Must(o.t, err)
}

func (o *topic) durable() *jetstream.ConsumerInfo {
	o.t.Helper()
	c, err := o.js.Consumer(o.t.Context(), o.doc.WorkQueue.JetStream.Stream, o.doc.WorkQueue.JetStream.Consumer)
	testkit.Must(o.t, err)
	return c.CachedInfo()
}

// left counts the messages that the durable consumer has not had acked.
func (o *topic) left() int {
	o.t.Helper()
	info := o.durable()
	return int(info.NumPending) + info.NumAckPending
}

func (o *topic) stored(name string) []redeliver.Message {
	o.t.Helper()
	s := o.stream(name)
	var all []redeliver.Message
	for seq := max(1, s.CachedInfo().State.FirstSeq); seq <= s.CachedInfo().State.LastSeq; seq++ {
		m, err := s.GetMsg(o.t.Context(), seq)
		if !errors.Is(err, jetstream.ErrMsgNotFound) {
			testkit.Must(o.t, err)
			all = append(all, natstransport.MessageOf(m.Subject, m.Header, m.Data, m.Time))
		}
	}
	return all
}

func always(o redeliver.Outcome) redeliver.HandlerFunc {
	return func(context.Context, *redeliver.Message) redeliver.Outcome { return o }
}

// wires dials the library's connections, so that a test can cut them or lose what they send.
type wires struct {
	mu    sync.Mutex
	conns []net.Conn
	// refusal, if set, fails every dial.
	refusal error
	// latency delays every read. It is set before the first connection.
	latency time.Duration
	// drops, if set, selects the protocol messages that never reach the server, by their bodies. It sees those whose subjects
	// start with prefix.
	drops  func(body string) bool
	prefix string
}

func (w *wires) Dial(network, address string) (net.Conn, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.refusal != nil {
		return nil, w.refusal
	}
	conn, err := (&net.Dialer{}).DialContext(context.Background(), network, address)
	if err != nil {
		return nil, err
	}
	w.conns = append(w.conns, conn)
	return lossy{conn, w}, nil
}

func (w *wires) cut() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, conn := range w.conns {
		_ = conn.Close()
	}
}

// refuse cuts the connections, and fails new ones until repair is called.
func (w *wires) refuse(err error) (repair func()) {
	set := func(err error) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.refusal = err
	}
	set(err)
	w.cut()
	return func() { set(nil) }
}

// drop loses settlements and heartbeats.
func (w *wires) drop(drops func(body string) bool) { w.dropOn("$JS.ACK.", drops) }

func (w *wires) dropOn(prefix string, drops func(body string) bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.prefix, w.drops = prefix, drops
}

type lossy struct {
	net.Conn
	w *wires
}

func (c lossy) Read(p []byte) (int, error) {
	time.Sleep(c.w.latency)
	return c.Conn.Read(p)
}

// Write relies on the client to write whole protocol messages.
func (c lossy) Write(p []byte) (int, error) {
	c.w.mu.Lock()
	kept := p
	if c.w.drops != nil {
		kept = nil
		lines := bytes.SplitAfter(p, []byte("\r\n"))
		for i := 0; i < len(lines); i++ {
			if bytes.HasPrefix(lines[i], []byte("PUB "+c.w.prefix)) && c.w.drops(string(bytes.TrimSpace(lines[i+1]))) {
				i++
			} else {
				kept = append(kept, lines[i]...)
			}
		}
	}
	c.w.mu.Unlock()
	_, err := c.Conn.Write(kept)
	return len(p), err
}
