package sqslambda_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-sdk-go-v2/aws"
	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/idtrail"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/sqs"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/sqslambda"
)

var errBoom = errors.New("boom")

// obey does what the last word of the body says.
func obey(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
	body := string(m.Body)
	switch body[strings.LastIndexAny(body, "/-")+1:] {
	case "retry":
		return redeliver.Retry(errBoom)
	case "once":
		if m.RetryCount == 0 {
			return redeliver.Retry(errBoom)
		}
	case "reject":
		return redeliver.Reject(errBoom)
	case "park":
		return redeliver.Park(errBoom)
	case "defer":
		return redeliver.Defer()
	case "none":
		return redeliver.Outcome{}
	case "panic":
		panic(errBoom)
	case "goexit":
		runtime.Goexit()
	case "slow":
		select {
		case <-time.After(10 * time.Second):
		case <-ctx.Done():
			return redeliver.Retry(ctx.Err())
		}
	case "block":
		<-ctx.Done()
		return redeliver.Retry(ctx.Err())
	case "hang":
		time.Sleep(time.Hour)
	}
	return redeliver.Ack()
}

func TestOnlyUnfinishedRecordsStay(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ mapping, config bool }{
		"default, mapping without reports": {false, false},
		"default, mapping with reports":    {true, false},
		"partial batch response":           {true, true},
		"asked for, but not read":          {false, true},
	} {
		t.Run(name, func(t *testing.T) {
			inFake(t, func(t *testing.T, w *world) {
				w.reports = tc.mapping
				w.publish("ok", "retry", "reject", "park", "defer", "none", "panic", "goexit")
				var cfg sqslambda.Config
				if tc.config {
					cfg.Mappings = w.mappings()
				}
				w.open(cfg, obey)
				partial := tc.config && tc.mapping
				response, err := w.invoke()
				if len(response.BatchItemFailures) != 5 || (err == nil) != partial ||
					errors.Is(err, sqslambda.ErrUnfinished) == partial {
					t.Errorf("response %+v, error %v", response, err)
				}
				w.expect(w.work(), "defer", "goexit", "none", "panic", "retry")
				w.expect(w.dead(), "reject")
				w.expect(w.fake.Messages(w.doc.Parked.Name), "park")
				if s := w.function.Stats(); s.Acked != 1 || s.Retried != 4 || s.Deferred != 1 || s.DeadLettered != 1 {
					t.Errorf("stats %+v", s)
				}
			})
		})
	}
}

func TestRetriesFollowTheLadder(t *testing.T) {
	t.Parallel()
	for name, options := range map[string][]option{"send": nil, "redrive": {redriving}, "FIFO": {fifo}} {
		t.Run(name, func(t *testing.T) {
			inFake(t, func(t *testing.T, w *world) {
				w.publish("a/retry")
				w.open(sqslambda.Config{}, obey)
				w.drain()
				var got []string
				for _, c := range w.calls {
					got = append(got, fmt.Sprint(c.retries, " ", c.at.Sub(w.calls[0].at).Truncate(time.Second)))
				}
				if want := []string{"0 0s", "1 5s", "2 2m5s"}; !slices.Equal(got, want) {
					t.Errorf("calls %q, want %q", got, want)
				}
				w.expect(w.dead(), "a/retry")
				if reason := w.reason(w.dead()[0]); name != "redrive" && reason != "retries exhausted: boom" {
					t.Errorf("reason %q", reason)
				}
			}, options...)
		})
	}
}

func TestNewTopicsRejectIsHandledOnceByManyInstances(t *testing.T) {
	inFake(t, func(t *testing.T, w *world) {
		w.publish("reject")
		time.Sleep(5 * topology.Day)
		for len(w.work()) > 0 {
			w.open(sqslambda.Config{}, obey)
			_, _ = w.invoke() // the queues show the result
		}

		time.Sleep(13 * topology.Day)
		w.expect(w.dead(), "reject")
		if reason := w.reason(w.dead()[0]); len(w.calls) != 1 || reason == "" {
			t.Errorf("the reason is %q after the calls %v", reason, w.calls)
		}
	}, func(s *sqstopology.Spec) { s.Retention = sqstopology.NewRetention(nil, false) })
}

func TestRejectUnderRedriveIsHandledOnce(t *testing.T) {
	inFake(t, func(t *testing.T, w *world) {
		w.publish("reject")
		w.open(sqslambda.Config{}, obey)
		w.drain()
		w.expect(w.dead(), "reject")
		if len(w.calls) != 1 {
			t.Errorf("calls %v", w.calls)
		}
	}, redriving)
}

