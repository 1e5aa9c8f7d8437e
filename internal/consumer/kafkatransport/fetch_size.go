package kafkatransport

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Kafka limits a fetch by its compressed size, and a process needs a limit on memory. So the limits of a fetch follow
// the free memory, and how much the recent batches have expanded. Kafka returns at least one batch, however large.
const (
	// minFetchMemory is the least memory for one fetch from all brokers together, unless the budget is smaller.
	minFetchMemory = 1 << 20
	// fetchGrowth limits a request to a multiple of the previous response. Only a fast consumer thus gets large fetches.
	fetchGrowth = 4
	// maxUnpolledMemory ends the decompression of a fetch whose records compress far better than earlier ones.
	maxUnpolledMemory = maxReadyBytes + 2<<20
	// waitingPartitionMemory is the most that a fetch adds to a partition whose records may have to wait.
	waitingPartitionMemory = 1280 << 10
	// recentMemory is about how much memory the batches take that count as recent.
	recentMemory = 2 << 20

	// fullBatchBytes is the size of the largest batch under Kafka's defaults.
	fullBatchBytes = 1 << 20
	// firstFetchBytes and firstPartitionBytes apply until a batch was read. Their odd values tell them from an
	// application's own limits.
	firstFetchBytes     = 32<<10 + 3
	firstPartitionBytes = 32<<10 + 1

	// recordOverhead is the memory of a decoded record, without its key, value and headers.
	recordOverhead   = 192
	batchHeaderBytes = 61
)

// errFetchTooLarge makes the client drop a partition's remaining batches, and fetch them again.
var errFetchTooLarge = errors.New("the fetch has used its memory, so this batch is left for a later fetch")

// fetchOptions are the application's options for fetches, or the defaults of franz-go.
type fetchOptions struct {
	minBytes, maxBytes, partitionBytes int
	decompressor                       kgo.Decompressor
	keepsRetryableErrors               bool
}

func fetchOptionsOf(client *kgo.Client) fetchOptions {
	return fetchOptions{
		minBytes:             int(client.OptValue(kgo.FetchMinBytes).(int32)),
		maxBytes:             int(client.OptValue(kgo.FetchMaxBytes).(int32)),
		partitionBytes:       int(client.OptValue(kgo.FetchMaxPartitionBytes).(int32)),
		decompressor:         client.OptValue(kgo.WithDecompressor).(kgo.Decompressor),
		keepsRetryableErrors: client.OptValue(kgo.KeepRetryableFetchErrors).(bool),
	}
}

// fetchDemand is the state of a member before a poll.
type fetchDemand struct {
	// ready is the memory of the session's deliverable records, and budget is its limit.
	ready, budget int
	// behind counts the partitions with a known backlog.
	brokers, partitions, behind int
}

// fetchSizer sets the limits of a client's fetches.
type fetchSizer struct {
	options fetchOptions
	// recordsMayWait is true if that holds for any source. Each partition then gets only a share of the memory, because
	// the other partitions are fetched while its records wait.
	recordsMayWait bool

	mu     sync.Mutex
	client *kgo.Client
	// hasOwnTotal and hasOwnPartition are true if the application has set that limit.
	hasOwnTotal, hasOwnPartition bool
	demand                       fetchDemand
	// unpolledMemory is the memory of the batches that were read since the last poll.
	unpolledMemory int
	// polledMemory is the memory of the last poll's batches.
	polledMemory int
	recent       recentBatches
}

var (
	_ kgo.HookFetchBatchRead = (*fetchSizer)(nil)
	_ kgo.Decompressor       = (*fetchSizer)(nil)
)

// recentBatches has the sizes of fetched batches. Older batches fade out.
type recentBatches struct{ memory, bytes, largestBytes float64 }

func (r *recentBatches) add(memory, bytes float64) {
	weight := max(0, 1-memory/recentMemory)
	r.memory = r.memory*weight + memory
	r.bytes = r.bytes*weight + bytes
	r.largestBytes = max(r.largestBytes*weight, bytes)
}

// bytesFor returns how many fetched bytes fill the given memory.
func (r *recentBatches) bytesFor(memory int) int {
	return int(float64(memory) * min(1, r.bytes/r.memory))
}

// attach takes over a client whose default limits are firstFetchBytes and firstPartitionBytes.
func (f *fetchSizer) attach(client *kgo.Client) {
	f.mu.Lock()
	defer f.mu.Unlock()

	actual := fetchOptionsOf(client)
	f.hasOwnTotal = actual.maxBytes != firstFetchBytes
	f.hasOwnPartition = actual.partitionBytes != firstPartitionBytes
	f.client = client
	f.updateClient()
}

func (f *fetchSizer) beforePoll(demand fetchDemand) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.demand = demand
	f.updateClient()
}

func (f *fetchSizer) afterPoll(fetches kgo.Fetches) {
	f.mu.Lock()
	defer f.mu.Unlock()

	// A poll that timed out has taken nothing, and the client may be in the middle of decoding a fetch.
	if errors.Is(fetches.Err0(), context.DeadlineExceeded) {
		f.polledMemory = 0
		return
	}

	f.polledMemory = f.unpolledMemory
	f.unpolledMemory = 0
}

