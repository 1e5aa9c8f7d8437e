package redisprovider_test

import (
	"context"
	"regexp"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// flow publishes to a stream, and reads each entry at once.
func (w *workspace) flow(key, group string) *testkit.Flow {
	send := func(ctx context.Context) error {
		return w.client.XAdd(ctx, &redis.XAddArgs{Stream: key, Values: []string{"payload", "body"}}).Err()
	}
	handle := func(ctx context.Context) error {
		read := &redis.XReadGroupArgs{Group: group, Consumer: "c", Streams: []string{key, ">"}, Block: -1, NoAck: true}
		return w.client.XReadGroup(ctx, read).Err()
	}
	return testkit.StartFlow(w.t, send, handle)
}

func TestDeleteRefusesArrivingMessages(t *testing.T) {
	w := setup(t)
	w.do("XGROUP CREATE log theirs 0 MKSTREAM")
	w.Configure(topic("own"), topic("forced", accept), topic("shared", onLog), topic("idle")).Apply()
	w.do("XADD idle 1700000000000-0 payload body")
	w.handles("idle", "redeliver", 1)
	w.Configure().Run(true, "plan", "-out=saved")

	own := w.flow("own", "redeliver")
	shared := w.flow("log", "shared")
	w.flow("forced", "redeliver")

	out := w.Run(false, "apply", "saved")
	out.Says(`Stream "own" still gets messages`, `Stream "log" still gets messages`,
		"forced: Destruction complete")
	if !regexp.MustCompile(`idle: Destruction complete after [0-4]s`).MatchString(out.String()) {
		t.Errorf("topic %q was not deleted at once:\n%s", "idle", out)
	}
	own.StopAndExpectAll()
	shared.StopAndExpectAll()

	w.Apply().Says("2 destroyed")
}