func TestMessagesAndDeadLettersEqualTheConsumers(t *testing.T) {
	inFake(t, func(t *testing.T, w *world) {
		send := func() {
			must(w.admin.SendMessage(t.Context(), &awssqs.SendMessageInput{
				QueueUrl: &w.doc.WorkQueue.URL, MessageBody: aws.String("réject"), MessageGroupId: aws.String("tenant"),
				MessageAttributes: map[string]types.MessageAttributeValue{
					"bytes":  {DataType: aws.String("Binary"), BinaryValue: []byte{0, 0xff, 0xfe}},
					"image":  {DataType: aws.String("Binary.png"), BinaryValue: []byte{0x89, 0}},
					"number": {DataType: aws.String("Number"), StringValue: aws.String("1.50")},
				},
			}))(t)
		}
		seen := make(chan redeliver.Message, 2)
		reject := redeliver.HandlerFunc(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			anonymous := *m
			anonymous.ID = ""
			seen <- anonymous
			return redeliver.Reject(errBoom)
		})
		send()
		c := must(sqs.Open(t.Context(), sqs.Config{
			Manifest: w.manifest, Client: w.admin, Handler: reject,
			Consumer: redeliver.Config{Logger: slog.New(slog.DiscardHandler)},
		}))(t)
		go func() { _ = c.Run(t.Context()) }() // Close returns its error
		first := <-seen
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
		send()
		w.open(sqslambda.Config{}, reject)
		w.drain()
		second := <-seen
		second.Timestamp, second.FirstSeen = first.Timestamp, first.FirstSeen
		if !reflect.DeepEqual(first, second) || len(first.Headers) != 3 {
			t.Errorf("the consumer got %+v\nthe function got %+v", first, second)
		}
		dead := w.dead()
		w.expect(dead, "réject", "réject")
		var letters []string
		for _, m := range dead {
			delete(m.Attributes, idtrail.Header)
			for name, value := range m.Attributes {
				if strings.Contains(string(value), "2000-01-01T") {
					m.Attributes[name] = json.RawMessage(`"a time"`)
				}
			}
			letters = append(letters, m.Group+string(must(json.Marshal(m.Attributes))(t)))
		}
		if letters[0] != letters[1] || !strings.Contains(letters[1], "AP/+") || w.reason(dead[1]) != "rejected: boom" {
			t.Errorf("the consumer sent %s\nthe function sent %s", letters[0], letters[1])
		}
	})
}

func TestHandlerPastTheDeadline(t *testing.T) {
	t.Parallel()
	for body, want := range map[string]error{"block": sqslambda.ErrUnfinished, "hang": context.DeadlineExceeded} {
		t.Run(body, func(t *testing.T) {
			inFake(t, func(t *testing.T, w *world) {
				w.publish(body, "ok", "slow")
				w.open(sqslambda.Config{}, obey)
				if _, err := w.invoke(); !errors.Is(err, want) {
					t.Errorf("error %v, want %v", err, want)
				}
				w.expect(w.work(), body)
				w.drain()
				w.expect(w.dead(), body)
				if reason := w.reason(w.dead()[0]); !strings.Contains(reason, "17s") || len(w.callsOf("")) != 5 {
					t.Errorf("reason %q after the calls %v", reason, w.callsOf(""))
				}
				time.Sleep(time.Hour) // the hung handlers return
			})
		})
	}
}

func TestWholeBatchStartsByDefault(t *testing.T) {
	inFake(t, func(t *testing.T, w *world) {
		w.publish(slices.Repeat([]string{"slow"}, 10)...)
		w.open(sqslambda.Config{}, obey)
		if _, err := w.invoke(); err != nil {
			t.Error(err)
		}
		w.expect(w.work())
	})
}

func TestRecordsWithoutTimeAreNotDeadLettered(t *testing.T) {
	inFake(t, func(t *testing.T, w *world) {
		w.publish("1-slow", "2-slow", "3-slow", "4-slow")
		w.open(sqslambda.Config{Consumer: redeliver.Config{Workers: 1, MaxRetries: redeliver.NoRetries}}, obey)
		_, _ = w.invoke() // the queue shows the result
		w.expect(w.work(), "2-slow", "3-slow", "4-slow")
		for _, m := range w.work() {
			if m.Visible.After(time.Now()) {
				t.Errorf("%s waits until %s", m.Body, m.Visible)
			}
		}
		w.drain()
		w.expect(w.dead())
	})
}

