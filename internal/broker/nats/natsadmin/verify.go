package natsadmin

import (
	"cmp"
	"context"
	"errors"
	"strconv"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// The kinds of objects on NATS.
const (
	Stream   verify.Kind = "stream"
	Consumer verify.Kind = "consumer"
)

// Verify reads each stream and consumer of a topic. An object that the user may not read is reported as unknown, and
// causes no error.
func Verify(ctx context.Context, conn *natsapi.Conn, m topology.Manifest) (verify.Report, error) {
	r := report{Report: verify.Report{Topic: m.Topic}}
	for _, role := range []topology.Role{topology.RoleWork, topology.RoleDeadLetter, topology.RoleParked} {
		if err := r.addQueue(ctx, conn, m, role); err != nil {
			return verify.Report{}, err
		}
	}

	r.AddHazards(natstopology.CopyHazards(r.queues)...)
	if len(r.queues) > 0 && r.queues[0].Role == topology.RoleWork {
		work := r.queues[0]
		for _, q := range r.queues[1:] {
			r.AddHazards(natstopology.ReplicaHazards(work.Want.Stream, natstopology.Stream.Read(work.Stream),
				q.Want.Stream, natstopology.Stream.Read(q.Stream))...)
		}
	}
	return r.Report, nil
}

// NewLiveQueue prepares a queue for its judgment. The consumer is empty if it is missing.
func NewLiveQueue(
	role topology.Role, want topology.JetStreamQueue, stream natsapi.Stream, consumer natsapi.Consumer,
) natstopology.LiveQueue {
	return natstopology.LiveQueue{
		Role: role, Want: want, Stream: stream.Config, Consumer: consumer.Config, IsPaused: consumer.Paused,
		Messages: stream.State.Msgs, Bytes: stream.State.Bytes, Consumers: stream.State.Consumers,
	}
}

// IsSingleServer reports whether JetStream runs on the connected server alone.
func IsSingleServer(conn *natsapi.Conn) bool {
	return conn.ConnectedClusterName() == "" && (conn.Domain == "" || conn.Domain == conn.ConnectedDomain())
}

type report struct {
	verify.Report
	// queues has the queues whose streams were read.
	queues []natstopology.LiveQueue
}

// addQueue adds the stream and the consumer of the queue with this role, if the topic has one.
func (r *report) addQueue(ctx context.Context, conn *natsapi.Conn, m topology.Manifest, role topology.Role) error {
	q := natstopology.QueueOf(m, role)
	if q == nil {
		return nil
	}

	stream, err := conn.Stream(ctx, q.Stream)
	err = cmp.Or(err, stream.CheckLeader())
	if ignoreMissing(err) != nil && !natsapi.IsDenied(err) {
		return err
	}
	consumer, consumerErr := conn.Consumer(ctx, q.Stream, q.Consumer)

	o := verify.Object{Kind: Stream, Name: q.Stream, Role: role}
	if err == nil {
		total := int64(stream.State.Msgs) //nolint:gosec // no stream has 2^63 messages
		o.Messages = &verify.Depth{Queue: q.Stream, Total: total, Exists: true, Known: true}
		o.Differences = r.judge(m, NewLiveQueue(role, expectedOf(*q, stream, IsSingleServer(conn)), stream, consumer))
		if IsSingleServer(conn) {
			r.AcceptOneReplica(&o, natstopology.Replicas)
		}
	}
	if err := r.add(o, err); err != nil {
		return err
	}

	r.Caution(stream.Config.CapWarnings("Stream " + strconv.Quote(q.Stream))...)
	r.Caution(consumer.Config.CapWarnings("Consumer " + strconv.Quote(q.Consumer))...)

	o = verify.Object{Kind: Consumer, Name: q.Stream + "/" + q.Consumer, Role: role}
	if natsapi.IsMissing(consumerErr) && err == nil && role == topology.RoleWork {
		o.Absence = natstopology.DeletedConsumerEffect(
			stream.Settings()[natstopology.Retention], q.ConsumerSettings[natstopology.DeliverPolicy])
	}
	if consumerErr == nil && q.ConsumerSettings != nil {
		var live topology.JetStreamSettings
		live, consumerErr = conn.ComparableSettings(ctx, stream, consumer, q.ConsumerSettings)
		o.Differences = natstopology.Consumer.Diff(q.ConsumerSettings, live)
	}
	return r.add(o, consumerErr)
}

// expectedOf returns a manifest's queue with the replicas that its stream got instead of the default. A single server
// needs no note for that, which another client may have removed.
func expectedOf(q topology.JetStreamQueue, stream natsapi.Stream, isSingleServer bool) topology.JetStreamQueue {
	isDefault := natstopology.LimitOf(q.StreamSettings, natstopology.Replicas) == natstopology.DefaultReplicas
	isLowered := isSingleServer || stream.Config.HasLoweredReplicas()
	if isDefault && isLowered {
		q.StreamSettings = natstopology.WithReplicas(q.StreamSettings, int(stream.Config.Number(natstopology.Replicas)))
	}
	return q
}

func (r *report) add(o verify.Object, err error) error {
	switch _, denied := errors.AsType[*natsapi.PermissionError](err); {
	case denied:
		o.Status, r.Unseen = verify.Unknown, append(r.Unseen, err.Error())
	case natsapi.IsMissing(err):
		o.Status = verify.Missing
		if o.Kind == Stream {
			o.Absence = topology.Finding{Loss: topology.LossCertain, Effect: natstopology.DeletedStreamEffect(o.Role)}
		}
	case err != nil:
		return err
	case len(o.Differences) > 0:
		o.Status = verify.Drifted
	default:
		o.Status = verify.Present
	}
	r.Objects = append(r.Objects, o)
	return nil
}

// judge adds a queue's hazards and notes, and returns its stream's differences. A stream that is managed elsewhere
// differs only by a max_age that is too short for the retries.
func (r *report) judge(m topology.Manifest, q natstopology.LiveQueue) []topology.Difference {
	if len(r.queues) > 0 && r.queues[0].Role == topology.RoleWork {
		q.Work = natstopology.Stream.Read(r.queues[0].Stream)
	}

	judgment := natstopology.Judge(q)
	r.queues = append(r.queues, q)
	r.AddHazards(judgment.Hazards...)
	r.Tolerated = append(r.Tolerated, judgment.Tolerated...)
	if !q.Want.Existing {
		return judgment.Differences
	}

	live := natstopology.Stream.Read(q.Stream)
	if err := natstopology.CheckMaxAge(m.Topic, natstopology.DurationOf(live, natstopology.MaxAge), m.Retry); err != nil {
		return []topology.Difference{{
			Key: natstopology.MaxAge, Want: "longer than the retries", Live: live[natstopology.MaxAge],
			Meaning: topology.ChangesBehaviour, Loss: topology.LossPossible,
			Explanation: "The stream deletes messages before their last retry.", Cause: err.Error() + ".",
		}}
	}
	return nil
}
