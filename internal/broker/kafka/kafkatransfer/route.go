package kafkatransfer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// ErrUnconfirmed says that a request got no final answer, so the broker may have carried it out.
var ErrUnconfirmed = errors.New("the broker did not confirm the request")

const (
	// recordOverhead is an upper bound on the bytes that a record and its batch add to the key, value and headers.
	recordOverhead = 128
)

// Route writes copies of records to the target topic of a move or replay. [OpenRoute] creates it, after checking
// whether the target could lose records.
type Route struct {
	Target
	// Warnings describe the risks that AcceptLoss allowed, and name the other consumer groups that read the target.
	Warnings []string
	producer *kgo.Client
	// isCompressed is true until the broker refuses compression.
	isCompressed bool
	// stampsAfresh is true once the broker has refused the old timestamp of a requeued record.
	stampsAfresh bool
	maxBytes     int
}

func newRoute(baseClient *kgo.Client, t Target, maxBytes int, warnings []string) (*Route, error) {
	opts := slices.Clone(baseClient.Opts())
	if t.isRequeue {
		opts = append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	producer, err := kafkaapi.NewClient(append(opts,
		kgo.RequiredAcks(kgo.AllISRAcks()), kgo.AllowIdempotentProduceCancellation(),
		// Let the broker enforce the target's size limit, because it applies after compression. Compress with gzip,
		// which every client can read.
		kgo.ProducerBatchMaxBytes(kafkaapi.MaxRecordBytes), kgo.ProducerBatchCompression(kgo.GzipCompression()),
	)...)
	if err != nil {
		return nil, err
	}
	return &Route{Target: t, Warnings: warnings, producer: producer, isCompressed: true, maxBytes: maxBytes}, nil
}

// Close ends the route's connections.
func (r *Route) Close() { r.producer.Close() }

// Add writes copies of records to the target, in order. It returns one error per record, which is nil if all in-sync
// replicas have the copy. After a failure that would hit the next records too, it stops and returns a shorter slice.
func (r *Route) Add(ctx context.Context, records []*kgo.Record) (errs []error) {
	for len(records) > 0 {
		var copies []*kgo.Record
		// Fill a batch up to the size limit. Send a larger record alone, because Kafka would refuse the whole batch
		// with it.
		for size := 0; len(copies) < len(records); {
			next := r.copyOf(records[len(copies)])
			size += sizeOf(next)
			if size > min(r.maxBytes, kafkaapi.MaxRecordBytes) && len(copies) > 0 {
				break
			}
			copies = append(copies, next)
		}
		results := r.produce(ctx, copies)
		if len(copies) == 1 && kafkaapi.IsTooLarge(results[0]) {
			results[0] = r.produceOversized(ctx, records[0])
		}
		errs, records = append(errs, results...), records[len(copies):]
		if slices.ContainsFunc(results, func(err error) bool { return err != nil && !isRecordError(err) }) {
			break
		}
	}
	return errs
}

func (r *Route) produce(ctx context.Context, copies []*kgo.Record) []error {
	ctx, cancel := context.WithTimeout(ctx, 2*kafkaapi.RequestTimeout)
	defer cancel()
	errs := make([]error, len(copies))
	for unsent := copies; len(unsent) > 0; {
		compressed, stampedAfresh := r.isCompressed, r.stampsAfresh
		results := r.producer.ProduceSync(ctx, r.stamped(unsent)...)
		unsent = nil
		// The results come in the order of the broker's answers, so look up the index of each record.
		for _, result := range results {
			if compressed && kafkaapi.RefusesCompression(result.Err) && r.stopCompressing() {
				unsent = append(unsent, result.Record)
			} else if r.isRequeue && !stampedAfresh && errors.Is(result.Err, kerr.InvalidTimestamp) {
				r.stampsAfresh = true
				unsent = append(unsent, result.Record)
			} else if result.Err != nil {
				errs[slices.Index(copies, result.Record)] = r.explain(result.Err)
			}
		}
	}
	return errs
}

// stopCompressing replaces the producer with one that does not compress, and reports whether it could.
func (r *Route) stopCompressing() bool {
	if r.isCompressed {
		opts := append(slices.Clone(r.producer.Opts()), kgo.ProducerBatchCompression(kgo.NoCompression()))
		if plain, err := kafkaapi.NewClient(opts...); err == nil {
			r.producer.Close()
			r.producer, r.isCompressed = plain, false
		}
	}
	return !r.isCompressed
}

// stamped removes the timestamps of copies if the producer must set the current time.
func (r *Route) stamped(copies []*kgo.Record) []*kgo.Record {
	if r.stampsAfresh {
		for _, c := range copies {
			c.Timestamp = time.Time{}
		}
	}
	return copies
}

// produceOversized writes a record whose ordinary copy is too large. It tries stronger compression before it gives up a
// header.
func (r *Route) produceOversized(ctx context.Context, original *kgo.Record) error {
	err := r.produceCompact(ctx, r.copyOf(original), r.explain(kerr.MessageTooLarge))
	for _, smaller := range r.smallerCopiesOf(original) {
		if !kafkaapi.IsTooLarge(err) {
			break
		}
		if err = r.produce(ctx, []*kgo.Record{new(*smaller)})[0]; kafkaapi.IsTooLarge(err) {
			err = r.produceCompact(ctx, smaller, err)
		}
	}
	return err
}

// produceCompact tries the compressions that a consumer tries for a dead letter. It returns tooLargeErr if none helps.
func (r *Route) produceCompact(ctx context.Context, recordCopy *kgo.Record, tooLargeErr error) error {
	if !r.isCompressed {
		return tooLargeErr
	}

	ctx, cancel := context.WithTimeout(ctx, 2*kafkaapi.RequestTimeout)
	defer cancel()
	for _, compression := range []kgo.Opt{kafkaapi.BestGzip(), kafkaapi.BestZstd()} {
		producer, err := kafkaapi.NewClient(append(slices.Clone(r.producer.Opts()), compression)...)
		if err != nil {
			return err
		}
		err = producer.ProduceSync(ctx, r.stamped([]*kgo.Record{new(*recordCopy)})...).FirstErr()
		producer.Close()

		switch {
		case err == nil:
			return nil
		case !kafkaapi.IsTooLarge(err) && !kafkaapi.RefusesCompression(err):
			return r.explain(err)
		}
	}
	return tooLargeErr
}

func sizeOf(r *kgo.Record) int {
	size := recordOverhead + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		// The lengths of the key and the value are varints of up to five bytes each.
		size += len(h.Key) + len(h.Value) + 10
	}
	return size
}

// isRecordError reports whether an error concerns only one record, so that other records may still be accepted.
func isRecordError(err error) bool {
	return kafkaapi.IsTooLarge(err) || errors.Is(err, kerr.InvalidRecord)
}

func (r *Route) explain(err error) error {
	switch {
	case errors.Is(err, kerr.InvalidRecord):
	case isRecordError(err):
		err = fmt.Errorf("%w; raise its %s", err, kafkatopology.MaxMessageBytes)
	case kafkaapi.IsDenied(err):
		return writeDeniedError(r.Topic)
	default:
		err = fmt.Errorf("%w: %w", ErrUnconfirmed, err)
	}
	return fmt.Errorf("writing to Kafka topic %q: %w", r.Topic, err)
}

func writeDeniedError(topic string) error {
	return fmt.Errorf("this user may not write to Kafka topic %q: allow Write on it", topic)
}
