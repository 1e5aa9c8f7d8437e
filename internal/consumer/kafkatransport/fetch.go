package kafkatransport

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
)

const (
	// fetchMaxWait is how long the broker may keep a fetch open. It also bounds the delay of a resumed partition, which
	// must wait for the open fetch of the other partitions.
	fetchMaxWait = 500 * time.Millisecond
	// maxPollInterval is the longest time between two polls. A backlog in one partition thus delays no other.
	maxPollInterval = 250 * time.Millisecond
	// A partition's share of the buffered records is pauseBytes. Once a member has buffered sharingBytes, the share is
	// also at most an equal part of pauseAllBytes.
	pauseBytes    = 2 << 20
	sharingBytes  = 4 << 20
	pauseAllBytes = 16 << 20
	// The budget for deliverable records is at most what the unsettled records leave of sessionBytes, between
	// minReadyBytes and maxReadyBytes. Fetches shrink as the budget fills, so only a slow consumer exceeds it.
	sessionBytes  = 42 << 20
	minReadyBytes = 4 << 20
	maxReadyBytes = 10 << 20
	// quietBytes is how far the partitions without a known backlog may exceed the largest budget.
	quietBytes = 4 << 20
)

// fetch polls until the session ends. It polls at once only if no buffered record can be delivered, or if the last poll
// was empty. A fast consumer thus never buffers enough to pause a partition. A pause is costly, because the client
// discards the prefetched records of a paused partition.
func (m *member) fetch() {
	s := m.s
	timer := time.NewTimer(maxPollInterval)
	defer timer.Stop()
	for s.lifetime.Err() == nil {
		if m.poll() {
			continue
		}
		timer.Reset(maxPollInterval)
		select {
		case <-s.lifetime.Done():
		case <-m.pollRequests:
		case <-timer.C:
		}
	}
}

