package kafka_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/kafka"
)

func TestReplayReachesOnlyItsGroup(t *testing.T) {
	t.Parallel()
	o := newTopic(t)
	o.produce(0, "a", "b", "c")
	var handled, dead calls
	o.consume(redeliver.Config{}, handled.acking(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if m.Headers[topology.HeaderReplays] == nil {
			return redeliver.Reject(errBoom)
		}
		if m.ID != o.work+":0:1" || m.RoutingKey != "b" || m.Headers[topology.HeaderCause] != nil {
			t.Errorf("the replayed message is %+v", m)
		}
		return redeliver.Ack()
	}))
	o.untilEmpty()
	cfg := o.config(topology.AccessOperator)
	cfg.Consumer.Logger = slog.New(slog.DiscardHandler)
	if _, err := kafka.Replay(t.Context(), cfg, redeliver.ReplayOptions{KeepCount: true}); err == nil ||
		!strings.Contains(err.Error(), "leave KeepCount unset") {
		t.Errorf("KeepCount is not refused: %v", err)
	}
	only := redeliver.ReplayOptions{Filter: func(d *redeliver.DeadMessage) bool { return string(d.Body) == "b" }}
	r, err := kafka.Replay(t.Context(), cfg, only)
	if err != nil || r.Replayed != 1 || r.Left != 2 || o.size(o.work) != 3 {
		t.Fatalf("%v, error %v", r, err)
	}
	handled.are(t, "a@0", "b@0", "c@0", "b@0")

	c := o.run(kafka.HandleDead(t.Context(), cfg, func(ctx context.Context, d *redeliver.DeadMessage) error {
		dead.acking()(ctx, &d.Message)
		return nil
	}))
	dead.are(t, "a@0", "c@0")
	if _, err := kafka.Replay(t.Context(), cfg, only); err == nil || !strings.Contains(err.Error(), "HandleDead") {
		t.Errorf("beside HandleDead: %v", err)
	}
	testkit.Must(t, c.Close())
	if r, err := kafka.Replay(t.Context(), cfg, redeliver.ReplayOptions{}); err != nil || r.Found != 0 {
		t.Errorf("after HandleDead: %v, error %v", r, err)
	}
}
