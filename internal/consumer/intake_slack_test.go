package consumer

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func TestOutageSlackLastsWhileMessagesFail(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := run(t, setup{broker: backlog(2000), handler: func(ctx context.Context, _ *redeliver.Message) redeliver.Outcome {
			_ = sleep.For(ctx, bufferTime/2)
			return redeliver.RetryAfter(10*time.Minute, errBoom)
		}})
		slack := func() int {
			r.scheduler.mu.Lock()
			defer r.scheduler.mu.Unlock()
			return r.scheduler.in.window().Slack
		}

		pass(2 * time.Minute)
		if got := slack(); got != maxOutageSlack {
			t.Errorf("while messages fail, the slack is %d", got)
		}

		pass(time.Minute)
		if got := slack(); got != 0 {
			t.Errorf("after the last failure, the slack is %d", got)
		}
		r.mustStop(t)
	})
}
