package record

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// Requeued returns a record's copy for the end of its own partition. [Restored] reverses it.
//
// The copy keeps the timestamp. It still cannot expire before the original, because Kafka deletes a partition from its
// start.
func Requeued(r *kgo.Record) *kgo.Record {
	origin := fmt.Appendf(nil, "%s:%d:%d:%d", r.Topic, r.Partition, r.Offset, r.Timestamp.UnixMilli())
	return &kgo.Record{
		Topic: r.Topic, Partition: r.Partition, Key: r.Key, Value: r.Value, Timestamp: r.Timestamp,
		Headers: append(slices.Clip(r.Headers), kgo.RecordHeader{Key: kafkatopology.HeaderRequeued, Value: origin}),
	}
}

// Restored returns the original of a copy that [Requeued] made, with its offset, so that its id and its fingerprints
// stay the same. It returns any other record unchanged.
func Restored(r *kgo.Record) *kgo.Record {
	last := len(r.Headers) - 1
	if last < 0 || r.Headers[last].Key != kafkatopology.HeaderRequeued {
		return r
	}

	// Another client may have copied the header to another partition.
	rest, isSamePartition := strings.CutPrefix(string(r.Headers[last].Value), fmt.Sprintf("%s:%d:", r.Topic, r.Partition))
	offsetText, millisText, _ := strings.Cut(rest, ":")
	offset, offsetErr := strconv.ParseInt(offsetText, 10, 64)
	millis, millisErr := strconv.ParseInt(millisText, 10, 64)
	if !isSamePartition || offsetErr != nil || millisErr != nil {
		return r
	}

	original := *r
	original.Headers = slices.Clip(r.Headers[:last])
	original.Offset = offset
	original.Timestamp = time.UnixMilli(millis)
	return &original
}
