package redistransport

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const (
	// fetchBytes is about the size of one reply. A read can only limit its count, so the count is estimated from the
	// size of recent entries.
	fetchBytes = 4 << 20
	// A consumer with many workers reads up to readBytesPerWorker for each, and at most maxReadBytes.
	readBytesPerWorker, maxReadBytes = 128 << 10, 8 << 20
	// windowBytes is the size of the unsettled entries at which a session fetches no more.
	windowBytes = consumer.MaxWaitingBytes
	// claimInterval is how soon a busy session notices the retries and requeues of other consumers.
	claimInterval = 500 * time.Millisecond
	// rewindInterval is how soon an idle session notices that its group was moved back to earlier entries.
	rewindInterval = 10 * time.Second
)

// capacity is how many entries the next fetch may return. s.leases is locked.
func (s *session) capacity() int {
	// The engine counts only bodies. If all entries wait, let it reach its own limit, which it reports.
	limit := windowBytes
	if s.leases.Active() <= 0 {
		limit += fetchBytes
	}

	if s.stopped || s.bytes >= limit {
		return 0
	}

	readBytes := max(fetchBytes, min(s.b.workers*readBytesPerWorker, maxReadBytes, limit-s.bytes))
	return max(0, min(s.leases.FreeCapacity(), maxBatch, 1+readBytes/(1+s.largestSize)))
}

// sendRead asks for new entries. The client's own XReadGroup would drop fields whose names repeat.
func (s *session) sendRead(ctx context.Context, pipe redis.Pipeliner, t turn) *redis.Cmd {
	q := s.b.queue.Redis
	if t.countsMissed {
		// A new group on an existing stream never needed the earlier entries.
		return readScript.Eval(ctx, pipe, s.b.keys(), q.Group, s.owner, t.fetchLimit, !q.Existing)
	}

	const keyIndex = 7
	read := redis.NewCmd(ctx, "xreadgroup", "group", q.Group, s.owner, "count", t.fetchLimit, "streams", q.Stream, ">")
	read.SetFirstKeyPos(keyIndex)
	_ = pipe.Process(ctx, read) // it only queues the command
	return read
}

func (s *session) finishRead(read *redis.Cmd, t turn) ([]entry, error) {
	var list []any
	switch reply := read.Val().(type) {
	case []any:
		if t.countsMissed {
			list = elementAt[[]any](reply, 0)
			s.b.reportMissed(elementAt[int64](reply, 1))
		} else {
			list = elementAt[[]any](elementAt[[]any](reply, 0), 1)
		}
	case map[any]any: // RESP3
		list, _ = reply[s.b.queue.Redis.Stream].([]any)
	default:
		if err := read.Err(); !errors.Is(err, redis.Nil) {
			return nil, fmt.Errorf("reading new entries: %w", err)
		}
	}
	s.hasBacklog.Store(len(list) == t.fetchLimit)
	if len(list) < t.fetchLimit {
		s.leases.Lock()
		defer s.leases.Unlock()
		s.mayHaveUnread = false
		signal(s.idle)
	}
	return s.entriesOf(list), nil
}

// HasBacklog implements consumer.BacklogReporter.
func (s *session) HasBacklog() bool { return s.hasBacklog.Load() }

// entriesOf parses the entries of a reply. Each has an id, fields, and an optional delivery count that defaults to 1.
func (s *session) entriesOf(list []any) []entry {
	entries := make([]entry, len(list))
	for i := range list {
		e := elementAt[[]any](list, i)
		entries[i] = entry{id: elementAt[string](e, 0), fields: elementAt[[]any](e, 1), count: max(1, elementAt[int64](e, 2))}
		entries[i].takeBody(s.b.queue.Redis.BodyField)
	}
	return entries
}

// claim fetches retries that are due. After a sweep (the periodic maintenance) it also fetches entries whose leases
// have expired, because their consumer has stopped renewing them.
func (s *session) claim(ctx context.Context, want int) ([]entry, error) {
	var lease time.Duration
	// mayHaveExpired needs no lock, because only the session's loop uses it.
	if s.mayHaveExpired {
		lease = s.b.leaseDuration()
	}
	q := s.b.queue.Redis
	var recordPrefix string
	if redistopology.NeedsNamedAt(q.Group) {
		recordPrefix = redistopology.NamedAtPrefix
	}
	reply, err := claimScript.Run(ctx, s.b.conn, s.b.keys(), q.Group, s.owner, want, fetchBytes, maxBatch,
		lease.Milliseconds(), max(claimInterval, time.Until(s.restUntil)).Milliseconds(), recordPrefix).Slice()
	if err != nil {
		return nil, fmt.Errorf("claiming entries: %w", err)
	}
	s.b.reportDeleted(stringsOf(elementAt[[]any](reply, 1))...)
	if name := elementAt[string](reply, 3); name != "" {
		s.b.degrade("foreign", warningDuration,
			"another client uses group %q of stream %q as consumer %q, and may take retries early or run messages twice; "+
				"stop it, or give it a group of its own", q.Group, q.Stream, name)
	}
	s.clockAhead = time.Until(time.UnixMilli(elementAt[int64](reply, 4)))
	pause := time.Duration(elementAt[int64](reply, 2)) * time.Millisecond
	s.claimAt, s.mayHaveExpired = time.Now().Add(pause), s.mayHaveExpired && pause == 0
	return s.entriesOf(elementAt[[]any](reply, 0)), nil
}

// watch wakes the session's loop when an idle group gets a new entry.
func (s *session) watch() {
	for {
		select {
		case <-s.idle:
		case <-s.lifetime.Done():
			return
		}
		err := s.awaitEntry()
		for errors.Is(err, redis.Nil) {
			err = s.awaitEntry()
		}
		if err != nil && isPermanent(err) {
			s.endLifetime(lostError(fmt.Errorf("waiting for new entries: %w", err)))
			return
		}
		s.leases.Lock()
		s.mayHaveUnread = true
		s.leases.Unlock()
		signal(s.wake)
		if err != nil {
			// Pause before waiting again. The loop was just woken, and its read finds out whether the failure lasts.
			_ = sleep.For(s.lifetime, retryDelay)
		}
	}
}

// awaitEntry waits for an entry that the group has not read. It returns redis.Nil if none has come in time.
func (s *session) awaitEntry() error {
	q := s.b.queue.Redis
	groups, err := s.b.conn.XInfoGroups(s.lifetime, q.Stream).Result()
	if err != nil {
		return err
	}
	i := slices.IndexFunc(groups, func(g redis.XInfoGroup) bool { return g.Name == q.Group })
	if i < 0 {
		return noGroupError(q.Group)
	}
	ctx, cancel := context.WithTimeout(s.lifetime, jitter(rewindInterval))
	defer cancel()
	lastID := groups[i].LastDeliveredID
	if err = s.b.watcher.await(ctx, q.Stream, lastID); !isReply(err) || errors.Is(err, redis.Nil) {
		return err
	}
	// The server refused one of the streams, or their combination. This stream is polled while that lasts.
	_ = sleep.For(s.lifetime, retryDelay)
	return s.b.conn.XRead(s.lifetime, &redis.XReadArgs{Streams: []string{q.Stream, lastID}, Count: 1, Block: -1}).Err()
}
