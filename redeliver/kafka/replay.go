package kafka

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkatransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/kafkatransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Replay copies messages from the topic's dead-letter or parked queue to its replay topic, which only its group reads.
// Without a replay topic they go to the work topic. Every group then receives them, and the log names the other groups.
//
// Kafka cannot delete single records, so a cursor (a group's committed position) marks them as replayed. The cursor
// moves past a record after all in-sync replicas have its copy, and the record stays until the retention of its Kafka
// topic ends. Replay refuses to run while [HandleDead] is running.
//
// Replay is safe to interrupt; run it again to resume. It ignores messages that arrive after it began. A replayed
// message keeps its ID and key and starts with a retry count of 0, so setting KeepCount is an error. Replay returns an
// error if it stopped early. Failures of single messages are in the report.
//
// It does not use cfg.Handler or most of cfg.Consumer. The user needs the ACLs of the role operator.
func Replay(ctx context.Context, cfg Config, o redeliver.ReplayOptions) (redeliver.ReplayReport, error) {
	cfg.Manifest, _ = cfg.Manifest.Latest(ctx) // like a consumer, it uses the newest valid version
	transportCfg, err := cfg.transportConfig()
	if err != nil {
		return redeliver.ReplayReport{Left: -1, DryRun: o.DryRun}, fmt.Errorf("replaying: %w", err)
	}
	var client *kgo.Client
	defer func() {
		if client != nil {
			client.Close()
		}
	}()
	return consumer.Replay[*kgo.Record]{
		Manifest: transportCfg.Manifest, Log: consumer.WithDefaults(cfg.Consumer).Logger,
		Message: func(_ topology.ManifestQueue, r *kgo.Record) redeliver.Message { return kafkatransport.MessageOf(r) },
		Open: func(ctx context.Context, q topology.ManifestQueue) (transfer.Queue[*kgo.Record], error) {
			if client, err = kafkaapi.DialMajority(ctx, transportCfg.Connection); err != nil {
				return nil, err
			}
			return kafkatransfer.Open(client, transportCfg.Manifest, q), nil
		},
	}.Run(ctx, o)
}
