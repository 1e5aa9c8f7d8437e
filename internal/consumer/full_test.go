package consumer

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func TestAFullConsumerIsNoOutage(t *testing.T) {
	for name, tt := range map[string]struct {
		messages, size, failingEvery int
		limit                        string
	}{
		"small messages":      {21_000, 10, 2, "the limit is 10000 messages"},
		"large messages":      {1500, 100_000, 2, "the limit is 64 MiB"},
		"every message fails": {1500, 100_000, 1, "the limit is 64 MiB"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, body := newFakeBroker(), make([]byte, tt.size)
				for i := range tt.messages {
					m := message(fmt.Sprint(i%tt.failingEvery, "-", i))
					m.Body = body
					b.publish(m)
				}
				var log logBuffer
				r := run(t, setup{
					spec:   classic, // a quorum queue's retries need no bodies
					broker: b, config: redeliver.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))},
					handler: func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
						if strings.HasPrefix(m.ID, "0-") {
							return redeliver.RetryAfter(40*time.Second, errBoom)
						}
						return redeliver.Ack()
					},
				})
				pass(70 * time.Second)
				reasons, isOutage := r.Health().Reasons, tt.failingEvery == 1
				if len(reasons) == 0 || !strings.HasPrefix(reasons[0], "the consumer is full") ||
					!strings.Contains(reasons[0], tt.limit) || !strings.Contains(reasons[0], "use the strategy") ||
					strings.Contains(fmt.Sprint(reasons), "dependencies") != isOutage {
					t.Errorf("the reasons are %q", reasons)
				}
				if queue, _ := r.Failing(); !strings.Contains(queue.Full, tt.limit) {
					t.Errorf("the report is %+v", queue)
				}
				if text := log.String(); !strings.Contains(text, `level=ERROR msg="the consumer is full`) ||
					!strings.Contains(text, tt.limit) || strings.Contains(text, "every message fails") != isOutage {
					t.Errorf("the log is:\n%.3000s", text)
				}
			})
		})
	}
}
