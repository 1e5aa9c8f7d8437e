package rabbitmq_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

// urlAs is the URL of a new user who has exactly the role's permissions.
func (w *world) urlAs(role topology.AccessRole) string {
	w.t.Helper()
	may, err := rmqtopology.Permissions(w.doc, role)
	if err != nil {
		w.t.Fatal(err)
	}
	user, pass := rmqtest.User(w.t, w.broker, w.vhost, may.Configure, may.Write, may.Read)
	return w.broker.AMQPURLAs(w.vhost, user, pass)
}

func (w *world) publisherAt(url string) redeliver.Publisher {
	w.t.Helper()
	return w.publisherWith(url, redeliver.PublisherConfig{RetryTimeout: waitTimeout})
}

func (w *world) publisherWith(url string, cfg redeliver.PublisherConfig) redeliver.Publisher {
	w.t.Helper()
	p, err := rabbitmq.OpenPublisher(w.t.Context(), rabbitmq.Config{URL: url, Manifest: w.manifest, Publisher: cfg})
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { _ = p.Close() }) // some tests have cut the connection
	return p
}

func (w *world) mustPublish(p redeliver.Publisher, msgs ...redeliver.Outgoing) {
	w.t.Helper()
	if err := p.Publish(w.t.Context(), msgs...); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) mustFail(p redeliver.Publisher, msg redeliver.Outgoing, kind error, advice string) {
	w.t.Helper()
	if err := p.Publish(w.t.Context(), msg); !errors.Is(err, kind) || !strings.Contains(err.Error(), advice) {
		w.t.Errorf("got %v, want %q with %q", err, kind, advice)
	}
}

func boundToOrders(s *rmqtopology.Spec) {
	s.Bindings = []rmqtopology.Binding{{Source: "amq.topic", RoutingKey: "order.*"}}
}

func outgoing(ids []string) []redeliver.Outgoing {
	msgs := make([]redeliver.Outgoing, len(ids))
	for i, id := range ids {
		msgs[i] = redeliver.Outgoing{ID: id, Body: []byte(id)}
	}
	return msgs
}

func TestPublisherSendsProperties(t *testing.T) {
	t.Parallel()
	w := newWorld(t, boundToOrders)
	start, nested := time.Now(), map[string]any{"list": []any{"a"}}
	w.mustPublish(w.publisherAt(w.urlAs(topology.AccessPublisher)), redeliver.Outgoing{
		Body: []byte("body"), RoutingKey: "order.paid", Headers: map[string]any{"large": 1 << 40, "nested": nested},
		Type: "type", ContentType: "text/plain", ContentEncoding: "identity", CorrelationID: "request", ReplyTo: "replies", Priority: 3,
	})
	if depth := rmqtest.Depth(t, w.broker, w.vhost, "orders"); depth != 1 {
		t.Errorf("the queue has %d messages when Publish returns", depth)
	}
	handled := make(chan redeliver.Message, 1)
	w.consume(redeliver.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		handled <- *m
		return redeliver.Ack()
	}).await(redeliver.EventAcked, 1)
	m := <-handled
	got := fmt.Sprintln(string(m.Body), m.Exchange, m.RoutingKey, m.Type, m.ContentType, m.ContentEncoding, m.CorrelationID, m.ReplyTo, m.Priority)
	if got != "body amq.topic order.paid type text/plain identity request replies 3\n" || m.ID == "" {
		t.Errorf("id %q, properties %s", m.ID, got)
	}
	seen, _ := m.Headers["x-redeliver-first-seen"].(int64)
	if m.Headers["large"] != int64(1<<40) || !reflect.DeepEqual(m.Headers["nested"], nested) || seen < start.UnixMilli() || m.FirstSeen.Unix() != seen/1000 {
		t.Errorf("first seen %v, headers %v", m.FirstSeen, m.Headers)
	}
}

