package natsadmin

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// checkQuotas finds the limits of the account, the server and the stream that the wanted queue exceeds.
func (c *checker) checkQuotas(ctx context.Context, live liveQueue) error {
	// oldSettings has the settings of the stream that the change alters or deletes first. It is nil if the change needs
	// an additional stream.
	var oldSettings topology.JetStreamSettings
	switch {
	case live.stream != nil:
		oldSettings = live.stream.Settings()
	case c.Replace && !c.From.Existing && c.old.stream != nil:
		oldSettings = c.old.stream.Settings()
	}
	account, err := c.budget.readAccount(ctx, c.conn)
	if err != nil {
		return err
	}
	stream := c.To.StreamSettings
	if c.To.Existing {
		stream = oldSettings
	}
	var limits tier
	writesStream := c.Replace && !c.To.Existing || !maps.Equal(oldSettings, stream)
	if account != nil {
		_, limits, _ = account.tierOf(stream)
		if writesStream {
			c.checkAccount(account, oldSettings)
		}
	}
	if writesStream {
		if err := c.probeStream(ctx, oldSettings); err != nil {
			return err
		}
	}
	c.checkConsumerCount(live, limits.Limits.Consumers)
	return c.probeConsumer(ctx, live, limits.Limits.AckPending)
}

func (c *checker) checkAccount(a *account, oldSettings topology.JetStreamSettings) {
	to, want := *c.To, c.To.StreamSettings
	if _, _, hasTier := a.tierOf(want); !hasTier && c.HasDefaultReplicas {
		want = natstopology.WithReplicas(want, natstopology.DefaultReplicas)
	}
	tierName, t, ok := a.tierOf(want)
	if !ok {
		c.Addf(topology.ChangeConflicts, "The account allows no stream with %s replicas. Change replicas of stream %q.",
			want[natstopology.Replicas], to.Stream)
		return
	}
	if oldTier, _, _ := a.tierOf(oldSettings); t.Limits.Streams > 0 && (oldSettings == nil || oldTier != tierName) {
		total := c.budget.reserve("streams "+tierName, to, t.Streams, 1)
		c.AddIf(topology.ChangeConflicts, total > t.Limits.Streams,
			"The account allows %d streams, and with stream %q the apply needs %d. "+
				"Raise max_streams, or delete a stream in an earlier apply.", t.Limits.Streams, to.Stream, total)
	}
	size, storage := natstopology.LimitOf(want, natstopology.MaxBytes), want[natstopology.Storage]
	totalLimit, streamLimit := t.Limits.Storage, t.Limits.StoragePerStream
	if storage == natstopology.StorageMemory {
		totalLimit, streamLimit = t.Limits.Memory, t.Limits.MemoryPerStream
	}
	c.AddIf(topology.ChangeConflicts, t.Limits.MaxBytesRequired && size == 0,
		"The account requires max_bytes. Set it on stream %q.",
		to.Stream)
	c.AddIf(topology.ChangeConflicts, streamLimit > 0 && size > streamLimit,
		"The account allows at most %d bytes for each stream. Lower max_bytes of stream %q.", streamLimit, to.Stream)
	demand := max(0, a.reservation(want, tierName, storage)-a.reservation(oldSettings, tierName, storage))
	if totalLimit < 0 || demand == 0 && oldSettings != nil {
		return
	}
	var used int64
	for _, s := range a.streams {
		used += a.reservation(s.Settings(), tierName, storage)
	}
	total := c.budget.reserve(storage+" "+tierName, to, used, demand)
	if demand == 0 {
		total++ // a stream without max_bytes needs one free byte
	}
	c.AddIf(topology.ChangeConflicts, total > totalLimit,
		"The account allows %d bytes of %s storage, and with stream %q the apply reserves %d. "+
			"Lower max_bytes or replicas, or raise the account's limit.", totalLimit, storage, to.Stream, total)
}

// checkConsumerCount compares the stream's number of consumers with the limits of the stream and the account.
func (c *checker) checkConsumerCount(live liveQueue, limit int64) {
	if live.stream == nil {
		return
	}
	if streamLimit := live.stream.Config.Number("max_consumers"); streamLimit > 0 && (limit <= 0 || streamLimit < limit) {
		limit = streamLimit
	}
	hasConsumer := c.old.consumer != nil && c.From.Stream == c.To.Stream || live.consumer != nil
	needsSecondConsumer := c.replacesConsumer && !live.hasRetention(natstopology.RetentionWorkQueue) &&
		len(c.old.leftoverConsumers) == 0
	if limit > 0 && (!hasConsumer || needsSecondConsumer) {
		total := c.budget.reserve("consumers "+c.To.Stream, *c.To, int64(live.stream.State.Consumers), 1)
		c.AddIf(topology.ChangeConflicts, total > limit,
			"Stream %q allows %d consumers, and with consumer %q the apply needs %d. "+
				"Raise max_consumers, or delete a consumer in an earlier apply.", c.To.Stream, limit, c.To.Consumer, total)
	}
}

