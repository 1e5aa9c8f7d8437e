package redistransport

import (
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// A sweep can queue a renewal just before the handler asks for a retry, and a batch has no order.
func TestRenewalDoesNotUndoARetry(t *testing.T) {
	t.Parallel()
	conn, ctx := redistest.New(t, redistest.Options{}).Connect(t), t.Context()
	b := &Broker{isWorkQueue: true, queue: topology.ManifestQueue{Redis: &topology.RedisQueue{Group: "g"}}}
	l := &lease{Key: "1-0", Data: entry{count: 1}}
	retry, renewal := settlement{lease: l, verb: verbRetry, due: time.Now().Add(time.Hour)}, settlement{lease: l, verb: verbRenew}
	for stream, batch := range map[string][]settlement{"retry-first": {retry, renewal}, "renewal-first": {renewal, retry}} {
		pipe := conn.Pipeline()
		pipe.XGroupCreateMkStream(ctx, stream, "g", "0")
		pipe.Do(ctx, "xadd", stream, l.Key, "a", "b")
		pipe.Do(ctx, "xreadgroup", "group", "g", "me", "streams", stream, ">")
		settleScript.Eval(ctx, pipe, []string{stream}, b.settleArgs("me", 0, batch)...)
		pending := pipe.XPendingExt(ctx, &redis.XPendingExtArgs{Stream: stream, Group: "g", Start: "-", End: "+", Count: 1})
		if _, err := pipe.Exec(ctx); err != nil || len(pending.Val()) != 1 || !strings.HasPrefix(pending.Val()[0].Consumer, redistopology.WaitingPrefix) {
			t.Errorf("%s: pending are %+v: %v", stream, pending.Val(), err)
		}
	}
}

// The script counts the owner's entries in place of listing them, unless one is missing.
func TestAckLeavesAClaimedEntry(t *testing.T) {
	t.Parallel()
	conn, ctx := redistest.New(t, redistest.Options{}).Connect(t), t.Context()
	b := &Broker{isWorkQueue: true, queue: topology.ManifestQueue{Redis: &topology.RedisQueue{Group: "g"}}}
	for owner, left := range map[string]int64{"me": 0, "other": 1} {
		stream, pipe := owner, conn.Pipeline()
		pipe.XGroupCreateMkStream(ctx, stream, "g", "0")
		var batch []settlement
		for _, id := range []string{"1-0", "2-0"} {
			pipe.Do(ctx, "xadd", stream, id, "a", "b")
			batch = append(batch, settlement{lease: &lease{Key: id, Data: entry{count: 1}}, verb: verbAck})
		}
		pipe.Do(ctx, "xreadgroup", "group", "g", "me", "streams", stream, ">")
		pipe.Do(ctx, "xclaim", stream, "g", owner, 0, "2-0", "justid")
		reply := settleScript.Eval(ctx, pipe, []string{stream}, b.settleArgs("me", len(batch), batch)...)
		pending := pipe.XPending(ctx, stream, "g")
		if _, err := pipe.Exec(ctx); err != nil {
			t.Fatal(err)
		}
		if failed, _ := reply.Int64Slice(); pending.Val().Count != left || int64(len(failed)) != left {
			t.Errorf("claimed by %s: %d pending, and %v failed", owner, pending.Val().Count, failed)
		}
	}
}
