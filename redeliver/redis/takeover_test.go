package redis_test

import (
	"context"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// A rolling deploy runs consumers with the old and the new lease side by side.
func TestShorterLeaseTakesNoRunningMessage(t *testing.T) {
	t.Parallel()
	o := newTopic(t, redistest.Options{}, orders())
	o.claim(o.crashed(0, 1), "gone", time.Minute)
	handler, _ := o.gated()
	id := o.add("payload", "slow")
	conformance.WaitForStats(t, o.consume(redeliver.Config{}, handler), running(1))
	owner := o.pending()[1].Consumer
	o.claim(id, owner, time.Minute) // its next renewal is due after 100 seconds

	o.spec.Lease = 10 * time.Second
	o.doc = o.server.Provision(t, o.spec)
	c := o.consume(redeliver.Config{}, always(redeliver.Ack()))
	testkit.WaitFor(t, func() (bool, string) {
		return c.Stats().Acked > 0, "the expired lease was not claimed"
	})
	testkit.Must(t, c.Close())
	if n := c.Stats().Handled; n != 1 {
		t.Errorf("%d messages were handled, want only the one whose consumer is gone", n)
	}
}

func TestAnotherClientsReadsSpendNoRetry(t *testing.T) {
	t.Parallel()
	spec := orders()
	spec.DeadLetterQueue, spec.AllowMessageLoss = "", true
	o := newTopic(t, redistest.Options{}, spec)
	o.claim(o.crashed(0, 1), "worker-1", time.Hour, "retrycount", 25+topology.DeliveryHeadroom)
	c := o.consume(redeliver.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if m.RetryCount == 0 {
			return redeliver.Retry(errBoom)
		}
		return redeliver.Ack()
	})
	testkit.WaitFor(t, func() (bool, string) { return o.left() == 0, "the entry is still pending" })
	if testkit.Must(t, c.Close()); c.Stats().Acked != 1 {
		t.Errorf("the entry was not handled: %+v", c.Stats())
	}
}