// The server's error codes that probes act on.
const (
	codeNoMemory  jetstream.ErrorCode = 10028
	codeNoStorage jetstream.ErrorCode = 10047
)

// refusalOf splits the result of a probe (a deliberately invalid create request) into the server's refusal, which may
// be empty, and any other error. A permission error is ignored, so the probe finds nothing for a user who may not
// write.
func refusalOf(err error) (jetstream.APIError, error) {
	if refusal, ok := errors.AsType[*jetstream.APIError](err); ok {
		return *refusal, nil
	} else if natsapi.IsDenied(err) {
		err = nil
	}
	return jetstream.APIError{}, err
}

// probeStream asks for the server's own limits. NATS has neither an API for them nor a dry run, so this sends a create
// with an invalid subject, which the server refuses after it has checked the limits.
func (c *checker) probeStream(ctx context.Context, oldSettings topology.JetStreamSettings) error {
	want := maps.Clone(c.To.StreamSettings)
	growth := natstopology.LimitOf(want, natstopology.MaxBytes)
	if oldSettings[natstopology.Storage] == want[natstopology.Storage] {
		growth -= natstopology.LimitOf(oldSettings, natstopology.MaxBytes)
	}
	want[natstopology.MaxBytes] = strconv.FormatInt(max(0, growth), 10)
	if natstopology.IsDefault(want, natstopology.DuplicateWindow) {
		delete(want, natstopology.DuplicateWindow)
	}
	err := sendStream(ctx, c.conn, create, c.To.Stream, natstopology.Stream.Write(nil, want).WithSubjects(".."))
	refusal, otherErr := refusalOf(err)
	isFull := (refusal.ErrorCode == codeNoMemory || refusal.ErrorCode == codeNoStorage) &&
		(oldSettings == nil || growth > 0)
	c.AddIf(topology.ChangeConflicts, isFull && !c.Has(topology.ChangeConflicts),
		"NATS refuses stream %q: %s. Lower max_bytes, or give the server more storage.",
		c.To.Stream, refusal.Description)
	c.AddIf(topology.ChangeConflicts, exceededLimit(err, natstopology.DuplicateWindow) > 0,
		"NATS refuses stream %q: %s. Shorten duplicate_window, or leave it out.",
		c.To.Stream, refusal.Description)
	return otherErr
}

// probeConsumer compares the consumer's settings with their limits. Like [checker.probeStream], it learns the server's
// limit from an invalid create request. That request must name an existing stream, so any other stream is used if the
// queue has none yet.
func (c *checker) probeConsumer(ctx context.Context, live liveQueue, accountLimit int64) error {
	to, stream := *c.To, live.stream
	if stream != nil {
		limit := stream.Config.ConsumerLimits().Number(natstopology.InactiveTimeout)
		c.AddIf(topology.ChangeConflicts, limit > 0 &&
			int64(natstopology.DurationOf(to.ConsumerSettings, natstopology.InactiveTimeout)) > limit,
			"Stream %q allows no inactive_threshold as long as that of consumer %q. Shorten it, or leave it out.",
			to.Stream, to.Consumer)
	}
	maxAckPending := natstopology.LimitOf(to.ConsumerSettings, natstopology.MaxAckPending)
	if maxAckPending == 0 || natstopology.IsDefault(to.ConsumerSettings, natstopology.MaxAckPending) {
		return nil
	}
	limits := []int64{accountLimit}
	if stream != nil {
		limits = append(limits, stream.Config.ConsumerLimits().Number(natstopology.MaxAckPending))
	} else if names, err := streamsWithSubject(ctx, c.conn, ""); err != nil {
		return err
	} else if len(names) > 0 {
		if other, err := c.conn.Stream(ctx, names[0]); err == nil {
			stream = &other
		}
	}
	if stream != nil {
		probe := natstopology.Consumer.Write(nil, topology.JetStreamSettings{
			natstopology.AckPolicy:     natstopology.AckExplicit,
			natstopology.MaxAckPending: strconv.FormatInt(maxAckPending, 10),
			natstopology.DeliverPolicy: "by_start_sequence", // invalid without a sequence
		})
		err := sendConsumer(ctx, c.conn, create, stream.Name(), to.Consumer, probe)
		if _, otherErr := refusalOf(err); otherErr != nil {
			return otherErr
		}
		limit := exceededLimit(err, natstopology.MaxAckPending)
		if limit != stream.Config.ConsumerLimits().Number(natstopology.MaxAckPending) {
			limits = append(limits, limit)
		}
	}
	limits = slices.DeleteFunc(limits, func(limit int64) bool { return limit <= 0 || maxAckPending <= limit })
	if len(limits) > 0 {
		c.Addf(topology.ChangeConflicts,
			"Consumer %q has max_ack_pending = %d, and NATS has a limit of %d. Lower it, or leave it out.",
			to.Consumer, maxAckPending, slices.Min(limits))
	}
	return nil
}