func TestHandlerThatIsCutShortIsNotDeadLettered(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(context.Context) redeliver.Outcome{
		"reject":    func(ctx context.Context) redeliver.Outcome { return redeliver.Reject(ctx.Err()) },
		"park":      func(ctx context.Context) redeliver.Outcome { return redeliver.Park(context.Cause(ctx)) },
		"defer":     func(context.Context) redeliver.Outcome { return redeliver.Defer() }, // as the duplicate guard does
		"permanent": func(ctx context.Context) redeliver.Outcome { return redeliver.Retry(redeliver.Permanent(ctx.Err())) },
	} {
		t.Run(name, func(t *testing.T) {
			inFake(t, func(_ *testing.T, w *world) {
				w.publish("1-slow", "2-slow")
				w.open(sqslambda.Config{Consumer: redeliver.Config{Workers: 1, MaxRetries: redeliver.NoRetries}},
					func(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
						if o := obey(ctx, m); ctx.Err() == nil {
							return o
						}
						return end(ctx)
					})
				w.drain()
				w.expect(w.dead())
				w.expect(w.fake.Messages(w.doc.Parked.Name))
			})
		})
	}
}

func TestUndecodableRecordIsCounted(t *testing.T) {
	inFake(t, func(t *testing.T, w *world) {
		w.publish("no JSON")
		w.open(sqslambda.Config{}, redeliver.JSON(func(context.Context, int, *redeliver.Message) redeliver.Outcome {
			return redeliver.Ack()
		}).Handle)
		w.drain()
		if s := w.function.Stats(); s.Parked != 1 || s.Undecodable != 1 {
			t.Errorf("stats %+v", s)
		}
	})
}

func TestVisibilityIsExtended(t *testing.T) {
	inFake(t, func(t *testing.T, w *world) {
		w.timeout = 10 * time.Minute
		w.publish("ok")
		w.open(sqslambda.Config{}, func(context.Context, *redeliver.Message) redeliver.Outcome {
			time.Sleep(5 * time.Minute)
			if !w.work()[0].Visible.After(time.Now()) {
				t.Error("the message is visible")
			}
			return redeliver.Ack()
		})
		if _, err := w.invoke(); err != nil {
			t.Error(err)
		}
	})
}

func TestFailedRequestsLoseNothing(t *testing.T) {
	t.Parallel()
	for action, stay := range map[string][]string{
		"SendMessageBatch":             {"once", "park", "reject"},
		"ChangeMessageVisibilityBatch": {"once"},
		"DeleteMessageBatch":           {"once"}, // Lambda deletes the others
	} {
		t.Run(action, func(t *testing.T) {
			inFake(t, func(t *testing.T, w *world) {
				w.reports = true
				w.publish("ok", "once", "park", "reject")
				w.open(sqslambda.Config{Mappings: w.mappings()}, obey)
				w.fake.Fail(action, -1, fake.Internal())
				if _, err := w.invoke(); err != nil {
					t.Error(err)
				}
				w.expect(w.work(), stay...)
				w.fake.ClearFailures()
				w.drain()
				w.expect(w.dead(), "reject")
				w.expect(w.fake.Messages(w.doc.Parked.Name), "park")
			})
		})
	}
}

func TestUnsentDeadLetterDoesNotExpire(t *testing.T) {
	inFake(t, func(_ *testing.T, w *world) {
		w.publish("reject")
		w.open(sqslambda.Config{}, obey)
		w.fake.Fail("SendMessageBatch", -1, fake.Internal())
		w.drain()
		w.expect(w.dead(), "reject")
	}, func(s *sqstopology.Spec) { s.Retention = 20 * time.Minute })
}

