package nats_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
)

func (o *topic) dead() []redeliver.DeadMessage {
	o.t.Helper()
	var all []redeliver.DeadMessage
	for _, m := range o.stored(o.doc.DeadLetter.Name) {
		all = append(all, consumer.ParseDead(m, o.doc.Headers))
	}
	return all
}

// reject dead-letters the topic's n messages.
func (o *topic) reject(n uint64, why error) {
	o.t.Helper()
	c := o.consume(redeliver.Config{}, always(redeliver.Reject(why)))
	conformance.WaitForStats(o.t, c, func(s redeliver.Stats) bool { return s.DeadLettered == n })
	testkit.Must(o.t, c.Close())
}

func TestHandleDead(t *testing.T) {
	t.Parallel()
	spec := orders()
	spec.Subjects = []string{"shop.order"}
	o := newTopic(t, spec)
	o.publish("a", []byte("body"), natsgo.Header{natstopology.HeaderExpectedStream: {"orders"}, "kept": {"yes"}})
	o.reject(1, errBoom)
	cfg := o.config(topology.AccessOperator)
	cfg.Consumer.Logger = slog.New(slog.DiscardHandler)
	var failed atomic.Bool
	c := o.run(nats.HandleDead(t.Context(), cfg, func(_ context.Context, d *redeliver.DeadMessage) error {
		if d.ID != "a" || string(d.Body) != "body" || d.OriginalQueue != "orders" || d.OriginalRoutingKey != "shop.order" || d.LastError != "rejected: boom" ||
			d.Headers["kept"] != "yes" || d.Headers[natstopology.HeaderExpectedStream] != nil || d.Headers[topology.HeaderFailedIn] != "orders" {
			t.Errorf("the dead letter is %+v", d)
		}
		if !failed.Swap(true) {
			return errBoom
		}
		return nil
	}))
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool {
		return s.Retried == 1 && s.Acked == 1 && len(o.dead()) == 0
	})
}

func TestOriginalStaysUntilItsCopyIsConfirmed(t *testing.T) {
	t.Parallel()
	o := newTopic(t, orders())
	c := o.consume(redeliver.Config{}, always(redeliver.Reject(errBoom)))
	testkit.Must(t, o.js.DeleteStream(t.Context(), "orders-dlq"))
	o.publish("a", nil, nil)
	conformance.WaitForHealth(t, c, redeliver.HealthDegraded, `published to queue "orders-dlq"`)
	if n := o.left(); n != 1 {
		t.Fatalf("%d messages are left", n)
	}
	o.server.Provision(t, orders())
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool {
		return s.DeadLettered == 1 && s.Handled == 1 && o.left() == 0
	})
	if n := len(o.dead()); n != 1 {
		t.Errorf("%d dead letters", n)
	}
}

// A redelivery after a lost ack makes no second copy. Another message with the same id and sequence does.
func TestCopiesAreDeduplicatedByOrigin(t *testing.T) {
	t.Parallel()
	spec := orders()
	spec.AckWait = natstopology.MinAckWait
	o := newTopic(t, spec)
	o.wires.drop(func(body string) bool { return body == "+ACK" })
	o.publish("a", nil, nil)
	c := o.consume(redeliver.Config{}, always(redeliver.Reject(errBoom)))
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.DeadLettered >= 2 })
	o.wires.drop(nil)
	conformance.WaitForStats(t, c, func(redeliver.Stats) bool { return o.left() == 0 })
	testkit.Must(t, c.Close())
	if n := len(o.dead()); n != 1 {
		t.Fatalf("%d dead letters, want 1", n)
	}
	testkit.Must(t, o.js.DeleteStream(t.Context(), "orders"))
	o.server.Provision(t, orders())
	o.publish("a", nil, nil)
	o.reject(1, errBoom)
	if n := len(o.dead()); n != 2 {
		t.Errorf("%d dead letters, want 2", n)
	}
}

func TestLargeCopiesLoseOnlyAddedHeaders(t *testing.T) {
	t.Parallel()
	for name, limit := range map[string]int{"max_payload": 1 << 20, "max_msg_size": 2000} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := newTopic(t, orders())
			if name == "max_msg_size" {
				o.changeStream("orders-dlq", func(c *jetstream.StreamConfig) { c.MaxMsgSize = int32(limit) })
			}
			const headers = len("NATS/1.0\r\nkept: yes\r\nNats-Msg-Id: 000\r\n\r\n")
			for _, spare := range []int{0, 500} {
				o.publish(strconv.Itoa(100+spare), bytes.Repeat([]byte("x"), limit-headers-spare), natsgo.Header{"kept": {"yes"}})
			}
			o.reject(2, errors.New(strings.Repeat("long ", 200)))
			for _, d := range o.dead() {
				roomy := len(d.Body) < limit-headers
				if d.Headers["kept"] != "yes" || roomy && (d.ID != "600" || d.Cause != "rejected" || d.OriginalRoutingKey != "orders") {
					t.Errorf("the copy of %d bytes has the headers %v", len(d.Body), d.Headers)
				}
			}
			if dead, left := len(o.dead()), o.left(); dead != 2 || left != 0 {
				t.Errorf("%d dead letters, %d left", dead, left)
			}
		})
	}
}
