package sqstransport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// Publisher sends copies of failed messages to the dead-letter and the parked queue, up to ten in a request. It
// implements consumer.Publisher.
type Publisher struct {
	b      *Broker
	ctx    context.Context //nolint:containedctx // it ends with the publisher
	cancel context.CancelFunc
	linger time.Duration // how long a message waits for others to share its request

	mu      sync.Mutex
	targets map[string]*batcher[*pendingCopy] // by the queue's name
}

var (
	_ consumer.Publisher = (*Publisher)(nil)
	_ consumer.Flusher   = (*Publisher)(nil)
)

// pendingCopy is a copy that SQS has not confirmed yet.
type pendingCopy struct {
	entry types.SendMessageBatchRequestEntry
	// originalAttributes has the message's original attributes. If SQS rejects the copy with the added attributes, the
	// copy is resent with only these. originalAttributes is nil after that resend, or if no attributes were added.
	originalAttributes map[string]types.MessageAttributeValue
	size               int
	done               func(error)
	// id is the id that SQS has given the copy.
	id string
	// expiresAt, if set, ends the wait for a free request.
	expiresAt time.Time
}

// NewPublisher makes a publisher. It makes no request.
func NewPublisher(b *Broker) *Publisher {
	p := &Publisher{b: b, linger: flushAfter, targets: make(map[string]*batcher[*pendingCopy])}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p
}

// Check implements consumer.Publisher. It sends an empty batch, which SQS always rejects. The error shows whether a
// permission is missing.
func (p *Publisher) Check(ctx context.Context, targets []*topology.ManifestTarget) error {
	for _, target := range targets {
		checkCtx, cancel := context.WithTimeout(ctx, sqsapi.Timeout)
		_, err := p.b.cfg.Client.SendMessageBatch(checkCtx, &sqs.SendMessageBatchInput{
			QueueUrl: &target.URL, Entries: []types.SendMessageBatchRequestEntry{},
		}, sqsapi.WithoutRetries)
		cancel()
		if err := probeError(err); p.redrivesInstead(err) {
			p.b.cfg.Log.Error("the consumer may not send to a queue, so the redrive policy moves failed messages; "+sendAdvice,
				"error", p.b.bindError(target.ManifestQueue, sqstopology.ActionSend, err))
		} else if err != nil {
			return p.b.bindError(target.ManifestQueue, sqstopology.ActionSend, err)
		}
	}
	return nil
}

const sendAdvice = "deploy the current manifest or, if the consumer has it, allow " + sqstopology.ActionSend

// redrivesInstead reports whether a copy is forbidden, and the redrive policy can move its message. Changing the
// topic's dead_letter_via attribute in Terraform can take the send permission away from consumers that still have the
// previous manifest.
func (p *Publisher) redrivesInstead(err error) bool {
	denied, isKMS := sqsapi.Denied(err)
	return denied && !isKMS && p.b.maxReceives.Load() > 0
}

// Publish implements consumer.Publisher.
func (p *Publisher) Publish(c consumer.Copy, done func(error)) {
	msg, err := p.pack(c.WithIDTrail())
	if err != nil {
		go done(err)
		return
	}
	msg.done = func(err error) {
		if err == nil && !recordsID(msg.entry.MessageAttributes, c.Message.ID) {
			p.b.cfg.Log.Warn("a copy has no space for its message's id; find it by copy_id",
				"message_id", c.Message.ID, "copy_id", msg.id, "target", c.Target.Name)
		}
		done(p.publishError(c.Target.ManifestQueue, err))
	}
	p.batcherFor(c.Target).add(msg, false)
}

// pack builds a copy's batch entry. The copy keeps its message group. A FIFO queue deduplicates a copy that is resent
// after a lost response.
func (p *Publisher) pack(c consumer.Copy) (*pendingCopy, error) {
	attributes, omitted := attributesOf(c)
	body := string(c.Message.Body)
	if messageSize(body, attributes) > sqsapi.BytesMax {
		omitted = append(omitted, shrink(c, attributes, p.b.cfg.Headers)...)
	}
	if omitted = carryOmitted(c, attributes, omitted); len(omitted) > 0 {
		slices.Sort(omitted)
		p.b.cfg.Log.Warn("some attributes do not fit into a copy",
			"message_id", c.Message.ID, "target", c.Target.Name, "attributes", omitted)
	}
	n := messageSize(body, attributes)
	if n > sqsapi.BytesMax {
		return nil, fmt.Errorf("%w: it has %d bytes including attributes, and the limit is %d", consumer.ErrUnpublishable, n, sqsapi.BytesMax)
	}
	entry := types.SendMessageBatchRequestEntry{MessageBody: &body, MessageAttributes: attributes}
	if trace, ok := c.Message.Headers[headerTrace].(string); ok {
		entry.MessageSystemAttributes = map[string]types.MessageSystemAttributeValue{headerTrace: {DataType: aws.String(typeString), StringValue: &trace}}
	}
	if c.Message.RoutingKey != "" { // a standard queue can have groups too
		entry.MessageGroupId = &c.Message.RoutingKey
	}
	if c.Target.Type == sqstopology.FIFO {
		entry.MessageDeduplicationId = &c.Message.ID
	}
	msg := &pendingCopy{entry: entry, size: n}
	if len(c.Set) > 0 {
		c.Set = nil
		msg.originalAttributes, _ = attributesOf(c)
	}
	return msg, nil
}

