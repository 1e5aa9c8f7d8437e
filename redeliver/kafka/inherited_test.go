package kafka_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// The commits list all waiting records, but have no room for their due times.
func TestHealthyRecordsOvertakeInheritedRetries(t *testing.T) {
	t.Parallel()
	f := newFailingTopic(t, 6, 10*time.Minute)
	f.add(4000, 1, 0.5)
	testkit.Must(t, f.start(redeliver.Config{}).Close())
	waiting := f.count(func(number int) bool { return f.fails[number] })

	var isQuick atomic.Bool
	next := f.consume(redeliver.Config{}, func(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
		if m.RetryCount > 0 && !isQuick.Load() {
			time.Sleep(500 * time.Millisecond)
		}
		return f.handle(ctx, m)
	})
	f.untilRead()

	early := int(next.Stats().Retried)
	t.Logf("%d of %d inherited retries ran before the healthy records", early, waiting)
	if early > waiting/20 {
		t.Errorf("%d of %d inherited retries ran before the healthy records", early, waiting)
	}

	// The others get their calls too, also those that have waited without their bodies.
	isQuick.Store(true)
	conformance.WaitForStats(t, next, func(s redeliver.Stats) bool { return int(s.Retried) > waiting*3/4 })
	testkit.Must(t, next.Close())
	if f.repeats > 0 || f.wrongCounts > 0 {
		t.Errorf("%d acked records ran again, and %d calls had a wrong retry count", f.repeats, f.wrongCounts)
	}
}
