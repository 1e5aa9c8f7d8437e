package sqstransfer

import (
	"context"
	"errors"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

var errGroupBlocked = errors.New(
	"an earlier message in its group could not be moved, so it stays to keep the group in order")

// moveAll moves, deletes or counts selected messages. It resends the batch entries that SQS refuses temporarily.
func (r *run) moveAll(ctx context.Context, messages []types.Message) (err error) {
	messages = r.failBlocked(messages)
	defer func() { r.held.add(messages...) }()
	if r.DryRun {
		r.Moved += len(messages)
		return r.checkScanned(messages)
	}
	if r.Discard && r.mayPurgeLateArrivals() {
		r.postponeDeletion(messages)
		return r.checkScanned(messages)
	}
	// A lease is the visibility timeout of a received message. Extend the leases if sending takes half of that time.
	leaseStart := time.Now()
	var backoff sqsapi.Backoff
	for try := 1; len(messages) > 0 && err == nil; {
		if time.Since(leaseStart) > leaseDuration/2 {
			leaseStart = time.Now()
			if err := r.extendLeases(ctx, handlesOf(messages)); err != nil {
				return err
			}
		}
		batch, rest := r.nextBatch(messages)
		batch, err = r.send(ctx, batch, try == maxTries)
		messages = slices.Concat(batch, r.failBlocked(rest))
		if err == nil && len(batch) > 0 {
			try++
			err = sleep.For(ctx, backoff.Next())
		} else {
			try = 1
			backoff.Reset()
		}
	}
	return err
}

func handlesOf(messages []types.Message) []*string {
	handles := make([]*string, len(messages))
	for i := range messages {
		handles[i] = messages[i].ReceiptHandle
	}
	return handles
}

// nextBatch returns the messages of the next request. SQS can refuse single entries, so a FIFO target gets one message
// of a group at a time, which keeps the group in order.
func (r *run) nextBatch(messages []types.Message) (batch, rest []types.Message) {
	bytes, groups := 0, map[string]bool{}
	for i := range messages {
		m := &messages[i]
		if len(batch) > 0 && bytes+Size(m) > sqsapi.BytesMax {
			return batch, append(rest, messages[i:]...)
		}
		if IsFIFO(r.target) && groups[groupOf(m)] {
			rest = append(rest, *m)
			continue
		}
		groups[groupOf(m)] = true
		bytes += Size(m)
		batch = append(batch, *m)
	}
	return batch, rest
}

// failBlocked returns the messages whose FIFO groups have had no failure. It records the other messages as failed.
func (r *run) failBlocked(messages []types.Message) (sendable []types.Message) {
	for _, m := range messages {
		if r.blockedGroups[groupOf(&m)] {
			r.fail(m, errGroupBlocked, false)
		} else {
			sendable = append(sendable, m)
		}
	}
	return sendable
}

func groupOf(m *types.Message) string {
	return m.Attributes[string(types.MessageSystemAttributeNameMessageGroupId)]
}

// send copies a batch, and deletes the originals of the accepted copies. It returns the messages that it has recorded
// neither as moved nor as failed, which may be tried again unless isLastTry is set. An error ends the run.
func (r *run) send(ctx context.Context, batch []types.Message, isLastTry bool) (unsent []types.Message, err error) {
	if err := ctx.Err(); err != nil {
		return batch, err
	}
	if r.Discard {
		return nil, r.remove(ctx, batch)
	}
	in := &sqs.SendMessageBatchInput{QueueUrl: &r.target.URL}
	for i := range batch {
		in.Entries = append(in.Entries, r.entryOf(i, &batch[i]))
	}
	var out *sqs.SendMessageBatchOutput
	err = retry(ctx, func(ctx context.Context) (err error) {
		out, err = r.client.SendMessageBatch(ctx, in, sqsapi.WithoutRetries)
		// Do not retry without an answer, because a resend could duplicate the messages.
		if sqsapi.Unanswered(err) {
			return &finalError{err}
		}
		return err
	})
	_, unanswered := errors.AsType[*finalError](err)
	switch half := len(batch) / 2; {
	case ctx.Err() != nil && errors.Is(err, ctx.Err()) && !unanswered:
		return batch, err
	case half > 0 && sqsapi.IsBatchTooLong(err): // some regions have a lower limit for a batch
		if unsent, err = r.send(ctx, batch[:half], isLastTry); err != nil {
			return slices.Concat(unsent, batch[half:]), err
		}
		moreUnsent, err := r.send(ctx, batch[half:], isLastTry)
		return slices.Concat(unsent, moreUnsent), err
	case err != nil:
		for _, m := range batch {
			r.fail(m, sqsapi.ServiceError(err), unanswered)
		}
		return nil, requestError("sending to", r.target, sqstopology.ActionSend, err)
	}
	if now := time.Now(); r.Rate > 0 {
		r.nextReceive = now.Add(r.limiter.ReserveN(now, len(batch)).DelayFrom(now))
	}
	var copied []types.Message
	for i, m := range batch {
		isEntry := func(e types.SendMessageBatchResultEntry) bool { return aws.ToString(e.Id) == strconv.Itoa(i) }
		switch f, failed := failureOf(out.Failed, i); {
		case slices.ContainsFunc(out.Successful, isEntry):
			copied = append(copied, m)
		case !failed:
			r.fail(m, errors.New("SQS did not confirm the copy"), true)
		case sqsapi.IsRetryableEntry(f) && !isLastTry:
			unsent = append(unsent, m)
		default:
			r.fail(m, sqsapi.EntryError(f), false)
		}
	}
	return unsent, r.remove(ctx, copied)
}

// failureOf finds the failure of a batch's entry i.
func failureOf(failed []types.BatchResultErrorEntry, i int) (types.BatchResultErrorEntry, bool) {
	for _, f := range failed {
		if aws.ToString(f.Id) == strconv.Itoa(i) {
			return f, true
		}
	}
	return types.BatchResultErrorEntry{}, false
}

// entryOf is the copy of a message. A FIFO target deduplicates it by the original's id.
func (r *run) entryOf(i int, m *types.Message) types.SendMessageBatchRequestEntry {
	e := types.SendMessageBatchRequestEntry{
		Id: new(strconv.Itoa(i)), MessageBody: m.Body, MessageAttributes: m.MessageAttributes,
	}
	const traceHeader = string(types.MessageSystemAttributeNameAWSTraceHeader)
	if trace, ok := m.Attributes[traceHeader]; ok {
		e.MessageSystemAttributes = map[string]types.MessageSystemAttributeValue{
			traceHeader: {DataType: new("String"), StringValue: &trace},
		}
	}
	if group := groupOf(m); group != "" {
		e.MessageGroupId = &group
	}
	if IsFIFO(r.target) {
		e.MessageDeduplicationId = m.MessageId
	}
	return e
}

// remove deletes messages, even if ctx has ended.
func (r *run) remove(ctx context.Context, messages []types.Message) error {
	if len(messages) == 0 {
		return nil
	}
	in := &sqs.DeleteMessageBatchInput{QueueUrl: &r.source.URL}
	for i, m := range messages {
		in.Entries = append(in.Entries,
			types.DeleteMessageBatchRequestEntry{Id: new(strconv.Itoa(i)), ReceiptHandle: m.ReceiptHandle})
	}
	var out *sqs.DeleteMessageBatchOutput
	err := retry(context.WithoutCancel(ctx), func(ctx context.Context) (err error) {
		out, err = r.client.DeleteMessageBatch(ctx, in, sqsapi.WithoutRetries)
		return err
	})
	if err != nil {
		for _, m := range messages {
			r.fail(m, sqsapi.ServiceError(err), !r.Discard || sqsapi.Unanswered(err))
		}
		return requestError("deleting messages of", r.source, sqstopology.ActionDelete, err)
	}
	for i, m := range messages {
		if f, failed := failureOf(out.Failed, i); failed {
			r.fail(m, sqsapi.EntryError(f), !r.Discard)
		} else {
			r.Count(aws.ToString(m.MessageId), transfer.Done)
		}
	}
	return nil
}

// fail records a message as failed, and keeps it invisible in the source queue. The parameter unconfirmed says that the
// message may have been copied or deleted all the same.
func (r *run) fail(m types.Message, err error, unconfirmed bool) {
	r.Fail(aws.ToString(m.MessageId), err, unconfirmed, transfer.SameText)
	r.held.add(m)
	if group := groupOf(&m); IsFIFO(r.target) && group != "" {
		r.blockedGroups[group] = true
	}
}

// Size is the number of bytes that count towards the limit of a message.
func Size(m *types.Message) int {
	n := len(aws.ToString(m.Body))
	for name, value := range m.MessageAttributes {
		n += len(name) + len(aws.ToString(value.DataType)) + len(aws.ToString(value.StringValue)) + len(value.BinaryValue)
	}
	return min(n, math.MaxInt32)
}
