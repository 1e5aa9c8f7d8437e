package redistransport

import (
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// Redis 8.8 searches its pending entries for each time that is below the latest. So the test counts those times, which
// unlike the server's CPU time do not depend on the machine.
func TestTimesOfManyRetriesOnlyRise(t *testing.T) {
	t.Parallel()
	const crowd, size, total = 1000, 250, 2000
	conn, ctx := redistest.New(t, redistest.Options{Build: redistest.Redis8}).Connect(t), t.Context()
	b := &Broker{isWorkQueue: true, queue: topology.ManifestQueue{Redis: &topology.RedisQueue{Group: "g"}}}
	keys := []string{"s"}
	testkit.Must(t, conn.XGroupCreateMkStream(ctx, "s", "g", "0").Err())

	// The last entry waits briefly, and the others for one to two hours.
	started := time.Now()
	var dues []time.Time
	for len(dues) < total {
		pipe := conn.Pipeline()
		var batch []settlement
		for range size {
			n := len(dues) + 1
			due := time.Now().Add(time.Hour + time.Duration(n*1777%3600)*time.Second)
			if n == total {
				due = time.Now().Add(100 * time.Millisecond)
			}
			dues = append(dues, due)

			id := fmt.Sprint(n, "-0")
			pipe.Do(ctx, "xadd", "s", id, "a", "b")
			batch = append(batch, settlement{lease: &lease{Key: id, Data: entry{count: 1}}, verb: verbRetry, due: due})
		}
		pipe.Do(ctx, "xreadgroup", "group", "g", "me", "streams", "s", ">")
		settleScript.Eval(ctx, pipe, keys, b.settleArgs("me", 0, batch)...)
		_, err := pipe.Exec(ctx)
		testkit.Must(t, err)
	}

	all := &redis.XPendingExtArgs{Stream: "s", Group: "g", Start: "-", End: "+", Count: total}
	pending, err := conn.XPendingExt(ctx, all).Result()
	testkit.Must(t, err)
	now := time.Now()
	if len(pending) != total {
		t.Fatalf("%d entries are pending", len(pending))
	}
	for i, p := range pending {
		if i > crowd && p.Idle > pending[i-1].Idle {
			t.Fatalf("%+v has an earlier time than %+v", p, pending[i-1])
		}

		allowed := now.Sub(started) + 50*time.Millisecond
		if i >= crowd {
			allowed += (dues[i].Sub(started) + allowed) / 64
		}
		// The server counts whole milliseconds.
		if late := redistopology.DueAt(p.Consumer, p.Idle, now).Sub(dues[i]); late < -2*time.Millisecond || late > allowed {
			t.Fatalf("%+v is %s late", p, late)
		}
	}

	var claimed []any
	testkit.WaitFor(t, func() (bool, string) {
		reply, err := claimScript.Run(ctx, conn, keys, "g", "me", maxBatch, fetchBytes, maxBatch, 0, 500, "").Slice()
		testkit.Must(t, err)
		claimed = elementAt[[]any](reply, 0)
		return len(claimed) > 0, "no retry is due"
	})
	if id := elementAt[string](elementAt[[]any](claimed, 0), 0); len(claimed) != 1 || id != pending[total-1].ID {
		t.Errorf("%d entries are due, first %s", len(claimed), id)
	}
}
