package consumer

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// failingTopic consumes n failing messages of one size, and then a healthy one. A message fails once, for an hour.
func failingTopic(t *testing.T, shared *budget, spec func(*rmqtopology.Spec), n, size int) *running {
	t.Helper()
	b := newFakeBroker()
	body := make([]byte, size)
	for i := range n {
		b.publish(redeliver.Message{ID: fmt.Sprint("bad-", i), Body: body})
	}
	b.publish(message("good"))

	config := redeliver.Config{OnEvent: func(redeliver.Event) {}}
	return run(t, setup{
		spec: spec, broker: b, budget: shared, config: config,
		handler: func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			if m.ID == "good" {
				return redeliver.Ack()
			}
			return redeliver.RetryAfter(10*time.Minute, errBoom)
		},
	})
}

func TestTopicsShareOneBudget(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const topics, size = 20, 100_000
		var shared budget
		var all []*running
		for range topics {
			all = append(all, failingTopic(t, &shared, classic, 200, size))
		}
		pass(10 * time.Second)

		waiting := 0
		for _, r := range all {
			waiting += r.Stats().Held
		}
		// The first topics started alone, and each has one message for every worker on top.
		if limit := processBytes/size + 3*topics*redeliver.DefaultWorkers; waiting > limit || waiting < dividedBytes/size {
			t.Errorf("%d messages wait; want at most %d", waiting, limit)
		}

		reasons := fmt.Sprint(all[topics-1].Health().Reasons, all[0].Health().Reasons)
		if !strings.Contains(reasons, "for all topics of the process") {
			t.Errorf("the reasons are %s", reasons)
		}
	})
}

func TestAFullTopicStarvesNoOther(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var shared budget
		failingTopic(t, &shared, classic, 0, 0)
		full := failingTopic(t, &shared, classic, 1000, 100_000)
		pass(5 * time.Second)

		few := failingTopic(t, &shared, classic, 20, 100_000)
		many := failingTopic(t, &shared, classic, 300, 100_000)
		pass(5 * time.Second)
		if full.Stats().Acked != 0 || few.Stats().Acked != 1 || many.Stats().Acked != 0 {
			t.Fatalf("full: %+v\nfew: %+v\nmany: %+v", full.Stats(), few.Stats(), many.Stats())
		}

		// A full topic goes on when another frees memory, although none of its own retries is due.
		if err := full.wait(); err != nil {
			t.Fatal(err)
		}
		pass(2 * time.Second)
		if stats := many.Stats(); stats.Acked != 1 {
			t.Errorf("%+v", stats)
		}
	})
}

func TestShedRetriesFitBesideOtherTopics(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var shared budget
		for range 29 {
			failingTopic(t, &shared, nil, 0, 0)
		}
		for range 10 {
			failingTopic(t, &shared, nil, 300, 100_000)
			pass(time.Second)
		}

		below := failingTopic(t, &shared, nil, redeliver.DefaultMaxRetrying-1, 1000)
		pass(5 * time.Second)
		if stats := below.Stats(); stats.Acked != 1 || stats.Held != redeliver.DefaultMaxRetrying-1 {
			t.Errorf("%+v", stats)
		}
	})
}

func TestShedRetriesHaveABound(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := failingTopic(t, nil, nil, redeliver.DefaultMaxRetrying+1000, 10)
		pass(5 * time.Second)

		stats := r.Stats()
		if stats.Acked != 0 || stats.Held > redeliver.DefaultMaxRetrying+redeliver.DefaultWorkers+redeliver.DefaultMaxHeld {
			t.Errorf("%+v", stats)
		}
		queue, messages := r.Failing()
		if !strings.Contains(queue.Full, "the limit is 100000 messages") || len(messages)+queue.Unlisted != stats.Held {
			t.Errorf("%d messages are listed: %+v", len(messages), queue)
		}
	})
}
