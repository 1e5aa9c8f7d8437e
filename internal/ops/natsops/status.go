package natsops

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natstransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

func (t *topic) Verify(ctx context.Context) (verify.Report, error) {
	return natsadmin.Verify(ctx, t.conn, t.m)
}

// Statuses returns the status of each topic.
func (b *Broker) Statuses(ctx context.Context, manifests []topology.Manifest) ([]ops.Status, error) {
	return ops.EachStatus(ctx, b.Open, manifests)
}

func (t *topic) Status(ctx context.Context) (ops.Status, error) {
	queues := ops.QueuesOf(t.m)
	var refusal string
	var refusalErr error
	for i := range queues {
		q := &queues[i]
		js := q.Manifest.JetStream
		q.Objects = []string{js.Stream, js.Stream + "/" + js.Consumer}
		stream, err := t.conn.Stream(ctx, js.Stream)
		if err == nil {
			err = t.readQueue(ctx, q, stream)
		}
		switch {
		case natsapi.IsMissing(err):
			q.Missing = true
		case natsapi.IsDenied(err):
			q.UncheckedReason = err.Error()
		case err != nil:
			return ops.Status{}, err
		case q.Role == topology.RoleWork && q.State == "":
			refusal, refusalErr = t.refusals.Of(ctx, t.conn, stream)
		}
	}
	s := ops.NewStatus(t.m, queues, "On NATS, messages that wait for a retry count as unacked, "+
		"and pull requests are unknown under load.")
	s.ConsumerUnit = "pull request"
	s.ReportRefusal(refusal, refusalErr)
	return s, nil
}

func (t *topic) readQueue(ctx context.Context, q *ops.Queue, stream natsapi.Stream) error {
	js := q.Manifest.JetStream
	if stream.Cluster != nil && len(stream.Cluster.Replicas) > 0 && stream.Cluster.Leader == "" {
		q.State = "without a leader"
		return nil
	}
	if natstopology.IsClosed(js.Stream, stream.Settings()) {
		q.State = "closed by an interrupted delete (run terraform apply)"
	}
	if stream.State.Msgs > 0 && !js.Existing {
		q.Oldest = stream.State.FirstTime
	}
	c, err := t.conn.Consumer(ctx, js.Stream, js.Consumer)
	isConsumerMissing := errors.Is(err, jetstream.ErrConsumerNotFound)
	if err != nil && !isConsumerMissing {
		return err
	}
	// A dead-letter or parked queue works without a consumer.
	if isConsumerMissing && q.Role == topology.RoleWork {
		q.ReportMissingReader("consumer", js.Consumer, int64(natstransfer.Count(stream)))
		return nil
	}
	if pastMaxDeliver, err := t.conn.CountStranded(ctx, stream, c); pastMaxDeliver > 0 && err == nil {
		q.State = fmt.Sprintf("stuck with %d of its messages past max_deliver (if the application "+
			"dead-letters messages, as redeliver's consumer does, remove that limit and run terraform apply)",
			pastMaxDeliver)
	}
	unacked, total := int64(c.NumAckPending), int64(natstransfer.Count(stream))
	if q.Role == topology.RoleWork {
		total = int64(c.NumPending) + unacked //nolint:gosec // no stream has 2^63 messages
	}
	q.Messages, q.Unacked, q.Ready = &total, &unacked, new(max(0, total-unacked))
	activity := consumerActivity{Consumer: c, oldest: q.Oldest}
	// NATS does not count clients, so use the number of waiting pull requests. A busy client has none waiting, so set
	// the number only if the consumer is unused or has caught up. Otherwise it stays unknown.
	if !activity.hasClient() && activity.isInactive() && (unacked == 0 || q.Role != topology.RoleWork) ||
		c.NumWaiting > 0 && c.NumPending == 0 {
		q.Consumers = &c.NumWaiting
	}
	if q.Role == topology.RoleWork {
		q.Due, q.Redelivered = q.Ready, min(unacked, int64(c.NumRedelivered))
		activity.report(q)
	}
	return nil
}
