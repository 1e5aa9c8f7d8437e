package sqsops

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqstransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func failedWith(text string) attributes {
	return attributes{"ErrorMessage": {DataType: new("String"), StringValue: &text}}
}

func TestARunNamesWhatBlocksAFIFOGroup(t *testing.T) {
	inAccount(t, ".fifo", func(t *testing.T, a *account) {
		a.fail("orders", "a", 10, failedWith("unknown currency"))
		a.fail("orders", "b", 7, failedWith("timeout"))
		isTimeout := func(msg *ops.Message) bool { return msg.LastError == "timeout" }
		check := func(run string, result any, err error) {
			const want = `7 messages are blocked in their FIFO groups by messages that are not selected: "unknown currency"`
			if text := fmt.Sprint(result); err != nil || !strings.Contains(text, want) {
				t.Errorf("%s: %s, %v", run, text, err)
			}
		}

		topic := a.named("orders")
		peek, err := topic.Peek(t.Context(), dead, ops.PeekOptions{Filter: isTimeout})
		check("peek", peek.Notes, err)
		purge, err := topic.Purge(t.Context(), dead, ops.PurgeOptions{Filter: isTimeout, Confirm: yes})
		check("purge", purge.Notes, err)
		for _, isDryRun := range []bool{true, false} {
			move, err := topic.Move(t.Context(), dead, ops.MoveOptions{Replay: true, Filter: isTimeout, DryRun: isDryRun})
			check("replay", move.Notes, err)
		}

		if peek, _ = topic.Peek(t.Context(), dead, ops.PeekOptions{}); strings.Contains(fmt.Sprint(peek.Notes), "blocked") {
			t.Errorf("without a filter: %q", peek.Notes)
		}
	})
}

// silence is an HTTP client that never gets an answer.
type silence struct{}

func (silence) Do(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestARunSaysThatSQSDoesNotAnswer(t *testing.T) {
	inAccount(t, "", func(t *testing.T, a *account) {
		client := a.Client(func(o *awssqs.Options) { o.HTTPClient = silence{} })
		manifests := a.region.Manifests()
		m := manifests[slices.IndexFunc(manifests, func(m topology.Manifest) bool { return m.Topic == "orders" })]
		topic := newTopic(&Region{Name: fake.Region, Client: client}, m)
		topic.Open = func(_ context.Context, q topology.ManifestQueue) (transfer.Queue[*types.Message], error) {
			return sqstransfer.Open(client, m, q), nil
		}

		_, peekErr := topic.Peek(t.Context(), dead, ops.PeekOptions{})
		_, moveErr := topic.Move(t.Context(), dead, ops.MoveOptions{Replay: true})
		for _, err := range []error{peekErr, moveErr} {
			if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "the broker does not answer") {
				t.Error(err)
			}
		}
	})
}
