package kafkatransfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// Selection says which records a run (one scan, move or purge) processes, and how fast.
type Selection = transfer.Selection[*kgo.Record]

type queue struct {
	client   *kgo.Client
	manifest topology.Manifest
	source   topology.KafkaQueue
}

// Open opens a topic's dead-letter or parked queue. A run that writes opens further clients with the options of client,
// which must not consume.
func Open(client *kgo.Client, m topology.Manifest, source topology.ManifestQueue) transfer.Queue[*kgo.Record] {
	q := queue{client, m, *source.Kafka}
	// Track the moved and purged records in a dedicated group. A manifest that was inferred from the cluster may name
	// the application's consumer group, whose offsets must not move.
	if m.Discovery != nil {
		q.source.Group = kafkatopology.CursorGroup(q.source.Topic)
	}
	return q
}

func (queue) Abilities() transfer.Abilities { return transfer.Abilities{Broker: "Kafka"} }

func (q queue) Run(ctx context.Context, to transfer.Target, s Selection) (transfer.Report, error) {
	r := &run{Selection: s, Report: transfer.Report{Left: -1}}
	defer r.close()
	if err := q.prepare(ctx, r, to); err != nil {
		return r.Report, cmp.Or(context.Cause(ctx), withACLAdvice(err))
	}
	err := r.run(ctx)
	return r.Report, withACLAdvice(err)
}

// prepare runs every check before anything changes.
func (q queue) prepare(ctx context.Context, r *run, to transfer.Target) (err error) {
	if err := transfer.ValidatePace(r.Limit, r.Rate); err != nil {
		return err
	}
	if r.source, err = openSource(ctx, q.client, q.source); err != nil {
		return err
	}
	if to.IsSet() {
		target := TargetOf(q.manifest, to)
		if target.Topic == q.source.Topic {
			return errors.New("the target is the source queue")
		}
		if r.route, err = OpenRoute(ctx, q.client, target); err != nil {
			return err
		}
		r.RoutingKey = target.Topic
	}
	r.cursor = &cursorWriter{source: r.source, metadataLimit: progress.MaxMetadata}
	r.requeuer = &requeuer{cursor: r.cursor, acceptLoss: to.AcceptLoss}
	r.usesCursor = r.route != nil || r.Discard
	if r.DryRun {
		return nil
	}
	if err := r.cursor.acquire(ctx); err != nil {
		return err
	}
	return r.rehearse(ctx)
}

// withACLAdvice adds the fix to an error that an ACL caused.
func withACLAdvice(err error) error {
	if kafkaapi.IsDenied(err) {
		return fmt.Errorf("%w; redeliver permissions MANIFEST --role operator prints the ACLs to add", err)
	}
	return err
}
