package kafkaprovider_test

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// A consumer that assigns its own partitions commits offsets, but is no member of its group.
func TestDeleteRefusesArrivingMessages(t *testing.T) {
	w := setup(t)
	w.with(lone()).Apply()
	w.with().Run(true, "plan", "-out=saved")

	var offsets kadm.Offsets
	send := func(ctx context.Context) error {
		record, err := w.client.ProduceSync(ctx, &kgo.Record{Topic: w.prefix}).First()
		offsets.AddOffset(w.prefix, 0, record.Offset+1, -1)
		return err
	}
	handle := func(ctx context.Context) error { return w.adm.CommitAllOffsets(ctx, w.name("@-consumer"), offsets) }
	flow := testkit.StartFlow(t, send, handle)

	w.Run(false, "apply", "saved").Says(w.name(`Topic "@" still gets messages`))
	flow.StopAndExpectAll()

	w.Apply().Says("1 destroyed")
}
