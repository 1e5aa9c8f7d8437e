package kafka_test

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// fetchLog records a consumer's fetch requests, and counts the responses that have records.
type fetchLog struct {
	responses atomic.Int64

	mu       sync.Mutex
	requests []kmsg.FetchRequest
}

func (l *fetchLog) OnBrokerRead(_ kgo.BrokerMetadata, key int16, bytes int, _, _ time.Duration, _ error) {
	const maxEmptyResponse = 8 << 10
	if key == kmsg.Fetch.Int16() && bytes > maxEmptyResponse {
		l.responses.Add(1)
	}
}

func (l *fetchLog) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return loggedConn{conn, l}, nil
}

type loggedConn struct {
	net.Conn
	log *fetchLog
}

// Write decodes a request. Its header has a size, a key, a version, a correlation id, a client id and empty tags.
func (c loggedConn) Write(frame []byte) (int, error) {
	int16At := func(at int) int16 { return int16(binary.BigEndian.Uint16(frame[at:])) }
	if int16At(4) == kmsg.Fetch.Int16() {
		request := kmsg.FetchRequest{Version: int16At(6)}
		if err := request.ReadFrom(frame[15+int16At(12):]); err != nil {
			return 0, err
		}

		c.log.mu.Lock()
		if len(request.Topics) > 0 {
			c.log.requests = append(c.log.requests, request)
		}
		c.log.mu.Unlock()
	}
	return c.Conn.Write(frame)
}

// produceRandom spreads records that do not compress over the first partitions, in batches of up to 100.
func (o *topic) produceRandom(count, size, partitions int) {
	o.t.Helper()
	records := make([]*kgo.Record, count)
	for i := range records {
		records[i] = &kgo.Record{
			Topic: o.work, Partition: int32(i % partitions), Key: fmt.Append(nil, i), Value: make([]byte, size),
		}
		_, _ = rand.Read(records[i].Value)
	}

	for chunk := range slices.Chunk(records, 100*partitions) {
		testkit.Must(o.t, o.client.ProduceSync(o.t.Context(), chunk...).FirstErr())
	}
}

// drain consumes a number of records with 64 workers.
func (o *topic) drain(count int, work time.Duration, options ...kgo.Opt) *fetchLog {
	o.t.Helper()
	var log fetchLog
	var handled atomic.Int64
	c := o.consume(redeliver.Config{Workers: 64}, func(context.Context, *redeliver.Message) redeliver.Outcome {
		time.Sleep(work)
		handled.Add(1)
		return redeliver.Ack()
	}, slices.Concat(options, []kgo.Opt{kgo.WithHooks(&log), kgo.Dialer(log.dial)})...)

	o.untilEmpty()
	testkit.Must(o.t, c.Close())
	if handled.Load() != int64(count) {
		o.t.Errorf("%d records were handled, want %d", handled.Load(), count)
	}
	return &log
}

// Each fetch costs a round trip. The limits are about what a plain client needs.
func TestABacklogNeedsFewFetches(t *testing.T) {
	t.Parallel()
	type spec = []func(*kafkatopology.Spec)
	for name, c := range map[string]struct {
		spec              spec
		count, size, busy int
		options           []kgo.Opt
		most              int64
	}{
		"large records":           {spec{partitions(6)}, 1000, 100_000, 6, nil, 21},
		"FetchMaxBytes":           {spec{partitions(6)}, 300, 100_000, 6, []kgo.Opt{kgo.FetchMaxBytes(50 << 20)}, 8},
		"FetchMaxBytes, one busy": {spec{partitions(6)}, 150, 100_000, 1, []kgo.Opt{kgo.FetchMaxBytes(50 << 20)}, 5},
		"many partitions":         {spec{partitions(48)}, 480, 100_000, 48, nil, 12},
		"one busy partition":      {spec{partitions(48)}, 20_000, 1000, 1, nil, 21},
		"sequenced, one busy":     {spec{partitions(48), sequenced}, 10_000, 1000, 1, nil, 16},
		"with hold topics":        {spec{partitions(6), republish}, 300, 100_000, 6, nil, 15},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := newTopic(t, c.spec...)
			o.produceRandom(c.count, c.size, c.busy)

			fetches := o.drain(c.count, 0, c.options...).responses.Load()
			t.Logf("%d fetches", fetches)
			if fetches > c.most {
				t.Errorf("want at most %d fetches", c.most)
			}
		})
	}
}

// A pause discards the client's prefetched records, and the resumed partition waits for the open fetch of the others.
func TestASteadyConsumerFetchesLittleTwice(t *testing.T) {
	t.Parallel()
	const count, size = 3000, 10_000
	o := newTopic(t, partitions(2))
	o.produceRandom(count, size, 1)

	var r reads
	o.drain(count, 40*time.Millisecond, kgo.WithHooks(&r))
	// A stall, such as a slow first commit, may still discard a small fetch.
	if n := r.total.Load(); n > count*5/4 {
		t.Errorf("%d records were fetched, want about %d", n, count)
	}
}

