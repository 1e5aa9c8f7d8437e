package main

import (
	"context"
	"errors"
	"sync"
	"time"

	goredis "github.com/redis/go-redis/v9"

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
	return topic{t, map[string]loop{
		"bare, XACK in workers":            s.bareLoop(spec.Queue(), ackInWorkers),
		"bare, one XACK per read":          s.bareLoop(spec.Queue(), ackBatch),
		"bare, one owner-checked ack/read": s.bareLoop(spec.Queue(), ackOwnedBatch),
	}}, err
}

const bareConsumer = "bare"

// batchAcker acks the entries of one read, and returns when the server has confirmed that.
type batchAcker func(ctx context.Context, client *goredis.Client, q topology.RedisQueue, ids []string) error

// ackInWorkers is the usual loop: each worker acks its own message.
func ackInWorkers(ctx context.Context, client *goredis.Client, q topology.RedisQueue, ids []string) error {
	var (
		wg   sync.WaitGroup
		errs [workers]error
	)
	for w := range workers {
		wg.Go(func() {
			for i := w; i < len(ids) && errs[w] == nil; i += workers {
				errs[w] = client.XAck(ctx, q.Stream, q.Group, ids[i]).Err()
			}
		})
	}
	wg.Wait()
	return errors.Join(errs[:]...)
}

// ackBatch does the least work that confirms every ack. It has no workers, and may ack another consumer's entry.
func ackBatch(ctx context.Context, client *goredis.Client, q topology.RedisQueue, ids []string) error {
	return client.XAck(ctx, q.Stream, q.Group, ids...).Err()
}

var ackOwnedScript = goredis.NewScript(`
local owned = {}
for i, p in ipairs(redis.call('XPENDING', KEYS[1], ARGV[1], ARGV[3], ARGV[4], ARGV[5], ARGV[2])) do owned[i] = p[1] end
return redis.call('XACK', KEYS[1], ARGV[1], unpack(owned))`)

// ackOwnedBatch does the least work that gives the library's guarantee: it acks only the entries that XPENDING still
// lists for this consumer.
func ackOwnedBatch(ctx context.Context, client *goredis.Client, q topology.RedisQueue, ids []string) error {
	return ackOwnedScript.Run(ctx, client, []string{q.Stream}, q.Group, bareConsumer, ids[0], ids[len(ids)-1],
		len(ids)).Err()
}

func (s redisServer) bareLoop(q topology.RedisQueue, ack batchAcker) loop {
	return func(ctx context.Context, n int) (time.Duration, error) {
		client := s.Client()
		defer client.Close()
		if err := client.Ping(ctx).Err(); err != nil {
			return 0, err
		}
		start := time.Now()
		for n > 0 {
			streams, err := client.XReadGroup(ctx, &goredis.XReadGroupArgs{
				Group: q.Group, Consumer: bareConsumer, Streams: []string{q.Stream, ">"}, Count: prefetch,
			}).Result()
			if err != nil {
				return 0, err
			}
			ids := make([]string, len(streams[0].Messages))
			for i, m := range streams[0].Messages {
				ids[i] = m.ID
			}
			if err := ack(ctx, client, q, ids); err != nil {
				return 0, err
			}
			n -= len(ids)
		}
		return time.Since(start), nil
	}
}