// poll polls once, and reports whether the next poll should follow at once.
func (m *member) poll() (pollAgain bool) {
	s := m.s
	ctx, cancel := context.WithTimeout(s.lifetime, maxPollInterval)
	defer cancel()
	pollDone := make(chan struct{})
	defer close(pollDone)

	demand := fetchDemand{brokers: len(m.client.DiscoveredBrokers())}
	fullPartitions := map[string][]int32{}
	s.mu.Lock()
	m.endPoll = func() { cancel(); <-pollDone }
	demand.partitions = len(m.partitions)
	demand.budget = s.budget(time.Now())
	demand.ready = s.readyBytes()
	freeMemory := demand.budget - demand.ready
	isOverfull := demand.ready > s.readyLimit()+quietBytes
	if s.isStarved() {
		freeMemory, isOverfull = demand.budget, false // only other partitions can occupy the idle worker
	}

	share := m.partitionShare()
	for _, p := range m.partitions {
		if p.isBehind {
			demand.behind++
		}
		if m.mustPause(p, share, freeMemory, isOverfull) {
			fullPartitions[p.topic] = append(fullPartitions[p.topic], p.number)
		}
	}
	s.mu.Unlock()

	m.sizer.beforePoll(demand)
	m.pauseOnly(fullPartitions)
	if freeMemory < 0 && processExcess.Load() > maxProcessExcess {
		m.gate.close(m.client)
	}
	fetches := m.client.PollFetches(ctx)
	refused := m.gate.open(fetches)
	m.sizer.afterPoll(fetches)

	now, hasRecords := time.Now(), false
	for _, f := range fetches {
		for _, t := range f.Topics {
			for i := range t.Partitions {
				// Records that queue behind others would keep several fetches in memory. The workers have other work
				// meanwhile, so a copy costs them no time.
				if demand.ready > 0 || m.sources[t.Topic].recordsMayWait {
					detachAll(t.Partitions[i].Records)
				}
				hasRecords = m.addFetch(t.Topic, &t.Partitions[i], now) || hasRecords
			}
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range m.find(map[string][]int32{m.gate.topic: refused}) {
		p.isBehind = true
	}
	select {
	case <-m.pollRequests: // discard a request that is older than these records
	default:
	}
	return s.needsPoll() || !hasRecords
}

func detachAll(records []*kgo.Record) {
	for i, r := range records {
		records[i] = detached(r)
	}
}

func (m *member) partitionShare() int {
	buffered := 0
	for _, p := range m.partitions {
		buffered += p.bufferBytes
	}

	if buffered < sharingBytes {
		return pauseBytes
	}
	return min(pauseBytes, pauseAllBytes/len(m.partitions))
}

// mustPause reports whether a partition has buffered enough. freeMemory is negative if the budget is exceeded.
func (m *member) mustPause(p *partition, share, freeMemory int, isOverfull bool) bool {
	exceedsShare := p.bufferBytes > share
	switch {
	case exceedsShare && p.recordsMayWait:
		return true
	case p.topic != m.s.b.sources[0].topic: // a backlog of the consumed queue must not stop retries and replays
		return exceedsShare && freeMemory < 0 || p.isBehind && isOverfull
	case p.bufferBytes > 0 || p.isBehind:
		return freeMemory < 0
	default:
		return isOverfull
	}
}

// isStarved reports whether a worker is idle, while all due records wait behind their keys.
func (s *session) isStarved() bool {
	running := 0
	for _, m := range s.members {
		for _, p := range m.partitions {
			running += int(p.running.Load())
		}
	}

	// A worker is also idle between two calls. So count the partitions that move, and only wait for a worker.
	const recently = 2 * time.Second
	runnable := 0
	for _, p := range s.ready {
		if p.running.Load() == 0 && p.backlog.failedCount == 0 && time.Since(p.entries.prev.deliveredAt) < recently {
			runnable++
		}
	}
	return s.needsPoll() && running+runnable < s.b.settings.Workers
}

// readyBytes returns the size of the buffered records that are due.
func (s *session) readyBytes() (bytes int) {
	for _, p := range s.ready {
		bytes += p.bufferBytes
	}
	return bytes
}

// pauseOnly pauses these partitions and resumes all others. The client's pauses outlive a rebalance.
func (m *member) pauseOnly(fullPartitions map[string][]int32) {
	resume := m.client.PauseFetchPartitions(fullPartitions)
	for topic, numbers := range resume {
		resume[topic] = slices.DeleteFunc(numbers, func(n int32) bool { return slices.Contains(fullPartitions[topic], n) })
		if len(resume[topic]) == 0 {
			delete(resume, topic)
		}
	}
	if len(resume) > 0 {
		m.client.ResumeFetchPartitions(resume)
	}
}

// addFetch buffers a partition's part of a poll, and reports whether it has records.
func (m *member) addFetch(topic string, f *kgo.FetchPartition, now time.Time) bool {
	s := m.s
	var (
		p                   *partition
		deletedOffsets      int64
		startsWithoutOffset bool
	)
	loss, isTruncated := errors.AsType[*kgo.ErrDataLoss](f.Err)
	s.change(func() {
		p = m.partitions[topicPartition{topic, f.Partition}]
		if p == nil || len(f.Records) == 0 && !isTruncated {
			return
		}
		if len(f.Records) > 0 {
			startsWithoutOffset = p.noOffset && !p.hasFetched
			deletedOffsets = p.add(f, now)
		}
		if isTruncated && loss.ResetTo < p.end {
			deletedOffsets += p.rewind(loss.ResetTo)
		}
		s.dequeue(p)
		s.enqueue(p)
	})
	if p != nil {
		s.b.reportDeleted(p, deletedOffsets)
	}
	if startsWithoutOffset {
		s.b.warnNoOffset(p, f)
	}
	switch _, isSessionError := errors.AsType[*kgo.ErrGroupSession](f.Err); {
	case isTruncated:
		s.b.log.Error("Kafka has lost the end of a partition; disable unclean leader election", "error", f.Err)
	case errors.Is(f.Err, kerr.InconsistentGroupProtocol) && !s.b.offersRange.Swap(true):
		s.fail(fmt.Errorf("group %q has other clients, so the consumer also offers the balancer range: %w", m.group, f.Err))
	case isSessionError && !kafkaapi.IsDenied(f.Err):
		if errors.Is(f.Err, kerr.InconsistentGroupProtocol) {
			f.Err = fmt.Errorf("%w; let the group's other clients offer the balancer cooperative-sticky, roundrobin or "+
				"range, or use another group", f.Err)
		}
		s.b.log.Warn("the consumer has lost its partitions, and rejoins its group", "group", m.group, "error", f.Err)
		s.change(func() {
			// If the member has partitions again, it has already rejoined and the error is out of date.
			if len(m.partitions) == 0 {
				m.joinFailure.recordResult(f.Err)
			}
		})
	case f.Err == nil, errors.Is(f.Err, context.DeadlineExceeded), errors.Is(f.Err, context.Canceled):
	case isSessionError:
		s.fail(fmt.Errorf("group %q: %w", m.group, f.Err))
	case errors.Is(f.Err, errFetchTooLarge): // the client fetches the batch again
	case m.sizer.options.keepsRetryableErrors && kerr.IsRetriable(f.Err) && !kafkaapi.IsMissing(f.Err):
	case kafkaapi.IsCredentials(f.Err): // they may be in rotation; the client tries again, and watch reports it
	case s.b.isOptionalAndMissing(topic, f.Err): // watch reports it
	default:
		if kafkaapi.IsMissing(f.Err) {
			m.dropTopic(topic)
		}
		// End the session, because the client may never fetch this partition again.
		s.fail(fmt.Errorf("fetching partition %d of %q: %w", f.Partition, topic, f.Err))
	}
	return len(f.Records) > 0
}