func TestGroupsStayInOrder(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		options      []option
		bodies, dead []string
		// calls are those of group a: the body's number, and the retry count.
		calls string
	}{
		"a short delay costs no receive": {nil, []string{"a/1-once", "a/2-ok"}, nil, "1:0 1:1 2:0"},
		"a reject is skipped":            {nil, []string{"a/1-reject", "a/2-ok"}, []string{"a/1-reject"}, "1:0 2:0"},
		"successors keep a retry": {
			nil, []string{"a/1-retry", "a/2-once", "a/3-ok"}, []string{"a/1-retry"}, "1:0 1:1 1:1 1:2 2:0 2:1 3:0",
		},
		"the redrive takes no successor along": {
			[]option{redriving},
			[]string{"a/1-retry", "a/2-retry", "a/3-ok"},
			[]string{"a/1-retry", "a/2-retry"},
			"1:0 1:1 1:1 1:2 2:0 2:1 3:0",
		},
		"a hang stops the group": {nil, []string{"a/1-hang", "a/2-ok"}, []string{"a/1-hang"}, "1:0 1:1 1:2 2:2"},
	} {
		t.Run(name, func(t *testing.T) {
			inFake(t, func(t *testing.T, w *world) {
				w.publish(append(tc.bodies, "b/1-ok", "b/2-ok")...)
				w.open(sqslambda.Config{}, obey)
				_, _ = w.invoke() // the calls show the result
				if other := w.callsOf("b/"); len(other) != 2 {
					t.Errorf("the other group had the calls %v", other)
				}
				w.drain()
				var got []string
				for _, c := range w.callsOf("a/") {
					got = append(got, fmt.Sprintf("%c:%d", c.body[2], c.retries))
				}
				if got := strings.Join(got, " "); got != tc.calls {
					t.Errorf("calls %s, want %s", got, tc.calls)
				}
				w.expect(w.dead(), tc.dead...)
				time.Sleep(time.Hour) // the hung handlers return
			}, append(tc.options, fifo)...)
		})
	}
}

func TestUnsentDeadLetterStopsItsGroup(t *testing.T) {
	inFake(t, func(t *testing.T, w *world) {
		w.publish("a/1-reject", "a/2-ok")
		w.open(sqslambda.Config{}, obey)
		w.fake.Fail("SendMessageBatch", -1, fake.Internal())
		if _, err := w.invoke(); !errors.Is(err, sqslambda.ErrUnfinished) || len(w.calls) != 1 {
			t.Errorf("error %v after the calls %v", err, w.calls)
		}
		w.expect(w.work(), "a/1-reject", "a/2-ok")
		w.fake.ClearFailures()
		w.drain()
		w.expect(w.dead(), "a/1-reject")
	}, fifo)
}

func TestOtherEventsAreRefused(t *testing.T) {
	inFake(t, func(t *testing.T, w *world) {
		w.publish("ok", "ok")
		w.open(sqslambda.Config{Mappings: w.mappings()}, obey)
		batch := must(receive(t.Context(), w.role, w.doc.WorkQueue.URL, 0))(t)
		for want, spoil := range map[string]func(*events.SQSEvent){
			"orders-dlq":     func(e *events.SQSEvent) { e.Records[1].EventSourceARN = w.doc.DeadLetter.ARN },
			"receiptHandle":  func(e *events.SQSEvent) { e.Records[1].ReceiptHandle = "" },
			"no SQS records": func(e *events.SQSEvent) { e.Records = nil },
		} {
			event := w.event(batch)
			spoil(&event)
			if _, err := w.function.Handle(t.Context(), event); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("error %v, want %q", err, want)
			}
		}
		if w.expect(w.work(), "ok", "ok"); len(w.calls) > 0 {
			t.Errorf("calls %v", w.calls)
		}
	})
}

func TestOpenRefuses(t *testing.T) {
	inFake(t, func(t *testing.T, w *world) {
		for want, spoil := range map[string]func(*sqslambda.Config){
			"manifest":   func(c *sqslambda.Config) { c.Manifest = redeliver.Manifest{} },
			"no handler": func(c *sqslambda.Config) { c.Handler = nil },
			"RateLimit":  func(c *sqslambda.Config) { c.Consumer.RateLimit = 1 },
			"KeyLimit": func(c *sqslambda.Config) {
				c.Consumer.KeyLimit = redeliver.KeyLimit{Key: redeliver.KeyFromRoutingKey, Workers: 1}
			},
			"FailAll": func(c *sqslambda.Config) {
				c.Consumer.Sequence = &redeliver.Sequence{OnFailure: redeliver.FailAll}
			},
		} {
			cfg := sqslambda.Config{Manifest: w.manifest, Client: w.role, Handler: redeliver.HandlerFunc(obey)}
			spoil(&cfg)
			if _, err := sqslambda.Open(t.Context(), cfg); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("error %v, want %q", err, want)
			}
		}
	}, fifo)
}

