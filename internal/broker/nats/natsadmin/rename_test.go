package natsadmin_test

import (
	"context"
	"errors"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

func TestInterruptedRenameIsUndoneOrResumed(t *testing.T) {
	t.Parallel()
	conn, js := natstest.New(t, natstest.Options{}).Connect(t)
	from, to := natstopology.FailureQueue{Name: "old"}.Queue(), natstopology.FailureQueue{Name: "new"}.Queue()
	testkit.Must(t, natsadmin.Apply(t.Context(), conn, from))
	total := testtier.Size(2000, 20_000)
	for range total {
		_, err := js.PublishAsync("old", make([]byte, 1000))
		testkit.Must(t, err)
	}
	<-js.PublishAsyncComplete()

	for _, step := range []struct {
		change     natsadmin.Change
		kept, gone string
	}{
		{natsadmin.Change{From: &from, To: &from}, "old", "new"},
		{natsadmin.Change{From: &from, To: &to}, "new", "old"},
	} {
		ctx, cancel := context.WithCancel(t.Context())
		copies, err := conn.Subscribe("new", func(*nats.Msg) { cancel() })
		testkit.Must(t, err)
		if _, err := natsadmin.Write(ctx, conn, natsadmin.Change{From: &from, To: &to}); !errors.Is(err, context.Canceled) {
			t.Fatalf("the rename was not interrupted: %v", err)
		}
		testkit.Must(t, copies.Unsubscribe())
		_, err = natsadmin.Write(t.Context(), conn, step.change)
		testkit.Must(t, err)
		if kept, err := conn.Stream(t.Context(), step.kept); err != nil || int(kept.State.Msgs) != total {
			t.Errorf("stream %s has %d of %d messages: %v", step.kept, kept.State.Msgs, total, err)
		}
		if _, err := conn.Stream(t.Context(), step.gone); err == nil {
			t.Errorf("stream %s is left", step.gone)
		}
	}
}
