package rabbitmq_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// The handlers stop after a quick backlog, and a message of a high priority follows. The prefetched messages run before
// it, also those that the consumer has requeued meanwhile.
func TestFewMessagesRunBeforeAHighPriority(t *testing.T) {
	t.Parallel()
	for workers, most := range map[int]int64{redeliver.DefaultWorkers: 100, 64: 2 * 5 * 64} {
		t.Run(fmt.Sprint(workers), func(t *testing.T) {
			t.Parallel()
			const quick, backlog = 6000, 8000
			w := newWorld(t)
			if !rmqtest.HasVersion(w.broker, "4.0") {
				t.Skip("a quorum queue has priorities from RabbitMQ 4.0")
			}
			w.publish(ids(backlog)...)

			var calls, callsBeforeUrgent atomic.Int64
			resume := make(chan struct{})
			l := w.consume(redeliver.Config{Workers: workers}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
				n := calls.Add(1)
				if m.ID == "urgent" {
					callsBeforeUrgent.Store(n - quick)
				}
				if n > quick {
					<-resume
					time.Sleep(10 * time.Millisecond)
				}
				return redeliver.Ack()
			})

			testkit.WaitFor(t, func() (bool, string) { return calls.Load() == int64(quick+workers), "a worker is free" })
			w.send(amqp091.Publishing{MessageId: "urgent", Priority: 9})
			stats := l.Stats()
			close(resume)

			l.await(redeliver.EventAcked, backlog+1)
			t.Logf("%d calls came first; the consumer had %d messages", callsBeforeUrgent.Load(), stats.Prefetched)
			if callsBeforeUrgent.Load() > most {
				t.Errorf("want at most %d", most)
			}
		})
	}
}
