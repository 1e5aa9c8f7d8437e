package sqs

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqstransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/sqstransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Replay moves messages from the topic's dead-letter or parked queue to the work queue, or to the queue in the options'
// RoutingKey.
//
// To replay all dead letters at full speed, it starts an SQS message move task, which may also move messages that
// arrive while it runs. If ctx ends, the task is cancelled, and moved messages stay moved. It starts no task under the
// shove convention, because a task would not reset the retry count that the shove library stores in the message.
//
// With a filter, a limit, a rate or a dry run, or from a parked queue, it sends each message and deletes it after SQS
// has accepted the copy. This is safe to interrupt; run it again to resume. Only messages in transit can be duplicated,
// and the report counts them. It ignores messages sent after it began. A filter or a dry run raises the receive count
// of the messages that stay, so both need AcceptLoss on a queue that has a redrive policy of its own.
//
// Either way, a replayed message has a new id and a retry count of 0, so setting KeepCount is an error. Replay returns
// an error if it stopped early or could not reach some messages. In a FIFO queue, for example, a message that stays
// hides those behind it in its group. Failures of single messages are in the report and are not an error.
//
// It does not use cfg.Handler or most of cfg.Consumer. The caller needs what build_iam_policy returns for the role
// operator.
func Replay(ctx context.Context, cfg Config, o redeliver.ReplayOptions) (redeliver.ReplayReport, error) {
	cfg.Manifest, _ = cfg.Manifest.Latest(ctx) // like a consumer, it uses the newest valid version
	doc, err := cfg.sqsManifest()
	if err != nil {
		return redeliver.ReplayReport{Left: -1, DryRun: o.DryRun}, fmt.Errorf("replaying: %w", err)
	}
	client, err := cfg.client(ctx, doc)
	defer client.CloseIdle()
	return consumer.Replay[*types.Message]{
		Manifest: doc, Log: consumer.WithDefaults(cfg.Consumer).Logger, KeyIsQueue: true,
		Message: func(_ topology.ManifestQueue, m *types.Message) redeliver.Message { return sqstransport.MessageOf(m) },
		Open: func(_ context.Context, q topology.ManifestQueue) (transfer.Queue[*types.Message], error) {
			return sqstransfer.Open(client.Client, doc, q), err
		},
	}.Run(ctx, o)
}
