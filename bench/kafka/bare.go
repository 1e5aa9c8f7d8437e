package main

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness/contest"
)

// commitInterval is the library's pause between commits.
const commitInterval = 200 * time.Millisecond

// bareLoop returns a loop that uses franz-go directly. Each poll takes up to maxRecords records, or all fetched records
// if that is 0. It polls again when they are handled, and the client commits only the records of earlier polls. It uses
// workers only if the handler sleeps.
func (b *backlog) bareLoop(maxRecords int) contest.Loop {
	return func(ctx context.Context, m *contest.Meter) error {
		group := b.newGroup()
		if err := b.seek(ctx, group, m.Messages); err != nil {
			return err
		}
		client, err := b.cluster.Dial(ctx, kgo.ConsumerGroup(group), kgo.ConsumeTopics(b.topic),
			kgo.AutoCommitInterval(commitInterval))
		if err != nil {
			return err
		}
		defer client.Close()
		var inFlight sync.WaitGroup
		records := make(chan *kgo.Record, contest.Prefetch)
		defer close(records)
		for range contest.Workers {
			go func() {
				for range records {
					m.Handle()
					inFlight.Done()
				}
			}()
		}
		for remaining := m.Messages; remaining > 0; {
			fetches := client.PollRecords(ctx, maxRecords)
			if err := fetches.Err(); err != nil {
				return err
			}
			remaining -= fetches.NumRecords()
			if m.Work == 0 {
				fetches.EachRecord(func(*kgo.Record) { m.Handle() })
				continue
			}
			inFlight.Add(fetches.NumRecords())
			fetches.EachRecord(func(r *kgo.Record) { records <- r })
			inFlight.Wait()
		}
		if err := client.CommitUncommittedOffsets(ctx); err != nil {
			return err
		}
		return b.awaitCommitted(ctx, group)
	}
}
