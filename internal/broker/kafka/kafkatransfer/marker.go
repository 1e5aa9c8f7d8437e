package kafkatransfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/cursor"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
)

var errChangedMeanwhile = errors.New("another run has changed the queue while this one waited for it: try again")

// reservedMetadata is how many characters of metadata a run leaves free if it skips records. A later run that skips
// nothing then always has enough space to commit.
const reservedMetadata = 32

// cursorWriter records which records of a dead-letter or parked queue are done. It stores that in the queue's cursor: a
// group's committed offsets, whose metadata lists the records that were skipped and remain in the queue.
type cursorWriter struct {
	*source
	// lock is nil in a dry run.
	lock *cursor.Lock
	// metadataLimit is a length of metadata that the broker accepts.
	metadataLimit int
}

// acquire locks the cursor, and reads it again, because another run may have changed it meanwhile.
func (m *cursorWriter) acquire(ctx context.Context) (err error) {
	if m.lock, err = cursor.Acquire(ctx, m.client, m.KafkaQueue); err != nil {
		return err
	}
	livePartitions, err := m.readCursor(ctx)
	if err != nil {
		return err
	}
	for _, p := range m.partitions {
		live := livePartitions[p.ID]
		// That run may have requeued records to beyond the end at which this run stops.
		if live.End > p.End && live.Count(live.Start, p.End) < p.Count(live.Start, p.End) {
			return errChangedMeanwhile
		}
		p.State = live.State
	}
	return m.probe(ctx)
}

// readCursor reads the cursor. It fails if the Kafka topic was deleted or recreated.
func (m *cursorWriter) readCursor(ctx context.Context) (livePartitions []cursor.Partition, err error) {
	err = cursor.RetryWhileUnavailable(ctx, func(ctx context.Context) (err error) {
		livePartitions, err = cursor.Read(ctx, m.client, m.KafkaQueue)
		return err
	})
	if err != nil && !kafkaapi.IsMissing(err) {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, kafkaapi.RequestTimeout)
	defer cancel()
	return livePartitions, cmp.Or(m.refresh(ctx), err)
}

// probe tests whether the broker allows commits, before any record is moved. It commits the unchanged cursor with its
// metadata padded to metadataLimit, and halves that limit until the broker accepts the length.
func (m *cursorWriter) probe(ctx context.Context) error {
	for {
		err := m.commit(ctx, m.metadataLimit, map[int32]progress.State{0: m.partitions[0].State})
		if !errors.Is(err, kerr.OffsetMetadataTooLarge) || m.metadataLimit == 0 {
			return err
		}
		m.metadataLimit /= 2
	}
}

// fits reports whether the metadata can hold a state in which the records up to end were just marked as done.
func (m *cursorWriter) fits(state progress.State, end int64) bool {
	limit := max(0, m.metadataLimit-reservedMetadata)
	// If no earlier record is skipped, the reserved space may be used too.
	if state.Offset() >= end {
		limit = progress.MaxMetadata
	}
	return len(encode(state)) <= limit
}

// canMark reports whether records of one partition can be marked as done within the metadata limit.
func (m *cursorWriter) canMark(records []*kgo.Record) bool {
	return m.fits(m.partitions[records[0].Partition].stateAfter(records), endOf(records))
}

// endOf is the offset after the last of some records.
func endOf(records []*kgo.Record) int64 { return intervalOf(records[len(records)-1]).to }

// mayFill reports whether any selection of up to limit records could fill the cursor. A limit of 0 is none.
func (m *cursorWriter) mayFill(limit int) bool {
	// Each record adds at most one range, of three numbers. The list itself has a prefix and a checksum.
	const maxRangeLength, maxEmptyLength = 16, 48
	for _, p := range m.partitions {
		n := int(p.Count(p.Start, p.stableEnd))
		if limit > 0 {
			n = min(n, limit)
		}
		if len(encode(withoutHistory(p.State)))+maxEmptyLength+n*maxRangeLength > m.metadataLimit-reservedMetadata {
			return true
		}
	}
	return false
}

// commitAll commits every partition, which removes the probe's padding and keeps older commits from expiring. If all
// records that were read are done, it also marks the trailing offsets that have no record, such as transaction markers.
func (m *cursorWriter) commitAll(ctx context.Context) error {
	states := map[int32]progress.State{}
	for _, p := range m.partitions {
		state := withoutHistory(p.State)
		if p.readCount == p.doneCount {
			state.Settle(0, p.next)
		}
		states[p.ID] = state
	}
	return m.commit(ctx, 0, states)
}

// commit stores the states of some partitions. It pads the metadata to padTo characters.
func (m *cursorWriter) commit(ctx context.Context, padTo int, states map[int32]progress.State) error {
	livePartitions, err := m.readCursor(ctx)
	if err != nil {
		return err
	}
	var commits []cursor.Commit
	for id, state := range states {
		if state.Mark > livePartitions[id].End {
			return fmt.Errorf("partition %d of Kafka topic %q was truncated: try again", id, m.Topic)
		}
		state = withoutHistory(state)
		state.Settle(0, livePartitions[id].Start)
		states[id] = state
		metadata := encode(state)
		metadata += strings.Repeat("\n", max(0, padTo-len(metadata))) // base64 ignores line feeds
		commits = append(commits, cursor.Commit{Partition: id, Offset: state.Offset(), Metadata: metadata})
	}
	if err := m.lock.Commit(ctx, commits); err != nil {
		return m.explain(err)
	}
	for id, state := range states {
		m.partitions[id].State = state
	}
	return nil
}

func (m *cursorWriter) explain(err error) error {
	kafkaErr, isKafkaErr := errors.AsType[*kerr.Error](err)
	if !errors.Is(err, cursor.ErrLost) && (!isKafkaErr || kafkaErr.Retriable) {
		err = fmt.Errorf("%w: %w", ErrUnconfirmed, err)
	}
	return fmt.Errorf("committing the offsets of group %q: %w", m.Group, err)
}

// withoutHistory copies a state without the retry counts that a consumer of dead letters has stored. That leaves more
// metadata space to list skipped records.
func withoutHistory(state progress.State) (stripped progress.State) {
	from := int64(0)
	for _, r := range state.Unsettled {
		stripped.Settle(from, r.From)
		from = r.To
	}
	stripped.Settle(from, state.Mark)
	return stripped
}

// encode returns the complete metadata of a state, however long it is. It is empty if no record was skipped, because
// the committed offset then describes the whole state.
func encode(state progress.State) string {
	if len(state.Unsettled) == 0 {
		return ""
	}
	metadata, _ := state.Encode(math.MaxInt32)
	return metadata
}
