package kafkatransfer

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// errCursorFull says that the list of skipped records does not fit into the metadata of an offset commit, and that they
// cannot be requeued. The reason follows it.
var errCursorFull = errors.New("the queue's cursor cannot list all the messages that this selection skips, " +
	"so they must be copied to the end of the queue")

// maxChunkBytes bounds the records that a requeue reads before it copies them.
const maxChunkBytes = 32 << 20

// requeuer makes space in a full cursor. It copies waiting records to the end of their partition, and then marks the
// originals as done. A kill between the two repeats those records.
type requeuer struct {
	cursor     *cursorWriter
	acceptLoss bool
	// route is nil until [requeuer.open] has succeeded.
	route *Route
	// isUsed says that records were requeued, or would be without a dry run.
	isUsed bool
}

// open fails if the user may not write to the queue, or if the copies could displace other records.
func (q *requeuer) open(ctx context.Context) error {
	if q.route != nil {
		return nil
	}

	topic, allowed := q.cursor.Topic, q.cursor.detail.AuthorizedOperations
	if len(allowed) > 0 && !slices.Contains(allowed, kadm.OpWrite) {
		return fmt.Errorf("%w: %w", errCursorFull, writeDeniedError(topic))
	}

	ctx, cancel := context.WithTimeout(ctx, 2*kafkaapi.RequestTimeout)
	defer cancel()
	c := targetChecker{
		Target: Target{Topic: topic, isRequeue: true}, adm: kadm.NewClient(q.cursor.client),
		maxBytes: kafkatopology.DefaultMaxMessageBytes,
	}
	if err := kafkaapi.Retry(ctx, func() error { return c.checkConfigs(ctx) }); err != nil {
		return err
	}
	if err := c.refuseRisks(q.acceptLoss); err != nil {
		return fmt.Errorf("%w: %w", errCursorFull, err)
	}

	var err error
	q.route, err = newRoute(q.cursor.client, c.Target, c.maxBytes, c.warnings)
	return err
}

func (q *requeuer) close() {
	if q.route != nil {
		q.route.Close()
	}
}

// warnings describes the requeue, if there was one. It has no count, so that the notes of several runs merge.
func (q *requeuer) warnings(isDryRun bool) []string {
	if !q.isUsed {
		return nil
	}
	verb := "were"
	if isDryRun {
		verb = "would be"
	}
	return append(slices.Clone(q.route.Warnings), fmt.Sprintf("messages %s copied to the end of Kafka topic %q, because "+
		"its cursor cannot list all that are skipped. They keep their ids and times. Other groups that read it get them "+
		"again.", verb, q.cursor.Topic))
}

// requeueJob is a part of a partition to requeue.
type requeueJob struct {
	*partition
	// end is the offset after the part, which starts where the previous job has ended.
	end int64
	// done are records that need no copy. They are marked as done with the first chunk.
	done []*kgo.Record
	// chunkSize is the most records that are copied before a commit.
	chunkSize int
	// compare, if set, sorts each chunk.
	compare func(a, b *kgo.Record) int
}

// requeueBelow requeues the records that wait below an offset, in their order.
func (q *requeuer) requeueBelow(ctx context.Context, p *partition, end int64, done ...*kgo.Record) error {
	return q.run(ctx, requeueJob{partition: p, end: end, done: done, chunkSize: Window})
}

// run carries out a job. If ctx ends, it finishes the chunk in flight.
func (q *requeuer) run(ctx context.Context, job requeueJob) error {
	if err := q.open(ctx); err != nil {
		return err
	}

	state := job.stateAfter(job.done)
	reader := q.cursor.part(job.ID, state, job.requeuedEnd, job.end)
	for isLast := false; !isLast; {
		chunk, err := reader.readChunk(ctx, job.chunkSize)
		if err != nil {
			return err
		}
		isLast = reader.done()
		if job.compare != nil {
			slices.SortStableFunc(chunk, job.compare)
		}

		if state, err = q.copyChunk(context.WithoutCancel(ctx), job.partition, state, chunk); err != nil {
			return err
		}
	}

	job.requeuedEnd = max(job.requeuedEnd, job.end)
	return nil
}

// copyChunk copies records, and commits and returns the state in which their originals are done. A record that the
// broker refuses stays where it is.
func (q *requeuer) copyChunk(
	ctx context.Context, p *partition, state progress.State, chunk []*kgo.Record,
) (progress.State, error) {
	if err := q.cursor.lock.Check(ctx); err != nil {
		return state, fmt.Errorf("checking group %q: %w", q.cursor.Group, err)
	}

	state = withoutHistory(state)
	readCount := 0
	for i, err := range q.route.Add(ctx, chunk) {
		if isRecordError(err) {
			continue
		} else if err != nil {
			return state, fmt.Errorf("%w: %w", errCursorFull, err)
		}

		q.isUsed = true
		p.hasCopies = true
		original := intervalOf(chunk[i])
		state.Settle(original.from, original.to)
		if original.to <= p.next {
			readCount++
		}
	}

	err := q.cursor.commit(ctx, 0, map[int32]progress.State{p.ID: state})
	if errors.Is(err, kerr.OffsetMetadataTooLarge) {
		err = fmt.Errorf("%w: Kafka topic %q refuses the copies: raise its %s",
			errCursorFull, q.cursor.Topic, kafkatopology.MaxMessageBytes)
	} else if err == nil {
		p.doneCount += readCount
	}
	return state, err
}

// finish requeues the rest of each partition that has copies at its end, so that its records keep their order.
func (q *requeuer) finish(ctx context.Context) error {
	for _, p := range q.cursor.partitions {
		if p.hasCopies {
			if err := q.requeueBelow(ctx, p, p.stableEnd); err != nil {
				return err
			}
		}
	}
	return nil
}

// readChunk reads up to n waiting records. It returns fewer only if they are large, or the last.
func (s *source) readChunk(ctx context.Context, n int) (chunk []*kgo.Record, err error) {
	for size := 0; len(chunk) < n && size < maxChunkBytes && !s.done(); {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		records, err := s.read(ctx, n-len(chunk))
		if err != nil {
			return nil, err
		}

		for _, r := range records {
			size += sizeOf(r)
		}
		chunk = append(chunk, records...)
	}
	return chunk, nil
}
