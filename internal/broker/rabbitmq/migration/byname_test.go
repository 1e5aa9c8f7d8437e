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

// The statistics list a consumer only some time after it has subscribed.
func TestUseOfNameSeesAConsumerThatHasJustStarted(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		arguments amqp091.Table // nil if there is no consumer
		want      NameUse
	}{
		"no consumer":     {nil, NameUnused},
		"our consumer":    {amqp091.Table{rmqtopology.ArgReleases: true}, NameIdle},
		"another library": {amqp091.Table{}, NameUsed},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			y := newYard(t, rmqtest.Shared(t), rmqtopology.Classic)
			o := y.options()
			o.Queue.Name = "orders-dlq"
			o.Queue.Role = topology.RoleDeadLetter
			testkit.Must(t, o.Client.CreateQueue(t.Context(), y.vhost, o.Queue))

			o.From = "orders-dlq"
			o.Queue.Name = "errors"
			o.Feeders = []string{"orders"}
			if c.arguments != nil {
				_, err := rmqtest.Channel(t, y.b, y.vhost).Consume("orders", "", false, false, false, false, c.arguments)
				testkit.Must(t, err)
			}

			if got, err := UseOfName(t.Context(), o); got != c.want || err != nil {
				t.Errorf("got %v and the error %v, want %v", got, err, c.want)
			}
		})
	}
}
