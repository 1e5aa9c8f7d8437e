package nats

import (
	"context"
	"errors"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	transport "github.com/redeliver/terraform-provider-redeliver/internal/consumer/nats"
	"github.com/redeliver/terraform-provider-redeliver/internal/nats/api"
	natstransfer "github.com/redeliver/terraform-provider-redeliver/internal/nats/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/transfer"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Replay moves messages from the topic's dead-letter or parked queue back to its stream, under their original subjects
// or the one in the options' RoutingKey. Other consumers of an existing stream receive them too, and the log names those.
//
// It deletes a message only after the stream has confirmed the copy. It is safe to interrupt; run it again to resume. It
// ignores messages that arrive after it began. A replayed message keeps its ID and starts with a count of 0, so KeepCount
// is an error. Replay returns an error if it stopped early. Failures of single messages are in the report.
//
// It does not use cfg.Handler or most of cfg.Consumer. The user needs the permissions of the role operator.
func Replay(ctx context.Context, cfg Config, o redeliver.ReplayOptions) (redeliver.ReplayReport, error) {
	report := redeliver.ReplayReport{Left: -1, DryRun: o.DryRun}
	to, err := cfg.connection(topology.AccessOperator)
	if err != nil {
		return report, fmt.Errorf("replaying: %w", err)
	}
	doc := to.Manifest
	source, err := consumer.Replayed(doc, o.From)
	switch {
	case err != nil:
	case o.Exchange != "":
		err = errors.New("NATS has no exchanges: leave Exchange empty, and set RoutingKey to a subject")
	case o.KeepCount:
		err = errors.New("a replayed message starts with a new delivery count on NATS: leave KeepCount unset")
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
	if move.Conn, err = api.Dial(ctx, to.Connection); err != nil {
		return report, fmt.Errorf("replaying: %w", to.BindError(source, err))
	}
	defer move.Conn.Close()
	log := cfg.Consumer.WithDefaults().Logger.With("topic", doc.Topic, "queue", source.Name, "target", move.Target.Stream)
	log.Info("replaying", "dry_run", o.DryRun, "limit", o.Limit)
	moved, err := natstransfer.Move(ctx, move)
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
func moveOf(doc topology.Manifest, source topology.ManifestQueue, o redeliver.ReplayOptions) natstransfer.Options {
	work := doc.WorkQueue.JetStream
	move := natstransfer.Options{
		Source: source.JetStream.Stream, Selection: natstransfer.Selection{Limit: o.Limit, Rate: o.Rate, DryRun: o.DryRun},
		Target: natstransfer.Target{
			Stream: work.Stream, Consumer: work.Consumer, Subject: o.RoutingKey, Redirect: o.OtherTopics, AcceptLoss: o.AcceptLoss,
			Without: append(doc.Headers.Counts(), doc.Headers.FirstSeen),
		},
	}
	parse := func(m *natstransfer.Message) *redeliver.DeadMessage {
		dead := consumer.ParseDead(transport.MessageOf(m.Subject, m.Header, m.Data, m.Time), doc.Headers)
		dead.Topic = doc.Topic
		return &dead
	}
	if !o.OtherTopics {
		move.Own = func(m *natstransfer.Message) bool { return doc.Owns(parse(m).OriginalQueue) }
	}
	if o.Filter != nil {
		move.Filter = func(m *natstransfer.Message) bool { return o.Filter(parse(m)) }
	}
	return move
}
