package sqstransport

import (
	"context"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// visibilityChange is a message to be made visible after a while.
type visibilityChange struct {
	*lease
	after time.Duration
}

// entryID returns the id of a batch entry, which is its index.
func entryID(i int) *string {
	id := strconv.Itoa(i)
	return &id
}

func entryIndex(id *string) int {
	if id == nil {
		return -1
	}
	i, err := strconv.Atoi(*id)
	if err != nil {
		return -1
	}
	return i
}

// batchResult is the result of a batch request: an error for the whole batch, or the failed entries.
type batchResult struct {
	err    error
	failed []types.BatchResultErrorEntry
}

// deleteMessages deletes messages.
func (s *session) deleteMessages(batch []*lease) {
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, l := range batch {
			delete(s.ackedLeases, l.tag)
		}
		s.stateChanged.Broadcast() // pollers wait while too many settlements are pending
	}()
	sendWithRetries(s, batch, func(l *lease) *lease { return l }, nil, &s.unsent,
		func(ctx context.Context, batch []*lease) batchResult {
			entries := make([]types.DeleteMessageBatchRequestEntry, len(batch))
			for i, l := range batch {
				entries[i] = types.DeleteMessageBatchRequestEntry{Id: entryID(i), ReceiptHandle: l.message.ReceiptHandle}
			}
			out, err := s.b.cfg.Client.DeleteMessageBatch(ctx, &sqs.DeleteMessageBatchInput{
				QueueUrl: &s.b.cfg.Queue.URL, Entries: entries,
			}, sqsapi.WithoutRetries)
			if err != nil {
				return batchResult{err: err}
			}
			return batchResult{failed: out.Failed}
		})
}

// release makes messages visible, at once or after a while.
func (s *session) release(batch []*visibilityChange) {
	defer s.wake()
	done := func(c *visibilityChange) {
		if waiting := s.b.waitingRetries; c.after > 0 {
			waiting.Add(1)
			time.AfterFunc(c.after, func() { waiting.Add(-1) })
		}
	}
	var unsent atomic.Int64 // ignored: SQS redelivers the messages even if the release fails
	sendWithRetries(s, batch, func(c *visibilityChange) *lease { return c.lease }, done, &unsent,
		func(ctx context.Context, batch []*visibilityChange) batchResult {
			entries := make([]types.ChangeMessageVisibilityBatchRequestEntry, len(batch))
			for i, c := range batch {
				entries[i] = types.ChangeMessageVisibilityBatchRequestEntry{
					Id: entryID(i), ReceiptHandle: c.message.ReceiptHandle, VisibilityTimeout: sqsapi.Seconds(c.after),
				}
			}
			out, err := s.b.cfg.Client.ChangeMessageVisibilityBatch(ctx, &sqs.ChangeMessageVisibilityBatchInput{
				QueueUrl: &s.b.cfg.Queue.URL, Entries: entries,
			}, sqsapi.WithoutRetries)
			if err != nil {
				return batchResult{err: err}
			}
			return batchResult{failed: out.Failed}
		})
}

// sendWithRetries sends a batch, and retries temporary failures until the messages' visibility timeouts (leases)
// expire. It adds the entries that never succeed to the counter unsent. SQS redelivers their messages.
func sendWithRetries[E any](
	s *session, batch []E, lease func(E) *lease, done func(E), unsent *atomic.Int64,
	request func(context.Context, []E) batchResult,
) {
	var backoff sqsapi.Backoff
	for {
		usableEntries := batch[:0:0]
		now, timeLeft := time.Now(), sqstopology.MaxVisibility
		s.mu.Lock()
		for _, e := range batch {
			if l := lease(e); l.isUsable(now) {
				usableEntries = append(usableEntries, e)
				timeLeft = min(timeLeft, l.expiresAt.Sub(now))
			}
		}
		s.mu.Unlock()
		unsent.Add(int64(len(batch) - len(usableEntries)))
		batch = usableEntries
		if len(batch) == 0 {
			return
		}
		ctx, cancel := context.WithTimeout(s.settleCtx, requestTimeout(timeLeft))
		o := request(ctx, batch)
		cancel()
		failed := make(map[int]bool, len(o.failed))
		var retryEntries []E
		for _, f := range o.failed {
			i := entryIndex(f.Id)
			if i < 0 || i >= len(batch) || failed[i] {
				continue
			}
			failed[i] = true
			if err := sqsapi.EntryError(f); sqsapi.IsRetryableEntry(f) {
				s.b.recordFailure(&s.b.settleFailures, err)
				retryEntries = append(retryEntries, batch[i])
			} else {
				unsent.Add(1)
				s.b.cfg.Log.Warn("a message could not be deleted or released: it will be redelivered", "message_id", lease(batch[i]).id(), "error", err)
			}
		}
		switch {
		case o.err == nil:
			if done != nil {
				for i, e := range batch {
					if !failed[i] {
						done(e)
					}
				}
			}
			if len(o.failed) == 0 {
				s.b.recordSuccess(&s.b.settleFailures)
			}
		case s.settleCtx.Err() != nil:
			unsent.Add(int64(len(batch)))
			return
		default:
			s.b.recordFailure(&s.b.settleFailures, o.err)
			if sqsapi.IsPermanent(o.err) && !sqsapi.BadCredentials(o.err) {
				unsent.Add(int64(len(batch)))
				s.b.cfg.Log.Error("messages could not be deleted or released: they will be redelivered", "messages", len(batch),
					"error", sqsapi.ServiceError(o.err))
				if lost := lostError(o.err); lost != nil {
					s.end(lost)
				}
				return
			}
			retryEntries = batch
		}
		batch = retryEntries
		if len(batch) == 0 {
			return
		}
		if sleep.For(s.settleCtx, min(backoff.Next(), timeLeft/leaseTries)) != nil {
			unsent.Add(int64(len(batch)))
			return
		}
	}
}
