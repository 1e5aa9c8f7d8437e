package sqsops

import (
	"context"
	"maps"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqstransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer/jsonl"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/sqstransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// topic is one topic of a region.
type topic struct {
	ops.FailedMessages[*types.Message]
	*Region
	m topology.Manifest
}

func newTopic(r *Region, m topology.Manifest) *topic {
	return &topic{Region: r, m: m, FailedMessages: ops.FailedMessages[*types.Message]{
		Manifest: m, ForDisplay: forDisplay, KeyIsGroup: true,
		Message:  func(q topology.ManifestQueue, stored *types.Message) ops.Message { return deadLetterOf(m, q, stored) },
		WithBody: withBody,
		Retries: ops.StoredRetries[*types.Message]{CountHidden: func(ctx context.Context) (ops.HiddenCount, error) {
			live, err := r.Attributes(ctx, m.WorkQueue)
			if m.Paused { // a retry that is due stays visible
				return ops.HiddenCount{Messages: live.Depth().InFlight + live.Depth().Visible}, err
			}
			return ops.HiddenCount{Messages: live.Depth().InFlight}, err
		}, CountLag: time.Minute},
		Open: func(ctx context.Context, q topology.ManifestQueue) (transfer.Queue[*types.Message], error) {
			// Read the attributes only to test the connection, because that error has advice on credentials and
			// endpoints.
			_, err := r.Attributes(ctx, q)
			if denied, _ := sqsapi.Denied(err); err != nil && !denied {
				return nil, err
			}
			return sqstransfer.Open(r.Client, m, q), nil
		},
	}}
}

// messageOf converts an SQS message, and parses the failure details in its attributes. Filters see its message group id
// as the routing key.
func messageOf(m topology.Manifest, stored *types.Message) ops.Message {
	msg := ops.NewMessage(m, consumer.ParseDead(sqstransport.MessageOf(stored), m.Headers))
	msg.Group, msg.Record = msg.MessageGroup, func() jsonl.Record { return recordOf(stored) }
	return msg
}

// deadLetterOf is [messageOf] for a message of the source queue. A redrive records no time of failure.
func deadLetterOf(m topology.Manifest, source topology.ManifestQueue, stored *types.Message) ops.Message {
	msg := messageOf(m, stored)
	if sqstransfer.MayBeRedriven(m, source, stored) {
		msg.FailedAt = sqstransfer.SentAt(stored)
		msg.MayHaveFailedLater = !sqstransfer.IsFIFO(source)
	}
	return msg
}

// forDisplay removes the fields that only repeat a message's group or the time when it was sent.
func forDisplay(msg ops.Message) ops.Message {
	if msg.Group == msg.OriginalRoutingKey {
		msg.OriginalRoutingKey = ""
	}
	if msg.Wait != nil { // a replica reported it, with the time of its failure
		return msg
	}
	_, sentWithError := topology.FrameworkFailure(msg.Headers)
	sentWithError = sentWithError && msg.Headers[consumer.HeaderDeadLetterSource] == nil
	// SQS does not record when it dead-lettered a message, so hide a failure time that is just the send time. Keep it
	// if a framework sent the message to this queue itself, because it did so when the message failed.
	sentAt := msg.Record().Properties[string(types.MessageSystemAttributeNameSentTimestamp)]
	if strconv.FormatInt(msg.FailedAt.UnixMilli(), 10) == sentAt && !sentWithError {
		if msg.FirstSeen.Equal(msg.FailedAt) {
			msg.FirstSeen = time.Time{}
		}
		msg.FailedAt = time.Time{}
	}
	return msg
}

// Purge implements [ops.Topic]. It never uses PurgeQueue, which also deletes the messages of the next minute.
func (t *topic) Purge(ctx context.Context, role topology.Role, o ops.PurgeOptions) (ops.PurgeResult, error) {
	if o.Confirm != nil {
		return t.purgeConfirmed(ctx, role, o)
	}
	return t.FailedMessages.Purge(ctx, role, o)
}

// purgeConfirmed purges in two scans: the first counts messages for the user to confirm, and the second deletes them.
// It reports the confirmed messages that the second scan did not receive as missed. The scan cannot detect them from
// the queue's approximate depth, which may still show them in flight from the first scan.
func (t *topic) purgeConfirmed(ctx context.Context, role topology.Role, o ops.PurgeOptions) (ops.PurgeResult, error) {
	// Refuse a --region that differs from the manifest's, because the confirmation prompt would name the wrong region.
	if region := ops.PlaceOf(t.m).Scope; region != "" && region != t.Name {
		return ops.PurgeResult{}, ops.Invalidf("the queue is in region %s, but --region is %s: remove --region", region,
			t.Name)
	}
	confirm, confirmedCount := o.Confirm, 0
	o.Confirm = func(p ops.PurgeResult) error {
		confirmedCount = p.Messages
		return confirm(p)
	}
	out, err := t.FailedMessages.Purge(ctx, role, o)
	if n := confirmedCount - out.Messages; err == nil && n > out.Missed {
		out.Missed = n
		out.Notes = append(out.Notes, "SQS did not deliver "+ops.FormatCount(n)+" of the confirmed messages again: "+
			"try again.")
	}
	return out, err
}

func withBody(_ topology.ManifestQueue, stored *types.Message, body []byte, patchDigest string) *types.Message {
	clone := *stored
	clone.Body, clone.MessageAttributes = new(string(body)), map[string]types.MessageAttributeValue{}
	maps.Copy(clone.MessageAttributes, stored.MessageAttributes)
	clone.MessageAttributes[topology.HeaderEdited] = types.MessageAttributeValue{
		DataType: new("String"), StringValue: &patchDigest,
	}
	return &clone
}
