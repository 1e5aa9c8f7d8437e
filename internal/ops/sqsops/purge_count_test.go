package sqsops

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// confirmations are a purge with --yes, and a purge at the prompt.
var confirmations = map[string]func(ops.PurgeResult) error{"yes": nil, "prompt": yes}

func (a *account) send(queue, body string, with attributes) {
	a.t.Helper()
	in := &awssqs.SendMessageInput{QueueUrl: new(a.region.URLs[queue]), MessageBody: &body, MessageAttributes: with}
	if _, err := a.Client().SendMessage(a.t.Context(), in); err != nil {
		a.t.Fatal(err)
	}
}

// aboutToFail prepares n old orders, and returns their bodies and a function that has SQS redrive them.
func (a *account) aboutToFail(n int) (bodies []string, redrive func()) {
	a.t.Helper()
	for i := range n {
		bodies = append(bodies, fmt.Sprint("late", i))
		a.send("orders", bodies[i], nil)
	}

	a.receive("orders")
	time.Sleep(time.Minute)
	return bodies, func() { a.receive("orders") }
}

// onceRunning returns a progress callback that calls do after the first receive.
func onceRunning(do func()) func(transfer.Report) {
	do = sync.OnceFunc(do)
	return func(transfer.Report) { do() }
}

// sentByConsumer marks a dead letter that a consumer has sent.
func sentByConsumer(at time.Time) attributes {
	return attributes{
		topology.HeaderFailedIn: {DataType: new("String"), StringValue: new("orders")},
		topology.HeaderFailedAt: {DataType: new("String"), StringValue: new(at.Format(time.RFC3339))},
	}
}

func TestPurgeDeletesNothingWhileTheCountIsInDoubt(t *testing.T) {
	t.Parallel()
	for name, confirm := range confirmations {
		for _, replayed := range []int{0, 10} {
			t.Run(fmt.Sprint(name, ", replayed ", replayed), func(t *testing.T) {
				inAccount(t, "", func(t *testing.T, a *account) {
					old := a.fail("orders", "o", 30, nil)
					late, redrive := a.aboutToFail(5)
					a.counts = &[2]int{len(old) + replayed, 0}

					o := ops.PurgeOptions{Confirm: confirm, Progress: onceRunning(func() {
						redrive()
						a.counts = nil
					})}
					r, err := a.named("orders").Purge(t.Context(), dead, o)
					if r.Messages != 0 || !strings.Contains(fmt.Sprint(err), "try again") {
						t.Errorf("%+v, %v", r, err)
					}
					a.has("dlq", slices.Concat(old, late)...)

					if r, err = a.named("orders").Purge(t.Context(), dead, o); err != nil || r.Messages != 35 {
						t.Errorf("second run: %+v, %v", r, err)
					}
					a.has("dlq")
				})
			})
		}
	}
}

// The count includes replayed messages for most of a minute, so it seems to have messages that the scan has missed.
func TestPurgeOutwaitsALaggingCount(t *testing.T) {
	t.Parallel()
	for name, quota := range map[string]int{"whole scan": 1000, "at the quota": 20} {
		t.Run(name, func(t *testing.T) {
			inAccount(t, "", func(t *testing.T, a *account) {
				old := a.fail("orders", "o", 30, nil)
				late, redrive := a.aboutToFail(5)
				a.LimitInFlight(quota)
				a.counts, a.countsUntil = &[2]int{30, 10}, time.Now().Add(55*time.Second)

				r, err := a.named("orders").Purge(t.Context(), dead, ops.PurgeOptions{Progress: onceRunning(redrive)})
				if r.Messages != 0 || err == nil {
					t.Errorf("%+v, %v", r, err)
				}
				a.has("dlq", slices.Concat(old, late)...)
			})
		})
	}
}

func TestPurgeOfWholeQueueSparesTheNextMinute(t *testing.T) {
	inAccount(t, "", func(t *testing.T, a *account) {
		a.fail("orders", "o", 30, nil)
		late, redrive := a.aboutToFail(5)

		r, err := a.named("orders").Purge(t.Context(), dead, ops.PurgeOptions{OtherTopics: true})
		if err != nil || r.Messages != 30 || a.Requests()["PurgeQueue"] > 0 {
			t.Errorf("%+v, %v, requests %v", r, err, a.Requests())
		}

		redrive()
		time.Sleep(time.Minute)
		a.has("dlq", late...)
	})
}

func TestPurgeEmptiesWholeFIFOQueue(t *testing.T) {
	inAccount(t, ".fifo", func(t *testing.T, a *account) {
		a.fail("orders", "o", 35, nil)

		r, err := a.named("orders").Purge(t.Context(), dead, ops.PurgeOptions{OtherTopics: true})
		if err != nil || r.Messages != 35 || r.Missed != 0 {
			t.Errorf("%+v, %v", r, err)
		}
		a.has("dlq")
	})
}

// A message that a consumer has sent shows when it arrived, so the count does not matter.
func TestPurgeOfSentDeadLettersNeedsNoCount(t *testing.T) {
	t.Parallel()
	for name, confirm := range confirmations {
		for _, count := range []int{1, 40} {
			t.Run(fmt.Sprint(name, ", count ", count), func(t *testing.T) {
				inAccount(t, "", func(t *testing.T, a *account) {
					for range 30 {
						a.send("dlq", "old", sentByConsumer(time.Now()))
					}
					a.counts = &[2]int{count, 0}

					o := ops.PurgeOptions{Confirm: confirm, Progress: onceRunning(func() {
						time.Sleep(time.Second)
						a.send("dlq", "late", sentByConsumer(time.Now()))
						a.counts = nil
					})}
					if r, err := a.named("orders").Purge(t.Context(), dead, o); err != nil || r.Messages != 30 {
						t.Errorf("%+v, %v", r, err)
					}
					a.has("dlq", "late")
				})
			})
		}
	}
}

func TestPurgeOfQuietQueueDoesNotWait(t *testing.T) {
	t.Parallel()
	for name, confirm := range confirmations {
		t.Run(name, func(t *testing.T) {
			inAccount(t, "", func(t *testing.T, a *account) {
				a.fail("orders", "o", 30, nil)
				start := time.Now()

				r, err := a.named("orders").Purge(t.Context(), dead, ops.PurgeOptions{Confirm: confirm})
				if err != nil || r.Messages != 30 || time.Since(start) > 10*time.Second {
					t.Errorf("after %s: %+v, %v", time.Since(start), r, err)
				}
			})
		})
	}
}

func TestPurgeBeyondTheQuota(t *testing.T) {
	inAccount(t, "", func(t *testing.T, a *account) {
		a.fail("orders", "o", 70, nil)
		a.LimitInFlight(20)

		r, err := a.named("orders").Purge(t.Context(), dead, ops.PurgeOptions{OtherTopics: true})
		if err != nil || r.Messages != 70 || r.Missed != 0 {
			t.Errorf("%+v, %v", r, err)
		}
		a.has("dlq")
	})
}
