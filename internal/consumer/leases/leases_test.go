package leases_test

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/leases"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func TestNextKeepsTheOrder(t *testing.T) {
	t.Parallel()
	table, admitted, taken := leases.New[int, struct{}](100), 0, 0
	drained := func() bool { return true }
	for _, step := range [][2]int{{1, 1}, {5, 2}, {1, 3}, {10, 1}, {0, 10}} {
		for range step[0] {
			table.Admit(admitted, struct{}{}, time.Time{})
			admitted++
		}
		for range step[1] {
			if l, err := table.Next(t.Context(), drained); err != nil || l.Key != taken {
				t.Fatalf("got %+v, want key %d: %v", l, taken, err)
			}
			taken++
		}
	}
	if _, err := table.Next(t.Context(), drained); !errors.Is(err, io.EOF) {
		t.Errorf("after the last lease: %v", err)
	}
}

func TestWindow(t *testing.T) {
	t.Parallel()
	table := leases.New[string, struct{}](2)
	want := func(free, active int) {
		t.Helper()
		if got := [2]int{table.FreeCapacity(), table.Active()}; got != [2]int{free, active} {
			t.Fatalf("free and active are %v", got)
		}
	}
	table.Admit("a", struct{}{}, time.Time{})
	table.Admit("b", struct{}{}, time.Time{})
	want(0, 2)
	table.Resize(consumer.Window{Capacity: 2, Held: 1})
	want(1, 1)
}

func TestLostLeaseCancelsItsHandler(t *testing.T) {
	t.Parallel()
	table := leases.New[string, struct{}](1)
	table.Admit("a", struct{}{}, time.Time{})
	l := table.ByKey("a")
	running, release := table.Lease(t.Context(), t.Context(), &consumer.Delivery{Entry: l})
	defer release()
	if running.Err() != nil || !l.HasStarted() {
		t.Fatalf("started = %t: %v", l.HasStarted(), running.Err())
	}
	table.Forget(l)
	l.Interrupt()
	late, release := table.Lease(t.Context(), t.Context(), &consumer.Delivery{Entry: l})
	defer release()
	for _, ctx := range []context.Context{running, late} {
		if err := context.Cause(ctx); !errors.Is(err, redeliver.ErrLeaseLost) {
			t.Errorf("the cause is %v", err)
		}
	}
}
