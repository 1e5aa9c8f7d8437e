package redisadmin_test

import (
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	m.Run()
}

// TestWriteRefusesByItself calls Write without Check, as if another client had acted between the two.
func TestWriteRefusesByItself(t *testing.T) {
	t.Parallel()
	redistest.ForEachBuild(t, func(t *testing.T, opts redistest.Options) {
		ctx, conn := t.Context(), redistest.New(t, opts).Connect(t)
		const (
			create, add = "XGROUP CREATE k g 0 MKSTREAM;", "XADD k 1 a b;"
			read, ack   = "XREADGROUP GROUP g c STREAMS k >;", "XACK k g 1-0;"
		)
		own, renamed := &topology.RedisQueue{Stream: "k", Group: "g"}, &topology.RedisQueue{Stream: "k", Group: "h"}
		existing := &topology.RedisQueue{Stream: "k", Group: "g", Existing: true}
		for _, c := range []struct {
			setup, want string
			change      redisadmin.Change
		}{
			{create + add, "group has messages", redisadmin.Change{From: own}},
			{create + add + read, "group has messages", redisadmin.Change{From: existing}},
			{create + "XGROUP CREATE k h 0", "group exists", redisadmin.Change{From: own, To: renamed}},
			{create + add + read + ack, "stream has messages", redisadmin.Change{From: own, FailureQueue: true}},
			{add, "stream has messages", redisadmin.Change{From: own}},
			{create, "other groups", redisadmin.Change{From: renamed, AcceptLoss: true}},
			{add, "stream exists", redisadmin.Change{To: own}},
			{create, "stream exists", redisadmin.Change{To: renamed}},
			{create, "group exists", redisadmin.Change{To: existing}},
			{"", "does not exist", redisadmin.Change{To: existing}},
			{"SET k v", "is a string", redisadmin.Change{From: own, To: own, AcceptLoss: true}},
		} {
			for command := range strings.SplitSeq(strings.TrimSuffix("DEL k;"+c.setup, ";"), ";") {
				var args []any
				for arg := range strings.FieldsSeq(command) {
					args = append(args, arg)
				}
				if err := conn.Do(ctx, args...).Err(); err != nil {
					t.Fatal(err)
				}
			}
			before := conn.Dump(ctx, "k").Val()
			if err := redisadmin.Write(ctx, conn, c.change); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("after %s: got %v, want %q", c.setup, err, c.want)
			}
			if conn.Dump(ctx, "k").Val() != before {
				t.Errorf("after %s: the key changed", c.setup)
			}
		}
	})
}

func TestWriteRecordsWhenAGroupOfASharedStreamGotItsName(t *testing.T) {
	t.Parallel()
	redistest.ForEachBuild(t, func(t *testing.T, opts redistest.Options) {
		ctx, server := t.Context(), redistest.New(t, opts)
		admin := server.Connect(t)

		owner := topology.RedisQueue{Stream: "events", Group: "owner"}
		testkit.Must(t, redisadmin.Write(ctx, admin, redisadmin.Change{To: &owner}))
		if consumers := admin.XInfoConsumers(ctx, "events", "owner").Val(); len(consumers) > 0 {
			t.Errorf("the group of a topic's own stream has consumers: %v", consumers)
		}

		for group, c := range map[string]struct {
			denied     string
			isRecorded bool
		}{
			"with-all-commands":      {isRecorded: true},
			"without-time":           {denied: "-time"},
			"without-createconsumer": {denied: "-xgroup|createconsumer"},
		} {
			url, err := server.SetUser(ctx, group, "~* +@all "+c.denied)
			testkit.Must(t, err)
			conn, err := redisapi.Dial(ctx, redisapi.Config{URL: url})
			testkit.Must(t, err)

			before := time.Now().Truncate(time.Microsecond)
			reader := topology.RedisQueue{Stream: "events", Group: group, Existing: true}
			testkit.Must(t, redisadmin.Write(ctx, conn, redisadmin.Change{To: &reader, Start: redisadmin.StartAtFirst}))
			testkit.Must(t, conn.Close())

			namedAt, err := admin.NamedAt(ctx, "events", group)
			testkit.Must(t, err)
			if at := namedAt[group]; at.Before(before) == c.isRecorded || at.After(time.Now()) {
				t.Errorf("group %s was named at %v, in a write that began at %v", group, at, before)
			}
		}
	})
}
