package main

import (
	"context"
	"time"

	"github.com/hibiken/asynq"
	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness/contest"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/topics"
)

// Peer returns asynq. It has no prefetch: it dequeues one task whenever a worker is free.
func (s redisServer) Peer(context.Context) (contest.Consumer, error) {
	return contest.Consumer{Name: "asynq", Fill: s.enqueueTasks, Loop: s.asynqLoop}, nil
}

// enqueueTasks uses asynq's client, because asynq has its own format and reads no stream.
func (s redisServer) enqueueTasks(ctx context.Context, n int) error {
	const senders = 16
	client := s.Client()
	defer client.Close()
	producer, task := asynq.NewClientFromRedisClient(client), asynq.NewTask("bench", make([]byte, topics.BodySize))
	var group errgroup.Group
	for sender := range senders {
		group.Go(func() (err error) {
			for i := sender; i < n && err == nil; i += senders {
				_, err = producer.EnqueueContext(ctx, task)
			}
			return err
		})
	}
	return group.Wait()
}

func (s redisServer) asynqLoop(ctx context.Context, m *contest.Meter) error {
	client := s.Client()
	defer client.Close()
	srv := asynq.NewServerFromRedisClient(client, asynq.Config{
		Concurrency: contest.Workers, LogLevel: asynq.WarnLevel,
		TaskCheckInterval: 50 * time.Millisecond, // the pause on an empty queue, which delays the shutdown
	})
	err := srv.Start(asynq.HandlerFunc(func(context.Context, *asynq.Task) error {
		m.Handle()
		return nil
	}))
	if err != nil {
		return err
	}
	err = m.Wait(ctx)
	srv.Shutdown()
	if err != nil {
		return err
	}
	return contest.AwaitSettled(ctx, func() (int64, error) {
		queue, err := asynq.NewInspectorFromRedisClient(client).GetQueueInfo("default")
		if err != nil {
			return 0, err
		}
		return int64(queue.Size), nil
	})
}
