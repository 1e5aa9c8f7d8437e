package ops

import "github.com/redeliver/terraform-provider-redeliver/internal/topology"

// maxSwitches is how often the topic may change from one message to the next, within one partition and one round. A
// turn then skips at most half as many ranges, which fit into a Kafka cursor even if they are long.
const maxSwitches = 1400

// turnPlan divides the replay of a shared queue into rounds, in each of which every topic has a turn.
//
// A topic's replay skips the messages of the other topics. Kafka must remember each skipped range in the queue's
// cursor, which is small, so no topic may get far ahead. Other brokers need only one round.
type turnPlan struct {
	// turns has the number of a topic's messages in each round, up to its last one.
	turns     map[*topology.Manifest][]int
	lastRound int

	// These describe the scan up to the previous message.
	topic     *topology.Manifest
	partition int32
	switches  int
}

func newTurnPlan() *turnPlan { return &turnPlan{turns: map[*topology.Manifest][]int{}} }

// add counts the next selected message of a scan.
func (p *turnPlan) add(topic *topology.Manifest, msg *Message) {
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

	for len(p.turns[topic]) <= p.lastRound {
		p.turns[topic] = append(p.turns[topic], 0)
	}
	p.turns[topic][p.lastRound]++
}

// size returns the number of a topic's messages in a round.
func (p *turnPlan) size(topic *topology.Manifest, round int) int {
	if round >= len(p.turns[topic]) {
		return 0
	}
	return p.turns[topic][round]
}
