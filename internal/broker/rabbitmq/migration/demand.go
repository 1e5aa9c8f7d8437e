package migration

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// These constants estimate the time and space that a migration needs. They are pessimistic for ordinary brokers and
// messages.
const (
	expectedPause          = 30 * time.Second
	expectedTimePerMessage = time.Millisecond
	expectedSize           = 16 << 10
	// expectedDeliveries is how often the temporary queue delivers one message. A message is delivered again only after
	// an interruption, or if its target is full.
	expectedDeliveries = 3
	// expectedResumeDelay is how soon the next apply follows a killed one.
	expectedResumeDelay = 24 * time.Hour
)

// demand is how much a migration stores, and for how long.
type demand struct {
	messages, bytes int64
	duration        time.Duration
}

// fitsWithMargin reports whether n leaves a quarter of the limit free.
func fitsWithMargin(n, limit int64) bool { return n <= limit-limit/4 }

// estimateDemand returns the demand of the stored messages, and of those that arrive at the current rate. Counting the
// bytes of a backlog takes seconds, so that is optional.
func (m *run) estimateDemand(ctx context.Context, withBytes bool) (demand, error) {
	depths, err := m.reader.Depths(ctx, m.VHost, []string{m.oldName()})
	if err != nil || !depths[0].Exists {
		return demand{}, err
	}
	depth, perSecond := depths[0], 1.0
	if stats, err := m.Client.Stats(ctx, m.VHost, m.oldName()); err == nil && stats.In != nil {
		perSecond = max(perSecond, *stats.In)
	}
	d := demand{duration: expectedPause + time.Duration(depth.Total)*expectedTimePerMessage}
	d.messages = depth.Total + int64(perSecond*d.duration.Seconds())
	if !withBytes {
		return d, nil
	}
	if depth.Ready == 0 {
		d.bytes = d.messages * cmp.Or(m.averageSize(ctx, m.oldName()), expectedSize)
		return d, nil
	}
	d.bytes = rmqtopology.Unlimited
	if total, err := m.Client.ReadyBytes(ctx, m.VHost, m.oldName()); err == nil {
		d.bytes = d.messages * (total/depth.Ready + 1)
	}
	return d, ctx.Err()
}

// averageSize returns the average size of a queue's messages according to its statistics, or 0.
func (m *run) averageSize(ctx context.Context, queue string) int64 {
	live, err := m.Client.Queue(ctx, m.VHost, queue)
	if err != nil || live.Messages == nil || *live.Messages == 0 {
		return 0
	}
	return live.Bytes / *live.Messages
}

// expectedTempQueueRisk is tempQueueRisk for the estimated demand.
func (m *run) expectedTempQueueRisk(ctx context.Context) (string, error) {
	policies, err := m.Client.View().Policies(ctx, m.VHost)
	if err != nil || len(m.names.TempQueue.PossibleEffects(policies)) == 0 {
		return "", err
	}
	d, err := m.estimateDemand(ctx, m.names.TempQueue.Capacity(policies).Bytes != rmqtopology.Unlimited)
	if err != nil {
		return "", err
	}
	return m.tempQueueRisk(ctx, d)
}

// tempQueueRisk describes a policy limit that the demand d approaches or exceeds, so that the temporary queue could
// drop or reject messages. It returns "" if there is none.
func (m *run) tempQueueRisk(ctx context.Context, d demand) (string, error) {
	policies, err := m.Client.View().Policies(ctx, m.VHost)
	needs := map[string]int64{
		rmqtopology.ArgMaxLength:      d.messages,
		rmqtopology.ArgMaxLengthBytes: d.bytes,
		rmqtopology.ArgMessageTTL:     d.duration.Milliseconds(),
		rmqtopology.ArgExpires:        expectedResumeDelay.Milliseconds(),
		rmqtopology.ArgDeliveryLimit:  expectedDeliveries,
	}
	// If the messages do not fit into the new queue, expect up to one redelivery for each of them, because every wait
	// for capacity requeues the prefetched messages.
	if d.messages > m.Queue.PlannedCapacity(policies).Messages {
		needs[rmqtopology.ArgDeliveryLimit] = max(expectedDeliveries, d.messages)
	}
	for _, e := range m.names.TempQueue.PossibleEffects(policies) {
		limit, parseErr := strconv.ParseInt(e.Effective, 10, 64)
		if need, isLimit := needs[e.Key]; isLimit && parseErr == nil && !fitsWithMargin(need, limit) {
			return fmt.Sprintf("the migration keeps about %d messages for %s in queue %q, for which %s sets %s = %d",
				d.messages, d.duration.Round(time.Second), m.names.TempQueue.Name, e.Policy, rmqtopology.PolicyKey(e.Key),
				limit), nil
		}
	}
	return "", err
}