// A service has many such consumers.
func TestASlowConsumerReadsLittleAhead(t *testing.T) {
	t.Parallel()
	const size, calls = 1000, 240
	o := newTopic(t, partitions(6))
	o.produceRandom(10_000, size, 6)

	var r reads
	var handled atomic.Int64
	done := make(chan struct{})
	o.consume(redeliver.Config{}, func(context.Context, *redeliver.Message) redeliver.Outcome {
		time.Sleep(100 * time.Millisecond)
		if handled.Add(1) == calls {
			close(done)
		}
		return redeliver.Ack()
	}, kgo.WithHooks(&r))

	<-done
	if ahead := (r.total.Load() - calls) * size; ahead > 2<<20 {
		t.Errorf("the consumer has read %d KiB ahead", ahead>>10)
	}
}

// reads counts the records that a client has decoded, and their peak in its buffer.
type reads struct{ total, buffered, peak atomic.Int64 }

func (r *reads) OnFetchRecordBuffered(*kgo.Record) {
	r.total.Add(1)
	r.peak.Store(max(r.peak.Load(), r.buffered.Add(1)))
}

func (r *reads) OnFetchRecordUnbuffered(*kgo.Record, bool) { r.buffered.Add(-1) }

// decodingTime delays each batch, as a busy processor would.
type decodingTime time.Duration

func (d decodingTime) OnFetchBatchRead(kgo.BrokerMetadata, string, int32, kgo.FetchBatchMetrics) {
	time.Sleep(time.Duration(d))
}

func TestRecordsThatSuddenlyCompressAreFetchedInParts(t *testing.T) {
	t.Parallel()
	const busy, random, batches = 4, 400, 80

	for name, delay := range map[string]time.Duration{"at once": 0, "during several polls": 40 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := newTopic(t, partitions(busy))
			o.produceRandom(random, recordBytes, busy)
			for i := range int32(batches) {
				o.produceBatch(i % busy)
			}

			var r reads
			o.drain(random+batches*batchRecords, 0, kgo.WithHooks(&r, decodingTime(delay)))
			if peak := r.peak.Load() * recordBytes; peak > 40<<20 {
				t.Errorf("the client has buffered %d MiB", peak>>20)
			}
		})
	}
}

func TestFetchOptionsReachTheBroker(t *testing.T) {
	t.Parallel()
	type options = []kgo.Opt
	// A zero stands for the library's choice.
	for name, c := range map[string]struct {
		options                         options
		total, partition, least, waitMS int32
	}{
		"large total":       {options: options{kgo.FetchMaxBytes(50 << 20)}, total: 50 << 20},
		"small total":       {options: options{kgo.FetchMaxBytes(10_000)}, total: 10_000, partition: 10_000},
		"large partition":   {options: options{kgo.FetchMaxPartitionBytes(20 << 20)}, partition: 20 << 20},
		"default partition": {options: options{kgo.FetchMaxPartitionBytes(1 << 20)}, partition: 1 << 20},
		"small partition":   {options: options{kgo.FetchMaxPartitionBytes(10_000)}, partition: 10_000},
		"minimum":           {options: options{kgo.FetchMinBytes(2 << 20)}, least: 2 << 20},
		"wait":              {options: options{kgo.FetchMaxWait(2 * time.Second)}, waitMS: 2000},
		"no prefetch":       {options: options{kgo.MaxConcurrentFetches(0)}},
		"retryable errors":  {options: options{kgo.KeepRetryableFetchErrors()}},
		"read limit":        {options: options{kgo.BrokerMaxReadBytes(50 << 20)}},
		"all": {
			options: options{
				kgo.FetchMaxBytes(200_000), kgo.FetchMaxPartitionBytes(100_000), kgo.FetchMinBytes(1000),
				kgo.FetchMaxWait(time.Second), kgo.MaxConcurrentFetches(1), kgo.BrokerMaxReadBytes(400_000),
			},
			total: 200_000, partition: 100_000, least: 1000, waitMS: 1000,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const batches = 4
			o := newTopic(t, partitions(2))
			for i := range int32(batches) {
				o.produceBatch(i % 2)
			}

			log := o.drain(batches*batchRecords, 0, c.options...)
			log.mu.Lock()
			defer log.mu.Unlock()
			if len(log.requests) == 0 {
				t.Fatal("no fetch was recorded")
			}

			check := func(field string, got, want int32) {
				if want != 0 && got != want {
					t.Fatalf("%s is %d, want %d", field, got, want)
				}
			}
			for _, r := range log.requests {
				partition := r.Topics[0].Partitions[0].PartitionMaxBytes
				check("MaxBytes", r.MaxBytes, c.total)
				check("PartitionMaxBytes", partition, c.partition)
				check("MinBytes", r.MinBytes, c.least)
				check("MaxWaitMillis", r.MaxWaitMillis, c.waitMS)
				if r.MinBytes > min(partition, r.MaxBytes) || c.partition > r.MaxBytes {
					t.Fatalf("a fetch wants %d to %d bytes, and %d of a partition", r.MinBytes, r.MaxBytes, partition)
				}
			}
		})
	}
}
