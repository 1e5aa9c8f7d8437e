package brokers

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/topologytest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestRequire(t *testing.T) {
	t.Parallel()
	m := topology.Manifest{Topic: "orders", Broker: "sqs"}
	if err := All.Require(m, "sqs"); err != nil {
		t.Error(err)
	}
	topologytest.ExpectError(t, All.Require(m, "rabbitmq"), `"orders" is on Amazon SQS`, "not on RabbitMQ")
	m.Broker = "pulsar"
	topologytest.ExpectError(t, All.Require(m, "sqs"), `on "pulsar"`)
	_, err := All.Find(m.Broker)
	topologytest.ExpectError(t, err, `"pulsar"`, `"rabbitmq", "sqs"`)
}
