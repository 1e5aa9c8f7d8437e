package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/topics"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	keyBacklog, keyBacklogSQS = 8000, 4000
	smallJobs                 = 10
	workersPerKey             = 2
	keyJobTime                = 50 * time.Millisecond
	// keyRunTime is how long the large customer's rate is measured, from the first call.
	keyRunTime = 15 * time.Second

	goalSmallDone = 5 * time.Second
	goalShare     = 0.9
)

// measureKeys queues ten jobs of one customer behind the backlog of another, and starts a consumer with a key limit.
func measureKeys(ctx context.Context, o options) (r harness.Report, _ error) {
	r.Setting = fmt.Sprintf("%d workers for each key, calls of %s", workersPerKey, keyJobTime)
	for name := range strings.SplitSeq(o.brokers, ",") {
		b, err := startBroker(ctx, name, o)
		if err != nil {
			return r, err
		}

		backlog := keyBacklog
		if name == "sqs" {
			backlog = keyBacklogSQS
		}
		run, err := b.runKeys(ctx, backlog)
		b.stop()
		if err != nil {
			return r, fmt.Errorf("%s: %w", name, err)
		}

		smallDone := run.smallDoneAt.Sub(run.firstCallAt).Seconds()
		rate := float64(run.largeDone) / keyRunTime.Seconds()
		r.Figures = append(r.Figures,
			harness.Single(fmt.Sprintf("%s: ten jobs behind %d", name, backlog), "s", smallDone, 0).
				AtMost(goalSmallDone.Seconds()),
			harness.Single(name+": rate of the large customer / its share", harness.MessagesPerSecond,
				rate, workersPerKey/keyJobTime.Seconds()).RatioAtLeast(goalShare))
	}
	return r, nil
}

// keyRun is the handler of one measurement, and its result.
type keyRun struct {
	stop context.CancelFunc

	mu                       sync.Mutex
	firstCallAt, smallDoneAt time.Time
	smallDone, largeDone     int
}

func customerOf(m *redeliver.Message) string { return string(m.Body) }

func (b broker) runKeys(ctx context.Context, backlog int) (*keyRun, error) {
	topic, err := b.create(ctx, "keys")
	if err != nil {
		return nil, err
	}
	publisher, err := topic.OpenPublisher(ctx)
	if err != nil {
		return nil, err
	}
	defer publisher.Close()

	large := slices.Repeat([]redeliver.Outgoing{{Body: []byte("large")}}, backlog)
	small := slices.Repeat([]redeliver.Outgoing{{Body: []byte("small")}}, smallJobs)
	for jobs := range slices.Chunk(slices.Concat(large, small), 500) {
		if err := publisher.Publish(ctx, jobs...); err != nil {
			return nil, err
		}
	}

	ctx, stop := context.WithTimeout(ctx, scenarioTimeout)
	defer stop()
	run := &keyRun{stop: stop}

	cfg := topics.Quiet()
	cfg.KeyLimit = redeliver.KeyLimit{Key: customerOf, Workers: workersPerKey}
	if err := topic.Consume(ctx, cfg, run); err != nil {
		return nil, err
	}
	if run.smallDone != smallJobs {
		return nil, fmt.Errorf("%d of the small customer's %d jobs are done", run.smallDone, smallJobs)
	}
	return run, nil
}

// Handle implements redeliver.Handler.
func (r *keyRun) Handle(_ context.Context, m *redeliver.Message) redeliver.Outcome {
	startedAt := time.Now()
	time.Sleep(keyJobTime)

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.firstCallAt.IsZero() {
		r.firstCallAt = startedAt
	}

	switch {
	case customerOf(m) == "small":
		r.smallDone++
		r.smallDoneAt = time.Now()
	case time.Since(r.firstCallAt) <= keyRunTime:
		r.largeDone++
	case r.smallDone >= smallJobs:
		r.stop()
	}
	return redeliver.Ack()
}
