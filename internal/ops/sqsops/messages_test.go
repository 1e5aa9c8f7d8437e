package sqsops

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqstransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/idtrail"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology/sqsdiscover"
)

const dead = topology.RoleDeadLetter

type attributes = map[string]types.MessageAttributeValue

// account has the topics "orders" and "mail", which share the queue "dlq", and the queue "review".
type account struct {
	*fake.Service
	t      *testing.T
	suffix string
	region *sqsdiscover.Region
	// counts, if set, are the ready and in-flight counts that every queue reports.
	counts *[2]int
	// countsUntil, if set, is when the true counts return.
	countsUntil time.Time
}

// inAccount runs a test on a virtual clock. suffix is ".fifo" or "".
func inAccount(t *testing.T, suffix string, test func(*testing.T, *account)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := &account{Service: fake.New(), t: t, suffix: suffix, region: sqsdiscover.NewRegion()}
		a.region.Where = sqstopology.Identity{Region: fake.Region, Account: fake.Account}
		redrive := fmt.Sprintf(`{"deadLetterTargetArn":%q,"maxReceiveCount":1}`, fake.QueueARN("dlq"+suffix))
		for name, policy := range map[string]string{"orders": redrive, "mail": redrive, "dlq": "", "review": ""} {
			set := sqstopology.Attributes{sqstopology.AttrRedrivePolicy: policy}.NonEmpty()
			if suffix != "" {
				set["FifoQueue"] = "true"
			}
			a.region.Queues[name+suffix], a.region.URLs[name+suffix] = set, a.CreateQueue(t, name+suffix, set)
		}
		test(t, a)
	})
}

func (a *account) Do(r *http.Request) (*http.Response, error) {
	hasCaughtUp := !a.countsUntil.IsZero() && time.Now().After(a.countsUntil)
	if a.counts == nil || hasCaughtUp || !strings.HasSuffix(r.Header.Get("X-Amz-Target"), ".GetQueueAttributes") {
		return a.Service.Do(r)
	}
	body := fmt.Sprintf(`{"Attributes":{"ApproximateNumberOfMessages":"%d","ApproximateNumberOfMessagesNotVisible":"%d"}}`,
		a.counts[0], a.counts[1])
	return &http.Response{
		StatusCode: http.StatusOK, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(body)),
	}, nil
}

// open is an [ops.Opener] without the admin client, which needs a network.
func (a *account) open(_ context.Context, m topology.Manifest) (ops.Topic, error) {
	client := a.Client(func(o *awssqs.Options) { o.HTTPClient = a })
	region := &Region{Name: fake.Region, Client: client}
	for _, q := range m.FailureTargets() {
		region.deniedTags.Store(q.URL, true) // as for the role operator
	}

	topic := newTopic(region, m)
	topic.Open = func(_ context.Context, q topology.ManifestQueue) (transfer.Queue[*types.Message], error) {
		return sqstransfer.Open(client, m, q), nil
	}
	return topic, nil
}

// named opens a topic or a queue as the command does by its name.
func (a *account) named(name string) ops.Topic {
	a.t.Helper()
	name += a.suffix
	all := a.region.Manifests()
	topics := slices.DeleteFunc(slices.Clone(all), func(m topology.Manifest) bool {
		return !slices.Contains(m.QueueNames(), name)
	})
	m, err := ops.Discovered{Manifests: all}.FailureQueueManifest(name, topics, dead)
	if err != nil {
		a.t.Fatal(err)
	}
	if got, want := brokers.All.Location(m), "on Amazon SQS in region us-east-1 of account "+fake.Account; got != want {
		a.t.Errorf("location %q, want %q", got, want)
	}
	topic, err := ops.OpenDiscovered(a.t.Context(), m, a.open)
	if err != nil {
		a.t.Fatal(err)
	}
	return topic
}

func (a *account) receive(queue string) []types.Message {
	a.t.Helper()
	out, err := a.Client().ReceiveMessage(a.t.Context(), &awssqs.ReceiveMessageInput{
		QueueUrl: new(a.region.URLs[queue+a.suffix]), MaxNumberOfMessages: 10, MessageAttributeNames: []string{"All"},
	})
	if err != nil {
		a.t.Fatal(err)
	}
	return out.Messages
}