// OnFetchBatchRead implements kgo.HookFetchBatchRead. It updates the limits, because the client sends the next fetch
// before a waiting poll returns.
func (f *fetchSizer) OnFetchBatchRead(_ kgo.BrokerMetadata, _ string, _ int32, batch kgo.FetchBatchMetrics) {
	if batch.NumRecords == 0 {
		return
	}

	f.mu.Lock()
	defer f.mu.Unlock()

	memory := memoryOf(batch)
	f.unpolledMemory += memory
	f.recent.add(float64(memory), float64(batch.CompressedBytes+batchHeaderBytes))
	f.updateClient()
}

// memoryOf estimates the memory of a decoded batch.
func memoryOf(batch kgo.FetchBatchMetrics) int {
	return batch.UncompressedBytes + batch.NumRecords*recordOverhead
}

// Decompress implements kgo.Decompressor. The client backs off after a refusal, so a refusal must be rare. It would
// recur if the application's options kept the next fetch from shrinking.
func (f *fetchSizer) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	f.mu.Lock()
	isOverridden := f.hasOwnTotal || f.hasOwnPartition || f.options.minBytes > f.requestBytes()
	isFull := f.unpolledMemory > maxUnpolledMemory && !isOverridden
	f.mu.Unlock()

	if isFull {
		return nil, errFetchTooLarge
	}

	batch, err := f.options.decompressor.Decompress(src, codec)
	if spare := cap(batch) - len(batch); spare > len(batch)/4 {
		// The records keep the whole buffer in memory, and the budget counts only their size.
		batch = slices.Clone(batch)
	}
	return batch, err
}

func (f *fetchSizer) updateClient() {
	total, partition := f.limits()
	f.client.UpdateFetchMaxBytes(int32(total), int32(partition)) //nolint:gosec // sizes of options or batches
}

// limits returns the most bytes for a request, and for each of its partitions.
func (f *fetchSizer) limits() (total, partition int) {
	if f.hasOwnTotal && f.hasOwnPartition {
		return f.options.maxBytes, f.options.partitionBytes
	}
	if f.hasOwnTotal {
		return f.options.maxBytes, min(max(f.options.partitionBytes, f.partitionBytes()), f.options.maxBytes)
	}

	// The broker delays a fetch whose limits keep it below its minimum.
	least := max(1, f.options.minBytes)
	total = min(max(f.requestBytes(), least), f.options.maxBytes)
	if f.hasOwnPartition {
		return max(total, f.options.partitionBytes), f.options.partitionBytes
	}
	return total, max(f.partitionBytes(), least)
}

// requestBytes divides the free memory among the brokers that may have a backlog. It counts at least half of the
// member's brokers, because the others may get a backlog at any time.
func (f *fetchSizer) requestBytes() int {
	if f.recent.memory == 0 {
		return firstFetchBytes
	}

	brokers := min(f.demand.brokers, f.demand.partitions)
	busyBrokers := max(1, (brokers+1)/2, min(brokers, f.busyPartitions()))
	grown := fetchGrowth * max(f.polledMemory, f.unpolledMemory, minFetchMemory/busyBrokers)
	least := min(minFetchMemory, f.demand.budget)
	return f.recent.bytesFor(min(grown, max(f.freeMemory(), least)/busyBrokers))
}

// freeMemory returns the memory for the fetch that follows the next poll. If the workers have emptied the buffer, one
// whole budget may travel while they handle another. Otherwise the fetch only refills the buffer, and stays clear of
// the budget, which would pause partitions.
func (f *fetchSizer) freeMemory() int {
	if f.demand.ready == 0 && f.unpolledMemory <= maxUnpolledMemory {
		return min(f.demand.budget, 2*f.demand.budget-f.unpolledMemory)
	}
	return f.demand.budget*3/4 - f.demand.ready - f.unpolledMemory
}

// partitionBytes divides a fetch among the partitions with a backlog. A batch must fit, because Kafka exceeds the limit
// only for the first partition of a response.
func (f *fetchSizer) partitionBytes() int {
	memory := maxReadyBytes / f.busyPartitions()
	switch isFirst := f.recent.memory == 0; {
	case isFirst && f.recordsMayWait:
		return firstPartitionBytes
	case isFirst:
		return fullBatchBytes
	case f.recordsMayWait:
		const margin = 1.125
		return max(f.recent.bytesFor(min(memory, waitingPartitionMemory)), int(f.recent.largestBytes*margin))
	default:
		// Round down, because Kafka fills the limit with a part of a batch, which the client discards.
		return max(1, f.recent.bytesFor(memory)/fullBatchBytes) * fullBatchBytes
	}
}

// busyPartitions counts the partitions with a backlog, or all partitions if no backlog is known.
func (f *fetchSizer) busyPartitions() int {
	if f.demand.behind > 0 {
		return f.demand.behind
	}
	return max(1, f.demand.partitions)
}
