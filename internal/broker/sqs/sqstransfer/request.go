package sqstransfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// maxTries is how often a request may fail before the run ends.
// A throttled request gets maxThrottledTries, which take about a minute.
const maxTries, maxThrottledTries = 8, 12

// finalError marks an error whose request must not be repeated.
type finalError struct{ error }

func (f *finalError) Unwrap() error { return f.error }

// retry repeats a request until it succeeds, fails permanently or has failed too often.
func retry(ctx context.Context, request func(context.Context) error) error {
	var backoff sqsapi.Backoff
	for try := 1; ; try++ {
		if err := ctx.Err(); err != nil {
			return err
		}
		// A request is not cancelled with ctx. A cancelled receive would hide messages without returning their handles,
		// and the result of a cancelled send would be unknown.
		requestCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), sqsapi.Timeout)
		err := request(requestCtx)
		cancel()
		_, isFinal := errors.AsType[*finalError](err)
		switch {
		case err == nil, isFinal, sqsapi.IsPermanent(err), try == maxThrottledTries,
			try >= maxTries && !sqsapi.Throttled(err):
			return err
		case sleep.For(ctx, backoff.Next()) != nil:
			return ctx.Err()
		}
	}
}

// requestError describes a failed request, and names the IAM action if it was denied.
func requestError(operation string, q topology.ManifestQueue, action string, err error) error {
	if denied, isKMS := sqsapi.Denied(err); denied && !isKMS {
		return fmt.Errorf("%s queue %q: %w; grant %s on %s", operation, q.Name, sqsapi.ServiceError(err), action, q.ARN)
	}
	return fmt.Errorf("%s queue %q: %w", operation, q.Name, sqsapi.ServiceError(err))
}

// withCause replaces the error of a finished context with its cause.
func withCause(ctx context.Context, err error) error {
	if ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		return context.Cause(ctx)
	}
	return err
}

// attributes reads a queue's attributes. It returns nil if the read is denied, because messages can be moved without
// them.
func (q queue) attributes(
	ctx context.Context, target topology.ManifestQueue, optFns ...func(*sqs.Options),
) (live sqstopology.Attributes, err error) {
	err = retry(ctx, func(ctx context.Context) error {
		out, err := q.client.GetQueueAttributes(ctx, &sqs.GetQueueAttributesInput{
			QueueUrl: &target.URL, AttributeNames: []types.QueueAttributeName{types.QueueAttributeNameAll},
		}, append(optFns, sqsapi.WithoutRetries)...)
		if err == nil {
			live = out.Attributes
		}
		return err
	})
	if denied, _ := sqsapi.Denied(err); err != nil && !denied {
		return nil, requestError("reading", target, sqstopology.ActionGetAttributes, err)
	}
	return live, nil
}

// MaxSize is the largest message that a queue with these attributes accepts, in bytes.
func MaxSize(live sqstopology.Attributes) int {
	size, _ := strconv.Atoi(live[sqstopology.AttrMaxMessageSize])
	return cmp.Or(size, sqsapi.BytesMax)
}

// depth has the message counts of a queue. They can be a minute old.
type depth struct {
	isKnown                  bool
	ready, inFlight, delayed int
}

func depthOf(live sqstopology.Attributes) depth {
	ready, inFlight, delayed := live.Messages()
	return depth{len(live) > 0, ready, inFlight, delayed}
}

// waiting counts the messages that are not in flight.
func (d depth) waiting() int { return d.ready + d.delayed }

func (d depth) total() int { return d.waiting() + d.inFlight }

// depth reads the source's counts.
func (q queue) depth(ctx context.Context) (depth, error) {
	live, err := q.attributes(ctx, q.source)
	return depthOf(live), err
}
