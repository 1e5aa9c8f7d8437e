package brokers

import (
	"fmt"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestSandboxKeepsWhereRetriesWait(t *testing.T) {
	t.Parallel()
	delays := []time.Duration{10 * time.Millisecond, 5 * time.Second, time.Minute, time.Hour}
	s := rmqtopology.Spec{Identity: rmqtopology.Identity{Topic: "orders"}, DeadLetterQueue: "orders-dlq"}
	s.Retry = topology.RetryPolicy{Strategy: topology.Hybrid, MaxRetries: 5, Delays: delays}
	m, err := s.WithExampleHolds(delays).Manifest()
	if err != nil {
		t.Fatal(err)
	}
	m.Paused = true
	original := string(m.Encode())
	for limit, want := range map[time.Duration]string{
		100 * time.Millisecond: "[10ms 50ms 75ms 100ms] 75ms 100",
		time.Millisecond:       "[1ms 2ms 3ms 4ms] 3ms 4",
		time.Hour:              "[10ms 5s 1m 1h] 30s 3600000",
	} {
		test, err := All.Sandbox(m, topology.Sandbox{Prefix: "t1", MaxDelay: limit})
		if err != nil {
			t.Fatal(err)
		}
		ttl := test.HoldQueues[len(test.HoldQueues)-1].Arguments[rmqtopology.ArgMessageTTL]
		got := fmt.Sprint(test.Retry.Delays, test.Retry.HoldFrom, ttl)
		if got != want || test.VHost != "t1" || test.Paused || string(m.Encode()) != original {
			t.Errorf("up to %s: got %s in vhost %q, want %s", limit, got, test.VHost, want)
		}
	}
}
