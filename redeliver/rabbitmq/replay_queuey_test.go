package rabbitmq_test

import (
	"fmt"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

func TestReplayRestartsAQueueyJob(t *testing.T) {
	t.Parallel()
	const envelope = `{"job_id":"m","job_type":"Charge","attempt":%d,"payload":{"attempt":7}}`
	w := newWorld(t, standard)
	for name, c := range map[string]struct {
		headers amqp091.Table
		keep    bool
		want    int
	}{
		"a job":           {amqp091.Table{"x-attempt": int32(3)}, false, 1},
		"with its count":  {amqp091.Table{"x-attempt": int32(3)}, true, 3},
		"another message": {nil, false, 3},
	} {
		rmqtest.Publish(t, w.broker, w.vhost, "", "orders-dlq",
			amqp091.Publishing{MessageId: "m", Headers: c.headers, Body: fmt.Appendf(nil, envelope, 3)})
		r, err := rabbitmq.Replay(t.Context(), w.operator(), redeliver.ReplayOptions{KeepCount: c.keep})
		if err != nil || r.Replayed != 1 {
			t.Fatalf("%s: %s, %v", name, r, err)
		}
		got := w.drained("orders", "m")[0]
		if want := fmt.Sprintf(envelope, c.want); string(got.Body) != want {
			t.Errorf("%s: the body is %s, want %s", name, got.Body, want)
		}
		if c.headers != nil && got.Headers["x-attempt"] != int32(c.want) {
			t.Errorf("%s: the headers are %v, want attempt %d", name, got.Headers, c.want)
		}
	}
}
