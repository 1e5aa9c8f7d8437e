package kafkatransfer

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/record"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// ErrUnconfirmed says that a request got no final answer, so the broker may have carried it out.
var ErrUnconfirmed = errors.New("the broker did not confirm the request")

const (
	// maxBatchBytes is below Kafka's limit for a request.
	maxBatchBytes = 96 << 20
	// recordOverhead is an upper bound on the bytes that a record and its batch add to the key, value and headers.
	recordOverhead = 128
)

// historyHeaders lists the headers that a replay removes.
var historyHeaders = slices.DeleteFunc(
	append(transfer.HistoryHeaders(kafkatopology.Conventions(), kafkatopology.Headers),
		record.HeaderSpringDue, record.HeaderSpringFirstSeen),
	func(name string) bool { return name == "" })

// Route writes copies of records to the target topic of a move or replay. [OpenRoute] creates it, after checking
// whether the target could lose records.
type Route struct {
	Target
	// Warnings describe the risks that AcceptLoss allowed, and name the other consumer groups that read the target.
	Warnings []string
	producer *kgo.Client
	// isCompressed is true until the broker refuses compression.
	isCompressed bool
	maxBytes     int
}

func newRoute(baseClient *kgo.Client, t Target, maxBytes int, warnings []string) (*Route, error) {
	producer, err := kafkaapi.NewClient(append(slices.Clone(baseClient.Opts()),
		kgo.RequiredAcks(kgo.AllISRAcks()), kgo.AllowIdempotentProduceCancellation(),
		// Let the broker enforce the target's size limit, because it applies after compression. Compress with gzip,
		// which every client can read.
		kgo.ProducerBatchMaxBytes(maxBatchBytes), kgo.ProducerBatchCompression(kgo.GzipCompression()),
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
			next := r.copyOf(records[len(copies)], true)
			size += sizeOf(next)
			if size > min(r.maxBytes, maxBatchBytes) && len(copies) > 0 {
				break
			}
			copies = append(copies, next)
		}
		results := r.produce(ctx, copies)
		if len(copies) == 1 && errors.Is(results[0], kerr.MessageTooLarge) { // it may fit without that header
			results = r.produce(ctx, []*kgo.Record{r.copyOf(records[0], false)})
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
		results, compressed := r.producer.ProduceSync(ctx, unsent...), r.isCompressed
		unsent = nil
		// The results come in the order of the broker's answers, so look up the index of each record.
		for _, result := range results {
			if compressed && kafkaapi.RefusesCompression(result.Err) && r.stopCompressing() {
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

// copyOf returns the copy of a record. The copy has no timestamp, so the producer sets the current time. With the
// original timestamp, retention could delete the copy at once, so that travels in a header.
func (r *Route) copyOf(original *kgo.Record, keepsTimestamp bool) *kgo.Record {
	if keepsTimestamp {
		original = new(*original)
		original.Headers = record.WithTimestamp(original)
	}
	if !r.Replay {
		return &kgo.Record{Topic: r.Topic, Key: original.Key, Value: original.Value, Headers: original.Headers}
	}
	replays := topology.Replays(record.Headers(original)[topology.HeaderReplays]) + 1
	// Copy cannot fail, because a number is a valid header value.
	replayCopy, _ := record.Copy(original, r.Topic, map[string]any{topology.HeaderReplays: replays}, historyHeaders)
	return replayCopy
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
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge) ||
		errors.Is(err, kerr.InvalidRecord)
}

func (r *Route) explain(err error) error {
	switch {
	case errors.Is(err, kerr.InvalidRecord):
	case isRecordError(err):
		err = fmt.Errorf("%w; raise its %s", err, kafkatopology.MaxMessageBytes)
	case kafkaapi.IsDenied(err):
		return fmt.Errorf("this user may not write to Kafka topic %q: allow Write on it", r.Topic)
	default:
		err = fmt.Errorf("%w: %w", ErrUnconfirmed, err)
	}
	return fmt.Errorf("writing to Kafka topic %q: %w", r.Topic, err)
}
