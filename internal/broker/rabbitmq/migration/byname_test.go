package migration

import (
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

func TestPublishersByNameKeepTheQueue(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"orders", "sales"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			y := newYard(t, rmqtest.Shared(t), rmqtopology.Classic)
			o := y.options()
			o.Queue.Role, o.Queue.Name = topology.RoleWork, name
			if name != "orders" {
				o.From = "orders"
				testkit.Must(t, o.Client.CreateQueue(t.Context(), y.vhost, o.Queue))
			}
			sent := 0
			publish := func() {
				rmqtest.Publish(t, y.b, y.vhost, "", "orders", amqp091.Publishing{})
				sent++
			}
			publish()
			result := make(chan error, 1)
			go func() {
				_, err := Run(t.Context(), o)
				result <- err
			}()
			for len(result) == 0 && sleep.For(t.Context(), 500*time.Millisecond) == nil {
				publish()
			}
			if err := <-result; !NeedsIdle(err) {
				t.Fatalf("got %v, want a refusal", err)
			}
			y.runTo(o) // a backlog that came by name is no obstacle
			rmqtest.WaitDepth(t, y.b, y.vhost, name, sent)
		})
	}
}
