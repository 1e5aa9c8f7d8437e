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
	// before is the stream that the change alters or deletes first; nil if the change needs one more stream.
	var before topology.JetStreamSettings
	switch {
	case live.stream != nil:
		before = live.stream.Settings()
	case c.Replace && !c.From.Existing && c.old.stream != nil:
		before = c.old.stream.Settings()
	}
	account, err := c.budget.read(ctx, c.conn)
	if err != nil {
		return err
	}
	stream := c.To.StreamSettings
	if c.To.Existing {
		stream = before
	}
	var limits tier
	writesStream := c.Replace && !c.To.Existing || !maps.Equal(before, stream)
	if account != nil {
		if _, limits, _ = account.tierOf(stream); writesStream {
			c.checkAccount(account, before)
		}
	}
	if writesStream {
		if err := c.probeStream(ctx, before); err != nil {
			return err
		}
	}
	c.checkConsumerCount(live, limits.Limits.Consumers)
	return c.probeConsumer(ctx, live, limits.Limits.AckPending)
}

func (c *checker) checkAccount(a *account, before topology.JetStreamSettings) {
	to, want := *c.To, c.To.StreamSettings
	name, t, ok := a.tierOf(want)
	if !ok {
		add(&c.Conflicts, true, "The account allows no stream with %s replicas. Change replicas of stream %q.",
			want[natstopology.Replicas], to.Stream)
		return
	}
	if was, _, _ := a.tierOf(before); t.Limits.Streams > 0 && (before == nil || was != name) {
		total := c.budget.take("streams "+name, to, t.Streams, 1)
		add(&c.Conflicts, total > t.Limits.Streams,
			"The account allows %d streams, and with stream %q the apply needs %d. "+
				"Raise max_streams, or delete a stream in an earlier apply.", t.Limits.Streams, to.Stream, total)
	}
	size, storage := natstopology.LimitOf(want, natstopology.MaxBytes), want[natstopology.Storage]
	all, each := t.Limits.Storage, t.Limits.StoragePerStream
	if storage == natstopology.StorageMemory {
		all, each = t.Limits.Memory, t.Limits.MemoryPerStream
	}
	add(&c.Conflicts, t.Limits.MaxBytesRequired && size == 0, "The account requires max_bytes. Set it on stream %q.",
		to.Stream)
	add(&c.Conflicts, each > 0 && size > each,
		"The account allows at most %d bytes for each stream. Lower max_bytes of stream %q.", each, to.Stream)
	demand := max(0, a.reservation(want, name, storage)-a.reservation(before, name, storage))
	if all < 0 || demand == 0 && before != nil {
		return
	}
	var used int64
	for _, s := range a.streams {
		used += a.reservation(s.Settings(), name, storage)
	}
	total := c.budget.take(storage+" "+name, to, used, demand)
	if demand == 0 {
		total++ // a stream without max_bytes needs one free byte
	}
	add(&c.Conflicts, total > all,
		"The account allows %d bytes of %s storage, and with stream %q the apply reserves %d. "+
			"Lower max_bytes or replicas, or raise the account's limit.", all, storage, to.Stream, total)
}

// checkConsumerCount compares the consumers of the stream with its own limit and the account's.
func (c *checker) checkConsumerCount(live liveQueue, limit int64) {
	if live.stream == nil {
		return
	}
	if own := live.stream.Config.Number("max_consumers"); own > 0 && (limit <= 0 || own < limit) {
		limit = own
	}
	has := c.old.consumer != nil && c.From.Stream == c.To.Stream || live.consumer != nil
	overlaps := c.replacesConsumer && !live.has(natstopology.RetentionWorkQueue) && len(c.old.spare) == 0
	if limit > 0 && (!has || overlaps) {
		total := c.budget.take("consumers "+c.To.Stream, *c.To, int64(live.stream.State.Consumers), 1)
		add(&c.Conflicts, total > limit, "Stream %q allows %d consumers, and with consumer %q the apply needs %d. "+
			"Raise max_consumers, or delete a consumer in an earlier apply.", c.To.Stream, limit, c.To.Consumer, total)
	}
}

