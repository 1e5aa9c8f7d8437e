package nats_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	natsgo "github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
)

// gate is a handler that returns the outcomes that the test sends, and reports why it was cancelled.
type gate struct {
	outcomes  chan redeliver.Outcome
	cancelled chan error
}

// consumeGated publishes messages, and waits until the consumer has all of them and its one worker has the first.
func (o *topic) consumeGated(messages int) (*nats.Consumer, gate) {
	o.t.Helper()
	for i := range messages {
		o.publish(strconv.Itoa(i), nil, nil)
	}
	g := gate{make(chan redeliver.Outcome), make(chan error, 100)}
	settings := redeliver.Config{Workers: 1, Prefetch: 20}
	c := o.consume(settings, func(ctx context.Context, _ *redeliver.Message) redeliver.Outcome {
		select {
		case outcome := <-g.outcomes:
			return outcome
		case <-ctx.Done():
			g.cancelled <- context.Cause(ctx)
		case <-o.t.Context().Done():
		}
		return redeliver.Ack()
	})
	conformance.WaitForStats(o.t, c, func(s redeliver.Stats) bool { return s.Running == 1 && s.InFlight == messages })
	return c, g
}

func (g gate) finish(t *testing.T, outcomes ...redeliver.Outcome) {
	t.Helper()
	for _, outcome := range outcomes {
		select {
		case g.outcomes <- outcome:
		case err := <-g.cancelled:
			t.Fatalf("the handler was cancelled: %v", err)
		}
	}
}

// Handlers finish before, during and after two outages. No message is delivered twice.
func TestSessionOutlastsItsConnection(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*topic) (repair func()){
		"restart": func(o *topic) func() {
			testkit.Must(o.t, o.server.Stop(0))
			return func() { testkit.Must(o.t, o.server.Restart(o.t.Context(), 0)) }
		},
		"network": func(o *topic) func() { return o.wires.refuse(errBoom) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := newTopic(t, orders())
			c, g := o.consumeGated(8)
			g.finish(t, redeliver.DeferFor(time.Hour))
			for range 2 {
				repair := fault(o)
				conformance.WaitForHealth(t, c, redeliver.HealthDown, "")
				g.finish(t, redeliver.Ack(), redeliver.RetryAfter(time.Hour, errBoom), redeliver.Reject(errBoom))
				repair()
				conformance.WaitForHealth(t, c, redeliver.HealthOK, "")
			}
			o.publish("new", nil, nil)
			g.finish(t, redeliver.Ack(), redeliver.Ack())
			testkit.WaitFor(t, func() (bool, string) { return o.left() == 3, fmt.Sprintf("%+v", c.Stats()) })
			s, n := c.Stats(), o.durable().Delivered.Consumer
			if n != 9 || s.Dropped > 0 || len(o.stored("orders-dlq")) != 2 {
				t.Errorf("%d deliveries of 9 messages: %+v", n, s)
			}
		})
	}
}

func TestSessionOutlastsARollingRestart(t *testing.T) {
	t.Parallel()
	spec := orders()
	spec.Replicas = 3
	o := newTopicOn(t, natstest.New(t, natstest.Options{Nodes: 3}), spec)
	c, g := o.consumeGated(4)
	for node := range 3 {
		testkit.Must(t, o.server.Sudden(node).Stop())
		g.finish(t, redeliver.Ack())
		testkit.Must(t, o.server.Restart(t.Context(), node))
	}
	g.finish(t, redeliver.Ack())
	conformance.WaitForHealth(t, c, redeliver.HealthOK, "")
	testkit.Must(t, c.Close())
	if s := c.Stats(); s.Delivered != 4 || s.Dropped > 0 {
		t.Errorf("%+v", s)
	}
}

func TestOutageBeyondTheLeaseEndsTheSession(t *testing.T) {
	t.Parallel()
	spec := orders()
	spec.AckWait = 3 * time.Second
	o := newTopic(t, spec)
	c, g := o.consumeGated(1)
	repair := o.wires.refuse(errBoom)
	if err := <-g.cancelled; !errors.Is(err, redeliver.ErrLeaseLost) {
		t.Errorf("the handler was cancelled with %v", err)
	}
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.SessionsLost == 1 })
	repair()
	g.finish(t, redeliver.Ack())
	testkit.WaitFor(t, func() (bool, string) { return o.left() == 0, "the message is not acked" })
}

