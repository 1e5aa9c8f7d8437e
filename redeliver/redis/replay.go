package redis

import (
	"context"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redistransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/redistransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Replay moves messages from the topic's dead-letter or parked queue back to its stream. The log names the stream's
// other groups. Their consumers of this library skip the messages, unless AllGroups is set.
//
// One Lua script adds each copy and deletes its original. Replay is safe to interrupt; run it again to resume. It
// ignores messages that arrive after it began. A replayed message keeps its ID and starts with a retry count of 0, so
// setting KeepCount is an error. Replay returns an error if it stopped early. Failures of single messages are in the
// report.
//
// It does not use cfg.Handler or most of cfg.Consumer. The user needs the permissions of the role operator.
func Replay(ctx context.Context, cfg Config, o redeliver.ReplayOptions) (redeliver.ReplayReport, error) {
	cfg.Manifest, _ = cfg.Manifest.Latest(ctx) // like a consumer, it uses the newest valid version
	transportCfg, err := cfg.transportConfig()
	if err != nil {
		return redeliver.ReplayReport{Left: -1, DryRun: o.DryRun}, fmt.Errorf("replaying: %w", err)
	}
	var conn *redisapi.Conn
	defer func() {
		if conn != nil {
			_ = conn.Close()
		}
	}()
	return consumer.Replay[*redistransfer.Entry]{
		Manifest: transportCfg.Manifest, Log: consumer.WithDefaults(cfg.Consumer).Logger,
		Message: func(q topology.ManifestQueue, e *redistransfer.Entry) redeliver.Message {
			return redistransport.MessageOf(e.ID, q.Redis.BodyField, e.Fields)
		},
		Open: func(ctx context.Context, q topology.ManifestQueue) (transfer.Queue[*redistransfer.Entry], error) {
			if conn, err = transportCfg.Dial(ctx); err != nil {
				return nil, transportCfg.BindError(q, err)
			}
			return redistransfer.Open(conn, transportCfg.Manifest, q), nil
		},
	}.Run(ctx, o)
}
