package kafkatransfer

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
)

// rehearse refuses a run that would fill the cursor and cannot requeue, before anything moves. Only such a run reads
// the queue twice.
func (r *run) rehearse(ctx context.Context) error {
	skipsNothing := r.Own == nil && r.Filter == nil && r.Patch == nil
	if skipsNothing || !r.cursor.mayFill(r.Limit) {
		return nil
	}
	if canRequeue := r.requeuer.open(ctx) == nil; canRequeue {
		return nil
	}

	r.Own = remembering(r.Own)
	r.Filter = remembering(r.Filter)

	rehearsal := &run{Selection: r.Selection, source: r.source.clone(), usesCursor: true}
	rehearsal.DryRun = true
	rehearsal.Progress = nil
	rehearsal.Selection.Observer = nil
	rehearsal.cursor = &cursorWriter{source: rehearsal.source, metadataLimit: r.cursor.metadataLimit}
	rehearsal.requeuer = r.requeuer
	return rehearsal.run(ctx)
}

// remembering returns a filter that asks only once about each record, because a filter may count its calls.
func remembering(filter func(*kgo.Record) bool) func(*kgo.Record) bool {
	if filter == nil {
		return nil
	}

	type position struct {
		partition int32
		end       int64
	}
	answers := map[position]bool{}
	return func(r *kgo.Record) bool {
		at := position{r.Partition, intervalOf(r).to}
		if _, isKnown := answers[at]; !isKnown {
			answers[at] = filter(r)
		}
		return answers[at]
	}
}
