package ops

import (
	"context"
	"iter"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// maxSwitches is how often the topic may change from one message to the next, within one partition and one round. A
// turn then skips at most half as many ranges, which fit into a Kafka cursor even if they are long.
const maxSwitches = 1400

// replayPlan is the messages that a scan has selected in one queue, by the topic that they return to.
//
// The replay is a series of turns, each of which is one topic's move. A single pass cannot replace them: a move checks
// its one target before it reads a message, and a target that is refused or full must not stop the others.
//
// A turn skips the messages of the other topics. Kafka must remember each skipped range in the queue's cursor, which is
// small, so no topic may get far ahead. Its plan has several rounds of turns. Other brokers need only one.
type replayPlan struct {
	// topics are in the order of their first messages.
	topics []*topology.Manifest
	shares map[*topology.Manifest]*topicShare

	// These describe the scan up to the previous message.
	topic     *topology.Manifest
	partition int32
	switches  int
	lastRound int
}

// topicShare is one topic's messages in a [replayPlan].
type topicShare struct {
	keys KeyCounts
	// rounds has the number of messages in each round, and size is their sum.
	rounds []int
	size   int
}

// turn is one move of a [replayPlan].
type turn struct {
	topic *topology.Manifest
	keys  KeyCounts
	size  int
	// isLastRound is false if further rounds of turns follow.
	isLastRound bool
}

func newReplayPlan() *replayPlan { return &replayPlan{shares: map[*topology.Manifest]*topicShare{}} }

// advance notes the next selected message of a scan, and starts a round if the current one is full.
func (p *replayPlan) advance(topic *topology.Manifest, msg *Message) {
	switch {
	case msg.Partition != p.partition:
		p.switches = 0
	case topic != p.topic && msg.HasCursor:
		p.switches++
	}
	p.topic = topic
	p.partition = msg.Partition

	if p.switches > maxSwitches {
		p.switches = 0
		p.lastRound++
	}
}

// add keeps a message for the topic's turn in the current round.
func (p *replayPlan) add(topic *topology.Manifest, msg *Message) {
	share := p.shares[topic]
	if share == nil {
		share = &topicShare{keys: KeyCounts{}}
		p.shares[topic] = share
		p.topics = append(p.topics, topic)
	}

	for len(share.rounds) <= p.lastRound {
		share.rounds = append(share.rounds, 0)
	}
	share.rounds[p.lastRound]++
	share.size++
	share.keys.Add(msg)
}

// sizeOf counts a topic's messages.
func (p *replayPlan) sizeOf(topic *topology.Manifest) int {
	if share := p.shares[topic]; share != nil {
		return share.size
	}
	return 0
}

// turns yields the turns in the order in which they must run.
func (p *replayPlan) turns() iter.Seq[turn] {
	return func(yield func(turn) bool) {
		for round := range p.lastRound + 1 {
			for _, topic := range p.topics {
				share := p.shares[topic]
				if round >= len(share.rounds) || share.rounds[round] == 0 {
					continue
				}
				if !yield(turn{topic, share.keys, share.rounds[round], round == p.lastRound}) {
					return
				}
			}
		}
	}
}

// openTarget opens one of the index's topics so that its parked role reads from source.
func (o originIndex) openTarget(
	ctx context.Context, open Opener, m topology.Manifest, source topology.ManifestQueue,
) (Topic, error) {
	if m.Discovery != nil {
		m.Discovery = new(*m.Discovery)
		m.Discovery.Topics = o.topics // resolving a message's origin may need them
	}
	return openOrigin(ctx, open, m, source)
}
