package kafkatransport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
)

const (
	// A refetch starts if less than refetchBelowBytes wait for the window. It reads about maxRefetchBytes, or one batch.
	refetchBelowBytes = 256 << 10
	maxRefetchBytes   = 1 << 20
	// refetchPause follows a failed refetch.
	refetchPause = 250 * time.Millisecond

	// Jitter spreads the retries of one batch over time, and each would fetch the whole batch. So a refetch also keeps
	// the records that are due next, within earlyTime. All sessions of a process share maxEarlyBytes for them.
	earlyTime     = time.Minute
	maxEarlyBytes = 16 << 20
)

var (
	errNoLeader   = errors.New("the partition has no leader")
	errEmptyFetch = errors.New("the broker returned no records")
)

// refetcher fetches the records of a member's shed entries again, one request at a time.
type refetcher struct {
	m *member
	// client is nil until it is needed. On the member's connections, a request would wait behind the open long poll.
	client *kgo.Client
}

// refetchRequest asks for a partition's records, from a wanted entry on.
type refetchRequest struct {
	partition *partition
	first     wanted
	bytes     int
}

// refetchResult has all records of some whole batches, and the offset after them.
type refetchResult struct {
	records []*kgo.Record
	end     int64
}

// run refetches until the session ends.
func (r *refetcher) run() {
	s := r.m.s
	defer r.disconnect()

	for s.lifetime.Err() == nil {
		request, wakeAt := r.next(time.Now())
		if request.partition != nil {
			r.refetch(request)
			continue
		}

		var wake <-chan time.Time
		if !wakeAt.IsZero() {
			wake = time.After(time.Until(wakeAt))
		}
		select {
		case <-s.lifetime.Done():
		case <-r.m.refetchRequests:
		case <-wake:
		}
	}
}

// next returns the request of the partition whose turn it is. If none may start yet, wakeAt is when one may, or zero.
func (r *refetcher) next(now time.Time) (request refetchRequest, wakeAt time.Time) {
	s := r.m.s
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.stopped || s.refetched.bytes >= refetchBelowBytes {
		return refetchRequest{}, time.Time{}
	}

	var first *partition
	for _, p := range r.m.partitions {
		if p.phase.Load() != phaseOwned {
			continue
		}
		at, ok := p.nextRefetchAt(now)
		if !ok {
			continue
		}
		if first == nil || at.Before(wakeAt) {
			first = p
			wakeAt = at
		}
	}

	if first == nil || wakeAt.After(now) {
		return refetchRequest{}, wakeAt
	}
	return refetchRequest{first, first.sweep.current[0], first.sweep.fetchBytes()}, time.Time{}
}

func (r *refetcher) refetch(request refetchRequest) {
	s := r.m.s
	p := request.partition

	result, err := r.fetch(request)
	if err != nil {
		err = fmt.Errorf("fetching offset %d of partition %d of %q again: %w", request.first.offset, p.number, p.topic, err)
		r.handleFailure(err)
	}

	var lost int64
	s.change(func() {
		p.sweep.failure.recordResult(err)
		p.sweep.notBefore = time.Now()
		switch {
		case err != nil:
			p.sweep.notBefore = time.Now().Add(refetchPause)
		case p.phase.Load() == phaseOwned && p.stillWants(request.first):
			lost = p.restore(request.first.entry, result)
		}
	})
	s.b.reportDeleted(p, lost)
}

func (r *refetcher) handleFailure(err error) {
	s := r.m.s
	if s.lifetime.Err() != nil {
		return
	}
	s.b.requestsFailed.Add(1)
	s.b.log.Debug("a fetch for a retry failed; will try again", "error", err)

	switch {
	case kafkaapi.IsDenied(err):
		s.fail(err)
	case errors.Is(err, kerr.OffsetOutOfRange):
		// The check discards the entries before the start of the log. Ignore its error, which watch finds too.
		_ = r.m.check()
	default:
		r.m.client.ForceMetadataRefresh() // the leader may have changed
	}
}

