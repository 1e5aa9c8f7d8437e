package sqstopology

import (
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/topologytest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// here is where the tests' queues are.
var here = Identity{Topic: "orders", Region: "eu-central-1", Account: "123456789012"}

// plain is a topic with a dead-letter queue and three tiers.
func plain(t testing.TB) Spec {
	t.Helper()
	s := Spec{Identity: here, Retry: topology.RetryPolicy{MaxRetries: topology.DefaultMaxRetries, Delays: topologytest.Durations(t, "5s 30s 2m"), Jitter: topology.DefaultJitter}}
	s.DeadLetterQueue = s.DeadLetterQueueName()
	return s
}

// fifo is the same in order.
func fifo(t testing.TB) Spec {
	t.Helper()
	s := plain(t)
	s.FIFO = true
	s.DeadLetterQueue = s.DeadLetterQueueName()
	return s
}

// sending sends its dead letters, and parks.
func sending(t testing.TB) Spec {
	t.Helper()
	s := plain(t)
	s.DeadLetterVia, s.ParkedQueue = ViaSend, s.ParkedQueueName()
	return s
}

func manifestOf(t testing.TB, s Spec) topology.Manifest {
	t.Helper()
	m, err := s.Manifest()
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// golden is a topic on SQS that a golden file and a picture pin, with its dead ends.
type golden struct {
	name string
	spec Spec
	ends []FailureQueue
}

func goldens(t testing.TB) []golden {
	t.Helper()
	ends := func(s Spec) []FailureQueue {
		var out []FailureQueue
		if s.DeadLetterQueue != "" {
			out = append(out, FailureQueue{Identity: s.Identity, Role: topology.RoleDeadLetter, Name: s.DeadLetterQueue})
		}
		if s.ParkedQueue != "" {
			out = append(out, FailureQueue{Identity: s.Identity, Role: topology.RoleParked, Name: s.ParkedQueue})
		}
		return out
	}
	sending := sending(t)
	sending.QueueSettings = QueueSettings{
		VisibilityTimeout: 2 * time.Minute, Retention: 10 * topology.Day, Delay: 5 * time.Second, ReceiveWait: 20 * time.Second, MaxMessageSize: 65536,
		KMSKey: "alias/shop", KMSDataKeyReuse: time.Hour, Tags: map[string]string{"team": "shop"},
		Policy: `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"Service":"sns.amazonaws.com"},"Action":"SQS:SendMessage","Resource":"*"}}`,
	}
	sending.HandlerTimeout, sending.Retry.GiveUpAfter, sending.DeadLetterRetention = time.Minute, 2*topology.Day, MaxRetention
	fifo := fifo(t)
	fifo.ParkedQueue, fifo.Park = fifo.ParkedQueueName(), topology.ParkPublish
	fifo.ContentBasedDeduplication, fifo.DeduplicationScope, fifo.ThroughputLimit = true, ScopeMessageGroup, LimitPerGroupID
	shove := plain(t)
	shove.Convention, shove.ConsumerGroup, shove.Region, shove.SSE = topology.Shove, "billing", "cn-north-1", SSENone
	shove.DeadLetterQueue = shove.DeadLetterQueueName()
	losing := plain(t)
	losing.DeadLetterQueue, losing.AllowMessageLoss, losing.Retry, losing.Endpoint = "", true, topology.RetryPolicy{}, "http://127.0.0.1:15432/"
	var out []golden
	for _, c := range []golden{
		{name: "standard_redrive", spec: plain(t)},
		{name: "standard_send_parked", spec: sending},
		{name: "fifo", spec: fifo},
		{name: "shove", spec: shove},
		{name: "no_dead_end", spec: losing},
	} {
		c.ends = ends(c.spec)
		out = append(out, c)
	}
	return out
}

// own is Amazon SQS alone.
var own = topology.Brokers{Broker}
