package sqsapi

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
)

// RetryThrottled makes a client send a throttled request up to attempts times, or more if its own limit is higher.
// Those retries are exempt from the SDK's quota. Reading many queues exceeds AWS's rates, such as 30 tag requests a
// second, and would soon use it up.
func RetryThrottled(attempts int) func(*sqs.Options) {
	return func(o *sqs.Options) {
		o.Retryer, o.RetryMaxAttempts = throttlingRetryer{o.Retryer, attempts}, 0 // the wrapped retryer has that limit
	}
}

type throttlingRetryer struct {
	aws.Retryer
	attempts int
}

func (r throttlingRetryer) MaxAttempts() int { return max(r.Retryer.MaxAttempts(), r.attempts) }

func (r throttlingRetryer) IsErrorRetryable(err error) bool {
	return Throttled(err) || r.Retryer.IsErrorRetryable(err)
}

func (r throttlingRetryer) GetAttemptToken(ctx context.Context) (func(error) error, error) {
	return AttemptToken(ctx, r.Retryer)
}

// AttemptToken implements GetAttemptToken for a wrapper of a retryer. The adaptive mode limits its rate in that method,
// which [aws.Retryer] lacks.
func AttemptToken(ctx context.Context, wrapped aws.Retryer) (release func(error) error, err error) {
	if r, ok := wrapped.(aws.RetryerV2); ok {
		return r.GetAttemptToken(ctx)
	}
	return wrapped.GetInitialToken(), nil
}

func (r throttlingRetryer) GetRetryToken(ctx context.Context, err error) (func(error) error, error) {
	if Throttled(err) {
		return r.GetInitialToken(), nil
	}
	return r.Retryer.GetRetryToken(ctx, err)
}

func (r throttlingRetryer) RetryDelay(attempt int, err error) (time.Duration, error) {
	switch {
	case Throttled(err):
		return initialBackoff + rand.N(time.Duration(attempt+1)*250*time.Millisecond), nil
	case attempt >= r.Retryer.MaxAttempts():
		return 0, err
	default:
		return r.Retryer.RetryDelay(attempt, err)
	}
}
