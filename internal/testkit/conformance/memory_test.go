package conformance_test

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
)

func TestInMemory(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"3.10", "4.0", "4.3"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			conformance.Run(t, version == "4.3", conformance.InMemory(version), nil)
		})
	}
}

func TestSQSInMemory(t *testing.T) {
	t.Parallel()
	conformance.RunSQS(t, conformance.SQSInMemory, nil)
}

func TestNATSInMemory(t *testing.T) {
	t.Parallel()
	conformance.RunNATS(t, conformance.NATSInMemory, nil)
}

func TestRedisInMemory(t *testing.T) {
	t.Parallel()
	conformance.RunRedis(t, conformance.RedisInMemory, nil)
}

func TestKafkaInMemory(t *testing.T) {
	t.Parallel()
	conformance.RunKafka(t, conformance.KafkaInMemory, nil)
}