// fail has SQS redrive n messages of one group from a queue, and returns their bodies.
func (a *account) fail(queue, prefix string, n int, with attributes) (bodies []string) {
	a.t.Helper()
	for i := range n {
		body := fmt.Sprintf("%s%03d", prefix, i)
		in := &awssqs.SendMessageInput{
			QueueUrl: new(a.region.URLs[queue+a.suffix]), MessageBody: &body, MessageAttributes: with,
		}
		if a.suffix != "" {
			in.MessageGroupId, in.MessageDeduplicationId = new("g"), new(body[max(0, len(body)-128):])
		}
		if _, err := a.Client().SendMessage(a.t.Context(), in); err != nil {
			a.t.Fatal(err)
		}
		bodies = append(bodies, body)
	}
	for len(a.Messages(queue+a.suffix)) > 0 {
		a.receive(queue)
		time.Sleep(time.Minute)
	}
	return bodies
}

// has checks a queue's messages, and that all are visible.
func (a *account) has(queue string, want ...string) {
	a.t.Helper()
	var got []string
	for _, m := range a.Messages(queue + a.suffix) {
		if got = append(got, m.Body); m.Visible.After(time.Now()) {
			a.t.Errorf("message %q is hidden", m.Body)
		}
	}
	if !slices.Equal(got, want) {
		a.t.Errorf("queue %q has %q, want %q", queue, got, want)
	}
}

func startsWith(prefix string) ops.Filter {
	return func(m *ops.Message) bool { return strings.HasPrefix(string(m.Body), prefix) }
}

func yes(ops.PurgeResult) error { return nil }

func TestEmptyReceives(t *testing.T) {
	t.Parallel()
	for empty, done := range map[int]int{2: 100, 30: 100, 1000: 10} {
		t.Run(fmt.Sprint("replay ", empty), func(t *testing.T) {
			inAccount(t, "", func(t *testing.T, a *account) {
				all := a.fail("orders", "o", 100, nil)
				a.ReceiveNothing(1, empty)
				r, err := a.named("orders").Move(t.Context(), dead, ops.MoveOptions{Replay: true})
				if err != nil || r.Found != 100 || r.Moved != done || r.Left != 100-done ||
					(r.MissedAdvice == "") != (done == 100) {
					t.Errorf("%+v, %v", r, err)
				}
				a.has("orders", all[:done]...)
				a.has("dlq", all[done:]...)
			})
		})
		t.Run(fmt.Sprint("purge ", empty), func(t *testing.T) {
			inAccount(t, "", func(t *testing.T, a *account) {
				all := a.fail("orders", "o", 100, nil)
				a.ReceiveNothing(1, empty)
				r, err := a.named("dlq").Purge(t.Context(), dead, ops.PurgeOptions{})
				if err != nil || r.Messages != done || r.Missed != 100-done {
					t.Errorf("%+v, %v", r, err)
				}
				a.has("dlq", all[done:]...)
			})
		})
	}
}

// TestLaggingCount: a count that still shows the moved messages neither delays a run nor appears in its report.
func TestLaggingCount(t *testing.T) {
	inAccount(t, "", func(t *testing.T, a *account) {
		a.fail("orders", "o", 30, nil)
		a.counts = &[2]int{0, 30}
		if p, err := a.named("orders").Peek(t.Context(), dead, ops.PeekOptions{}); err != nil || p.Missed != 0 {
			t.Errorf("%d missed, %v", p.Missed, err)
		}
		a.counts = &[2]int{30, 0}
		begun := time.Now()
		r, err := a.named("orders").Move(t.Context(), dead, ops.MoveOptions{Replay: true})
		if err != nil || r.Found != 30 || r.Moved != 30 || r.Left != 0 || time.Since(begun) > 5*time.Second {
			t.Errorf("%+v, %v after %s", r, err, time.Since(begun))
		}
	})
}

// TestReplayAfterScan: the count may still show in flight what a scan has just released.
func TestReplayAfterScan(t *testing.T) {
	inAccount(t, "", func(t *testing.T, a *account) {
		all := a.fail("orders", "o", 30, nil)
		a.counts = &[2]int{0, 30}
		a.ReceiveNothing(1, 5)
		r, err := a.named("orders").Move(t.Context(), dead, ops.MoveOptions{Replay: true})
		if err != nil || r.Found != 30 || r.Left != 0 || *r.Unacked != 0 {
			t.Errorf("%+v, %v", r, err)
		}
		a.has("orders", all...)
	})
}

