package sqsops

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqstransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer/jsonl"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/sqstransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/idtrail"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// maxBatchBytes is the size of a batch that every region accepts.
const maxBatchBytes = 256 << 10

type entry = types.SendMessageBatchRequestEntry

// importer sends records to a queue.
type importer struct {
	client  *sqs.Client
	target  topology.ManifestQueue
	fifo    bool
	maxSize int
	m       topology.Manifest
	to      ops.ImportTarget
}

// Importer implements [ops.Topic]. It reads the size limit of the target.
func (t *topic) Importer(ctx context.Context, role topology.Role, to ops.ImportTarget) (ops.Importer, error) {
	queue, err := ops.FailedQueue(t.m, role)
	if err != nil {
		return nil, err
	}
	i := &importer{client: t.Client, m: t.m, to: to}
	i.target = sqstransfer.Sibling(t.m.WorkQueue, cmp.Or(to.Target(queue.Name).Queue, t.m.WorkQueue.Name))
	live, err := t.Attributes(ctx, i.target)
	// Continue if the request is denied, because sending does not need the GetQueueAttributes permission.
	if denied, _ := sqsapi.Denied(err); err != nil && !denied {
		return nil, err
	}
	i.maxSize, i.fifo = sqstransfer.MaxSize(live.Attributes), sqstransfer.IsFIFO(i.target)
	// There is no overflow to guard against, because an SQS queue has no length limit.
	return ops.Destination[entry]{
		Name: i.target.Name, Convert: i.convert, Publish: i.publish,
		ID:       func(r *jsonl.Record) string { return exportedIDs(r)[0] },
		OtherIDs: func(r *jsonl.Record) []string { return exportedIDs(r)[1:] },
	}, nil
}

func exportedIDs(r *jsonl.Record) []string {
	e, _ := entryOf(r) // convert has validated r
	m := sqstransport.MessageOf(&types.Message{MessageAttributes: e.MessageAttributes})
	return idtrail.All(r.Properties[idProperty], m.Headers)
}

// convert converts a record to a batch entry, and checks that the target accepts it. The entry gets the attributes that
// a move or a replay would give it.
func (i *importer) convert(r *jsonl.Record) (entry, string, error) {
	e, err := entryOf(r)
	switch {
	case err != nil:
		return e, "", err
	case i.fifo && e.MessageGroupId == nil:
		return e, "", fmt.Errorf("queue %q is a FIFO queue: set the property MessageGroupId", i.target.Name)
	case i.fifo:
		// Use a random deduplication id. With the exported id, SQS would confirm and drop a message that is imported
		// twice in five minutes.
		e.MessageDeduplicationId = new(rand.Text())
	}
	m := types.Message{MessageAttributes: e.MessageAttributes, Attributes: r.Properties}
	origin := messageOf(i.m, &m).OriginalQueue
	m.Body = e.MessageBody
	m.MessageId = new(r.Properties[idProperty])
	copier := sqstransfer.Copier{Manifest: i.m, To: i.to.Target(i.target.Name), Queue: i.target.Name, MaxSize: i.maxSize}
	note, err := copier.Rewrite(&m)
	e.MessageAttributes = m.MessageAttributes
	if sizeOf(&e) > i.maxSize {
		return e, "", fmt.Errorf("the message has %d bytes with its attributes, and queue %q accepts %d: "+
			"shorten it, or raise the queue's limit", sizeOf(&e), i.target.Name, i.maxSize)
	}
	return e, note, cmp.Or(err, i.to.CheckOrigin(i.m, origin))
}

func sizeOf(e *entry) int {
	return sqstransfer.Size(&types.Message{Body: e.MessageBody, MessageAttributes: e.MessageAttributes})
}

// publish sends at most one message of a FIFO group per request, so that a failure does not reorder the group.
func (i *importer) publish(ctx context.Context, entries []entry) (results []error) {
	for len(results) < len(entries) && errors.Join(results...) == nil {
		var batch []entry
		bytes := 0
		for _, e := range entries[len(results):min(len(entries), len(results)+sqsapi.BatchMax)] {
			sameGroup := func(other entry) bool { return i.fifo && *other.MessageGroupId == *e.MessageGroupId }
			bytes += sizeOf(&e)
			if len(batch) > 0 && bytes > maxBatchBytes || slices.ContainsFunc(batch, sameGroup) {
				break
			}
			e.Id = new(strconv.Itoa(len(batch)))
			batch = append(batch, e)
		}
		results = append(results, i.send(ctx, batch)...)
	}
	return results
}

// send makes one request, with the SDK's retries.
func (i *importer) send(ctx context.Context, batch []entry) []error {
	ctx, cancel := context.WithTimeout(ctx, 3*sqsapi.Timeout)
	defer cancel()
	out, err := i.client.SendMessageBatch(ctx, &sqs.SendMessageBatchInput{QueueUrl: &i.target.URL, Entries: batch})
	if denied, isKMSDenial := sqsapi.Denied(err); denied && !isKMSDenial {
		err = fmt.Errorf("%w; grant %s on %s", sqsapi.ServiceError(err), sqstopology.ActionSend, i.target.ARN)
	}
	if err != nil {
		return slices.Repeat([]error{sqsapi.ServiceError(err)}, len(batch))
	}
	byID := map[string]error{}
	for _, success := range out.Successful {
		byID[aws.ToString(success.Id)] = nil
	}
	for _, f := range out.Failed {
		byID[aws.ToString(f.Id)] = sqsapi.EntryError(f)
	}
	results := make([]error, len(batch))
	for n, e := range batch {
		var hasResult bool
		results[n], hasResult = byID[*e.Id]
		if !hasResult {
			results[n] = errors.New("SQS did not confirm the message")
		}
	}
	return results
}
