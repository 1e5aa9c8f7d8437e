package main

import (
	"context"
	"errors"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness/contest"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/topics"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// One of failingEvery records always fails.
const failingEvery = 20

var errFailed = errors.New("this record always fails")

// failure reports whether a record fails, and with which outcome.
type failure func(body []byte) (redeliver.Outcome, bool)

// consume runs the consumer with its defaults and a new group, until each record had its first attempt.
func (b *backlog) consume(
	ctx context.Context, m *contest.Meter, s topology.Strategy, fail failure,
) (group string, _ error) {
	spec := b.spec(b.newGroup(), s)
	topic, err := topics.Kafka(ctx, b.cluster, spec)
	if err != nil {
		return "", err
	}
	if err := b.seek(ctx, spec.Group(), m.Messages); err != nil {
		return "", err
	}
	runCtx, stop := context.WithCancel(ctx)
	defer stop()
	handler := func(_ context.Context, msg *redeliver.Message) redeliver.Outcome {
		outcome, failed := fail(msg.Body)
		if failed && msg.RetryCount > 0 {
			time.Sleep(m.Work)
			return outcome
		}
		if m.Handle() {
			stop()
		}
		if failed {
			m.CountFailure()
			return outcome
		}
		return redeliver.Ack()
	}
	err = topic.Consume(runCtx, topics.Quiet(), redeliver.HandlerFunc(handler))
	return spec.Group(), errors.Join(err, ctx.Err())
}

// libraryLoop acks every record with our consumer.
func (b *backlog) libraryLoop(s topology.Strategy) contest.Loop {
	return func(ctx context.Context, m *contest.Meter) error {
		group, err := b.consume(ctx, m, s, func([]byte) (redeliver.Outcome, bool) { return redeliver.Ack(), false })
		if err != nil {
			return err
		}
		return b.awaitCommitted(ctx, group)
	}
}

// failingLoop is like libraryLoop, but some records always fail. Retries that become due during the run slow it down.
func (b *backlog) failingLoop(s topology.Strategy) contest.Loop {
	return func(ctx context.Context, m *contest.Meter) error {
		_, err := b.consume(ctx, m, s, func(body []byte) (redeliver.Outcome, bool) {
			return redeliver.Retry(errFailed), (numberOf(body)+1)%failingEvery == 0
		})
		return err
	}
}