func TestPublisherReportsFailures(t *testing.T) {
	t.Parallel()
	w := newWorld(t, boundToOrders, func(s *rmqtopology.Spec) { s.HoldDelays = s.Retry.Delays })
	url := w.urlAs(topology.AccessPublisher)
	p, paid := w.publisherAt(url), redeliver.Outgoing{ID: "paid", RoutingKey: "order.paid"}
	w.mustFail(p, redeliver.Outgoing{RoutingKey: "invoice.paid"}, redeliver.ErrUnroutable, `"order.*" on amq.topic`)
	w.mustFail(p, redeliver.Outgoing{RoutingKey: "order.paid", Delay: time.Millisecond}, redeliver.ErrPermission, "delayed_publisher")
	w.mustFail(p, redeliver.Outgoing{RoutingKey: "order.paid", Delay: time.Second}, redeliver.ErrUnsupportedDelay, "orders-hold-20ms")
	w.mustFail(p, redeliver.Outgoing{RoutingKey: "order.paid", Type: strings.Repeat("x", 256)}, redeliver.ErrInvalidMessage, "at most 255")
	w.mustPublish(p, paid)
	w.drained("orders", "paid")

	if err := rmqtest.Channel(t, w.broker, w.vhost).QueueUnbind("orders", "order.*", "amq.topic", nil); err != nil {
		t.Fatal(err)
	}
	w.mustFail(p, paid, redeliver.ErrUnroutable, "redeliver verify")

	_, err := rabbitmq.OpenPublisher(t.Context(), rabbitmq.Config{URL: w.broker.AMQPURLAs(w.vhost, w.user, "wrong"), Manifest: w.manifest})
	if !errors.Is(err, redeliver.ErrCredentials) {
		t.Errorf("with a wrong password: %v", err)
	}
}

func TestPublisherDelays(t *testing.T) {
	t.Parallel()
	short := []time.Duration{100 * time.Millisecond, 300 * time.Millisecond}
	for name, tc := range map[string]struct {
		delay  time.Duration
		change func(*rmqtopology.Spec)
	}{
		"in place": {150 * time.Millisecond, func(*rmqtopology.Spec) {}},
		"hops":     {700 * time.Millisecond, func(s *rmqtopology.Spec) { s.Retry.Strategy = topology.Republish }},
		"jitter":   {300 * time.Millisecond, func(s *rmqtopology.Spec) { s.JitterShards, s.JitterFactor = 3, 0.5 }},
		"acemq":    {300 * time.Millisecond, func(s *rmqtopology.Spec) { s.Convention = topology.AceMQ }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, boundToOrders, func(s *rmqtopology.Spec) { s.HoldDelays, s.Retry.Delays = short, short }, tc.change)
			l := w.consume(redeliver.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
				// The broker counts whole milliseconds.
				if early := time.Until(time.UnixMilli(m.Headers["due"].(int64) - 1)); early > 0 {
					t.Errorf("message %q is %s early", m.ID, early)
				}
				if m.OriginalExchange != "amq.topic" || m.OriginalRoutingKey != "order.paid" || m.RetryCount != 0 {
					t.Errorf("received %+v", m)
				}
				return redeliver.Reject(errors.New("unwanted"))
			})
			p, msgs := w.publisherAt(w.urlAs(topology.AccessDelayedPublisher)), outgoing(ids(10))
			for i := range msgs {
				msgs[i].RoutingKey, msgs[i].Delay = "order.paid", tc.delay
				msgs[i].Headers = map[string]any{"due": time.Now().Add(tc.delay).UnixMilli()}
			}
			w.mustPublish(p, msgs...)
			l.await(redeliver.EventDeadLettered, len(msgs))
			w.drained(w.doc.DeadLetter.Name, ids(10)...)
		})
	}
}

