package rabbitmq

import (
	"context"
	"errors"
	"fmt"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqtransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/rmqtransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Replay moves messages from the topic's dead-letter or parked queue to the work queue, or to the target in the
// options. A message is removed only after the broker has confirmed its copy and routed it to a queue. Replay is safe
// to interrupt; run it again to resume. Only messages in transit can be duplicated, and the report counts them.
//
// Messages that are not replayed stay in the queue. Replay scans at most as many messages as the queue had at the
// start, so a message that fails again is not replayed twice. If a requeue could exceed the queue's delivery limit, it
// copies the message to the back of the queue instead. It refuses to start if it may lose messages: see
// [redeliver.ReplayOptions.AcceptLoss].
//
// AMQP shows neither policies nor bindings. Replay therefore also copies a message whose delivery count suggests that a
// policy's limit is near. If it may not write to "amq.default", it stops at a message that may be over such a limit,
// and reports whether the broker dropped it.
//
// Nor can Replay see a length limit that a policy sets on the target. If the target queue does not dead-letter, Replay
// therefore sends one message at a time. It stops if a queue without consumers does not grow. If the queue has
// consumers, it waits for them instead of building a backlog, and stops if they leave or take nothing for three
// minutes. It cannot see a policy's TTL, or the queues behind another exchange; the command redeliver can.
//
// It returns an error if it stopped early: ctx was done, a connection was lost, the target accepts nothing or is full,
// or another consumer took messages. Failures of single messages are in the report and are not an error.
//
// It uses URL, Addresses, TLS, Manifest, ConnectionName and Consumer.Logger of cfg. The user needs read permission on
// the queue and write permission on the target exchange, which is "amq.default" unless the options name another.
//
// Under the convention custom, Replay refuses a work queue without x-dead-letter-routing-key, unless the options name
// an exchange. On RabbitMQ 4, it also refuses the dead-letter queue, which might be a quorum queue with the default
// delivery limit. So does [HandleDead]. Set AcceptLoss after "redeliver verify" reports no warning.
func Replay(ctx context.Context, cfg Config, o redeliver.ReplayOptions) (redeliver.ReplayReport, error) {
	cfg.Manifest, _ = cfg.Manifest.Latest(ctx) // like a consumer, it uses the newest valid version
	doc := topology.ManifestOf(cfg.Manifest)
	if doc.Topic == "" {
		return redeliver.ReplayReport{Left: -1, DryRun: o.DryRun}, fmt.Errorf("replaying: %w", redeliver.ErrNoManifest)
	}
	report, err := consumer.Replay[*amqp091.Delivery]{
		Manifest: doc, Log: consumer.WithDefaults(cfg.Consumer).Logger.With("vhost", doc.VHost), KeyIsQueue: true,
		Message: func(_ topology.ManifestQueue, d *amqp091.Delivery) redeliver.Message {
			return rmqtransport.MessageOf(d)
		},
		Open: func(_ context.Context, q topology.ManifestQueue) (transfer.Queue[*amqp091.Delivery], error) {
			broker, err := cfg.newBroker(doc, q)
			if err != nil {
				return nil, err
			}
			return rmqtransfer.Open(rmqtransfer.Config{Dial: broker.Dial, EmptyKey: true, NoTestRead: o.NoTestRead}, doc, q), nil
		},
	}.Run(ctx, o)
	if errors.Is(err, rmqtopology.ErrMayLose) {
		return report, fmt.Errorf("%w; set AcceptLoss if a policy removes the risk (AMQP does not show policies), "+
			"or to accept the loss", err)
	}
	return report, rmqtransfer.Advise(err)
}
