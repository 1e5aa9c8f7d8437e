package redistransport

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
)

const (
	// fetchBytes is about the size of one reply. A read can only limit its count, so it goes by the size of recent entries.
	fetchBytes = 4 << 20
	// windowBytes is the size of the unsettled entries at which a session fetches no more.
	windowBytes = 64 << 20
	// claimEvery is how soon a busy session notices the retries and hand-backs of other consumers.
	claimEvery = 500 * time.Millisecond
	// rewindEvery is how soon an idle session notices that its group was moved back to earlier entries.
	rewindEvery = 10 * time.Second
)

// capacity is how many entries the next fetch may return. s.leases is locked.
func (s *session) capacity() int {
	if s.stopped || s.bytes >= windowBytes {
		return 0
	}
	return max(0, min(s.leases.Free(), maxBatch, 1+fetchBytes/(1+s.largest)))
}

// sendRead asks for new entries. The client's own XReadGroup would drop fields whose names repeat.
func (s *session) sendRead(ctx context.Context, pipe redis.Pipeliner, want int) *redis.Cmd {
	const keyAt = 7
	q := s.b.queue.Redis
	read := redis.NewCmd(ctx, "xreadgroup", "group", q.Group, s.owner, "count", want, "streams", q.Stream, ">")
	read.SetFirstKeyPos(keyAt)
	_ = pipe.Process(ctx, read) // it only queues the command
	return read
}

func (s *session) finishRead(read *redis.Cmd, want int) ([]entry, error) {
	var list []any
	switch reply := read.Val().(type) {
	case []any:
		list = at[[]any](at[[]any](reply, 0), 1)
	case map[any]any: // RESP3
		list, _ = reply[s.b.queue.Redis.Stream].([]any)
	default:
		if err := read.Err(); !errors.Is(err, redis.Nil) {
			return nil, fmt.Errorf("reading new entries: %w", err)
		}
	}
	if len(list) < want {
		s.leases.Lock()
		defer s.leases.Unlock()
		s.unread = false
		signal(s.idle)
	}
	return entriesOf(list), nil
}

// entriesOf reads entries that have an id, fields, and a count unless it is 1.
func entriesOf(list []any) []entry {
	entries := make([]entry, len(list))
	for i := range list {
		e := at[[]any](list, i)
		entries[i] = entry{id: at[string](e, 0), fields: texts(at[[]any](e, 1)), count: max(1, at[int64](e, 2))}
	}
	return entries
}

// claim fetches entries that are due, and after a sweep those of expired leases.
func (s *session) claim(ctx context.Context, want int) ([]entry, error) {
	var lease time.Duration
	if s.expired { // only the loop uses it
		lease = s.b.lease()
	}
	q := s.b.queue.Redis
	reply, err := claimScript.Run(ctx, s.b.conn, s.b.keys(), q.Group, s.owner, want, fetchBytes, maxBatch,
		lease.Milliseconds(), max(claimEvery, time.Until(s.restUntil)).Milliseconds()).Slice()
	if err != nil {
		return nil, fmt.Errorf("claiming entries: %w", err)
	}
	s.b.reportDeleted(texts(at[[]any](reply, 1))...)
	if name := at[string](reply, 3); name != "" {
		s.b.degrade("foreign", troubleLasts, "another client uses group %q of stream %q as consumer %q, and may take retries early or run messages twice; "+
			"stop it, or give it a group of its own", q.Group, q.Stream, name)
	}
	s.clockAhead = time.Until(time.UnixMilli(at[int64](reply, 4)))
	pause := time.Duration(at[int64](reply, 2)) * time.Millisecond
	s.claimAt, s.expired = time.Now().Add(pause), s.expired && pause == 0
	return entriesOf(at[[]any](reply, 0)), nil
}

// watch wakes the loop when an idle group gets a new entry.
func (s *session) watch() {
	for {
		select {
		case <-s.idle:
		case <-s.alive.Done():
			return
		}
		err := s.awaitEntry()
		for errors.Is(err, redis.Nil) {
			err = s.awaitEntry()
		}
		if err != nil && isPermanent(err) {
			s.kill(lost(fmt.Errorf("waiting for new entries: %w", err)))
			return
		}
		s.leases.Lock()
		s.unread = true
		s.leases.Unlock()
		signal(s.wake)
		if err != nil { // the loop's read finds out whether the failure lasts
			_ = sleep.For(s.alive, retryEvery)
		}
	}
}

// awaitEntry waits for an entry that the group has not read. It returns redis.Nil if none has come in time.
func (s *session) awaitEntry() error {
	q := s.b.queue.Redis
	groups, err := s.b.conn.XInfoGroups(s.alive, q.Stream).Result()
	if err != nil {
		return err
	}
	i := slices.IndexFunc(groups, func(g redis.XInfoGroup) bool { return g.Name == q.Group })
	if i < 0 {
		return noGroup(q.Group)
	}
	ctx, cancel := context.WithTimeout(s.alive, jitter(rewindEvery))
	defer cancel()
	after := groups[i].LastDeliveredID
	if err = s.b.watcher.await(ctx, q.Stream, after); !isReply(err) || errors.Is(err, redis.Nil) {
		return err
	}
	// The server refused one of the streams, or their combination. This stream is polled while that lasts.
	_ = sleep.For(s.alive, retryEvery)
	return s.b.conn.XRead(s.alive, &redis.XReadArgs{Streams: []string{q.Stream, after}, Count: 1, Block: -1}).Err()
}
