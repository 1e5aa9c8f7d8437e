package kafka_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"math/rand/v2"
	"net/http/httptest"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// bodyOf returns the body of the record with a number. It does not compress.
func bodyOf(number, size int) []byte {
	var seed [32]byte
	binary.BigEndian.PutUint64(seed[:], uint64(number))
	body := make([]byte, size)
	_, _ = rand.NewChaCha8(seed).Read(body)
	return body
}

// produceNumbered spreads the records from one number to another over the partitions. The number is the key.
func (o *topic) produceNumbered(from, to, size int) {
	o.t.Helper()
	partitions := int(o.doc.WorkQueue.Kafka.Partitions)
	perChunk := max(1, 2<<20/size)
	for ; from < to; from += perChunk {
		var records []*kgo.Record
		for i := from; i < min(to, from+perChunk); i++ {
			records = append(records, &kgo.Record{
				Topic: o.work, Partition: int32(i % partitions), Key: []byte(strconv.Itoa(i)), Value: bodyOf(i, size),
			})
		}
		testkit.Must(o.t, o.client.ProduceSync(o.t.Context(), records...).FirstErr())
	}
}

func numberOf(m *redeliver.Message) int {
	number, _ := strconv.Atoi(m.RoutingKey)
	return number
}

// The failing records exceed 64 MiB, or 10,000.
func TestHealthyRecordsPassMoreRetriesThanMemoryHolds(t *testing.T) {
	t.Parallel()
	const healthy = 20
	for name, c := range map[string]struct{ failing, size int }{
		"large": {1000, 100_000},
		"many":  {testtier.Size(15_000, 100_000), 1000},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := newTopic(t, partitions(2))
			o.produceNumbered(0, c.failing+healthy, c.size)

			running := o.consume(redeliver.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
				if numberOf(m) < c.failing {
					return redeliver.RetryAfter(time.Hour, errBoom)
				}
				return redeliver.Ack()
			})
			conformance.WaitForStats(t, running, func(s redeliver.Stats) bool {
				return s.Acked == healthy && s.Held == c.failing
			})
			testkit.Must(t, running.Close())

			if left, err := o.left(); left != c.failing || o.size(o.dlq) != 0 {
				t.Errorf("%d records are left, and %d are dead letters; error: %v", left, o.size(o.dlq), err)
			}
		})
	}
}

func TestShedRetriesKeepTheirBodiesAndCounts(t *testing.T) {
	t.Parallel()
	t.Run("many", func(t *testing.T) {
		t.Parallel()
		failUntilDead(t, testtier.Size(12_000, 100_000), 1000, 1)
	})
	t.Run("large, across a rebalance", func(t *testing.T) {
		t.Parallel()
		failUntilDead(t, 600, 100_000, 2)
	})
}

// failUntilDead lets every record fail. Each further consumer joins when all records have failed once.
func failUntilDead(t *testing.T, count, size, consumers int) {
	t.Helper()
	const retries = 2
	o := newTopic(t, partitions(3), func(s *kafkatopology.Spec) {
		s.Retry.MaxRetries = retries
		s.Retry.Delays = []time.Duration{2 * time.Second}
	})
	o.produceNumbered(0, count, size)

	calls := make([]atomic.Int32, count)
	var wrong atomic.Int64
	handle := func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		number := numberOf(m)
		earlierCalls := int(calls[number].Add(1)) - 1
		if m.RetryCount != earlierCalls || !bytes.Equal(m.Body, bodyOf(number, size)) {
			wrong.Add(1)
		}
		return redeliver.Retry(errBoom)
	}

	settings := redeliver.Config{Outage: redeliver.Outage{Disabled: true}}
	oldest := o.consume(settings, handle)
	conformance.WaitForStats(t, oldest, func(s redeliver.Stats) bool { return int(s.Retried) >= count })
	for range consumers - 1 {
		o.consume(settings, handle)
	}
	o.untilEmpty()

	if n := wrong.Load(); n > 0 {
		t.Errorf("%d calls had a wrong body or retry count", n)
	}
	for number := range calls {
		if n := calls[number].Load(); n != retries+1 {
			t.Fatalf("record %d had %d calls", number, n)
		}
	}
	o.wantDeadLetters(count, size)
}

func TestOperatorEndsTheWaitOfShedRetries(t *testing.T) {
	t.Parallel()
	const count, size, token = 600, 100_000, "a token of this test"
	o := newTopic(t, partitions(2))
	o.produceNumbered(0, count, size)

	settings := redeliver.Config{ActionToken: func() (string, error) { return token, nil }}
	c := o.consume(settings, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if m.RetryCount == 1 && bytes.Equal(m.Body, bodyOf(numberOf(m), size)) {
			return redeliver.Ack()
		}
		return redeliver.RetryAfter(time.Hour, errBoom)
	})
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Held == count })

	server := httptest.NewServer(redeliver.HealthHandler(c))
	defer server.Close()
	client, err := retrying.NewClient(server.URL)
	testkit.Must(t, err)
	client.Token = settings.ActionToken
	report, err := client.List(t.Context())
	testkit.Must(t, err)

	handles := map[retrying.Action][]string{}
	for i, m := range report.Messages {
		action := []retrying.Action{retrying.Retry, retrying.DeadLetter}[i%2]
		handles[action] = append(handles[action], m.Handle)
	}
	for action := range handles {
		_, err := client.Act(t.Context(), token, action, handles[action])
		testkit.Must(t, err)
	}
	o.untilEmpty()

	if s := c.Stats(); s.Acked != count/2 || s.Handled != count*3/2 {
		t.Errorf("the stats are %+v", s)
	}
	o.wantDeadLetters(count/2, size)
}

// wantDeadLetters checks the number and the bodies of dead letters that come from produceNumbered.
func (o *topic) wantDeadLetters(count, size int) {
	o.t.Helper()
	isDamaged := func(r *kgo.Record) bool {
		number, _ := strconv.Atoi(string(r.Key))
		return !bytes.Equal(r.Value, bodyOf(number, size))
	}
	if dead := o.records(o.dlq); len(dead) != count || slices.ContainsFunc(dead, isDamaged) {
		o.t.Errorf("%d dead letters, or another body", len(dead))
	}
}
