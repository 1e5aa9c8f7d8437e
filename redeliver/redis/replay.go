package redis

import (
	"context"
	"errors"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	transport "github.com/redeliver/terraform-provider-redeliver/internal/consumer/redis"
	redistransfer "github.com/redeliver/terraform-provider-redeliver/internal/redis/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/transfer"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Replay moves messages from the topic's dead-letter or parked queue back to its stream. Other groups of the stream receive
// them too, and the log names those.
//
// One script adds each copy and deletes its original. Replay is safe to interrupt; run it again to resume. It
// ignores messages that arrive after it began. A replayed message keeps its ID and starts with a count of 0, so KeepCount
// is an error. Replay returns an error if it stopped early. Failures of single messages are in the report.
//
// It does not use cfg.Handler or most of cfg.Consumer. The user needs the permissions of the role operator.
func Replay(ctx context.Context, cfg Config, o redeliver.ReplayOptions) (redeliver.ReplayReport, error) {
	report := redeliver.ReplayReport{Left: -1, DryRun: o.DryRun}
	to, err := cfg.connection()
	if err != nil {
		return report, fmt.Errorf("replaying: %w", err)
	}
	doc := to.Manifest
	source, err := consumer.Replayed(doc, o.From)
	switch {
	case err != nil:
	case o.Exchange != "" || o.RoutingKey != "":
		err = errors.New("a replay on Redis goes to the topic's stream: leave Exchange and RoutingKey empty")
	case o.KeepCount:
		err = errors.New("a replayed message starts with a new delivery count on Redis: leave KeepCount unset")
	}
	if err != nil {
		return report, fmt.Errorf("replaying: %w", err)
	}
	conn, err := to.Dial(ctx)
	if err != nil {
		report.From, report.RoutingKey = source.Name, doc.WorkQueue.Name
		return report, fmt.Errorf("replaying: %w", to.BindError(source, err))
	}
	defer conn.Close()
	work := doc.WorkQueue.Redis
	target := redistransfer.Target{Stream: work.Stream, Group: work.Group, AcceptLoss: o.AcceptLoss, Without: append(doc.Headers.Counts(), doc.Headers.FirstSeen)}
	return consumer.StreamReplay[*redistransfer.Entry]{
		Manifest: doc, Source: source, Options: o, Log: cfg.Consumer.WithDefaults().Logger,
		Message: func(e *redistransfer.Entry) redeliver.Message {
			return transport.MessageOf(e.ID, source.Redis.BodyField, e.Fields)
		},
		Move: func(chosen redistransfer.Selection) (transfer.Report, []string, error) {
			moved, err := redistransfer.Move(ctx, redistransfer.Options{Conn: conn, Source: source.Redis.Stream, Target: target, Selection: chosen})
			return moved.Report, moved.Warnings, err
		},
	}.Run()
}