func TestCountDenied(t *testing.T) {
	inAccount(t, "", func(t *testing.T, a *account) {
		all := a.fail("orders", "o", 30, nil)
		a.Fail("GetQueueAttributes", -1, fake.AccessDenied("sqs:GetQueueAttributes", "dlq"))
		a.ReceiveNothing(1, 5)
		r, err := a.named("orders").Move(t.Context(), dead, ops.MoveOptions{Replay: true, Filter: startsWith("o")})
		if err != nil || r.Found != 30 || r.Moved != 30 || r.Left != -1 {
			t.Errorf("%+v, %v", r, err)
		}
		a.has("orders", all...)
	})
}

// TestOtherClientTakesMessages: messages that another scan hides during a run are not done.
func TestOtherClientTakesMessages(t *testing.T) {
	inAccount(t, "", func(t *testing.T, a *account) {
		a.fail("orders", "o", 20, nil)
		taken := 0
		r, err := a.named("orders").Move(t.Context(), dead, ops.MoveOptions{Replay: true, Filter: func(*ops.Message) bool {
			if taken == 0 {
				taken = len(a.receive("dlq"))
			}
			return true
		}})
		if err != nil || taken != 10 || r.Found != 20 || r.Moved != 20 {
			t.Errorf("%+v, %v", r, err)
		}
	})
}

func TestInFlightQuota(t *testing.T) {
	inAccount(t, "", func(t *testing.T, a *account) {
		skipped, wanted := a.fail("orders", "a", 60, nil), a.fail("orders", "b", 40, nil)
		a.LimitInFlight(50)
		orders, replay := a.named("orders"), ops.MoveOptions{Replay: true, Filter: startsWith("b")}
		r, err := orders.Move(t.Context(), dead, replay)
		if err != nil || r.Found != 100 || r.Moved != 0 || r.Report.Missed != 50 || r.Left != 100 || r.MissedAdvice == "" {
			t.Errorf("%+v, %v", r, err)
		}
		a.Fail("ReceiveMessage", 8, fake.OverLimit())
		if r, err = orders.Move(t.Context(), dead, replay); err != nil || !strings.Contains(r.MissedAdvice, "is shorter") {
			t.Errorf("%+v, %v", r, err)
		}
		shorten := ops.MoveOptions{Queue: "review", OtherTopics: true, Limit: 60}
		if _, err := orders.Move(t.Context(), dead, shorten); err != nil {
			t.Error(err)
		}
		if r, err = orders.Move(t.Context(), dead, replay); err != nil || r.MissedAdvice != "" {
			t.Errorf("%+v, %v", r, err)
		}
		a.has("review", skipped...)
		a.has("orders", wanted...)
	})
}

func TestPurgeSharedFIFO(t *testing.T) {
	inAccount(t, ".fifo", func(t *testing.T, a *account) {
		mail, orders := a.fail("mail", "m", 10, nil), a.fail("orders", "o", 15, nil)
		for _, confirm := range []func(ops.PurgeResult) error{nil, yes} {
			r, err := a.named("orders").Purge(t.Context(), dead, ops.PurgeOptions{Confirm: confirm})
			if err != nil || r.Messages != 0 || r.Others != 10 || r.Missed != 15 {
				t.Errorf("%+v, %v", r, err)
			}
		}
		a.has("dlq", slices.Concat(mail, orders)...)
		// The advice is to replay the messages ahead first.
		if _, err := a.named("mail").Move(t.Context(), dead, ops.MoveOptions{Replay: true}); err != nil {
			t.Error(err)
		}
		if r, err := a.named("orders").Purge(t.Context(), dead, ops.PurgeOptions{}); err != nil || r.Missed != 0 {
			t.Errorf("%+v, %v", r, err)
		}
		a.has("mail", mail...)
		a.has("dlq")
	})
}

func TestPurgeDeletesWhatWasConfirmed(t *testing.T) {
	t.Parallel()
	for _, suffix := range []string{"", ".fifo"} {
		for _, name := range []string{"orders", "dlq"} {
			t.Run(name+suffix, func(t *testing.T) {
				inAccount(t, suffix, func(t *testing.T, a *account) {
					stay := a.fail("mail", "m", 3, nil)
					a.fail("orders", "o", 1, nil)
					want := 1
					if name == "dlq" {
						stay, want = nil, 4
					}
					r, err := a.named(name).Purge(t.Context(), dead, ops.PurgeOptions{
						OtherTopics: name == "dlq",
						Confirm: func(p ops.PurgeResult) error {
							if stay = append(stay, a.fail("orders", "late", 20, nil)...); p.Messages != want {
								t.Errorf("asked for %+v", p)
							}
							return nil
						},
					})
					if err != nil || r.Messages != want || r.Missed != 0 {
						t.Errorf("%+v, %v", r, err)
					}
					a.has("dlq", stay...)
				})
			})
		}
	}
}

