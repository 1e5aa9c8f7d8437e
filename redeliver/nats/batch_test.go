package nats_test

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// A batch frees many places, one at a time. By default, NATS allows 512 open pull requests for all replicas together.
func TestLargeBatchesLeaveFewPullRequests(t *testing.T) {
	t.Parallel()
	const size = 600
	o := newTopic(t, orders())
	handler := redeliver.JSONBatch(func(_ context.Context, items []redeliver.Item[int]) ([]redeliver.Outcome, error) {
		return redeliver.AckAll(len(items)), nil
	})
	cfg := redeliver.Config{Batch: redeliver.BatchConfig{Size: size, Wait: time.Hour}, NoPrefetch: true}
	c := o.consume(cfg, handler.Handle)
	for batch := range 2 {
		for i := range size {
			o.publish(strconv.Itoa(batch*size+i), []byte("1"), nil)
		}
		testkit.WaitFor(t, func() (bool, string) { return o.left() == 0, "the batch was not acked" })
		if open, refused := o.durable().NumWaiting, c.Stats().RequestsFailed; open > 32 || refused > 0 {
			t.Fatalf("%d pull requests are open, and %d were refused", open, refused)
		}
	}
}
