package consumer

import (
	"slices"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/topologytest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// The expected values in this file are AceMQ's, from tests/fixtures/contract-fixtures.json (at 06140be) and
// envelope-fixtures.json (at 394a963) in github.com/AceMQ-Company/acemq-python-amqp.

func acemqPolicy(t *testing.T, retry topology.RetryPolicy, delays []time.Duration) Policy {
	t.Helper()
	return newPolicy(t, func(s *rmqtopology.Spec) {
		s.Convention, s.DeadLetterQueue, s.HoldDelays = topology.AceMQ, "orders.dlq", delays
		s.Retry, s.Retry.Jitter = retry, topology.DefaultJitter
	}, redeliver.Config{})
}

func TestAceMQFixtureSchedules(t *testing.T) {
	t.Parallel()
	for want, tc := range map[string]struct {
		attempts       int
		first, longest time.Duration
	}{
		"1s 2s 4s 8s":          {5, time.Second, 24 * time.Hour},
		"10s 20s 40s 60s 60s":  {6, 10 * time.Second, time.Minute},
		"10s 20s 40s 80s 160s": {6, 10 * time.Second, 5 * time.Minute},
		"30s 30s 30s":          {4, 30 * time.Second, 30 * time.Second},
	} {
		delays, err := topology.Exponential(tc.attempts, tc.first, tc.longest)
		if err != nil {
			t.Fatal(err)
		}
		retry := topology.RetryPolicy{Strategy: topology.Republish, MaxRetries: tc.attempts - 1}
		p := acemqPolicy(t, retry, slices.Compact(delays))
		var got []time.Duration
		for attempt := 1; attempt <= tc.attempts; attempt++ {
			d := Delivery{Message: redeliver.Message{Headers: map[string]any{"x-acemq-attempt": int32(attempt)}}}
			if a := p.Decide(Facts{RetryCount: p.RetryCount(&d)}, redeliver.Retry(errBoom)); a.Fate == FateRetried {
				got = append(got, a.Delay)
			} else if attempt < tc.attempts || a.Target.Name != "orders.dlq" {
				t.Errorf("%s: attempt %d ends with %+v", want, attempt, a)
			}
		}
		if !slices.Equal(got, topologytest.Durations(t, want)) {
			t.Errorf("the delays are %v, want %s", got, want)
		}
	}
}

func TestAceMQFixtureAge(t *testing.T) {
	t.Parallel()
	retry := topology.RetryPolicy{Strategy: topology.Republish, MaxRetries: 4, GiveUpAfter: 2 * time.Minute}
	p := acemqPolicy(t, retry, topologytest.Durations(t, "1s 2s 4s 8s"))
	for ms, want := range map[time.Duration]Fate{0: FateRetried, 119_999: FateRetried, 120_000: FateDeadLettered} {
		for _, retries := range []int{0, 3} {
			f := Facts{RetryCount: retries, Age: ms * time.Millisecond, AgeKnown: true}
			if got := p.Decide(f, redeliver.Retry(errBoom)).Fate; got != want {
				t.Errorf("after %d retries and %s: %s, want %s", retries, f.Age, got, want)
			}
		}
	}
	m := redeliver.Message{Headers: map[string]any{"x-acemq-first-seen": int64(1767323045678)}}
	if got := p.FirstSeen(&m).UTC().Format(time.RFC3339Nano); got != "2026-01-02T03:04:05.678Z" {
		t.Errorf("first seen at %s", got)
	}
}

// A delay below 30 s is spent in the consumer and varies by a fifth. A longer one is exact, in a hold queue.
func TestAceMQFixtureThresholdAndJitter(t *testing.T) {
	t.Parallel()
	retry := topology.RetryPolicy{Strategy: topology.Hybrid, MaxRetries: 3}
	p := acemqPolicy(t, retry, topologytest.Durations(t, "1s 29999ms 30s"))
	for _, tc := range []struct {
		retries int
		random  float64
		delay   time.Duration
		inQueue bool
	}{
		{0, 0, 800 * time.Millisecond, false},
		{0, 1, 1200 * time.Millisecond, false},
		{1, 0.5, 29_999 * time.Millisecond, false},
		{2, 0, 30 * time.Second, true},
		{2, 1, 30 * time.Second, true},
	} {
		a := p.Decide(Facts{RetryCount: tc.retries, Random: tc.random}, redeliver.Retry(errBoom))
		if a.Delay != tc.delay || (a.Verb == VerbPublish) != tc.inQueue {
			t.Errorf("%+v: got %+v", tc, a)
		}
	}
}
