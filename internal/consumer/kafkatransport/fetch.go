package kafkatransport

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
)

const (
	// fetchMaxWait also bounds how long a resumed partition waits for the open fetch of others.
	fetchMaxWait  = 500 * time.Millisecond
	fetchMaxBytes = 16 << 20
	// pollEvery is the longest time between two polls. A backlog in one partition thus delays no other.
	pollEvery = 250 * time.Millisecond
	// A partition is paused above pauseBytes of fetched records, or above its share of pauseAllBytes.
	pauseBytes, pauseAllBytes = 2 << 20, 32 << 20
)

// fetch polls until the session ends. It polls at once if nothing is ready, so that fast consumers never pause a
// partition: the client discards what it has prefetched for a paused one.
func (m *member) fetch() {
	s := m.s
	timer := time.NewTimer(pollEvery)
	defer timer.Stop()
	for s.alive.Err() == nil {
		if m.poll() {
			continue
		}
		timer.Reset(pollEvery)
		select {
		case <-s.alive.Done():
		case <-m.hungry:
		case <-timer.C:
		}
	}
}

// poll polls once, and reports whether the next poll should follow at once.
func (m *member) poll() (again bool) {
	s := m.s
	ctx, cancel := context.WithTimeout(s.alive, pollEvery)
	defer cancel()
	taken := make(chan struct{})
	defer close(taken)
	full := map[string][]int32{}
	s.mu.Lock()
	m.endPoll = func() { cancel(); <-taken }
	for _, p := range m.partitions {
		if p.fetchedBytes > min(pauseBytes, pauseAllBytes/len(m.partitions)) {
			full[p.topic] = append(full[p.topic], p.number)
		}
	}
	s.mu.Unlock()
	m.pauseOnly(full)

	fetches := m.client.PollFetches(ctx)
	now, records := time.Now(), false
	for _, f := range fetches {
		for _, t := range f.Topics {
			for i := range t.Partitions {
				records = m.take(t.Topic, &t.Partitions[i], now) || records
			}
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-m.hungry: // that was before these records
	default:
	}
	return s.isHungry() || !records
}

// pauseOnly pauses these partitions and resumes all others. The client's pauses outlive a rebalance.
func (m *member) pauseOnly(full map[string][]int32) {
	resume := m.client.PauseFetchPartitions(full)
	for topic, numbers := range resume {
		resume[topic] = slices.DeleteFunc(numbers, func(n int32) bool { return slices.Contains(full[topic], n) })
		if len(resume[topic]) == 0 {
			delete(resume, topic)
		}
	}
	if len(resume) > 0 {
		m.client.ResumeFetchPartitions(resume)
	}
}

// take takes a partition's part of a poll, and reports whether it has records.
func (m *member) take(topic string, f *kgo.FetchPartition, now time.Time) bool {
	s := m.s
	var (
		p         *partition
		deleted   int64
		fromFirst bool
	)
	loss, truncated := errors.AsType[*kgo.ErrDataLoss](f.Err)
	s.change(func() {
		if p = m.partitions[position{topic, f.Partition}]; p == nil || len(f.Records) == 0 && !truncated {
			return
		}
		if len(f.Records) > 0 {
			fromFirst = p.noOffset && !p.checked
			deleted = p.add(f, now)
		}
		if truncated && loss.ResetTo < p.end {
			p.rewind(loss.ResetTo)
		}
		s.dequeue(p)
		s.enqueue(p)
	})
	s.b.reportDeleted(p, deleted)
	if fromFirst {
		s.b.reportHistory(p, f)
	}
	switch _, rejoins := errors.AsType[*kgo.ErrGroupSession](f.Err); {
	case truncated:
		s.b.log.Error("Kafka has lost the end of a partition; disable unclean leader election", "error", f.Err)
	case rejoins && !kafkaapi.IsDenied(f.Err) && !kafkaapi.IsCredentials(f.Err):
		s.b.log.Warn("the consumer has lost its partitions, and rejoins its group", "group", m.group, "error", f.Err)
		s.change(func() {
			if len(m.partitions) == 0 { // else it is back already
				m.joining.note(f.Err)
			}
		})
	case f.Err == nil, errors.Is(f.Err, context.DeadlineExceeded), errors.Is(f.Err, context.Canceled):
	case rejoins:
		s.fail(fmt.Errorf("group %q: %w", m.group, f.Err))
	case s.b.canDoWithout(topic, f.Err): // watch reports it
	default: // the client may never fetch this partition again
		s.fail(fmt.Errorf("fetching partition %d of %q: %w", f.Partition, topic, f.Err))
	}
	return len(f.Records) > 0
}
