package ops

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestRoundsOfAReplay(t *testing.T) {
	t.Parallel()
	const messages = 6000

	for name, c := range map[string]struct {
		hasCursor                  bool
		topics, partitions, rounds int
	}{
		"interleaved":      {hasCursor: true, topics: 3, partitions: 1, rounds: 5},
		"one topic":        {hasCursor: true, topics: 1, partitions: 1, rounds: 1},
		"small partitions": {hasCursor: true, topics: 3, partitions: 6, rounds: 1},
		"another broker":   {topics: 3, partitions: 1, rounds: 1},
	} {
		topics := make([]topology.Manifest, c.topics)
		plan := newReplayPlan()
		for i := range messages {
			msg := &Message{HasCursor: c.hasCursor, Partition: int32(i * c.partitions / messages)}
			plan.advance(&topics[i%c.topics], msg)
			plan.add(&topics[i%c.topics], msg)
		}

		planned := 0
		for turn := range plan.turns() {
			if turn.topic == &topics[0] {
				planned += turn.size
			}
		}
		if plan.lastRound+1 != c.rounds || planned != messages/c.topics {
			t.Errorf("%s: %d rounds, with %d messages of the first topic", name, plan.lastRound+1, planned)
		}
	}
}
