package consumer

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func TestHungCallsAreLoggedOnceForEachEpisode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log logBuffer
		release := make(chan struct{})
		broker := newFakeBroker(message("oldest"))
		r := run(t, setup{
			broker: broker, config: redeliver.Config{Workers: 2, Logger: slog.New(slog.NewTextHandler(&log, nil))},
			handler: func(context.Context, *redeliver.Message) redeliver.Outcome {
				<-release
				return redeliver.Ack()
			},
		})
		wantWarnings := func(want int) {
			t.Helper()
			if got := strings.Count(log.String(), "set HandlerTimeout"); got != want {
				t.Fatalf("%d warnings, want %d:\n%s", got, want, log.String())
			}
		}

		pass(time.Minute)
		broker.publish(message("second"))
		pass(initialStuckAfter)
		wantWarnings(0)

		pass(hangCheckInterval)
		wantWarnings(1)
		if !strings.Contains(log.String(), "message_id=oldest retry_count=0 age=4m5s calls=2") {
			t.Errorf("the warning lacks the oldest call:\n%s", log.String())
		}
		if calls := r.Calls(); !calls.Hang || r.Health().Status != redeliver.HealthDegraded {
			t.Errorf("calls %+v, health %+v", calls, r.Health())
		}

		pass(time.Minute)
		wantWarnings(1)

		release <- struct{}{}
		broker.publish(message("third"))
		pass(17 * time.Minute) // the rule now allows three times as long as the first call took
		wantWarnings(2)

		close(release)
		if err := r.wait(); err != nil {
			t.Error(err)
		}
	})
}

func TestTheCallsOfAReplacedEngineStayVisible(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		s := setup{
			broker: newFakeBroker(message("slow")),
			config: redeliver.Config{ActionToken: func() (string, error) { return "token", nil }},
			handler: func(context.Context, *redeliver.Message) redeliver.Outcome {
				<-release
				return redeliver.Ack()
			},
		}
		replaced := run(t, s)
		s.broker = newFakeBroker()
		current := run(t, s)
		synctest.Wait()

		follower := &Follower{draining: []*Shards{{engines: []*Consumer{replaced.Consumer}}}}
		source := followedEngine{current.Consumer, follower}
		if calls, found := source.Calls(), source.Locate([]string{"slow"}); calls.Count != 1 || len(found) != 1 {
			t.Errorf("calls %+v, found %+v", calls, found)
		}

		close(release)
		for _, r := range []*running{replaced, current} {
			if err := r.wait(); err != nil {
				t.Error(err)
			}
		}
	})
}
