package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/topics"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// One of failingEvery records always fails.
	failingEvery = 20
	// runTimeout ends a run that is stuck.
	runTimeout = 5 * time.Minute
)

var errFailed = errors.New("this record always fails")

// timing holds the timestamps of one run of the consumer.
type timing struct {
	group string
	// firstAck and lastAck are when the handler acked the first and the last record, and end is when the consumer had
	// stopped.
	firstAck, lastAck, end time.Time
}

// consume runs the consumer with its defaults and a new group, until it has acked n records. A failed record is retried
// three times, a second apart.
func (b backlog) consume(ctx context.Context, s topology.Strategy, n int, fail func([]byte) (redeliver.Outcome, bool),
) (timing, error) {
	spec := kafkatopology.Spec{
		Identity: kafkatopology.Identity{Names: topology.Names{Topic: b.topic, ConsumerGroup: newGroup()}}, Existing: true,
		Retry: topology.RetryPolicy{Strategy: s, MaxRetries: 3, Delays: []time.Duration{time.Second}},
	}
	spec.DeadLetterQueue = spec.FailureTopic(topology.RoleDeadLetter)
	t := timing{group: spec.Group()}
	topic, err := topics.Kafka(ctx, b.cluster, spec)
	if err != nil {
		return t, err
	}
	runCtx, stop := context.WithTimeout(ctx, runTimeout)
	defer stop()
	var acked atomic.Int64
	handler := func(_ context.Context, msg *redeliver.Message) redeliver.Outcome {
		time.Sleep(b.handlerTime)
		if outcome, failed := fail(msg.Body); failed {
			return outcome
		}
		switch acked.Add(1) {
		case 1:
			t.firstAck = time.Now()
		case int64(n):
			t.lastAck = time.Now()
			stop()
		}
		return redeliver.Ack()
	}
	err = topic.Consume(runCtx, topics.Quiet(), redeliver.HandlerFunc(handler))
	t.end = time.Now()
	if err == nil && acked.Load() < int64(n) {
		err = fmt.Errorf("only %d of %d records were acked: %w", acked.Load(), n, runCtx.Err())
	}
	return t, err
}

// libraryLoop acks every record with our consumer, and returns the records per second. Its time includes the shutdown,
// which commits.
func (b backlog) libraryLoop(ctx context.Context) (float64, error) {
	t, err := b.consume(ctx, topology.InPlace, b.records, func([]byte) (redeliver.Outcome, bool) {
		return redeliver.Ack(), false
	})
	if err != nil {
		return 0, err
	}
	return float64(b.records) / t.end.Sub(t.firstAck).Seconds(), b.checkCommitted(ctx, t.group)
}

// healthyRateLoop returns a loop that counts only the records that succeed, until the last of them is handled.
func (b backlog) healthyRateLoop(s topology.Strategy, someFail bool) harness.Rate {
	n := b.records
	if someFail {
		n -= b.records / failingEvery
	}
	return func(ctx context.Context) (float64, error) {
		t, err := b.consume(ctx, s, n, func(body []byte) (redeliver.Outcome, bool) {
			return redeliver.Retry(errFailed), someFail && (numberOf(body)+1)%failingEvery == 0
		})
		return float64(n) / t.lastAck.Sub(t.firstAck).Seconds(), err
	}
}
