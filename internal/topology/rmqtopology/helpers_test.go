package rmqtopology

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/topologytest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// plain is a topic with everything its convention has and three tiers.
func plain(t testing.TB, c topology.Convention) Spec {
	t.Helper()
	s := Spec{Identity: Identity{Topic: "orders", Convention: c}, Retry: topology.RetryPolicy{MaxRetries: 3, Jitter: topology.DefaultJitter}}
	s.DeadLetterQueue, s.ParkedQueue = s.DeadLetterQueueName(), s.ParkedQueueName()
	if c == topology.Queuey {
		s.Retry.Delays = topologytest.Durations(t, "5s 30s 2m")
	} else {
		s.HoldDelays = topologytest.Durations(t, "5s 30s 2m")
	}
	return s
}

// manifestOf is the manifest of a spec that must be good.
func manifestOf(t testing.TB, s Spec) topology.Manifest {
	t.Helper()
	m, err := s.Manifest()
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// own is RabbitMQ alone.
var own = topology.Brokers{Broker}
