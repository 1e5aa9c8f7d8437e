package rabbitmq_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// A quorum queue counts every subscription that has an unacked message as a consumer.
func TestOutageNeedsFewSubscriptions(t *testing.T) {
	t.Parallel()
	testtier.Slow(t)

	for name, c := range map[string]struct {
		messages      int
		deliveries    uint64
		call          time.Duration
		delay         time.Duration
		mostConsumers int
	}{
		"slow failures": {
			messages: 1500, deliveries: 1500, call: 100 * time.Millisecond, delay: 10 * time.Minute, mostConsumers: 30,
		},
		// The outage postpones the retries that return, so they begin to wait without a call.
		"retries return": {messages: 11_000, deliveries: 15_000, delay: 8 * time.Second, mostConsumers: 100},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, func(s *rmqtopology.Spec) { s.Retry.Delays = []time.Duration{c.delay} })
			w.publish(ids(c.messages)...)
			l := w.consume(redeliver.Config{}, func(context.Context, *redeliver.Message) redeliver.Outcome {
				time.Sleep(c.call)
				return redeliver.Retry(errBoom)
			})

			ch := rmqtest.Channel(t, w.broker, w.vhost)
			consumers := 0
			testkit.WaitFor(t, func() (bool, string) {
				s := l.Stats()
				queue, err := ch.QueueDeclarePassive("orders", true, false, false, false, nil)
				testkit.Must(t, err)
				consumers = max(consumers, queue.Consumers)
				return s.Delivered >= c.deliveries, fmt.Sprintf("%+v", s)
			})

			t.Logf("%d consumers", consumers)
			if consumers > c.mostConsumers {
				t.Errorf("the queue counted %d consumers, want at most %d", consumers, c.mostConsumers)
			}
			l.mustStop()
			w.waitDepth("orders", c.messages)
		})
	}
}