func TestPurgeMissesConfirmedMessages(t *testing.T) {
	inAccount(t, "", func(t *testing.T, a *account) {
		a.fail("orders", "o", 30, nil)
		r, err := a.named("orders").Purge(t.Context(), dead, ops.PurgeOptions{Confirm: func(ops.PurgeResult) error {
			a.counts = &[2]int{0, 30}
			a.ReceiveNothing(1, 1000)
			return nil
		}})
		if err != nil || r.Messages != 10 || r.Missed != 20 {
			t.Errorf("%+v, %v", r, err)
		}
	})
}

func TestPurgeLongFIFOGroup(t *testing.T) {
	inAccount(t, ".fifo", func(t *testing.T, a *account) {
		all := a.fail("orders", "o", 35, nil)
		r, err := a.named("orders").Purge(t.Context(), dead, ops.PurgeOptions{Confirm: yes})
		if err != nil || r.Messages != 10 || r.Missed != 25 || !strings.Contains(fmt.Sprint(r.Notes), "first 10") {
			t.Errorf("%+v, %v", r, err)
		}
		a.has("dlq", all[10:]...)
		if r, err = a.named("orders").Purge(t.Context(), dead, ops.PurgeOptions{}); err != nil || r.Missed != 0 {
			t.Errorf("%+v, %v", r, err)
		}
		a.has("dlq")
	})
}

func TestPurgeNotDeleted(t *testing.T) {
	inAccount(t, "", func(t *testing.T, a *account) {
		all := a.fail("orders", "o", 3, nil)
		a.FailEntries("DeleteMessageBatch", func(string) *fake.Error { return fake.Internal() })
		if r, err := a.named("orders").Purge(t.Context(), dead, ops.PurgeOptions{}); err == nil || r.Messages != 0 {
			t.Errorf("%+v, %v", r, err)
		}
		a.has("dlq", all...)
	})
}

func TestReleaseFails(t *testing.T) {
	inAccount(t, "", func(t *testing.T, a *account) {
		all := a.fail("orders", "o", 20, nil)
		refused := map[string]bool{}
		a.FailEntries("ChangeMessageVisibilityBatch", func(body string) *fake.Error {
			if refused[body] || body > "o005" {
				return nil
			}
			refused[body] = true
			return fake.Throttled()
		})
		if _, err := a.named("dlq").Peek(t.Context(), dead, ops.PeekOptions{}); err != nil {
			t.Error(err)
		}
		a.has("dlq", all...)
		a.Fail("ChangeMessageVisibilityBatch", -1, fake.AccessDenied("sqs:ChangeMessageVisibility", "dlq"))
		r, err := a.named("dlq").Move(t.Context(), dead, ops.MoveOptions{Replay: true})
		if text := fmt.Sprint(err); !strings.Contains(text, "20 messages may stay invisible") ||
			!strings.Contains(text, "grant sqs:ChangeMessageVisibility") {
			t.Errorf("%+v, %v", r, err)
		}
	})
}

func TestInterruptionKeepsItsCause(t *testing.T) {
	inAccount(t, "", func(t *testing.T, a *account) {
		all := a.fail("orders", "o", 20, nil)
		ctx, stop := context.WithCancelCause(t.Context())
		defer stop(nil)
		cause := errors.New("Ctrl-C")
		r, err := a.named("orders").Move(ctx, dead, ops.MoveOptions{
			Replay: true, Filter: func(*ops.Message) bool { stop(cause); return true },
		})
		if !errors.Is(err, cause) || r.Found != 20 || r.Left != 20 {
			t.Errorf("%+v, %v", r, err)
		}
		a.has("dlq", all...)
	})
}

// replayByOrigin replays the messages that failed in each work queue to that queue, as a refusal's advice does.
func (a *account) replayByOrigin(source string, origins ...string) {
	a.t.Helper()
	for _, origin := range origins {
		failedThere := func(msg *ops.Message) bool { return msg.OriginalQueue == origin+a.suffix }
		options := ops.MoveOptions{Replay: true, Queue: origin + a.suffix, Filter: failedThere}
		if r, err := a.named(source).Move(a.t.Context(), dead, options); err != nil {
			a.t.Errorf("%+v, %v", r, err)
		}
	}
}

