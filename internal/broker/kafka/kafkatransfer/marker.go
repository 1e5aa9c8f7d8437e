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

// errFull stops a run before the cursor forgets what is done.
var errFull = errors.New("the queue's cursor cannot list more skipped messages, because Kafka limits its size: " +
	"replay, move or purge the older messages that were skipped, and then run the command again; " +
	"a move with --other-topics and no filter always fits")

// slack is the space that a run which skips records leaves free, so that one which skips none always fits.
const slack = 32

// marker changes the cursor of a source.
type marker struct {
	*source
	// lock is nil in a dry run.
	lock *cursor.Lock
	// limit is a length of metadata that the broker accepts.
	limit int
}

// acquire locks the cursor, and reads it again, because another run may have changed it meanwhile.
func (m *marker) acquire(ctx context.Context) (err error) {
	if m.lock, err = cursor.Acquire(ctx, m.client, m.KafkaQueue); err != nil {
		return err
	}
	now, err := m.stored(ctx)
	if err != nil {
		return err
	}
	for _, p := range m.partitions {
		p.State = now[p.ID].State
	}
	return m.probe(ctx)
}

// stored reads the cursor. It fails if the Kafka topic is no longer the same.
func (m *marker) stored(ctx context.Context) (now []cursor.Partition, err error) {
	err = cursor.Persist(ctx, func(ctx context.Context) (err error) {
		now, err = cursor.Read(ctx, m.client, m.KafkaQueue)
		return err
	})
	if err != nil && !kafkaapi.IsMissing(err) {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, kafkaapi.RequestTimeout)
	defer cancel()
	return now, cmp.Or(m.refresh(ctx), err)
}

// probe commits the cursor unchanged, before anything is copied. That shows whether the broker allows commits, and how
// long their metadata may be.
func (m *marker) probe(ctx context.Context) error {
	for {
		err := m.commit(ctx, m.limit, map[int32]progress.State{0: m.partitions[0].State})
		if !errors.Is(err, kerr.OffsetMetadataTooLarge) || m.limit == 0 {
			return err
		}
		m.limit /= 2
	}
}

// after returns the cursor of one partition when it has passed some records of the last read.
func (m *marker) after(records []*kgo.Record) progress.State {
	state := marksOf(m.partitions[records[0].Partition].State)
	for _, r := range records {
		state.Settle(m.spans[r], r.Offset+1)
	}
	return state
}

// fitting returns how many of the records, from the first, the cursor can pass.
func (m *marker) fitting(records []*kgo.Record) int {
	for n := len(records); n > 0; n-- {
		state, limit := m.after(records[:n]), m.limit-slack
		if state.Offset() > records[n-1].Offset { // nothing was skipped
			limit = progress.MaxMetadata
		}
		if len(encode(state)) <= max(0, limit) {
			return n
		}
	}
	return 0
}

// pretend passes records in memory only.
func (m *marker) pretend(records []*kgo.Record) {
	m.partitions[records[0].Partition].State = m.after(records)
}

// pass commits the cursor of one partition past some records.
func (m *marker) pass(ctx context.Context, records []*kgo.Record) error {
	p := m.partitions[records[0].Partition]
	err := m.commit(ctx, 0, map[int32]progress.State{p.ID: m.after(records)})
	if err == nil {
		p.passed += len(records)
	}
	return err
}

// tidy commits every partition, which removes the probe's padding and keeps older commits from expiring. If no record
// stays, the cursor also passes the offsets without a record at the end.
func (m *marker) tidy(ctx context.Context) error {
	states := map[int32]progress.State{}
	for _, p := range m.partitions {
		state := marksOf(p.State)
		if p.taken == p.passed {
			state.Settle(0, p.next)
		}
		states[p.ID] = state
	}
	return m.commit(ctx, 0, states)
}

// commit stores the states of some partitions. It pads the metadata to a length.
func (m *marker) commit(ctx context.Context, length int, states map[int32]progress.State) error {
	now, err := m.stored(ctx)
	if err != nil {
		return err
	}
	var commits []cursor.Commit
	for id, state := range states {
		if state.Mark > now[id].End {
			return fmt.Errorf("partition %d of Kafka topic %q was truncated: run the command again", id, m.Topic)
		}
		state = marksOf(state)
		state.Settle(0, now[id].Start)
		states[id] = state
		metadata := encode(state)
		metadata += strings.Repeat("\n", max(0, length-len(metadata))) // base64 ignores line feeds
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

func (m *marker) explain(err error) error {
	answer, answered := errors.AsType[*kerr.Error](err)
	if !errors.Is(err, cursor.ErrLost) && (!answered || answer.Retriable) {
		err = fmt.Errorf("%w: %w", ErrUnconfirmed, err)
	}
	return fmt.Errorf("committing the offsets of group %q: %w", m.Group, err)
}

// marksOf copies a state without the retry counts of a handler of dead letters, which would take the space of skipped
// records.
func marksOf(state progress.State) (marks progress.State) {
	from := int64(0)
	for _, r := range state.Unsettled {
		marks.Settle(from, r.From)
		from = r.To
	}
	marks.Settle(from, state.Mark)
	return marks
}

// encode returns the complete metadata of a state, however long it is. An offset alone needs none.
func encode(state progress.State) string {
	if len(state.Unsettled) == 0 {
		return ""
	}
	metadata, _ := state.Encode(math.MaxInt32)
	return metadata
}
