package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// longQueue is a topic with many dead letters.
type longQueue struct {
	Topic
	length int
}

func (q longQueue) Peek(_ context.Context, _ topology.Role, o PeekOptions) (PeekResult, error) {
	for i := range q.length {
		dead := redeliver.DeadMessage{Message: redeliver.Message{ID: strconv.Itoa(i)}, OriginalQueue: "orders"}
		o.Filter(&Message{DeadMessage: dead})
	}
	return PeekResult{Found: q.length}, nil
}

func TestASelectionHasALimit(t *testing.T) {
	t.Parallel()
	m := topology.Manifest{WorkQueue: topology.ManifestQueue{Name: "orders"}, DeadLetter: &topology.ManifestTarget{}}
	progress := func(string, int) func(transfer.Report) { return nil }

	for name, c := range map[string]struct {
		length, limit int
		err           error
	}{
		"at the limit":            {length: spareMatches},
		"above it":                {length: spareMatches + 1, err: errTooManyMatches},
		"a trial of a long queue": {length: spareMatches + 1, limit: 10},
	} {
		open := func(context.Context, topology.Manifest) (Topic, error) { return longQueue{length: c.length}, nil }
		set, err := NewTopicSet(open, topology.RoleDeadLetter, []topology.Manifest{m})
		if err != nil {
			t.Fatal(err)
		}

		set.maxSelected = spareMatches
		selection, err := set.Select(t.Context(), nil, c.limit, progress)
		if !errors.Is(err, c.err) || err == nil && selection.Selected != cmp.Or(c.limit, c.length) {
			t.Errorf("%s: %d selected, %v", name, selection.Selected, err)
		}
	}
}

// interruptedQueue is a topic whose replay a user stops.
type interruptedQueue struct {
	longQueue
	stop context.CancelCauseFunc
}

func (q interruptedQueue) Move(ctx context.Context, _ topology.Role, _ MoveOptions) (MoveResult, error) {
	q.stop(errors.New("Ctrl-C"))
	return MoveResult{Moved: 1}, fmt.Errorf("interrupted: %w", context.Cause(ctx))
}

func TestAnInterruptionFailsNoTopic(t *testing.T) {
	t.Parallel()
	ctx, stop := context.WithCancelCause(t.Context())
	defer stop(nil)

	m := topology.Manifest{WorkQueue: topology.ManifestQueue{Name: "orders"}, DeadLetter: &topology.ManifestTarget{}}
	open := func(context.Context, topology.Manifest) (Topic, error) {
		return interruptedQueue{longQueue{length: 3}, stop}, nil
	}
	set, err := NewTopicSet(open, topology.RoleDeadLetter, []topology.Manifest{m})
	if err != nil {
		t.Fatal(err)
	}

	progress := func(string, int) func(transfer.Report) { return func(transfer.Report) {} }
	selection, err := set.Select(ctx, nil, 0, progress)
	if err != nil {
		t.Fatal(err)
	}

	unlogged := func(topic Topic, _ topology.Manifest, _ string) Topic { return topic }
	report, err := selection.Replay(ctx, SetReplayOptions{Progress: progress, Logged: unlogged})
	if err == nil || report.Moved != 1 || report.TopicsError() != nil {
		t.Errorf("got %+v, %v", report.Topics, err)
	}
}

func TestANoteOnSeveralQueuesHasTheirSum(t *testing.T) {
	t.Parallel()
	var report SetReport
	for i, others := range []int{1, 0, 20} {
		queue := &setQueue{ManifestQueue: topology.ManifestQueue{Name: "dlq" + strconv.Itoa(i)}}
		report.addScan(queueScan{queue: queue, others: others})
	}

	const want = `queue "dlq0"; queue "dlq2": 21 messages from other topics`
	if len(report.Notes) != 1 || !strings.HasPrefix(report.Notes[0], want) {
		t.Errorf("the notes are %q", report.Notes)
	}
}
