package rabbitmq

import (
	"context"
	"errors"
	"fmt"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	transport "github.com/redeliver/terraform-provider-redeliver/internal/consumer/rabbitmq"
	rabbitmqtransfer "github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
	"github.com/redeliver/terraform-provider-redeliver/internal/transfer"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Replay moves messages from the topic's dead-letter or parked queue to the work queue, or to the target in the
// options. A message is removed only after the broker has confirmed its copy and routed it to a queue. Replay is safe
// to interrupt; run it again to resume. Only messages in transit can be duplicated, and the report counts them.
//
// Messages that are not replayed stay in the queue. Replay scans at most as many messages as the queue had at the
// start, so a message that fails again is not replayed twice. It refuses a queue that may drop requeued messages: see
// [redeliver.ReplayOptions.AcceptLoss].
//
// It returns an error if it stopped early: ctx was done, a connection was lost, or the target accepts nothing. Failures
// of single messages are in the report and are not an error.
//
// It uses URL, Addresses, TLS, Manifest, ConnectionName and Consumer.Logger of cfg. The user needs read permission on
// the queue and write permission on the target exchange, which is "amq.default" unless the options name another.
func Replay(ctx context.Context, cfg Config, o redeliver.ReplayOptions) (redeliver.ReplayReport, error) {
	report := redeliver.ReplayReport{Left: -1, DryRun: o.DryRun}
	doc := cfg.Manifest.Contract()
	if doc.Topic == "" {
		return report, fmt.Errorf("replaying: %w", redeliver.ErrNoManifest)
	}
	queue, err := consumer.Replayed(doc, o.From)
	if err != nil {
		return report, fmt.Errorf("replaying: %w", err)
	}
	report.From = queue.Name
	broker, err := cfg.broker(doc, queue)
	if err != nil {
		return report, fmt.Errorf("replaying queue %q: %w", queue.Name, err)
	}
	log := cfg.Consumer.WithDefaults().Logger.With("topic", doc.Topic, "queue", queue.Name, "vhost", doc.VHost)
	log.Info("replaying", "dry_run", o.DryRun, "limit", o.Limit)
	t := replayOf(doc, o, queue.Name, broker)
	report.Exchange, report.RoutingKey = t.Exchange, t.RoutingKey
	if !o.AcceptLoss {
		t = rabbitmqtransfer.Guarded(doc, queue, t, rmqtopology.DeliveriesOf)
	}
	moved, err := rabbitmqtransfer.Move(ctx, t)
	if errors.Is(err, rmqtopology.ErrMayLose) {
		err = fmt.Errorf("%w; set AcceptLoss if a policy already does so (AMQP does not show policies), or to accept the loss", err)
	}
	fill(&report, moved)
	for _, f := range report.Failures {
		log.Warn("messages were not replayed and stay in the queue", "count", f.Count, "first_message_id", f.MessageID, "error", f.Err)
	}
	log.Info("replayed", "dry_run", o.DryRun, "found", report.Found, "replayed", report.Replayed, "skipped", report.Skipped,
		"failed", report.Failed, "doubtful", report.Doubtful, "left", report.Left)
	if err != nil {
		return report, fmt.Errorf("replaying queue %q of topic %q: %w", queue.Name, doc.Topic, rabbitmqtransfer.Advise(err))
	}
	return report, nil
}

// replayOf is the transfer that carries out a replay.
func replayOf(doc topology.Manifest, o redeliver.ReplayOptions, queue string, broker *transport.Broker) rabbitmqtransfer.Options {
	t := rabbitmqtransfer.Replay(doc, rabbitmqtransfer.Options{
		Dial: broker.Dial, Source: queue, Exchange: o.Exchange, RoutingKey: o.RoutingKey, Limit: o.Limit, DryRun: o.DryRun, Rate: o.Rate,
	}, o.KeepCount)
	if !o.OtherTopics {
		t.Own = rabbitmqtransfer.Own(doc)
	}
	if o.Filter != nil {
		t.Filter = func(d *amqp091.Delivery) bool {
			msg := consumer.ParseDead(transport.MessageOf(d), doc.Headers)
			msg.Topic = doc.Topic
			return o.Filter(&msg)
		}
	}
	if o.Progress != nil {
		t.Progress = func(moved transfer.Report) {
			report := redeliver.ReplayReport{From: queue, DryRun: o.DryRun, Exchange: t.Exchange, RoutingKey: t.RoutingKey}
			fill(&report, moved)
			o.Progress(report)
		}
	}
	return t
}

func fill(report *redeliver.ReplayReport, moved transfer.Report) {
	report.Found, report.Replayed, report.Skipped = moved.Found, moved.Moved, moved.Skipped
	report.Failed, report.Doubtful, report.Left = moved.Failed, moved.Doubtful, moved.Left
	report.Failures = nil
	for _, f := range moved.Failures {
		report.Failures = append(report.Failures, redeliver.ReplayFailure{
			Err: f.Err, MessageID: f.MessageID, Count: f.Count, Unknown: f.Unknown,
		})
	}
}