func (r *refetcher) fetch(request refetchRequest) (refetchResult, error) {
	p := request.partition
	leader, _, err := r.m.client.PartitionLeader(p.topic, p.number)
	if leader < 0 {
		return refetchResult{}, cmp.Or(err, errNoLeader)
	}
	if err := r.connect(); err != nil {
		return refetchResult{}, err
	}

	ctx, cancel := context.WithTimeout(r.m.s.lifetime, kafkaapi.RequestTimeout)
	defer cancel()
	response, err := request.encode().RequestWith(ctx, r.client.Broker(int(leader)))
	if err != nil {
		r.disconnect() // the next client learns the brokers' addresses afresh
		return refetchResult{}, err
	}
	if len(response.Topics) == 0 || len(response.Topics[0].Partitions) == 0 {
		return refetchResult{}, cmp.Or(kerr.ErrorForCode(response.ErrorCode), errEmptyFetch)
	}

	// Name no offset, which keeps the first batch's earlier records too.
	options := kgo.ProcessFetchPartitionOpts{Topic: p.topic, Partition: p.number}
	decompressor := kafkaapi.BoundedDecompressor{Decompressor: r.m.sizer.options.decompressor, BytesLeft: maxRefetchBytes}
	fetched, end := kgo.ProcessFetchPartition(options, &response.Topics[0].Partitions[0], &decompressor, nil)
	if fetched.Err != nil || end <= request.first.offset {
		return refetchResult{}, cmp.Or(fetched.Err, errEmptyFetch)
	}
	return refetchResult{fetched.Records, end}, nil
}

// encode needs no isolation level, because each wanted record was read as committed before.
func (r refetchRequest) encode() *kmsg.FetchRequest {
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.Partition = r.partition.number
	partition.FetchOffset = r.first.offset
	partition.PartitionMaxBytes = int32(min(r.bytes, maxRefetchBytes)) //nolint:gosec // it is bounded

	request := kmsg.NewPtrFetchRequest()
	request.ReplicaID = -1
	request.Topics = []kmsg.FetchRequestTopic{
		{Topic: r.partition.topic, TopicID: r.partition.id, Partitions: []kmsg.FetchRequestTopicPartition{partition}},
	}
	return request
}

func (r *refetcher) connect() error {
	if r.client != nil {
		return nil
	}

	opts, err := r.m.s.b.cfg.withDefaults().Opts()
	if err != nil {
		return err
	}
	r.client, err = kafkaapi.NewClient(append(opts, kgo.SeedBrokers(kafkaapi.SeedsOf(r.m.client)...))...)
	return err
}

func (r *refetcher) disconnect() {
	if r.client != nil {
		r.client.Close()
		r.client = nil
	}
}

// find returns an entry's record, or nil if Kafka has removed or replaced it.
func (r refetchResult) find(e *entry) *kgo.Record {
	i, isFound := slices.BinarySearchFunc(r.records, e.offset, func(record *kgo.Record, offset int64) int {
		return cmp.Compare(record.Offset, offset)
	})
	if !isFound || r.records[i].Timestamp.UnixMilli() != e.timestamp {
		return nil
	}
	return r.records[i]
}

// restore gives the shed entries around e their records. It copies them, so that none keeps the fetch in memory. It
// returns how many records are lost.
func (p *partition) restore(e *entry, result refetchResult) (lost int64) {
	for len(result.records) > 0 && e.prev != &p.entries && e.prev.offset >= result.records[0].Offset {
		e = e.prev
	}

	var waiting []*entry
	for e != &p.entries && e.offset < result.end {
		next := e.succ
		switch r := result.find(e); {
		case e.record == nil && r == nil:
			p.discard(e)
			lost++
		case e.stage == stageRequeued:
			p.member.s.addRefetched(e, detached(r))
		case e.stage == stageShed:
			waiting = append(waiting, e)
		}
		e = next
	}

	p.member.s.restoreEarly(waiting, result)
	return lost
}

// restoreEarly gives the entries that are due first their records. Each fetch gets its share of maxEarlyBytes.
func (s *session) restoreEarly(waiting []*entry, result refetchResult) {
	slices.SortFunc(waiting, func(a, b *entry) int { return a.history.Due.Compare(b.history.Due) })
	share := min(1, maxEarlyBytes/float64(max(1, s.unsettled.shedBytes)))
	latest := time.Now().Add(earlyTime)

	for _, e := range waiting[:int(share*float64(len(waiting)))] {
		if e.history.Due.After(latest) || processRefetched.Load()+int64(e.size) > maxEarlyBytes {
			return
		}
		if e.record == nil {
			s.move(e, stageShed, detached(result.find(e)))
		}
	}
}