func (p *Publisher) batcherFor(target *topology.ManifestTarget) *batcher[*pendingCopy] {
	p.mu.Lock()
	defer p.mu.Unlock()
	b := p.targets[target.Name]
	if b == nil {
		queue := target.ManifestQueue
		b = newBatcher(p.linger, func(batch []*pendingCopy) { p.send(queue, batch) })
		p.targets[target.Name] = b
	}
	return b
}

// send sends a batch, in as many requests as its size takes.
func (p *Publisher) send(queue topology.ManifestQueue, batch []*pendingCopy) {
	for len(batch) > 0 {
		if first := batch[0]; !first.expiresAt.IsZero() && time.Now().After(first.expiresAt) {
			first.done(errNotSent)
			batch = batch[1:]
			continue
		}
		n, bytes := 0, 0
		for n < len(batch) && (n == 0 || bytes+batch[n].size <= sqsapi.BytesMax) {
			bytes += batch[n].size
			n++
		}
		p.request(queue, batch[:n])
		batch = batch[n:]
	}
}

// errUnconfirmed means that SQS may or may not have accepted a copy.
var errUnconfirmed = errors.New("SQS did not confirm it")

func (p *Publisher) request(queue topology.ManifestQueue, batch []*pendingCopy) {
	entries := make([]types.SendMessageBatchRequestEntry, len(batch))
	for i, msg := range batch {
		entries[i] = msg.entry
		entries[i].Id = entryID(i)
	}
	ctx, cancel := context.WithTimeout(p.ctx, sqsapi.Timeout)
	out, err := p.b.cfg.Client.SendMessageBatch(ctx, &sqs.SendMessageBatchInput{
		QueueUrl: &queue.URL, Entries: entries,
	}, sqsapi.WithoutRetries)
	cancel()
	if half := len(batch) / 2; half > 0 && sqsapi.IsBatchTooLong(err) { // this region has a lower batch size limit
		p.request(queue, batch[:half])
		p.request(queue, batch[half:])
		return
	}
	results := make([]error, len(batch))
	for i := range results {
		results[i] = cmp.Or(err, errUnconfirmed)
		if sqsapi.IsBatchTooLong(err) {
			results[i] = fmt.Errorf("%w: %w", consumer.ErrUnpublishable, err)
		}
	}
	if err == nil {
		for _, success := range out.Successful {
			if i := entryIndex(success.Id); i >= 0 && i < len(batch) {
				results[i] = nil
				batch[i].id = aws.ToString(success.MessageId)
			}
		}
		for _, f := range out.Failed {
			if i := entryIndex(f.Id); i >= 0 && i < len(batch) {
				results[i] = sqsapi.EntryError(f)
				if !sqsapi.IsRetryableEntry(f) {
					results[i] = fmt.Errorf("%w: %w", consumer.ErrUnpublishable, results[i])
				}
			}
		}
	}
	var strippedCopies []*pendingCopy
	for i, msg := range batch {
		if errors.Is(results[i], consumer.ErrUnpublishable) && msg.originalAttributes != nil {
			msg.entry.MessageAttributes, msg.originalAttributes = msg.originalAttributes, nil
			strippedCopies = append(strippedCopies, msg)
			continue
		}
		msg.done(results[i])
	}
	if len(strippedCopies) > 0 { // delivering the message matters more than recording why it failed
		p.b.cfg.Log.Warn("SQS rejected copies; resending them without the attributes that record the failure",
			"target", queue.Name, "messages", len(strippedCopies))
		p.request(queue, strippedCopies)
	}
}

func (p *Publisher) publishError(queue topology.ManifestQueue, err error) error {
	if err == nil {
		return nil
	}
	p.b.recordFailure(&p.b.settleFailures, err)
	if p.redrivesInstead(err) {
		return fmt.Errorf("sending to queue %q: %w: %w; %s",
			queue.Name, consumer.ErrUnpublishable, sqsapi.ServiceError(err), sendAdvice)
	}
	if sqsapi.IsQueueMissing(err) {
		return fmt.Errorf("sending to queue %q: %w: %w", queue.Name, consumer.ErrNoQueue, sqsapi.ServiceError(err))
	}
	return fmt.Errorf("sending to queue %q: %w", queue.Name, sqsapi.ServiceError(err))
}

// Blocked implements consumer.Publisher. SQS never blocks publishers.
func (p *Publisher) Blocked() (reason string, blocked bool) { return "", false }

// Flush implements consumer.Flusher.
func (p *Publisher) Flush(ctx context.Context) {
	p.mu.Lock()
	batchers := slices.Collect(maps.Values(p.targets))
	p.mu.Unlock()

	flushAll(ctx, batchers...)
}

// Close implements consumer.Publisher.
func (p *Publisher) Close(ctx context.Context) error {
	defer p.cancel()
	defer context.AfterFunc(ctx, p.cancel)()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, b := range p.targets {
		b.drain(ctx)
	}
	return ctx.Err()
}
