package loss_test

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestRabbitMQMigrationKeepsTheBacklog(t *testing.T) {
	t.Parallel()
	v := newVHost(t)
	// Each case has the new queue's length limit. A full queue confirms a copy, and drops its oldest message.
	for name, maxLength := range map[string]int64{"fits": 100, "overflows": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			kind := inPlace
			kind.Broker, kind.Name = rmqtopology.Name, name
			tp := newTopic(t, kind, v.newDriver)
			backlog := []string{"ack 1", "ack 2", "ack 3", "ack 4", "ack 5"}
			tp.publish(backlog...)
			_, err := migration.Run(t.Context(), migration.Options{
				Client: v.newAdmin(t), VHost: v.name, AllowDefaultExchangeLoss: true,
				Queue: rmqtopology.Queue{Name: tp.work.Name, Type: rmqtopology.Classic, Arguments: map[string]any{
					"x-queue-type": "classic", "x-max-length": maxLength,
				}},
			})
			if fits := int(maxLength) >= len(backlog); fits != (err == nil) {
				t.Fatalf("migrating %d messages to a queue for %d returned %v", len(backlog), maxLength, err)
			}
			tp.expect(tp.work, backlog...)
		})
	}
}
