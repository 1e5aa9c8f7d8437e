package main

import (
	"context"
	"errors"
	"strconv"

	goredis "github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness/contest"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/topics"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

type redisServer struct{ *redistest.Server }

// startRedis starts a server that never rewrites its append-only file, which would slow down single runs.
func startRedis(ctx context.Context) (server, error) {
	s, err := redistest.Start(ctx, redistest.Options{Args: []string{"--auto-aof-rewrite-percentage", "0"}})
	return redisServer{s}, err
}

func (s redisServer) Topic(ctx context.Context, name string) (topic, error) {
	spec := redistopology.Spec{
		Identity: redistopology.Identity{Names: topology.Names{Topic: name}}, DeadLetterQueue: name + "-dlq",
		Retry: retryInAnHour,
	}
	t, err := topics.Redis(ctx, s.Server, spec)
	return topic{
		Topic:    t,
		bareLoop: func(prefetch int) contest.Loop { return s.bareLoop(spec.Queue(), prefetch) },
		finish:   func(ctx context.Context) error { return s.finish(ctx, spec.Queue()) },
	}, err
}

// finish checks that no entry is pending. It trims the stream, or the library would trim a bare loop's entries in its
// own time.
func (s redisServer) finish(ctx context.Context, q topology.RedisQueue) error {
	client := s.Client()
	defer client.Close()
	err := contest.AwaitSettled(ctx, func() (int64, error) {
		pending, err := client.XPending(ctx, q.Stream, q.Group).Result()
		if err != nil {
			return 0, err
		}
		return pending.Count, nil
	})
	return errors.Join(err, client.XTrimMaxLen(ctx, q.Stream, 0).Err())
}

// ackOwnedScript does the least work that gives the library's guarantee: it acks only the entries that XPENDING still
// lists for this consumer.
var ackOwnedScript = goredis.NewScript(`
local owned = {}
for i, p in ipairs(redis.call('XPENDING', KEYS[1], ARGV[1], ARGV[3], ARGV[4], ARGV[5], ARGV[2])) do owned[i] = p[1] end
return redis.call('XACK', KEYS[1], ARGV[1], unpack(owned))`)

// bareLoop has one reader for an empty handler. Otherwise each worker reads its share of the prefetch.
func (s redisServer) bareLoop(q topology.RedisQueue, prefetch int) contest.Loop {
	return func(ctx context.Context, m *contest.Meter) error {
		client := s.Client()
		defer client.Close()
		readers := 1
		if m.Work > 0 {
			readers = contest.Workers
		}
		var group errgroup.Group
		for i := range readers {
			group.Go(func() error {
				return readAll(ctx, client, m, &goredis.XReadGroupArgs{
					Group: q.Group, Consumer: "bare-" + strconv.Itoa(i), Streams: []string{q.Stream, ">"},
					Count: int64(prefetch / readers), Block: -1,
				})
			})
		}
		defer m.Extend()
		return group.Wait()
	}
}

// readAll repeats a read until it finds no entry. It handles the entries of each read, and acks them in one script.
func readAll(ctx context.Context, client *goredis.Client, m *contest.Meter, read *goredis.XReadGroupArgs) error {
	for {
		streams, err := client.XReadGroup(ctx, read).Result()
		if errors.Is(err, goredis.Nil) {
			return nil
		}
		if err != nil {
			return err
		}
		entries := streams[0].Messages
		for range entries {
			m.Handle()
		}
		first, last := entries[0].ID, entries[len(entries)-1].ID
		err = ackOwnedScript.Run(ctx, client, read.Streams[:1], read.Group, read.Consumer, first, last, len(entries)).Err()
		if err != nil {
			return err
		}
	}
}
