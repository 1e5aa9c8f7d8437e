package nats

import (
	"context"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natstransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/natstransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Replay moves messages from the topic's dead-letter or parked queue back to its stream, under their original subjects
// or the one in the options' RoutingKey. If the stream has other consumers, the log names them. Those of this library
// skip the messages, unless AllGroups is set.
//
// It deletes a message only after the stream has confirmed the copy. It is safe to interrupt; run it again to resume.
// It ignores messages that arrive after it began. A replayed message keeps its ID and starts with a retry count of 0,
// so setting KeepCount is an error. Replay returns an error if it stopped early. Failures of single messages are in the
// report.
//
// It does not use cfg.Handler or most of cfg.Consumer. The user needs the permissions of the role operator.
func Replay(ctx context.Context, cfg Config, o redeliver.ReplayOptions) (redeliver.ReplayReport, error) {
	cfg.Manifest, _ = cfg.Manifest.Latest(ctx) // like a consumer, it uses the newest valid version
	transportCfg, err := cfg.transportConfig(topology.AccessOperator)
	if err != nil {
		return redeliver.ReplayReport{Left: -1, DryRun: o.DryRun}, fmt.Errorf("replaying: %w", err)
	}
	var conn *natsapi.Conn
	defer func() {
		if conn != nil {
			conn.Close()
		}
	}()
	return consumer.Replay[*natstransfer.Message]{
		Manifest: transportCfg.Manifest, Log: consumer.WithDefaults(cfg.Consumer).Logger,
		Message: func(_ topology.ManifestQueue, m *natstransfer.Message) redeliver.Message {
			return natstransport.MessageOf(m.Subject, m.Header, m.Data, m.Time)
		},
		Open: func(ctx context.Context, q topology.ManifestQueue) (transfer.Queue[*natstransfer.Message], error) {
			probe := natsapi.ProbeStream(q.JetStream.Stream)
			if conn, err = natsapi.DialServing(ctx, transportCfg.Connection, probe); err != nil {
				return nil, transportCfg.BindError(q, err)
			}
			return natstransfer.Open(conn, transportCfg.Manifest, q), nil
		},
	}.Run(ctx, o)
}
