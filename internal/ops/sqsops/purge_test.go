package sqsops

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
)

// redriveLater prepares an old message "late", and returns a filter that has SQS redrive it during a scan.
func (a *account) redriveLater() ops.Filter {
	a.t.Helper()
	in := &awssqs.SendMessageInput{QueueUrl: new(a.region.URLs["orders"]), MessageBody: new("late")}
	if _, err := a.Client().SendMessage(a.t.Context(), in); err != nil {
		a.t.Fatal(err)
	}
	a.receive("orders")
	time.Sleep(time.Minute)
	return func(*ops.Message) bool {
		a.receive("orders")
		return true
	}
}

func TestPurgeSparesRedrivenMessage(t *testing.T) {
	t.Parallel()
	for name, quota := range map[string]int{"whole scan": 1000, "at the quota": 20} {
		t.Run(name, func(t *testing.T) {
			inAccount(t, "", func(t *testing.T, a *account) {
				all := a.fail("orders", "o", 30, nil)
				o := ops.PurgeOptions{Filter: a.redriveLater()}
				a.LimitInFlight(quota)
				r, err := a.named("orders").Purge(t.Context(), dead, o)
				if r.Messages != 0 || !strings.Contains(fmt.Sprint(err), "arrived") {
					t.Errorf("%+v, %v", r, err)
				}
				a.has("dlq", append(slices.Clone(all), "late")...)
				if r, err = a.named("orders").Purge(t.Context(), dead, o); err != nil || r.Messages != 31 || r.Missed != 0 {
					t.Errorf("second run: %+v, %v", r, err)
				}
				a.has("dlq")
			})
		})
	}
}

func TestPurgeAcceptsRedrivenMessage(t *testing.T) {
	inAccount(t, "", func(t *testing.T, a *account) {
		a.fail("orders", "o", 30, nil)
		r, err := a.named("orders").Purge(t.Context(), dead, ops.PurgeOptions{Filter: a.redriveLater(), AcceptLoss: true})
		if err != nil || r.Messages != 31 || !strings.Contains(fmt.Sprint(r.Notes), "arrived") {
			t.Errorf("%+v, %v", r, err)
		}
	})
}

func TestPurgeWithoutCount(t *testing.T) {
	inAccount(t, "", func(t *testing.T, a *account) {
		all := a.fail("orders", "o", 3, nil)
		a.Fail("GetQueueAttributes", -1, fake.AccessDenied("sqs:GetQueueAttributes", "dlq"))
		for _, confirm := range confirmations {
			_, err := a.named("orders").Purge(t.Context(), dead, ops.PurgeOptions{Confirm: confirm})
			if !strings.Contains(fmt.Sprint(err), "grant sqs:GetQueueAttributes") {
				t.Error(err)
			}
		}
		a.has("dlq", all...)
		r, err := a.named("orders").Purge(t.Context(), dead, ops.PurgeOptions{AcceptLoss: true})
		if err != nil || r.Messages != 3 {
			t.Errorf("%+v, %v", r, err)
		}
	})
}
