package kafkatransport

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// quietFetchBytes is the most that a partition may bring through a closed gate.
const quietFetchBytes = 32 << 10

// fetchGate keeps large fetches out of a full buffer, and lets small ones through.
//
// A full session still fetches its quiet partitions, so that a backlog delays no other partition. But a poll does not
// name the partitions that a fetch has left out, and Kafka returns a whole batch whatever the limit. So only its first
// batch shows that a partition is not quiet. The gate then pauses the partition before the poll takes that batch. The
// client discards the batch, and fetches it again when the partition is resumed.
type fetchGate struct {
	// topic is the consumed queue. Retries and replays pass the gate.
	topic string

	mu sync.Mutex
	// client is nil while the gate is open.
	client *kgo.Client
	// unpolled has the memory of each partition's batches that no poll has returned.
	unpolled map[int32]int
	// refused lists the partitions that the gate has paused since it closed.
	refused []int32
}

var _ kgo.HookFetchBatchRead = (*fetchGate)(nil)

// OnFetchBatchRead implements kgo.HookFetchBatchRead.
func (g *fetchGate) OnFetchBatchRead(_ kgo.BrokerMetadata, topic string, number int32, batch kgo.FetchBatchMetrics) {
	if topic != g.topic {
		return
	}

	g.mu.Lock()
	defer g.mu.Unlock()

	g.unpolled[number] += memoryOf(batch)
	g.refuseIfLarge(number)
}

// close closes the gate for the next poll, also to the batches that the client has read already.
func (g *fetchGate) close(client *kgo.Client) {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.client = client
	for number := range g.unpolled {
		g.refuseIfLarge(number)
	}
}

func (g *fetchGate) refuseIfLarge(number int32) {
	if g.client == nil || g.unpolled[number] <= quietFetchBytes {
		return
	}

	g.client.PauseFetchPartitions(map[string][]int32{g.topic: {number}})
	g.refused = append(g.refused, number)
	delete(g.unpolled, number)
}

// open opens the gate after a poll, and returns the partitions that it has paused.
func (g *fetchGate) open(polled kgo.Fetches) (refused []int32) {
	g.mu.Lock()
	defer g.mu.Unlock()

	polled.EachPartition(func(p kgo.FetchTopicPartition) {
		if p.Topic == g.topic {
			delete(g.unpolled, p.Partition)
		}
	})

	refused = g.refused
	g.refused = nil
	g.client = nil
	return refused
}
