package redis_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redis"
)

// proxy is one address in front of changing servers. An open connection stays with its server.
type proxy struct {
	*tcpproxy.Proxy
	// loses, if set, is a command. Its next reply that has an entry is lost with its connection.
	loses atomic.Pointer[string]
}

func newProxy(t *testing.T, to string) *proxy {
	t.Helper()
	p := new(proxy)
	p.Proxy = tcpproxy.New(t, to, p.relay)
	return p
}

func (p *proxy) relay(client, server net.Conn) {
	var request atomic.Pointer[string]
	request.Store(new(""))
	go func() {
		defer server.Close()
		for buffer := make([]byte, 1<<16); ; {
			n, err := client.Read(buffer)
			request.Store(new(string(buffer[:n])))
			if _, failed := server.Write(buffer[:n]); err != nil || failed != nil {
				return
			}
		}
	}()
	for reply := make([]byte, 1<<16); ; {
		n, err := server.Read(reply)
		command := p.loses.Load()
		lost := command != nil && strings.Contains(*request.Load(), *command) &&
			bytes.Contains(reply[:n], []byte("payload"))
		if err != nil || lost && p.loses.CompareAndSwap(command, nil) {
			return
		}
		_, _ = client.Write(reply[:n])
	}
}

// behindProxy creates the users of consumer and publisher, and has them connect through a proxy.
func (o *topic) behindProxy() *proxy {
	p := newProxy(o.t, o.server.Address())
	for _, role := range []topology.AccessRole{topology.AccessConsumer, topology.AccessPublisher} {
		o.urls[role] = p.Rewrite(o.config(role).URL)
	}
	return p
}

// gate is a handler that returns the outcomes that the test sends, and reports why it was cancelled.
type gate struct {
	outcomes  chan redeliver.Outcome
	cancelled chan error
}

// consumeGated publishes messages, and waits until the consumer has all of them and its one worker has the first.
func (o *topic) consumeGated(messages int) (*redis.Consumer, gate) {
	o.t.Helper()
	for i := range messages {
		o.publish(strconv.Itoa(i))
	}
	g := gate{make(chan redeliver.Outcome), make(chan error, 100)}
	settings := redeliver.Config{Workers: 1, Prefetch: 20}
	c := o.consume(settings, func(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
		if m.RetryCount > 0 {
			o.t.Errorf("message %q has spent a delivery", m.ID)
		}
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

// untilLeft waits until the group has n messages left, and checks that no outcome was discarded.
func (o *topic) untilLeft(n, dead int) {
	o.t.Helper()
	testkit.WaitFor(o.t, func() (bool, string) {
		left, err := o.count()
		return err == nil && left == n, fmt.Sprintf("%d are left, error %v: %+v", left, err, o.last.Stats())
	})
	if s := o.last.Stats(); s.Dropped+s.LeasesLost+s.SetAsideFailed > 0 || len(o.stored(dlq)) != dead {
		o.t.Errorf("%d dead letters: %+v", len(o.stored(dlq)), s)
	}
}

// Handlers finish during and after two restarts.
func TestSessionOutlastsARestart(t *testing.T) {
	t.Parallel()
	each(t, func(t *testing.T, o *topic) {
		c, g := o.consumeGated(7)
		for _, stop := range []func(){o.server.Stop, o.server.Kill} {
			stop()
			conformance.WaitForHealth(t, c, redeliver.HealthDown, "")
			g.finish(t, redeliver.Ack(), redeliver.RetryAfter(time.Hour, errBoom), redeliver.Reject(errBoom))
			testkit.Must(t, o.server.Restart(t.Context()))
			conformance.WaitForHealth(t, c, redeliver.HealthOK, "")
		}
		o.publish("new")
		g.finish(t, redeliver.Ack(), redeliver.Ack())
		o.untilLeft(2, 2)
	})
}

func TestLostReplySpendsNoDelivery(t *testing.T) {
	t.Parallel()
	o := newTopic(t, redistest.Options{}, orders())
	p := o.behindProxy()
	_, g := o.consumeGated(1)
	p.loses.Store(new("\r\nxreadgroup\r\n"))
	o.publish("new")
	testkit.WaitFor(t, func() (bool, string) { return p.loses.Load() == nil, "no reply was lost" })
	g.finish(t, redeliver.Ack(), redeliver.Ack())
	o.untilLeft(0, 0)
}

func TestOutageBeyondTheLeaseEndsTheSession(t *testing.T) {
	t.Parallel()
	spec := orders()
	spec.Lease = 3 * time.Second
	o := newTopic(t, redistest.Options{}, spec)
	c, g := o.consumeGated(1)
	o.server.Stop()
	if err := <-g.cancelled; !errors.Is(err, redeliver.ErrLeaseLost) {
		t.Errorf("the handler was cancelled with %v", err)
	}
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.SessionsLost == 1 })
}

func TestEntryThatWasTakenDuringAnOutageIsLost(t *testing.T) {
	t.Parallel()
	o := newTopic(t, redistest.Options{}, orders())
	p := o.behindProxy()
	c, g := o.consumeGated(1)
	p.SetTarget("")
	o.do("client", "kill", "user", o.user(topology.AccessConsumer))
	conformance.WaitForHealth(t, c, redeliver.HealthDown, "")
	o.claim(o.pending()[0].ID, "other", 0)
	p.SetTarget(o.server.Address())
	if err := <-g.cancelled; !errors.Is(err, redeliver.ErrLeaseLost) {
		t.Errorf("the handler was cancelled with %v", err)
	}
}

// The old master becomes a replica, and keeps its connections.
func TestClientsFollowAFailoverBehindOneAddress(t *testing.T) {
	t.Parallel()
	for name, first := range map[string]redeliver.Outcome{"ack": redeliver.Ack(), "copy": redeliver.Reject(errBoom)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := newTopic(t, redistest.Options{}, orders())
			p := o.behindProxy()
			replica, publisher := o.server.NewReplica(t, redistest.Options{}), o.publisher(20*time.Second)
			_, g := o.consumeGated(2)
			o.do("failover")
			o.server, o.admin = replica, replica.Connect(t)
			testkit.WaitFor(t, func() (bool, string) {
				info := o.do("info", "replication").String()
				return strings.Contains(info, "role:master"), info
			})
			p.SetTarget(replica.Address())
			g.finish(t, first)
			testkit.Must(t, publisher.Publish(t.Context(), redeliver.Outgoing{ID: "new"}))
			g.finish(t, redeliver.Reject(errBoom), redeliver.Ack())
			o.untilLeft(0, map[string]int{"ack": 1, "copy": 2}[name])
		})
	}
}
