package sqs_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// edit changes the queue and the consumer's permission to send, as an apply would. The world keeps its manifest.
func (w *world) edit(change func(*sqstopology.Spec)) {
	w.t.Helper()
	spec := w.spec
	change(&spec)
	attributes, err := spec.Attributes()
	if err == nil {
		_, err = w.client.SetQueueAttributes(w.t.Context(), &awssqs.SetQueueAttributesInput{
			QueueUrl:   &w.doc.WorkQueue.URL,
			Attributes: map[string]string{sqstopology.AttrRedrivePolicy: attributes[sqstopology.AttrRedrivePolicy]},
		})
	}
	if err != nil {
		w.t.Fatal(err)
	}
	if spec.DeadLetterVia != sqstopology.ViaSend {
		w.fake.Fail("SendMessageBatch", -1, fake.AccessDenied(sqstopology.ActionSend, "x"))
	}
}

func TestPreviousManifestKeepsWorking(t *testing.T) {
	t.Parallel()
	retries := func(n int) func(*sqstopology.Spec) { return func(s *sqstopology.Spec) { s.Retry.MaxRetries = n } }
	redriving := func(s *sqstopology.Spec) { s.DeadLetterVia = sqstopology.ViaRedrive }
	for name, test := range map[string]struct {
		before, after func(*sqstopology.Spec)
		calls         uint64
		notices       bool
	}{
		"more retries":       {retries(2), retries(30), 3, true},
		"more retries, FIFO": {fifo, retries(30), worldRetries + 1, true},
		"more retries, send": {sending, retries(90), worldRetries + 1, false},
		"fewer retries":      {retries(30), retries(2), 3, false},
		"redrive to send":    {redriving, sending, worldRetries + 1, true},
		"send to redrive":    {sending, redriving, worldRetries + 1, true},
	} {
		for _, restarts := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/restarts=%t", name, restarts), func(t *testing.T) {
				inFake(t, func(w *world) {
					w.publish("fails")
					if restarts {
						w.edit(test.after)
					}
					l := w.consume(redeliver.Config{}, func(context.Context, *redeliver.Message) redeliver.Outcome {
						return redeliver.Retry(errBoom)
					})
					if !restarts {
						w.edit(test.after)
					}
					pass(45 * time.Second)
					left, dead := len(w.fake.Messages(w.doc.WorkQueue.Name)), len(w.fake.Messages(w.doc.DeadLetter.Name))
					if calls := l.Stats().Handled; left != 0 || dead != 1 || calls != test.calls {
						w.t.Errorf("%d left and %d dead after %d calls, want 0, 1 and %d", left, dead, calls, test.calls)
					}
					health := fmt.Sprint(l.Health())
					if strings.Contains(health, "current manifest") != test.notices || strings.Contains(health, "Terraform") {
						w.t.Errorf("health is %s", health)
					}
					l.mustStop()
				}, test.before)
			})
		}
	}
}
