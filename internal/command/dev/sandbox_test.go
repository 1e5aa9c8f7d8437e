package dev

import (
	"net/http"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func hourlyRetry() topology.RetryPolicy {
	return topology.RetryPolicy{MaxRetries: 1, Delays: []time.Duration{time.Hour}}
}

// worksInSandbox checks that a topic with an hour's delay retries quickly, and gets no message of another test.
func (f *fixture) worksInSandbox(s spec) {
	f.T.Helper()
	f.save("production", s)
	m, _ := s.Manifest()
	for _, test := range []string{"other", "own"} {
		f.Run("dev up production --max-delay 50ms --prefix "+test+" --write-to "+test, 0, "wrote "+test+"/"+m.Topic+".json")
	}
	f.Run("publish other/"+m.Topic+".json --body foreign", 0)
	f.works("own/"+m.Topic+".json", "")
	f.Run("dlq replay own/"+m.Topic+".json", 0, "1 replayed")
}

func TestSandboxOnRabbitMQ(t *testing.T) {
	t.Parallel()
	b := rmqtest.Shared(t)
	f, s := onNode(t, b)
	for _, prefix := range []string{"other-", "own-"} {
		t.Cleanup(func() { rmqtest.Request(t, b, http.MethodDelete, "/api/vhosts/"+prefix+s.VHost, nil) })
	}
	s.Retry, s.Bindings[0].RoutingKey = hourlyRetry(), "order.paid"
	s.Retry.Strategy = topology.Republish
	f.worksInSandbox(s.WithExampleHolds(s.Retry.Delays))
}

func TestSandboxOnSQS(t *testing.T) {
	t.Parallel()
	f, s := onSQS(t, "fauxqs")
	s.Retry = hourlyRetry()
	f.worksInSandbox(s)
}

func TestSandboxOnNATS(t *testing.T) {
	t.Parallel()
	f, s := onNATS(t, "")
	s.Retry = hourlyRetry()
	f.worksInSandbox(s)
}

func TestSandboxOnRedis(t *testing.T) {
	t.Parallel()
	f, s := onRedis(t)
	s.Retry = hourlyRetry()
	f.worksInSandbox(s)

	f.Run("dev up production --prefix a", 2, "--write-to")
	f.Run("dev up production --prefix a/b --write-to out", 2, "prefix")
	f.Run("dev up own/orders.json --prefix a --write-to own", 2, "would replace")
	f.Run("dev up production --prefix own --write-to own -o json", 0, `"own/orders.json"`)
}

func TestSandboxOnKafka(t *testing.T) {
	t.Parallel()
	f, s := onKafka(t)
	s.Retry, s.Ladder = hourlyRetry(), []time.Duration{time.Hour}
	s.Retry.Strategy = topology.Republish
	f.worksInSandbox(s)
}
