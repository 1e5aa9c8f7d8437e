package natsops

import (
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// orders is a topic on a real server.
type orders struct {
	*testing.T
	conn     *natsapi.Conn
	js       jetstream.JetStream
	consumer jetstream.Consumer
}

func (o orders) must(err error) {
	o.Helper()
	if err != nil {
		o.Fatal(err)
	}
}

func (o orders) publish(n int) {
	for range n {
		_, err := o.js.Publish(o.Context(), "orders", nil)
		o.must(err)
	}
}

// settle receives n messages and answers each, unless the answer is "".
func (o orders) settle(n int, answer string) {
	batch, err := o.consumer.Fetch(n)
	o.must(err)
	var replies []string
	for m := range batch.Messages() {
		replies = append(replies, m.Reply())
	}
	for _, reply := range replies {
		if answer != "" {
			_, err := o.js.Conn().RequestWithContext(o.Context(), reply, []byte(answer))
			o.must(err)
		}
	}
}

// problems is what status reports after some time without any change.
func (o orders) problems(after time.Duration) string {
	stream, err := o.conn.Stream(o.Context(), "orders")
	o.must(err)
	c, err := o.conn.Consumer(o.Context(), "orders", "orders-consumer")
	o.must(err)
	c.TimeStamp = c.TimeStamp.Add(after)
	var q ops.Queue
	consumerActivity{Consumer: c, oldest: stream.State.FirstTime}.report(&q)
	return strings.Join(append(q.Problems, q.Stalls...), "\n")
}

func TestFlow(t *testing.T) {
	t.Parallel()
	const ack, retry, retryLater = "+ACK", "-NAK", `-NAK {"delay":3600000000000}`
	for name, tc := range map[string]struct {
		act        func(orders)
		ackWait    time.Duration
		now, later string
	}{
		"idle":                    {act: func(o orders) { o.publish(3); o.settle(3, ack) }},
		"one waiting retry":       {act: func(o orders) { o.publish(1); o.settle(1, retryLater) }},
		"retries, then a success": {act: func(o orders) { o.publish(21); o.settle(20, retryLater); o.settle(1, ack) }},
		"slow handler":            {act: func(o orders) { o.publish(9); o.settle(1, "") }, ackWait: time.Hour},
		"stopped consumer": {
			act: func(o orders) { o.publish(1); o.settle(1, retryLater); o.publish(500) }, later: "stopped or hang",
		},
		"burst without acks": {act: func(o orders) { o.publish(20); o.settle(20, "") }, later: "no progress"},
		"outage": {
			act: func(o orders) { o.publish(20); o.settle(20, retry); o.settle(20, retry) },
			now: "no progress", later: "no progress",
		},
		"paused": {
			act: func(o orders) {
				_, err := o.js.PauseConsumer(o.Context(), "orders", "orders-consumer", time.Now().Add(time.Hour))
				o.must(err)
			},
			now: "is paused", later: "is paused",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server, o := natstest.New(t, natstest.Options{}), orders{T: t}
			o.conn, o.js = server.Connect(t)
			server.Provision(t, natstopology.Spec{
				Names: topology.Names{Topic: "orders"}, DeadLetterQueue: "orders-dlq", AckWait: tc.ackWait,
				Retry: topology.RetryPolicy{MaxRetries: 3, Delays: []time.Duration{time.Minute}},
			})
			var err error
			o.consumer, err = o.js.Consumer(t.Context(), "orders", "orders-consumer")
			o.must(err)
			tc.act(o)
			for after, want := range map[time.Duration]string{0: tc.now, ops.FlowWindow: tc.later} {
				if got := o.problems(after); (got == "") != (want == "") || !strings.Contains(got, want) {
					t.Errorf("after %s: got %q, want %q", after, got, want)
				}
			}
		})
	}
}
