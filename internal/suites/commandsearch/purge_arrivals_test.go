package commandsearch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/rmqops"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// fail stores n dead letters of the topic orders.
func (w *rabbitMQ) fail(prefix string, n int, priority uint8) (bodies []string) {
	msgs := make([]amqp091.Publishing, n)
	for i := range msgs {
		bodies = append(bodies, fmt.Sprint(prefix, i))
		msgs[i] = amqp091.Publishing{
			Body: []byte(bodies[i]), Priority: priority, Headers: amqp091.Table{topology.HeaderFailedIn: orders},
		}
	}

	rmqtest.Publish(w.t, w.broker, w.vhost, "", w.queue(deadLetters), msgs...)
	return bodies
}

// withoutManagement opens the topic as the command does if it has only an AMQP URL.
func (w *rabbitMQ) withoutManagement() ops.Topic {
	broker := rmqops.New(func(context.Context) (rmqops.Access, error) {
		dial := func(vhost string) (*amqp.Broker, error) {
			return amqp.NewBroker(amqp.Config{URL: w.broker.AMQPURL(vhost), Name: w.t.Name()})
		}
		return rmqops.Access{AMQP: dial, Missing: errors.New("there is no management API")}, nil
	})

	topic, err := broker.Open(w.t.Context(), w.m)
	testkit.Must(w.t, err)
	return topic
}

// On a quorum queue of RabbitMQ 4.3, a message without a priority overtakes a message with priority 1.
func TestPurgeSparesWhatFailsMeanwhile(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ low, late int }{
		"no priorities":       {0, 10},
		"fewer late than low": {20, 10},
		"more late than low":  {20, 30},
		"nothing arrives":     {20, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newRun(t, "rabbitmq", scenario{}).world.(*rabbitMQ)
			old := slices.Concat(w.fail("old", 300, 0), w.fail("low", c.low, 1))

			var late []string
			arrive := sync.OnceFunc(func() { late = w.fail("late", c.late, 0) })
			o := ops.PurgeOptions{Progress: func(transfer.Report) { arrive() }}
			r, err := w.withoutManagement().Purge(t.Context(), topology.RoleDeadLetter, o)
			testkit.Must(t, err)

			left := w.bodies(deadLetters)
			oldLeft := slices.DeleteFunc(slices.Clone(left), func(body string) bool {
				return strings.HasPrefix(body, "late")
			})
			if len(left)-len(oldLeft) != len(late) {
				t.Errorf("O1: %d of %d late messages are left", len(left)-len(oldLeft), len(late))
			}
			if r.Messages+len(oldLeft) != len(old) || r.Missed < len(oldLeft) {
				t.Errorf("O2: %d old messages are left: %+v", len(oldLeft), r)
			}
			if r.Missed > min(c.low, 1)*2*c.late {
				t.Errorf("more messages stay than the arrivals explain: %+v", r)
			}
		})
	}
}
