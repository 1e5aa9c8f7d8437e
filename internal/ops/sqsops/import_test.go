package sqsops

import (
	"fmt"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer/jsonl"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
)

// TestImportKeepsOrigin: an import records the origin as a move does, also in a message with 10 attributes.
func TestImportKeepsOrigin(t *testing.T) {
	t.Parallel()
	for _, n := range []int{0, 10} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			inAccount(t, "", func(t *testing.T, a *account) {
				record := &jsonl.Record{
					Broker: "sqs", Body: []byte("m"), Headers: jsonl.Headers{},
					Properties: map[string]string{"DeadLetterQueueSourceArn": fake.QueueARN("mail")},
				}
				for i := range n {
					record.Headers[fmt.Sprint("a", i)] = "1"
				}
				m := a.region.Manifests()[0]
				i := &importer{client: a.Client(), target: m.DeadLetter.ManifestQueue, maxSize: 1024, m: m}
				e, _, err := i.convert(record)
				if err != nil {
					t.Fatal(err)
				}
				if errs := i.publish(t.Context(), []entry{e}); errs[0] != nil {
					t.Fatal(errs)
				}
				if _, err := a.named("dlq").Move(t.Context(), dead, ops.MoveOptions{Replay: true}); err != nil {
					t.Error(err)
				}
				a.has("mail", "m")
			})
		})
	}
}

func TestImportAcceptsNewSystemAttributes(t *testing.T) {
	t.Parallel()
	exported := recordOf(&types.Message{
		MessageId: new("1"), Body: new("m"), Attributes: map[string]string{"SqsManagedSseEnabled": "true"},
	})
	if _, err := entryOf(&exported); err != nil {
		t.Errorf("an export is refused: %v", err)
	}

	for _, properties := range []map[string]string{
		{"Tenant": "a"}, {idProperty: "1", "tenant": "a"}, {idProperty: "1", "MessageGroupID": "a"},
	} {
		if _, err := entryOf(&jsonl.Record{Broker: "sqs", Body: []byte("m"), Properties: properties}); err == nil {
			t.Errorf("the properties %q are dropped in silence", properties)
		}
	}
}
