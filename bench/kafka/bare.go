package main

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// bareLoop returns a baseline loop that uses franz-go directly. Each poll takes up to maxRecords records, or all
// fetched records if that is 0. The loop hands them to as many workers as our consumer has by default, and commits when
// they are handled. The measured time includes leaving the group, as it does for our consumer.
func (b backlog) bareLoop(maxRecords int) harness.Rate {
	return func(ctx context.Context) (float64, error) {
		group := newGroup()
		client, err := b.cluster.Dial(ctx, kgo.ConsumerGroup(group), kgo.ConsumeTopics(b.topic), kgo.DisableAutoCommit())
		if err != nil {
			return 0, err
		}
		defer client.Close()
		var inFlight sync.WaitGroup
		records := make(chan *kgo.Record, redeliver.DefaultMaxHeld)
		defer close(records)
		for range redeliver.DefaultWorkers {
			go func() {
				for range records {
					time.Sleep(b.handlerTime)
					inFlight.Done()
				}
			}()
		}
		var start time.Time
		for remaining := b.records; remaining > 0; {
			fetches := client.PollRecords(ctx, maxRecords)
			if err := fetches.Err(); err != nil {
				return 0, err
			}
			if remaining == b.records {
				start = time.Now()
			}
			remaining -= fetches.NumRecords()
			inFlight.Add(fetches.NumRecords())
			fetches.EachRecord(func(r *kgo.Record) { records <- r })
			inFlight.Wait()
			if err := client.CommitUncommittedOffsets(ctx); err != nil {
				return 0, err
			}
		}
		client.Close()
		return float64(b.records) / time.Since(start).Seconds(), b.checkCommitted(ctx, group)
	}
}
