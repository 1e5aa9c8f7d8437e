package natsapi

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"strconv"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// Subjects counts a stream's messages for each subject that matches one of the patterns.
func (c *Conn) Subjects(ctx context.Context, stream string, patterns []string) (map[string]uint64, error) {
	type page struct {
		Stream
		Total int `json:"total"`
	}
	counts := map[string]uint64{}
	for _, pattern := range patterns {
		filter, _ := json.Marshal(pattern) // a string always encodes
		for offset, hasMore := 0, true; hasMore; {
			p, err := Call[page](ctx, c, "STREAM.INFO."+stream,
				fmt.Appendf(nil, `{"subjects_filter":%s,"offset":%d}`, filter, offset))
			if err != nil {
				return nil, fmt.Errorf("counting the subjects of stream %q: %w", stream, err)
			}
			maps.Copy(counts, p.State.Subjects)
			offset += len(p.State.Subjects)
			hasMore = len(p.State.Subjects) > 0 && offset < p.Total
		}
	}
	return counts, nil
}

// ComparableSettings returns a consumer's live settings, adjusted for a comparison with want. The deliver policy, and
// an inactive_threshold that the stream imposes, do not count as drift. Stranded messages (see [Conn.CountStranded])
// count as drift, unless want sets max_deliver.
func (c *Conn) ComparableSettings(
	ctx context.Context, stream Stream, consumer Consumer, want topology.JetStreamSettings,
) (topology.JetStreamSettings, error) {
	live := consumer.Settings()
	if want[natstopology.InactiveTimeout] == "" {
		live = consumer.OwnSettings(stream)
	}
	live[natstopology.DeliverPolicy] = want[natstopology.DeliverPolicy]
	if want[natstopology.MaxDeliver] != "" {
		return live, nil
	}
	n, err := c.CountStranded(ctx, stream, consumer)
	if n > 0 && err == nil {
		live[natstopology.Stranded] = strconv.FormatUint(n, 10)
	}
	return live, err
}

// CountStranded counts the messages of a work queue that its consumer will never deliver again, because they reached
// max_deliver. NATS has no such count, and other kinds of streams do not distinguish them from acked messages. The
// stream must have been read before the consumer.
func (c *Conn) CountStranded(ctx context.Context, stream Stream, consumer Consumer) (uint64, error) {
	if stream.Settings()[natstopology.Retention] != natstopology.RetentionWorkQueue ||
		consumer.Delivered.Consumer == 0 || stream.State.Msgs <= consumer.Backlog() {
		return 0, nil
	}
	minCount := uint64(math.MaxUint64)
	// Take the lowest of three samples. The server deletes a message shortly after its ack, and until then the message
	// looks stranded.
	for sample := 0; sample < 3 && minCount > 0; sample++ {
		if err := sleep.For(ctx, time.Duration(sample)*100*time.Millisecond); err != nil {
			return 0, err
		}
		n, err := c.countOutsideBacklog(ctx, consumer.Stream, consumer.Name)
		if err != nil {
			return 0, err
		}
		minCount = min(minCount, n)
	}
	return minCount, nil
}

// countOutsideBacklog is a lower bound of the messages that match a consumer's filter and are not in its backlog.
func (c *Conn) countOutsideBacklog(ctx context.Context, stream, name string) (uint64, error) {
	before, err := c.Stream(ctx, stream)
	if err != nil {
		return 0, err
	}
	consumer, err := c.Consumer(ctx, stream, name)
	if err != nil {
		return 0, err
	}
	var matchCount uint64
	hasFilter := consumer.Settings()[natstopology.FilterSubjects] != ""
	if hasFilter {
		counts, err := c.Subjects(ctx, stream, consumer.Filter())
		if err != nil {
			return 0, err
		}
		for _, n := range counts {
			matchCount += n
		}
	}
	after, err := c.Stream(ctx, stream)
	if !hasFilter {
		matchCount = after.State.Msgs
	}
	// Subtract the backlog, and the messages that arrived during these reads, which the backlog may not include.
	return matchCount - min(matchCount, consumer.Backlog()+after.State.LastSeq-before.State.LastSeq), err
}