// The server's error codes that probes act on.
const (
	codeNoMemory  jetstream.ErrorCode = 10028
	codeNoStorage jetstream.ErrorCode = 10047
)

// refusalOf splits the result of a probe into the server's refusal, which may be empty, and any other error. A user who
// may not write cannot probe.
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
func (c *checker) probeStream(ctx context.Context, before topology.JetStreamSettings) error {
	want := maps.Clone(c.To.StreamSettings)
	growth := natstopology.LimitOf(want, natstopology.MaxBytes)
	if before[natstopology.Storage] == want[natstopology.Storage] {
		growth -= natstopology.LimitOf(before, natstopology.MaxBytes)
	}
	want[natstopology.MaxBytes] = strconv.FormatInt(max(0, growth), 10)
	if natstopology.IsDefault(want, natstopology.DuplicateWindow) {
		delete(want, natstopology.DuplicateWindow)
	}
	err := sendStream(ctx, c.conn, create, c.To.Stream, natstopology.Stream.Write(nil, want).WithSubjects(".."))
	refusal, failure := refusalOf(err)
	full := (refusal.ErrorCode == codeNoMemory || refusal.ErrorCode == codeNoStorage) && (before == nil || growth > 0)
	add(&c.Conflicts, full && len(c.Conflicts) == 0,
		"NATS refuses stream %q: %s. Lower max_bytes, or give the server more storage.",
		c.To.Stream, refusal.Description)
	add(&c.Conflicts, exceeded(err, natstopology.DuplicateWindow) > 0,
		"NATS refuses stream %q: %s. Shorten duplicate_window, or leave it out.",
		c.To.Stream, refusal.Description)
	return failure
}

// probeConsumer compares the consumer's settings with their limits. It asks for the server's own limit in the manner of
// [checker.probeStream], which needs some stream that exists.
func (c *checker) probeConsumer(ctx context.Context, live liveQueue, accountLimit int64) error {
	to, stream := *c.To, live.stream
	if stream != nil {
		limit := stream.Config.ConsumerLimits().Number(natstopology.InactiveTimeout)
		add(&c.Conflicts, limit > 0 &&
			int64(natstopology.DurationOf(to.ConsumerSettings, natstopology.InactiveTimeout)) > limit,
			"Stream %q allows no inactive_threshold as long as that of consumer %q. Shorten it, or leave it out.",
			to.Stream, to.Consumer)
	}
	pending := natstopology.LimitOf(to.ConsumerSettings, natstopology.MaxAckPending)
	if pending == 0 || natstopology.IsDefault(to.ConsumerSettings, natstopology.MaxAckPending) {
		return nil
	}
	limits := []int64{accountLimit}
	if stream != nil {
		limits = append(limits, stream.Config.ConsumerLimits().Number(natstopology.MaxAckPending))
	} else if names, err := streamsOf(ctx, c.conn, ""); err != nil {
		return err
	} else if len(names) > 0 {
		if other, err := c.conn.Stream(ctx, names[0]); err == nil {
			stream = &other
		}
	}
	if stream != nil {
		probe := natstopology.Consumer.Write(nil, topology.JetStreamSettings{
			natstopology.AckPolicy:     natstopology.AckExplicit,
			natstopology.MaxAckPending: strconv.FormatInt(pending, 10),
			natstopology.DeliverPolicy: "by_start_sequence", // invalid without a sequence
		})
		err := sendConsumer(ctx, c.conn, create, stream.Name(), to.Consumer, probe)
		if _, failure := refusalOf(err); failure != nil {
			return failure
		}
		limit := exceeded(err, natstopology.MaxAckPending)
		if limit != stream.Config.ConsumerLimits().Number(natstopology.MaxAckPending) {
			limits = append(limits, limit)
		}
	}
	limits = slices.DeleteFunc(limits, func(limit int64) bool { return limit <= 0 || pending <= limit })
	if len(limits) > 0 {
		add(&c.Conflicts, true,
			"Consumer %q has max_ack_pending = %d, and NATS has a limit of %d. Lower it, or leave it out.",
			to.Consumer, pending, slices.Min(limits))
	}
	return nil
}
