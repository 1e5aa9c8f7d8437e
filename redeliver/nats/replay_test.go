package nats_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	natsgo "github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
)

// A replay is stored although the stream's duplicate window still has the original's id.
func TestReplay(t *testing.T) {
	t.Parallel()
	spec := orders()
	spec.Subjects = []string{"shop.a", "shop.b"}
	o := newTopic(t, spec)
	o.publish("a", nil, nil)
	o.publish("b", nil, nil)
	o.reject(2, errBoom)
	_, err := o.js.PublishMsg(t.Context(), &natsgo.Msg{Subject: "orders-dlq", Header: natsgo.Header{topology.HeaderFailedIn: {"invoices"}}})
	testkit.Must(t, err)
	cfg := o.config(topology.AccessOperator)
	cfg.Consumer.Logger = slog.New(slog.DiscardHandler)
	for name, options := range map[string]redeliver.ReplayOptions{"KeepCount": {KeepCount: true}, "Exchange": {Exchange: "x"}, "parked": {From: redeliver.ReplayParked}} {
		if _, err := nats.Replay(t.Context(), cfg, options); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: got %v", name, err)
		}
	}
	replay := func(options redeliver.ReplayOptions, replayed, skipped, left int) {
		t.Helper()
		r, err := nats.Replay(t.Context(), cfg, options)
		if err != nil || r.Replayed != replayed || r.Skipped != skipped || r.Left != left || len(o.dead()) != left || o.left() != 3-left {
			t.Fatalf("%v, error %v; %d in the work queue", r, err, o.left())
		}
	}
	replay(redeliver.ReplayOptions{DryRun: true}, 2, 1, 3)
	replay(redeliver.ReplayOptions{RoutingKey: "shop.b", Filter: func(d *redeliver.DeadMessage) bool { return d.ID == "b" }}, 1, 2, 2)
	replay(redeliver.ReplayOptions{}, 1, 1, 1)

	c := o.consume(redeliver.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if m.RoutingKey != "shop."+m.ID || m.OriginalRoutingKey != "shop.a" || m.RetryCount != 0 {
			t.Errorf("the replayed message is %+v", m)
		}
		return redeliver.Reject(errBoom)
	})
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.DeadLettered == 2 && len(o.dead()) == 3 })
}
