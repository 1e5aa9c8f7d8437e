package rmqadmin

import (
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// TestLiveRecreateTellsConsumers: a consumer is notified if its queue is deleted and recreated at once. It does not
// wait for ever on the new queue.
func TestLiveRecreateTellsConsumers(t *testing.T) {
	t.Parallel()
	c, b, vhost := live(t, nil)
	for _, kind := range bothTypes {
		name := string(kind)
		makeQueue(t, c, vhost, name, kind, nil)
		deliveries, err := rmqtest.Channel(t, b, vhost).Consume(name, "", true, false, false, false, nil)
		testkit.Must(t, err)
		rmqtest.Publish(t, b, vhost, "", name, amqp091.Publishing{})
		<-deliveries // it consumes
		testkit.Must(t, c.DeleteQueue(t.Context(), vhost, name))
		makeQueue(t, c, vhost, name, kind, topology.Arguments{rmqtopology.ArgMessageTTL: int64(3_600_000)})
		testkit.WaitFor(t, func() (bool, string) {
			select {
			case _, more := <-deliveries:
				return !more, name + ": it was sent a message"
			default:
				return false, name + ": the consumer was told nothing"
			}
		})
	}
}
