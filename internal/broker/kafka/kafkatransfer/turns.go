package kafkatransfer

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
)

// sortedRecords is how many records [queue.PrepareTurns] sorts at a time. Each chunk leaves one range in the cursor.
const sortedRecords = 4096

var _ transfer.TurnPreparer[*kgo.Record] = queue{}

// PrepareTurns requeues each partition whose cursor the turns would fill, with the selected records side by side.
// Otherwise turn after turn would requeue the whole partition.
func (q queue) PrepareTurns(ctx context.Context, turns transfer.Turns[*kgo.Record]) ([]string, error) {
	r := &run{Selection: Selection{DryRun: true}}
	defer r.close()

	err := q.prepare(ctx, r, transfer.Target{AcceptLoss: turns.AcceptLoss})
	if err == nil {
		err = r.prepareTurns(ctx, turns)
	}
	if err != nil {
		return nil, cmp.Or(context.Cause(ctx), withACLAdvice(err))
	}
	return r.requeuer.warnings(turns.DryRun), nil
}

func (r *run) prepareTurns(ctx context.Context, turns transfer.Turns[*kgo.Record]) error {
	if !r.cursor.mayFill(0) {
		return nil
	}

	var jobs []requeueJob
	for _, p := range r.source.partitions {
		intervalsByTurn, selected, err := r.scanTurns(ctx, p, turns.TurnOf)
		if err != nil {
			return err
		}
		if r.cursor.fitsTurns(p, intervalsByTurn) {
			continue
		}

		rank := func(record *kgo.Record) int {
			if selected.Settled(intervalOf(record).to - 1) {
				return 0
			}
			return 1
		}
		selectedFirst := func(a, b *kgo.Record) int { return rank(a) - rank(b) }
		jobs = append(jobs, requeueJob{partition: p, end: p.stableEnd, chunkSize: sortedRecords, compare: selectedFirst})
	}
	if len(jobs) == 0 {
		return nil
	}

	if err := r.requeuer.open(ctx); err != nil {
		return err
	}
	if turns.DryRun {
		r.requeuer.isUsed = true
		return nil
	}

	if err := r.cursor.acquire(ctx); err != nil {
		return err
	}
	for _, job := range jobs {
		if err := r.requeuer.run(ctx, job); err != nil {
			return err
		}
	}
	return r.cursor.commitAll(ctx)
}

// scanTurns returns the intervals that each turn takes from a partition, and a state in which only those are settled.
func (r *run) scanTurns(
	ctx context.Context, p *partition, turnOf func(*kgo.Record) (int, bool),
) (intervalsByTurn map[int][]interval, selected progress.State, err error) {
	intervalsByTurn = map[int][]interval{}
	for reader := r.source.part(p.ID, p.State, 0, p.stableEnd); !reader.done(); {
		records, err := reader.readChunk(ctx, Window)
		if err != nil {
			return nil, selected, err
		}

		for _, record := range records {
			if turn, isSelected := turnOf(record); isSelected {
				s := intervalOf(record)
				intervalsByTurn[turn] = append(intervalsByTurn[turn], s)
				selected.Settle(s.from, s.to)
			}
		}
	}
	return intervalsByTurn, selected, nil
}

// fitsTurns reports whether a partition's cursor can list the skipped records throughout the turns.
func (m *cursorWriter) fitsTurns(p *partition, intervalsByTurn map[int][]interval) bool {
	state := withoutHistory(p.State)
	for _, turn := range slices.Sorted(maps.Keys(intervalsByTurn)) {
		for intervals := range slices.Chunk(intervalsByTurn[turn], Window) {
			for _, s := range intervals {
				state.Settle(s.from, s.to)
			}
			if !m.fits(state, intervals[len(intervals)-1].to) {
				return false
			}
		}
	}
	return true
}
