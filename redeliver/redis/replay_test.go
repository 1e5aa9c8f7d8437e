package redis_test

import (
	"context"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redis"
)

func TestReplay(t *testing.T) {
	t.Parallel()
	each(t, func(t *testing.T, o *topic) {
		o.publish("a", "b")
		o.reject(2)
		o.do("xadd", dlq, "*", topology.HeaderFailedIn, "invoices")
		cfg := o.config(topology.AccessOperator)
		for name, options := range map[string]redeliver.ReplayOptions{"KeepCount": {KeepCount: true}, "RoutingKey": {RoutingKey: "x"}, "parked": {From: redeliver.ReplayParked}} {
			if _, err := redis.Replay(t.Context(), cfg, options); err == nil || !strings.Contains(err.Error(), name) {
				t.Errorf("%s: got %v", name, err)
			}
		}
		replay := func(options redeliver.ReplayOptions, replayed, skipped, left int) {
			t.Helper()
			r, err := redis.Replay(t.Context(), cfg, options)
			if err != nil || r.Replayed != replayed || r.Skipped != skipped || r.Left != left || len(o.stored(dlq)) != left || o.left() != 3-left {
				t.Fatalf("%v, error %v; %d in the work queue", r, err, o.left())
			}
		}
		replay(redeliver.ReplayOptions{DryRun: true}, 2, 1, 3)
		replay(redeliver.ReplayOptions{Filter: func(d *redeliver.DeadMessage) bool { return d.ID == "b" }}, 1, 2, 2)
		replay(redeliver.ReplayOptions{}, 1, 1, 1)

		c := o.consume(redeliver.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			if string(m.Body) != m.ID || m.RetryCount != 0 || m.Headers[topology.HeaderCause] != nil {
				t.Errorf("the replayed message is %+v", m)
			}
			return redeliver.Ack()
		})
		conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Acked == 2 })
	})
}
