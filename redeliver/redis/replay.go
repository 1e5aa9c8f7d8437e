package redis

import (
	"context"
	"errors"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	transport "github.com/redeliver/terraform-provider-redeliver/internal/consumer/redis"
	redistransfer "github.com/redeliver/terraform-provider-redeliver/internal/redis/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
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
	report.From, report.RoutingKey = source.Name, doc.WorkQueue.Name
	move := moveOf(doc, source, o)
	if o.Progress != nil {
		move.Progress = func(moved transfer.Report) {
			so := report
			consumer.FillReplay(&so, moved)
			o.Progress(so)
		}
	}
	if move.Conn, err = to.Dial(ctx); err != nil {
		return report, fmt.Errorf("replaying: %w", to.BindError(source, err))
	}
	defer move.Conn.Close()
	log := cfg.Consumer.WithDefaults().Logger.With("topic", doc.Topic, "queue", source.Name, "target", move.Target.Stream)
	log.Info("replaying", "dry_run", o.DryRun, "limit", o.Limit)
	moved, err := redistransfer.Move(ctx, move)
	for _, warning := range moved.Warnings {
		log.Warn(warning)
	}
	consumer.FillReplay(&report, moved.Report)
	consumer.LogReplay(log, report)
	if err != nil {
		return report, fmt.Errorf("replaying queue %q of topic %q: %w", source.Name, doc.Topic, err)
	}
	return report, nil
}

// moveOf says which messages of a queue go where.
func moveOf(doc topology.Manifest, source topology.ManifestQueue, o redeliver.ReplayOptions) redistransfer.Options {
	work := doc.WorkQueue.Redis
	move := redistransfer.Options{
		Source: source.Redis.Stream, Selection: redistransfer.Selection{Limit: o.Limit, Rate: o.Rate, DryRun: o.DryRun},
		Target: redistransfer.Target{Stream: work.Stream, Group: work.Group, AcceptLoss: o.AcceptLoss, Without: append(doc.Headers.Counts(), doc.Headers.FirstSeen)},
	}
	parse := func(e *redistransfer.Entry) *redeliver.DeadMessage {
		dead := consumer.ParseDead(transport.MessageOf(e.ID, source.Redis.BodyField, e.Fields), doc.Headers)
		dead.Topic = doc.Topic
		return &dead
	}
	if !o.OtherTopics {
		move.Own = func(e *redistransfer.Entry) bool { return doc.Owns(parse(e).OriginalQueue) }
	}
	if o.Filter != nil {
		move.Filter = func(e *redistransfer.Entry) bool { return o.Filter(parse(e)) }
	}
	return move
}
