package sqstransfer

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/aws/smithy-go/middleware"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// longQueue is a standard queue that answers after 50 ms, before the SDK encodes anything. The fake is too slow for it.
type longQueue struct {
	mu    sync.Mutex
	total int
	// visible says for each received message when its lease ends, and expired counts the leases that did.
	visible []time.Time
	expired int
}

func (*longQueue) ID() string { return "longQueue" }

func (q *longQueue) HandleInitialize(_ context.Context, in middleware.InitializeInput, _ middleware.InitializeHandler) (
	out middleware.InitializeOutput, _ middleware.Metadata, err error,
) {
	time.Sleep(50 * time.Millisecond)
	q.mu.Lock()
	defer q.mu.Unlock()
	after := func(seconds int32) time.Time { return time.Now().Add(time.Duration(seconds) * time.Second) }
	switch in := in.Parameters.(type) {
	case *sqs.GetQueueAttributesInput:
		out.Result = &sqs.GetQueueAttributesOutput{Attributes: map[string]string{
			"ApproximateNumberOfMessages":           strconv.Itoa(q.total - len(q.visible)),
			"ApproximateNumberOfMessagesNotVisible": strconv.Itoa(len(q.visible)),
		}}
	case *sqs.ReceiveMessageInput:
		received := &sqs.ReceiveMessageOutput{}
		for range min(int(in.MaxNumberOfMessages), min(q.total, sqstopology.MaxInFlight)-len(q.visible)) {
			id := strconv.Itoa(len(q.visible))
			received.Messages = append(received.Messages, types.Message{MessageId: &id, ReceiptHandle: &id})
			q.visible = append(q.visible, after(in.VisibilityTimeout))
		}
		out.Result = received
	case *sqs.ChangeMessageVisibilityBatchInput:
		for _, e := range in.Entries {
			i, _ := strconv.Atoi(*e.ReceiptHandle)
			if q.visible[i].Before(time.Now()) {
				q.expired++
			}
			q.visible[i] = after(e.VisibilityTimeout)
		}
		out.Result = &sqs.ChangeMessageVisibilityBatchOutput{}
	default:
		err = errors.New("a scan does not make this request")
	}
	return out, middleware.Metadata{}, err
}

// TestScanReachesTheQuota: renewals keep up with 120,000 messages, and the scan reports the rest.
func TestScanReachesTheQuota(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := &longQueue{total: sqstopology.MaxInFlight + 500}
		client := fake.New().Client(sqs.WithAPIOptions(func(s *middleware.Stack) error {
			return s.Initialize.Add(q, middleware.Before)
		}))
		begun := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
		defer cancel()
		source := topology.ManifestQueue{Name: "dlq"}
		r, err := Open(client, topology.Manifest{}, source).Run(ctx, transfer.Target{}, Selection{DryRun: true})
		if err != nil || r.Moved != sqstopology.MaxInFlight || r.Missed != 500 || r.Left != q.total || q.expired > 0 {
			t.Fatalf("%+v, %d leases expired, %v", r, q.expired, err)
		}
		for i, at := range q.visible {
			if at.After(time.Now()) {
				t.Fatalf("message %d is still hidden", i)
			}
		}
		t.Logf("the scan took %s", time.Since(begun))
	})
}