func TestPublisherKeepsOrder(t *testing.T) {
	t.Parallel()
	sharded := func(s *rmqtopology.Spec) {
		s.Convention, s.SequenceShards, s.Retry.Delays = topology.Shove, 3, []time.Duration{time.Second}
	}
	for name, change := range map[string][]func(*rmqtopology.Spec){
		"one queue": {sequenced}, "shards": {sequenced, sharded}, "bound shards": {sequenced, sharded, boundToOrders},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const keys, each = 12, 10
			w := newWorld(t, change...)
			var msgs []redeliver.Outgoing
			for n := range keys * each {
				msgs = append(msgs, redeliver.Outgoing{OrderingKey: "order." + strconv.Itoa(n/each), Body: []byte(strconv.Itoa(n % each))})
			}
			p := w.publisherAt(w.urlAs(topology.AccessPublisher))
			if len(w.doc.Bindings) > 0 {
				w.mustFail(p, redeliver.Outgoing{OrderingKey: "order.1", RoutingKey: "order.paid"}, redeliver.ErrInvalidMessage, "selects the shard")
			}
			w.mustPublish(p, msgs...)
			var mu sync.Mutex
			bodies, key := map[string]string{}, redeliver.KeyFromHeader(redeliver.OrderingKeyHeader)
			l := w.consume(redeliver.Config{Sequence: &redeliver.Sequence{Key: key}}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
				if w.spec.SequenceShards > 0 && (m.RoutingKey != key(m) || m.Headers[redeliver.MessageIDHeader] != m.ID) {
					t.Errorf("routing key %q, headers %v", m.RoutingKey, m.Headers)
				}
				mu.Lock()
				defer mu.Unlock()
				bodies[key(m)] += string(m.Body)
				return redeliver.Ack()
			})
			l.await(redeliver.EventAcked, len(msgs))
			l.mustStop()
			for key, got := range bodies {
				if got != "0123456789" {
					t.Errorf("key %q has %s", key, got)
				}
			}
		})
	}
}

// beforeSend calls a function with the id of each message that is about to be sent.
type beforeSend func(id string)

func (f beforeSend) BeginPublish(_ context.Context, _ string, msg *redeliver.Message) func(error) {
	f(msg.ID)
	return func(error) {}
}

// Every message arrives although the connection is cut with a full window in flight.
func TestPublisherReconnects(t *testing.T) {
	t.Parallel()
	w := newWorld(t, onClassic)
	via, want := tcpproxy.New(t, w.broker.Address(), nil), ids(1200)
	proxyURL := via.Rewrite(w.urlAs(topology.AccessPublisher))
	p := w.publisherWith(proxyURL, redeliver.PublisherConfig{Telemetry: beforeSend(func(id string) {
		if id == want[1100] {
			via.Cut()
		}
	})})
	w.mustPublish(p, outgoing(want)...)

	// The publisher resends the messages that were unconfirmed at the cut, which are at most one window.
	testkit.ExpectDelivered(t, want, w.drainIDs("orders"), amqp.DefaultWindow)
}

func TestPublisherOutlastsRestart(t *testing.T) {
	t.Parallel()
	w := newWorldOn(t, rmqtest.Dedicated(t, rmqtest.Options{}))
	p := w.publisherAt(w.urlAs(topology.AccessPublisher))
	w.mustPublish(p, redeliver.Outgoing{ID: "before"})
	if err := w.broker.Halt(); err != nil {
		t.Fatal(err)
	}
	result := make(chan error, 1)
	go func() { result <- p.Publish(t.Context(), redeliver.Outgoing{ID: "during"}) }()
	if err := errors.Join(w.broker.Restart(t.Context()), <-result); err != nil {
		t.Fatal(err)
	}
	w.drained("orders", "before", "during")
}

func TestPublisherHealth(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	via := tcpproxy.New(t, w.broker.Address(), nil)
	proxyURL := via.Rewrite(w.urlAs(topology.AccessPublisher))
	p := w.publisherWith(proxyURL, redeliver.PublisherConfig{RetryTimeout: -1})
	expect := func(want redeliver.HealthStatus) {
		t.Helper()
		err := p.Publish(t.Context(), redeliver.Outgoing{})
		if h := redeliver.PublisherHealth(p).Health(); h.Status != want {
			t.Errorf("after %v: %+v, want %s", err, h, want)
		}
	}
	w.deleteQueue("orders")
	expect(redeliver.HealthDegraded)
	w.declare()
	expect(redeliver.HealthOK)
	via.Close()
	expect(redeliver.HealthDown)
}
