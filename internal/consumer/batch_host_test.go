package consumer

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func TestHungBatchDegradesHealthAfterItsWait(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		codec := redeliver.CodecFunc[int](func(*redeliver.Message) (int, error) { return 0, nil })
		hang := func(ctx context.Context, items []redeliver.Item[int]) ([]redeliver.Outcome, error) {
			return redeliver.AckAll(len(items)), sleep.For(ctx, time.Hour)
		}
		r := run(t, setup{
			broker: backlog(3), handler: redeliver.TypedBatch(codec, hang).Handle,
			config: redeliver.Config{Batch: redeliver.BatchConfig{Size: 100, Wait: 5 * time.Minute}},
		})
		for _, want := range []redeliver.HealthStatus{redeliver.HealthOK, redeliver.HealthDegraded} {
			pass(5 * time.Minute)
			if h := r.Health(); h.Status != want {
				t.Errorf("health is %+v, want %s", h, want)
			}
		}
		r.mustStop(t)
	})
}
