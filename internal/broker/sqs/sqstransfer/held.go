package sqstransfer

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

const (
	// leaseDuration is the visibility timeout of a received message.
	leaseDuration = 5 * time.Minute
	// parallelChanges is how many requests change visibility at once. At 50 ms each, 120,000 messages take 19 seconds.
	parallelChanges = 32
)

// heldMessages tracks the received messages that stay in the source queue. They are kept invisible, so that later
// receives return other messages.
type heldMessages struct {
	queue
	// handles has the latest receipt handle of each message id.
	handles   map[string]*string
	renewedAt time.Time
}

func (h *heldMessages) add(messages ...types.Message) {
	if len(h.handles) == 0 {
		h.handles, h.renewedAt = map[string]*string{}, time.Now()
	}
	for _, m := range messages {
		h.handles[aws.ToString(m.MessageId)] = m.ReceiptHandle
	}
}

// take returns the messages with these ids, which are then no longer held.
func (h *heldMessages) take(ids []string) (messages []types.Message) {
	for _, id := range ids {
		messages = append(messages, types.Message{MessageId: &id, ReceiptHandle: h.handles[id]})
		delete(h.handles, id)
	}
	return messages
}

// renew extends the leases (visibility timeouts) of the held messages when half of their time has passed.
func (h *heldMessages) renew(ctx context.Context) error {
	if time.Since(h.renewedAt) < leaseDuration/2 {
		return nil
	}
	err := h.extendLeases(ctx, slices.Collect(maps.Values(h.handles)))
	// Start the next interval after the renewal, so that slow renewals still leave time to receive.
	h.renewedAt = time.Now()
	return err
}

func (q queue) extendLeases(ctx context.Context, handles []*string) error {
	if err := q.setVisibility(ctx, handles, leaseDuration); err != nil {
		return requestError("extending the visibility timeout in", q.source, sqstopology.ActionChangeVisibility, err)
	}
	return nil
}

// release makes the messages visible again.
func (h *heldMessages) release(ctx context.Context) error {
	if err := h.setVisibility(ctx, slices.Collect(maps.Values(h.handles)), 0); err != nil {
		return fmt.Errorf("%s may stay invisible for up to 5 minutes: %w", plural.Messages(len(h.handles)),
			requestError("releasing messages in", h.source, sqstopology.ActionChangeVisibility, err))
	}
	return nil
}

// setVisibility starts no more requests after one has failed.
func (q queue) setVisibility(ctx context.Context, handles []*string, d time.Duration) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelChanges)
	for batch := range slices.Chunk(handles, sqsapi.BatchMax) {
		group.Go(func() error { return q.setBatchVisibility(ctx, batch, d) })
	}
	return group.Wait()
}

// setBatchVisibility ignores handles that SQS rejects: their messages are gone or visible again.
func (q queue) setBatchVisibility(ctx context.Context, handles []*string, d time.Duration) error {
	in := &sqs.ChangeMessageVisibilityBatchInput{QueueUrl: &q.source.URL}
	for i, handle := range handles {
		in.Entries = append(in.Entries, types.ChangeMessageVisibilityBatchRequestEntry{
			Id: new(strconv.Itoa(i)), ReceiptHandle: handle, VisibilityTimeout: sqsapi.Seconds(d),
		})
	}
	return retry(ctx, func(ctx context.Context) error {
		out, err := q.client.ChangeMessageVisibilityBatch(ctx, in, sqsapi.WithoutRetries)
		if err != nil {
			return err
		}
		var failure error
		retryIDs := map[string]bool{}
		for _, f := range out.Failed {
			if denied, _ := sqsapi.Denied(sqsapi.EntryError(f)); denied || sqsapi.IsRetryableEntry(f) {
				failure, retryIDs[aws.ToString(f.Id)] = sqsapi.EntryError(f), true
			}
		}
		// Retry only the failed entries. A released message must not be changed again, because another client may have
		// received it.
		in.Entries = slices.DeleteFunc(in.Entries, func(e types.ChangeMessageVisibilityBatchRequestEntry) bool {
			return !retryIDs[*e.Id]
		})
		return failure
	})
}