func TestMoveKeepsOrigin(t *testing.T) {
	t.Parallel()
	for _, suffix := range []string{"", ".fifo"} {
		for _, n := range []int{0, 9, 10} {
			t.Run(fmt.Sprint(n, suffix), func(t *testing.T) {
				inAccount(t, suffix, func(t *testing.T, a *account) {
					want := attributes{}
					for i := range n {
						want[fmt.Sprint("a", i)] = types.MessageAttributeValue{DataType: new("Number.int"), StringValue: new("1")}
					}
					orders, mail := a.fail("orders", "o", 2, want), a.fail("mail", "m", 2, want)
					// The second move carries the recorded origin along.
					if _, err := a.named("dlq").Move(t.Context(), dead, ops.MoveOptions{Queue: "review" + suffix}); err != nil {
						t.Fatal(err)
					}
					a.region.Queues["bin"+suffix] = a.region.Queues["review"+suffix]
					a.region.URLs["bin"+suffix] = a.CreateQueue(t, "bin"+suffix, a.region.Queues["bin"+suffix])
					review := a.region.Manifests()[0]
					review = review.Standalone(dead, sqstransfer.Sibling(review.WorkQueue, "review"+suffix))
					topic, _ := a.open(t.Context(), review)
					if _, err := topic.Move(t.Context(), dead, ops.MoveOptions{Queue: "bin" + suffix}); err != nil {
						t.Fatal(err)
					}
					r, err := a.named("bin").Move(t.Context(), dead, ops.MoveOptions{Replay: true})
					if err != nil || r.Failed != 4 || len(r.Failures) != 2 {
						t.Errorf("the topics dead-letter elsewhere, so each needs a target: %+v, %v", r, err)
					}
					a.replayByOrigin("bin", "orders", "mail")
					a.has("orders", orders...)
					a.has("mail", mail...)
					for _, m := range a.receive("orders") {
						delete(m.MessageAttributes, topology.HeaderFailedIn)
						delete(m.MessageAttributes, topology.HeaderReplays)
						delete(m.MessageAttributes, idtrail.Header)
						delete(m.MessageAttributes, topology.HeaderTimestamp)
						same := func(a, b types.MessageAttributeValue) bool { return reflect.DeepEqual(a, b) }
						if !maps.EqualFunc(m.MessageAttributes, want, same) {
							t.Errorf("the attributes changed: %+v", m.MessageAttributes)
						}
					}
				})
			})
		}
	}
}

// TestMoveWithoutSpaceForOrigin: the message stays, and so do those behind it in its group.
func TestMoveWithoutSpaceForOrigin(t *testing.T) {
	inAccount(t, ".fifo", func(t *testing.T, a *account) {
		first := a.fail("orders", "a", 1, nil)
		rest := slices.Concat(a.fail("orders", strings.Repeat("b", 1020), 1, nil), a.fail("orders", "c", 1, nil))
		a.CreateQueue(t, "small.fifo", map[string]string{"FifoQueue": "true", sqstopology.AttrMaxMessageSize: "1024"})
		o := ops.MoveOptions{Queue: "small.fifo"}
		r, err := a.named("orders").Move(t.Context(), dead, o)
		if err != nil || r.Failed != 2 || r.Left != 2 || !strings.Contains(fmt.Sprint(r.Failures), "--accept-loss") {
			t.Errorf("%+v, %v", r, err)
		}
		a.has("small", first...)
		o.AcceptLoss = true
		r, err = a.named("orders").Move(t.Context(), dead, o)
		if err != nil || !strings.Contains(fmt.Sprint(r.Notes), "--to") {
			t.Errorf("%+v, %v", r, err)
		}
		a.has("small", slices.Concat(first, rest)...)
	})
}

func TestDisplayHidesTheTimeOfAReplay(t *testing.T) {
	t.Parallel()
	first := time.UnixMilli(1_700_000_000_000)
	stored := &types.Message{
		Attributes: map[string]string{"SentTimestamp": "1700003600000", "DeadLetterQueueSourceArn": fake.QueueARN("orders")},
		MessageAttributes: attributes{
			topology.HeaderTimestamp: {DataType: new("String"), StringValue: new(topology.TimestampText(first))},
		},
	}
	msg := forDisplay(deadLetterOf(topology.Manifest{}, topology.ManifestQueue{}, stored))
	if !msg.FailedAt.IsZero() || !msg.Timestamp.Equal(first) {
		t.Errorf("failed at %v, timestamp %v", msg.FailedAt, msg.Timestamp)
	}
}
