package consumer

import (
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func TestConfigDefaults(t *testing.T) {
	t.Parallel()
	type sizes struct{ workers, held, prefetch int }
	for _, tt := range []struct {
		config redeliver.Config
		want   sizes
	}{
		{redeliver.Config{}, sizes{8, 64, 72}},
		{redeliver.Config{Workers: 100}, sizes{100, 64, 164}},
		{redeliver.Config{MaxHeld: 1000}, sizes{8, 1000, 1008}},
		{redeliver.Config{Prefetch: 20}, sizes{8, 12, 20}},
		{redeliver.Config{Prefetch: 8}, sizes{8, 0, 8}},
		{redeliver.Config{Workers: 2, MaxHeld: 3, Prefetch: 100}, sizes{2, 3, 100}},
	} {
		got := WithDefaults(tt.config)
		if (sizes{got.Workers, got.MaxHeld, got.Prefetch}) != tt.want {
			t.Errorf("%+v: %+v, want %+v", tt.config, got, tt.want)
		}
		again := WithDefaults(got)
		if again.MaxHeld != got.MaxHeld || again.Prefetch != got.Prefetch {
			t.Errorf("%+v: defaults of defaults differ: %+v", got, again)
		}
		if err := got.Validate(); err != nil {
			t.Errorf("%+v: %v", tt.config, err)
		}
		if got.MaxMessageSize != 10<<20 || got.DrainTimeout != 20*time.Second || got.Logger == nil ||
			got.HandlerTimeout != 0 || got.TimeoutOutcome.Kind() != redeliver.OutcomeRetry {
			t.Errorf("%+v", got)
		}
	}
}
