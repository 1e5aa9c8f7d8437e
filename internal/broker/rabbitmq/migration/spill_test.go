package migration

import (
	"context"
	"fmt"
	"net/http"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// stopWithoutQueue stops a run after it has deleted the old queue, so that new messages wait in the temporary queue.
func (y *yard) stopWithoutQueue(o Options) {
	y.t.Helper()
	ctx, cancel := context.WithCancel(y.t.Context())
	defer cancel()
	o.Progress = func(p Progress) {
		if p.Step == StepReplace {
			cancel()
		}
	}
	if _, err := Run(ctx, o); err == nil {
		y.t.Fatal("the run was not stopped")
	}
}

func (y *yard) sendWithTTL(n int, expiration string) (ids []string) {
	y.t.Helper()
	for i := range n {
		id := fmt.Sprintf("m%05d", i)
		ids = append(ids, id)
		rmqtest.Publish(y.t, y.b, y.vhost, "topic", "order.made", amqp091.Publishing{
			MessageId: id, Expiration: expiration, Headers: amqp091.Table{"own": "header"},
		})
	}
	return ids
}

func (y *yard) hasNoSpill() {
	y.t.Helper()
	for _, kind := range []string{"queues", "exchanges"} {
		if status, _ := y.request(http.MethodGet, kind+"/%s/"+y.after().Migrating().Spill, nil); status != 404 {
			y.t.Errorf("the spill is still among the %s (%d)", kind, status)
		}
	}
}

func (y *yard) limitTempQueue(key string, limit int) {
	y.t.Helper()
	y.request(http.MethodPut, "policies/%s/limit", map[string]any{
		"pattern": "^orders-migrating$", "apply-to": "queues", "definition": map[string]int{key: limit},
	})
}

func eachQueueType(t *testing.T, test func(*testing.T, *yard)) {
	t.Helper()
	t.Parallel()
	for _, kind := range []topology.QueueType{rmqtopology.Classic, rmqtopology.Quorum} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			test(t, newYard(t, rmqtest.Shared(t), kind))
		})
	}
}

func TestSpilledMessagesReturnUnchanged(t *testing.T) {
	eachQueueType(t, func(t *testing.T, y *yard) {
		y.limitTempQueue("message-ttl", 100)
		y.stopWithoutQueue(y.options())
		ids := y.sendWithTTL(20, "3600000")
		rmqtest.WaitDepth(t, y.b, y.vhost, y.after().Migrating().Spill, 20)

		o := y.options()
		o.Queue, o.ResumeOnly = rmqtopology.Queue{Name: "orders"}, true
		y.runTo(o)
		y.settled(y.before())
		y.hasNoSpill()

		got := y.deliveries()
		y.exactly(got, ids, 0)
		for _, d := range got {
			delete(d.Headers, topology.HeaderDeliveryCount)
			if d.RoutingKey != "order.made" || d.Expiration != "3600000" || text(d.Headers) != `{"own":"header"}` {
				t.Fatalf("a message has the key %q, the TTL %q and the headers %v", d.RoutingKey, d.Expiration, d.Headers)
			}
		}
	})
}

func TestOverflowAfterAKillIsDeadLettered(t *testing.T) {
	eachQueueType(t, func(t *testing.T, y *yard) {
		y.request(http.MethodPut, "queues/%s/failed", map[string]bool{"durable": true})
		y.limitTempQueue("max-length", 5)
		o := y.options()
		o.DeadLetterQueue = "failed"
		y.stopWithoutQueue(o)
		ids := y.sendWithTTL(20, "")
		rmqtest.WaitDepth(t, y.b, y.vhost, "failed", 15)

		y.request(http.MethodDelete, "policies/%s/limit", nil) // the checks would refuse it, now that it is reached
		o = y.options()
		o.DeadLetterQueue = "failed"
		y.runTo(o)
		y.settled(y.after())
		y.hasNoSpill()

		deadLetters := rmqtest.Drain(t, y.b, y.vhost, "failed")
		y.exactly(append(deadLetters, y.deliveries()...), ids, 0)

		// A replay of a shared dead-letter queue selects by the origin.
		headers := amqp.PlainHeaders(deadLetters[0].Headers)
		if origin := rmqtopology.LatestFailure(headers, nil, topology.Headers{}).Origin; origin.Queue != "orders" {
			t.Errorf("a dead letter comes from %q", origin.Queue)
		}
	})
}

func TestExpiryInARetryLoopIsDeadLettered(t *testing.T) {
	eachQueueType(t, func(t *testing.T, y *yard) {
		o := y.options()
		o.DeadLetterQueue = "failed"
		o.HasRetryLoop = true
		o.Queue.Arguments[rmqtopology.ArgDeadLetterExchange] = ""
		o.Queue.Arguments[rmqtopology.ArgDeadLetterKey] = "hold"
		y.request(http.MethodPut, "queues/%s/failed", map[string]bool{"durable": true})
		testkit.Must(t, o.Client.CreateQueue(t.Context(), y.vhost, rmqtopology.Queue{
			Name: "hold", Type: rmqtopology.Classic, Arguments: topology.Arguments{
				rmqtopology.ArgMessageTTL: int64(10), rmqtopology.ArgDeadLetterExchange: "fanout",
			},
		}))

		y.stopWithoutQueue(o)
		y.sendWithTTL(20, "10")
		rmqtest.WaitDepth(t, y.b, y.vhost, "failed", 20)
	})
}
