package sqs

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	transport "github.com/redeliver/terraform-provider-redeliver/internal/consumer/sqs"
	sqstransfer "github.com/redeliver/terraform-provider-redeliver/internal/sqs/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	sqstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/sqs"
	"github.com/redeliver/terraform-provider-redeliver/internal/transfer"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Replay moves messages from the topic's dead-letter or parked queue to the work queue, or to the queue in the options'
// RoutingKey.
//
// To replay all dead letters, it starts an SQS message move task. If ctx ends, the task is cancelled, and moved
// messages stay moved.
//
// With a filter, a limit or a dry run, or from a parked queue, it sends each message and deletes it after SQS has
// accepted the copy. This is safe to interrupt; run it again to resume. Only messages in transit can be duplicated, and
// the report counts them. It ignores messages sent after it began, and continues until it finds no more, because SQS
// counts are approximate. In a FIFO queue, a message that stays hides those behind it in its group. At a rate below ten
// per second, each receive is limited to one second's messages.
//
// Either way, a replayed message has a new id and a count of 0, so KeepCount is an error. Replay returns an error if it
// stopped early. Failures of single messages are in the report and are not an error.
//
// It does not use cfg.Handler or most of cfg.Consumer. The caller needs what build_iam_policy returns for the role
// operator.
func Replay(ctx context.Context, cfg Config, o redeliver.ReplayOptions) (redeliver.ReplayReport, error) {
	report := redeliver.ReplayReport{Left: -1, DryRun: o.DryRun}
	doc, err := cfg.contract()
	if err != nil {
		return report, fmt.Errorf("replaying: %w", err)
	}
	source, err := consumer.Replayed(doc, o.From)
	if err != nil {
		return report, fmt.Errorf("replaying: %w", err)
	}
	report.From = source.Name
	target, err := targetOf(doc, o)
	if err != nil {
		return report, fmt.Errorf("replaying queue %q: %w", source.Name, err)
	}
	report.RoutingKey = target.Name
	client, err := cfg.client(ctx, doc)
	if err != nil {
		return report, fmt.Errorf("replaying queue %q: %w", source.Name, err)
	}
	t := sqstransfer.Options{
		Client: client, Source: sqstransfer.Queue{Name: source.Name, URL: source.URL, ARN: source.ARN}, Target: target,
		FIFO: doc.WorkQueue.Type == sqstopology.FIFO, Limit: o.Limit, DryRun: o.DryRun, Rate: o.Rate, System: transport.SystemAttributes(),
		Without: append(doc.Headers.Counts(), doc.Headers.FirstSeen),
	}
	if o.Filter != nil {
		t.Filter = func(m *types.Message) bool {
			msg := consumer.ParseDead(transport.MessageOf(m), doc.Headers)
			msg.Topic = doc.Topic
			return o.Filter(&msg)
		}
	}
	if o.Progress != nil {
		t.Progress = func(moved transfer.Report) {
			so := redeliver.ReplayReport{From: source.Name, DryRun: o.DryRun, RoutingKey: target.Name}
			consumer.FillReplay(&so, moved)
			o.Progress(so)
		}
	}
	log := cfg.Consumer.WithDefaults().Logger.With("topic", doc.Topic, "queue", source.Name, "target", target.Name)
	if !o.OtherTopics {
		t.Own = transport.Own(doc)
	}
	move := sqstransfer.Move
	if o.From != redeliver.ReplayParked && doc.Final == topology.FinalBroker && o.RoutingKey == "" && t.Native() {
		move = sqstransfer.Replay
	}
	log.Info("replaying", "dry_run", o.DryRun, "limit", o.Limit)
	moved, err := move(ctx, t)
	consumer.FillReplay(&report, moved)
	consumer.LogReplay(log, report)
	if err != nil {
		return report, fmt.Errorf("replaying queue %q of topic %q: %w", source.Name, doc.Topic, err)
	}
	return report, nil
}

// targetOf is where messages go: the work queue, or another queue of the same
// account and region.
func targetOf(doc topology.Manifest, o redeliver.ReplayOptions) (sqstransfer.Queue, error) {
	work := sqstransfer.Queue{Name: doc.WorkQueue.Name, URL: doc.WorkQueue.URL, ARN: doc.WorkQueue.ARN}
	switch {
	case o.Exchange != "":
		return work, errors.New("there are no exchanges on Amazon SQS; name a queue in RoutingKey")
	case o.KeepCount:
		return work, errors.New("a moved message starts with a new receive count on Amazon SQS: leave KeepCount unset")
	case o.RoutingKey == "":
		return work, nil
	default:
		return sqstransfer.Queue{
			Name: o.RoutingKey, URL: strings.TrimSuffix(work.URL, work.Name) + o.RoutingKey, ARN: strings.TrimSuffix(work.ARN, work.Name) + o.RoutingKey,
		}, nil
	}
}
