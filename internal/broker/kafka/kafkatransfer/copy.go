package kafkatransfer

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/record"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// historyHeaders lists the headers that a replay removes.
var historyHeaders = slices.DeleteFunc(
	append(transfer.HistoryHeaders(kafkatopology.Conventions(), kafkatopology.Headers),
		record.HeaderSpringDue, record.HeaderSpringFirstSeen),
	func(name string) bool { return name == "" })

// copyOf returns the copy of a record. Unless it is requeued, the copy has no timestamp, so the producer sets the
// current time. With the original timestamp, retention could delete the copy at once, so that travels in a header.
func (t Target) copyOf(original *kgo.Record) *kgo.Record {
	if t.isRequeue {
		return record.Requeued(original)
	}

	stamped := *original
	stamped.Headers = record.WithTimestamp(original)
	return t.plainCopyOf(&stamped)
}

// smallerCopiesOf returns the copies to try in turn if the result of [Target.copyOf] is too large.
func (t Target) smallerCopiesOf(original *kgo.Record) []*kgo.Record {
	switch {
	case t.isRequeue:
		unmarked := record.Requeued(original)
		unmarked.Headers = original.Headers
		return []*kgo.Record{unmarked}
	case t.Replay:
		return []*kgo.Record{t.plainCopyOf(original), t.publishedFormOf(original)}
	default:
		return []*kgo.Record{t.plainCopyOf(original)}
	}
}

// plainCopyOf returns a copy that does not record the original's timestamp.
func (t Target) plainCopyOf(original *kgo.Record) *kgo.Record {
	if !t.Replay {
		return &kgo.Record{Topic: t.Topic, Key: original.Key, Value: original.Value, Headers: original.Headers}
	}
	replays := topology.Replays(record.Headers(original)[topology.HeaderReplays]) + 1
	// Copy cannot fail, because a number is a valid header value.
	replayCopy, _ := record.Copy(original, t.Topic, map[string]any{topology.HeaderReplays: replays}, historyHeaders)
	return replayCopy
}

// publishedFormOf returns a copy without the headers that its failures have added. The work topic has accepted a record
// of that size before.
func (t Target) publishedFormOf(original *kgo.Record) *kgo.Record {
	headers := record.Headers(original)
	// A consumer gives its copy this id if the publisher has set none.
	positionID := fmt.Sprintf("%v:%v:%v",
		headers[kafkatopology.HeaderTopic], headers[kafkatopology.HeaderPartition], headers[kafkatopology.HeaderOffset])

	added := append(
		transfer.FailureHeaders(slices.Collect(maps.Keys(headers)), kafkatopology.Conventions(), kafkatopology.Headers),
		kafkatopology.HeaderTopic, kafkatopology.HeaderPartition, kafkatopology.HeaderOffset, kafkatopology.HeaderGroup)

	published := slices.DeleteFunc(slices.Clone(original.Headers), func(h kgo.RecordHeader) bool {
		if h.Key == topology.HeaderMessageID {
			return string(h.Value) == positionID
		}
		return slices.Contains(added, h.Key) || record.IsSpring(h.Key)
	})
	return &kgo.Record{Topic: t.Topic, Key: original.Key, Value: original.Value, Headers: published}
}
