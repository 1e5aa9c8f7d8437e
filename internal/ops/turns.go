package ops

import (
	"context"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
)

// turnPreparer is a [Topic] whose queue may need preparing before several turns: see [transfer.TurnPreparer].
type turnPreparer interface {
	prepareTurns(ctx context.Context, role topology.Role, turns []turn, isDryRun bool) (notes []string, err error)
}

var _ turnPreparer = FailedMessages[struct{}]{}

func (f FailedMessages[M]) prepareTurns(
	ctx context.Context, role topology.Role, turns []turn, isDryRun bool,
) ([]string, error) {
	q, err := f.open(ctx, role)
	preparer, needsPreparing := q.Queue.(transfer.TurnPreparer[M])
	if err != nil || !needsPreparing {
		return nil, err
	}

	find := turnFinder(turns)
	return preparer.PrepareTurns(ctx, transfer.Turns[M]{
		DryRun: isDryRun,
		TurnOf: func(stored M) (int, bool) { return find(new(q.Message(q.source, stored))) },
	})
}

// turnFinder returns a function that tells which turn will take the next message of a scan.
func turnFinder(turns []turn) func(*Message) (int, bool) {
	// upcoming has the numbers of each topic's turns that are not full.
	upcoming := map[*topology.Manifest][]int{}
	var topics []*topology.Manifest
	for i, t := range turns {
		if upcoming[t.topic] == nil {
			topics = append(topics, t.topic)
		}
		upcoming[t.topic] = append(upcoming[t.topic], i)
	}

	taken := make([]int, len(turns))
	return func(msg *Message) (int, bool) {
		key := msg.Key()
		for _, topic := range topics {
			if len(upcoming[topic]) == 0 || turns[upcoming[topic][0]].keys[key] == 0 {
				continue
			}

			i := upcoming[topic][0]
			if taken[i]++; taken[i] == turns[i].size {
				upcoming[topic] = upcoming[topic][1:]
			}
			return i, true
		}
		return 0, false
	}
}

// limitedTurns returns a plan's turns, shortened so that they take no more than the limit that left points to for each
// topic.
func limitedTurns(plan *replayPlan, left func(*topology.Manifest) *int) (turns []turn) {
	for t := range plan.turns() {
		rest := left(t.topic)
		if t.size = min(t.size, *rest); t.size > 0 {
			*rest -= t.size
			turns = append(turns, t)
		}
	}
	return turns
}

// needsPreparing reports whether several turns share a queue's cursor. A single turn looks after itself.
func needsPreparing(turns []turn) bool {
	if len(turns) < 2 {
		return false
	}

	broker, err := brokers.All.Find(turns[0].topic.Broker)
	return err == nil && broker.MarksDone
}

// prepareTurns prepares a topic's queue for turns, or refuses before any of them moves a message.
func prepareTurns(ctx context.Context, t Topic, role topology.Role, turns []turn, isDryRun bool) ([]string, error) {
	if discovered, ok := t.(discoveredTopic); ok {
		t = discovered.Topic
	}
	if preparer, ok := t.(turnPreparer); ok {
		return preparer.prepareTurns(ctx, role, turns, isDryRun)
	}
	return nil, nil
}

// prepareQueue prepares one queue of the set. If that fails, every topic with a selected message there has failed.
func (s *SetSelection) prepareQueue(ctx context.Context, q *setQueue, report *SetReport, isDryRun bool) {
	var counts []*TopicCount
	left := map[*topology.Manifest]*int{}
	for i := range report.Topics {
		if c := &report.Topics[i]; c.queue == q && c.manifest != nil {
			counts = append(counts, c)
			left[c.manifest] = new(c.Selected)
		}
	}

	turns := limitedTurns(s.plans[q], func(m *topology.Manifest) *int { return left[m] })
	if !needsPreparing(turns) {
		return
	}
	topic, role, err := s.set.openForReplay(ctx, q, *turns[0].topic)
	if err != nil {
		return // the topic's turn reports it
	}

	notes, err := prepareTurns(ctx, topic, role, turns, isDryRun)
	for _, c := range counts {
		if c.Selected > 0 {
			c.addReplay(MoveResult{}, err)
			report.note(*c, notes...)
		}
	}
}

// prepareQueue prepares the queue for the turns that follow the first scan.
func (r *originReplay) prepareQueue(ctx context.Context) error {
	left := r.total.Found
	if r.o.Limit > 0 {
		left = r.o.Limit - r.total.Moved
	}

	turns := limitedTurns(r.plan, func(*topology.Manifest) *int { return &left })
	if !needsPreparing(turns) {
		return nil
	}
	topic, err := r.origins.openTarget(ctx, r.open, *turns[0].topic, r.queue)
	if err != nil {
		return err
	}

	notes, err := prepareTurns(ctx, topic, topology.RoleParked, turns, r.o.DryRun)
	r.total.Notes = appendNew(r.total.Notes, notes...)
	return err
}