func TestShutdownDoesNotWaitForAConnection(t *testing.T) {
	t.Parallel()
	o := newTopic(t, orders())
	c, g := o.consumeGated(1)
	o.wires.refuse(errBoom)
	conformance.WaitForHealth(t, c, redeliver.HealthDown, "boom")
	g.finish(t, redeliver.Ack())
	begun := time.Now()
	testkit.Must(t, c.Close())
	if s := c.Stats(); time.Since(begun) > 30*time.Second || s.Dropped != 1 {
		t.Errorf("closing took %s: %+v", time.Since(begun), s)
	}
}

// During the outage, another message gets the sequence of one whose ack waits for the connection.
func TestNoAckReachesAnotherMessage(t *testing.T) {
	t.Parallel()
	for _, fault := range []string{"recreated", "lost its tail"} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			o := newTopic(t, orders())
			restart := func(change func()) {
				testkit.Must(o.t, o.server.Stop(0))
				change()
				testkit.Must(t, o.server.Restart(t.Context(), 0))
				_, o.js = o.server.Connect(t)
			}
			backup, store := t.TempDir(), o.server.StoreDir(0)
			restart(func() { testkit.Must(t, os.CopyFS(backup, os.DirFS(store))) })
			c, g := o.consumeGated(1)
			repair := o.wires.refuse(errBoom)
			conformance.WaitForHealth(t, c, redeliver.HealthDown, "boom")
			g.finish(t, redeliver.Ack())
			if fault == "recreated" {
				testkit.Must(t, o.js.DeleteStream(t.Context(), "orders"))
				o.server.Provision(t, orders())
			} else {
				restart(func() { testkit.Must(t, errors.Join(os.RemoveAll(store), os.CopyFS(store, os.DirFS(backup)))) })
			}
			o.publish("other", nil, nil)
			durable, err := o.js.Consumer(t.Context(), "orders", "orders-consumer")
			testkit.Must(t, err)
			_, err = durable.Next()
			testkit.Must(t, err)
			repair()
			conformance.WaitForHealth(t, c, redeliver.HealthOK, "")
			testkit.Must(t, c.Close())
			if len(o.stored("orders")) != 1 {
				t.Errorf("the ack has removed the other message: %+v", c.Stats())
			}
		})
	}
}

func TestHeartbeatsContinueAfterARestart(t *testing.T) {
	t.Parallel()
	spec := orders()
	spec.AckWait = 10 * time.Second
	o := newTopic(t, spec)
	c, g := o.consumeGated(2)
	testkit.Must(o.t, o.server.Stop(0))
	time.Sleep(spec.AckWait / 3)
	testkit.Must(t, o.server.Restart(t.Context(), 0))
	time.Sleep(spec.AckWait)
	g.finish(t, redeliver.Ack(), redeliver.Ack())
	testkit.Must(t, c.Close())
	if n := o.durable().Delivered.Consumer; n != 2 || o.left() > 0 {
		t.Errorf("%d deliveries of 2 messages: %+v", n, c.Stats())
	}
}

// deniedOnce is a dialer and its connection. While isArmed is set, the next description of a consumer says "not found".
type deniedOnce struct {
	net.Conn
	isArmed *atomic.Bool
}

func (d deniedOnce) Dial(network, address string) (_ net.Conn, err error) {
	d.Conn, err = new(net.Dialer).DialContext(context.Background(), network, address)
	return d, err
}

func (d deniedOnce) Read(p []byte) (int, error) {
	const field = `"type":"io.nats.jetstream.api.v1.consumer_info_response"`
	n, err := d.Conn.Read(p)
	if i := bytes.Index(p[:n], []byte(field)); i >= 0 && d.isArmed.Swap(false) {
		copy(p[i:], fmt.Sprintf("%*s", len(field), `"error":{"code":404,"err_code":10014}`))
	}
	return n, err
}

func TestARestartingServerDoesNotProveADeletion(t *testing.T) {
	t.Parallel()
	spec := orders()
	spec.Replicas = 3
	o := newTopicOn(t, natstest.New(t, natstest.Options{Nodes: 3}), spec)
	cfg, dialer := o.config(topology.AccessConsumer), deniedOnce{isArmed: new(atomic.Bool)}
	cfg.Options = []natsgo.Option{natsgo.SetCustomDialer(dialer)}
	cfg.Handler = redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome {
		return redeliver.Ack()
	})
	c := o.run(nats.Open(t.Context(), cfg))
	conformance.WaitForHealth(t, c, redeliver.HealthOK, "")
	dialer.isArmed.Store(true)
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.RequestsFailed+s.SessionsLost > 0 })
	if s := c.Stats(); s.SessionsLost > 0 {
		t.Fatalf("one answer has ended the session: %+v", s)
	}
	testkit.Must(t, o.js.DeleteStream(t.Context(), "orders"))
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.SessionsLost > 0 })
}
