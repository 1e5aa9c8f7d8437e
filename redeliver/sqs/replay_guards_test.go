package sqs_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/sqs"
)

func TestReplayRefusesToScanWithRedrivePolicy(t *testing.T) {
	inFake(t, func(w *world) {
		w.deadLetter("a")
		w.fake.CreateQueue(w.t, "next", nil)
		policy := fmt.Sprintf(`{"deadLetterTargetArn":%q,"maxReceiveCount":5}`, fake.QueueARN("next"))
		if _, err := w.client.SetQueueAttributes(w.t.Context(), &awssqs.SetQueueAttributesInput{
			QueueUrl: &w.doc.DeadLetter.URL, Attributes: map[string]string{"RedrivePolicy": policy},
		}); err != nil {
			w.t.Fatal(err)
		}
		all := func(*redeliver.DeadMessage) bool { return true }
		for _, o := range []redeliver.ReplayOptions{{DryRun: true}, {Filter: all}} {
			_, err := w.replay(w.t.Context(), o)
			if !strings.Contains(fmt.Sprint(err), "redrive policy") || w.fake.Requests()["ReceiveMessage"] > 0 {
				t.Error(err)
			}
		}
		r, err := w.replay(w.t.Context(), redeliver.ReplayOptions{DryRun: true, AcceptLoss: true})
		if err != nil || r.Replayed != 1 {
			t.Errorf("accepted: %+v, %v", r, err)
		}
		w.fake.Fail("GetQueueAttributes", -1, fake.AccessDenied("sqs:GetQueueAttributes", w.doc.DeadLetter.ARN))
		if r, err := w.replay(w.t.Context(), redeliver.ReplayOptions{DryRun: true}); err != nil || r.Replayed != 1 {
			t.Errorf("denied: %+v, %v", r, err)
		}
	})
}

// TestReplayToAnotherQueueType: the target's name decides whether a copy has a deduplication id.
func TestReplayToAnotherQueueType(t *testing.T) {
	for target, fromFIFO := range map[string]bool{"canary": true, "canary.fifo": false} {
		t.Run(target, func(t *testing.T) {
			inFake(t, func(w *world) {
				attributes := map[string]string{"FifoQueue": "true"}
				if fromFIFO {
					attributes = nil
				}
				w.fake.CreateQueue(w.t, target, attributes)
				e := types.SendMessageBatchRequestEntry{Id: new("0"), MessageBody: new("a"), MessageGroupId: new("g")}
				if fromFIFO {
					e.MessageDeduplicationId = e.MessageBody
				}
				w.send(w.doc.DeadLetter.URL, e)
				r, err := w.replay(w.t.Context(), redeliver.ReplayOptions{RoutingKey: target})
				if err != nil || r.RoutingKey != target || !slices.Equal(w.in(target), []string{"a"}) {
					t.Errorf("%+v, %v", r, err)
				}
			}, func(s *sqstopology.Spec) { s.FIFO = fromFIFO })
		})
	}
}

func TestReplayFailsIfMessagesRemain(t *testing.T) {
	inFake(t, func(w *world) {
		w.deadLetter(ids(100)...)
		w.fake.ReceiveNothing(1, 1000)
		r, err := w.replay(w.t.Context(), redeliver.ReplayOptions{})
		if !strings.Contains(fmt.Sprint(err), "90 messages") || r.Found != 100 || r.Replayed != 10 || r.Left != 90 {
			t.Errorf("%+v, %v", r, err)
		}
	})
}

// TestReplayLateArrivals: a task reports the late arrivals that it moves, and a paced replay leaves them.
func TestReplayLateArrivals(t *testing.T) {
	for rate, moved := range map[float64]int{0: 21, 1: 20} {
		t.Run(fmt.Sprint(rate), func(t *testing.T) {
			inFake(t, func(w *world) {
				w.deadLetter(ids(20)...)
				w.fake.SlowTasks(1)
				time.AfterFunc(10*time.Second, func() { w.deadLetter("late") })
				var log conformance.Log
				cfg := w.config(nil, redeliver.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))})
				r, err := sqs.Replay(w.t.Context(), cfg, redeliver.ReplayOptions{Rate: rate, OtherTopics: true})
				warned := strings.Contains(log.String(), "1 message more than SQS counted")
				if err != nil || r.Found != moved || r.Replayed != moved || r.Left != 21-moved || warned != (moved == 21) {
					t.Errorf("%+v, %v\n%s", r, err, log.String())
				}
			})
		})
	}
}

// TestReplayWithoutAGroup: SQS fails a whole batch for one message without a group, so that message is not sent.
func TestReplayWithoutAGroup(t *testing.T) {
	inFake(t, func(w *world) {
		w.fake.CreateQueue(w.t, "canary.fifo", map[string]string{"FifoQueue": "true"})
		w.deadLetter("no group")
		w.send(w.doc.DeadLetter.URL,
			types.SendMessageBatchRequestEntry{Id: new("0"), MessageBody: new("a"), MessageGroupId: new("g")})
		report, err := w.replay(w.t.Context(), redeliver.ReplayOptions{RoutingKey: "canary.fifo"})
		if err != nil || report.Replayed != 1 || report.Failed != 1 || report.Left != 1 {
			t.Errorf("%+v, %v", report, err)
		}
	})
}
