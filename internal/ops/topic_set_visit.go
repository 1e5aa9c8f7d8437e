package ops

import (
	"cmp"
	"fmt"
	"iter"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
)

// atOnce returns how many queues of this one's broker are visited at once.
func (q *setQueue) atOnce() int {
	broker, _ := brokers.All.Find(q.place.Broker) // opening the queue reports an unknown broker
	return max(1, broker.QueuesAtOnce)
}

// batchesOf yields the queues in their order, in batches that are visited concurrently. A queue for which mayJoin
// returns false starts a batch.
func batchesOf(queues []*setQueue, mayJoin func(batch []*setQueue, next *setQueue) bool) iter.Seq[[]*setQueue] {
	return func(yield func([]*setQueue) bool) {
		for len(queues) > 0 {
			first, n := queues[0], 1
			for n < len(queues) && first.atOnce() > 1 && queues[n].place == first.place && mayJoin(queues[:n], queues[n]) {
				n++
			}

			if !yield(queues[:n]) {
				return
			}
			queues = queues[n:]
		}
	}
}

func titleOf(batch []*setQueue) string {
	if len(batch) == 1 {
		return batch[0].Name
	}
	return fmt.Sprintf("%s and %d more", batch[0].Name, len(batch)-1)
}

func sumProgress(reports []transfer.Report) (sum transfer.Report) {
	for _, r := range reports {
		sum.Found += r.Found
		sum.Moved += r.Moved
		sum.Skipped += r.Skipped
		sum.Failed += r.Failed
		sum.Doubtful += r.Doubtful
		sum.BlockedBy = cmp.Or(sum.BlockedBy, r.BlockedBy)
	}
	return sum
}
