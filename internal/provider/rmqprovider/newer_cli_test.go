package rmqprovider_test

import (
	"os"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

func TestActionIsInvoked(t *testing.T) {
	b := setup(t)
	example, err := os.ReadFile("../../../examples/actions/redeliver_rabbitmq_replay/action.tf")
	if err != nil {
		t.Fatal(err)
	}
	c := b.commandLine(b.provider + string(example)).RequireNewerTerraform()
	c.Apply()
	b.sendTo("", "orders-dlq", 0, 20)
	tftest.Expect(t, c.Apply("-invoke=action.redeliver_rabbitmq_replay.orders"), "20 found, 20 moved")
	b.holdsEach("orders", 20)
	rmqtest.WaitDepth(t, b.broker, b.vhost, "orders-dlq", 0)
}

func TestQueryPlansClean(t *testing.T) {
	b := setup(t)
	finder := b.commandLine(b.provider).RequireNewerTerraform()
	b.commandLine(b.provider + orders(`bindings = [{ exchange = "amq.topic", routing_key = "order.*" }]`)).Apply()
	finder.CheckQueryImport(5, "", "redeliver_rabbitmq_topic", "redeliver_rabbitmq_hold_ladder",
		"redeliver_rabbitmq_dead_letter_queue", "redeliver_rabbitmq_parked_queue", "redeliver_rabbitmq_exchange")
}
