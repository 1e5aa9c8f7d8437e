package rmqtopology

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestWearOf(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		count      int64
		reason     string
		maxRetries int
		want       Wear
	}{
		{0, "delivery_limit", 3, Unworn},
		{1, "delivery_limit", 3, WornOut},
		{-1, "rejected", 3, Unworn},
		{9, "rejected", 3, Unworn},
		{10, "rejected", 3, Worn},
		{19, "rejected", 3, Worn},
		{20, "rejected", 3, WornOut},
		{16, "rejected", 15, Unworn},
		{17, "rejected", 15, Worn},
		{31, "rejected", 30, Worn},
		{32, "rejected", 30, WornOut},
	} {
		headers := map[string]any{
			topology.HeaderDeliveryCount: c.count,
			topology.HeaderDeath:         []any{map[string]any{"queue": "orders", "reason": c.reason}},
		}
		if got := WearOf(headers, c.maxRetries); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