func TestCrashingMessageTakesNoNeighbourAlong(t *testing.T) {
	inFake(t, func(_ *testing.T, w *world) {
		w.publish("1-ok", "crash", "2-ok")
		w.open(sqslambda.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			if string(m.Body) != "crash" {
				time.Sleep(time.Second)
				return redeliver.Ack()
			}
			for _, action := range []string{"SendMessage", "DeleteMessage", "ChangeMessageVisibility"} {
				w.fake.Fail(action+"Batch", -1, fake.Internal()) // a dead process settles nothing
			}
			return redeliver.Retry(errBoom)
		})
		for len(w.work()) > 0 {
			_, _ = w.invoke() // the queues show the result
			w.fake.ClearFailures()
		}
		w.expect(w.dead(), "crash")
	}, func(s *sqstopology.Spec) { s.Retry.MaxRetries = 41 }) // SQS allows 100 receives, so chance cannot fail the test
}

// Lambda receives records even if the function does not start, so a refusal would dead-letter healthy messages.
func TestBrokenSetupSparesHealthyRecords(t *testing.T) {
	t.Parallel()
	without := func(action string) func(*world) {
		return func(w *world) { w.fake.Enforce(w.t, strings.ReplaceAll(w.policy(), action, "none")) }
	}
	for logged, tc := range map[string]struct {
		spoil func(*world)
		stay  []string
	}{
		sqstopology.ActionSend:             {without(sqstopology.ActionSend), []string{"park", "reject"}},
		sqstopology.ActionChangeVisibility: {without(sqstopology.ActionChangeVisibility), nil},
		"orders-parked": {func(w *world) {
			must(w.admin.DeleteQueue(w.t.Context(), &awssqs.DeleteQueueInput{QueueUrl: &w.doc.Parked.URL}))(w.t)
		}, []string{"park"}},
	} {
		t.Run(logged, func(t *testing.T) {
			inFake(t, func(t *testing.T, w *world) {
				w.publish("ok", "slow", "once", "park", "reject")
				tc.spoil(w)
				var log strings.Builder
				w.function = must(sqslambda.Open(t.Context(), sqslambda.Config{
					Manifest: w.manifest, Client: w.role, Handler: redeliver.HandlerFunc(obey),
					Consumer: redeliver.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))},
				}))(t)
				if !strings.Contains(log.String(), "level=ERROR") || !strings.Contains(log.String(), logged) {
					t.Errorf("the log has %q", &log)
				}
				for range 10 {
					_, _ = w.invoke() // the queues show the result
				}
				w.expect(w.work(), tc.stay...)
				if !slices.Contains(tc.stay, "reject") {
					w.expect(w.dead(), "reject")
				}
				if s := w.function.Stats(); s.Acked != 3 {
					t.Errorf("stats %+v", s)
				}
				w.fake.Enforce(t, w.policy()) // this forgets the denials
			})
		})
	}
}

type silentNetwork struct{}

func (silentNetwork) Do(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestOpenWithoutSQSEndsWithinLambdasInitPhase(t *testing.T) {
	inFake(t, func(t *testing.T, w *world) {
		w.publish("ok")
		started := time.Now()
		w.fake.Enforce(t, w.policy())
		w.function = must(sqslambda.Open(t.Context(), sqslambda.Config{
			Manifest: w.manifest, Handler: redeliver.HandlerFunc(obey),
			Client:   w.fake.Client(func(o *awssqs.Options) { o.HTTPClient = silentNetwork{} }),
			Consumer: redeliver.Config{Logger: slog.New(slog.NewTextHandler(t.Output(), nil))},
		}))(t)
		if took := time.Since(started); took >= 10*time.Second {
			t.Errorf("Open took %s", took)
		}
		if _, err := w.invoke(); err != nil {
			t.Error(err)
		}
		w.expect(w.work())
	})
}

func TestLastAttemptFollowsGiveUpAfter(t *testing.T) {
	inFake(t, func(t *testing.T, w *world) {
		w.publish("a")
		var marks []bool
		w.open(sqslambda.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			marks = append(marks, m.LastAttempt)
			time.Sleep(4 * time.Second) // the message becomes too old during its first attempt
			return redeliver.Retry(errBoom)
		})
		w.drain()
		w.expect(w.dead(), "a")
		if !slices.Equal(marks, []bool{false, true}) {
			t.Errorf("the marks are %v", marks)
		}
	}, func(s *sqstopology.Spec) { s.Retry.GiveUpAfter = 3 * time.Second })
}
