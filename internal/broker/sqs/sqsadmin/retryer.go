package sqsadmin

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
)

// firstResponseTimeout is how long to retry an endpoint that has never answered. The full retries, which are meant for
// throttling, would take minutes for each queue of a plan, and cannot fix a wrong address.
const firstResponseTimeout = 20 * time.Second

// failFastRetryer wraps the SDK's retryer, and gives up early on an endpoint that has never answered.
type failFastRetryer struct {
	aws.Retryer
	hasResponded *atomic.Bool

	mu           sync.Mutex
	firstFailure time.Time // the time of the first unanswered request
}

// GetAttemptToken implements aws.RetryerV2.
func (p *failFastRetryer) GetAttemptToken(ctx context.Context) (func(error) error, error) {
	return sqsapi.AttemptToken(ctx, p.Retryer)
}

// IsErrorRetryable implements aws.Retryer.
func (p *failFastRetryer) IsErrorRetryable(err error) bool {
	if !p.Retryer.IsErrorRetryable(err) || connerr.IsPermanent(err) {
		return false
	}
	var sendErr *smithyhttp.RequestSendError
	if !errors.As(err, &sendErr) || p.hasResponded.Load() {
		return true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.firstFailure.IsZero() {
		p.firstFailure = time.Now()
	}
	return time.Since(p.firstFailure) < firstResponseTimeout
}
