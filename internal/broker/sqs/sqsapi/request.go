package sqsapi

import (
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const (
	// BatchMax is how many messages a receive returns at most, and how many entries a batch has.
	BatchMax = 10
	// AttributesMax is how many attributes a message can have.
	AttributesMax = 10
	// BytesMax is the size limit of a message, and also of a whole batch.
	BytesMax = 1 << 20
	// Timeout bounds a request, on top of the time for which a receive waits.
	Timeout = 10 * time.Second

	initialBackoff = 100 * time.Millisecond
	maxBackoff     = 20 * time.Second
)

// ReportTLSAlerts makes a client send its requests with [connerr.Do].
func ReportTLSAlerts(o *sqs.Options) { o.HTTPClient = alertReporter{o.HTTPClient} }

type alertReporter struct{ next sqs.HTTPClient }

// Do implements [sqs.HTTPClient].
func (c alertReporter) Do(r *http.Request) (*http.Response, error) { return connerr.Do(c.next.Do, r) }

// KeepCustomEndpoint uses a custom address as it is written. The SDK would refuse it if a variable or a profile asks
// for the FIPS or DualStack variant of the default addresses.
func KeepCustomEndpoint(o *sqs.Options) {
	if o.BaseEndpoint != nil {
		o.EndpointOptions.UseFIPSEndpoint = aws.FIPSEndpointStateDisabled
		o.EndpointOptions.UseDualStackEndpoint = aws.DualStackEndpointStateDisabled
	}
}

// WithoutRetries turns off the SDK's retries, which would hide throttling and continue past a message's visibility
// timeout. The exception is a request whose signature was refused, which had no effect. The SDK signs it again with the
// time that SQS reported.
func WithoutRetries(o *sqs.Options) { o.Retryer = clockSkewRetryer{} }

type clockSkewRetryer struct{ aws.NopRetryer }

// MaxAttempts implements aws.Retryer. An SDK before 1.43 corrects the time only in the third attempt.
func (clockSkewRetryer) MaxAttempts() int { return 3 }

// RetryDelay implements aws.Retryer.
func (clockSkewRetryer) RetryDelay(int, error) (time.Duration, error) { return 0, nil }

// IsErrorRetryable implements aws.Retryer. An SDK before 1.43 does not mark these errors as retryable.
func (clockSkewRetryer) IsErrorRetryable(err error) bool {
	return code(err) == "InvalidSignatureException" || code(err) == "SignatureDoesNotMatch"
}

// Backoff computes the pauses between retries: they double up to 20 seconds, and jitter takes up to half of each away.
type Backoff struct{ pause time.Duration }

// Next is the next pause.
func (b *Backoff) Next() time.Duration {
	b.pause = sleep.Backoff{Initial: initialBackoff, Max: maxBackoff}.After(b.pause)
	return time.Duration(float64(b.pause) * (1 - rand.Float64()/2)) //nolint:gosec // no secret
}

// Reset begins with the shortest pause again.
func (b *Backoff) Reset() { b.pause = 0 }

// Seconds rounds a duration up to whole seconds, as SQS requires.
func Seconds(d time.Duration) int32 {
	return int32((d + time.Second - 1) / time.Second) //nolint:gosec // at most 12 hours
}
