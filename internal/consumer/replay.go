package consumer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Replay is the library's replay on any broker. M is a message as the broker stores it.
type Replay[M any] struct {
	Manifest topology.Manifest
	Log      *slog.Logger
	// Open connects to the queue that is replayed. The caller closes the connection.
	Open func(context.Context, topology.ManifestQueue) (transfer.Queue[M], error)
	// Message converts a stored message of that queue to the form that a handler gets.
	Message func(topology.ManifestQueue, M) redeliver.Message
	// KeyIsQueue says that the options' RoutingKey names a queue if there is no Exchange.
	KeyIsQueue bool
}

var librarySpelling = transfer.Spelling{
	transfer.AcceptTheLoss:  "accept the loss with AcceptLoss",
	transfer.ChooseTarget:   "choose a target with the redeliver command",
	transfer.ChooseRoute:    "set RoutingKey",
	transfer.OmitExchange:   "leave Exchange empty",
	transfer.OmitRoutingKey: "leave RoutingKey empty",
	transfer.OmitKeepCount:  "leave KeepCount unset",
	transfer.OmitAllGroups:  "leave AllGroups unset",
	transfer.SeeOtherTopics: "run a Replay with DryRun, OtherTopics and a Filter that prints them",
}

// Run replays, and logs the result.
func (r Replay[M]) Run(ctx context.Context, o redeliver.ReplayOptions) (redeliver.ReplayReport, error) {
	manifest := r.Manifest
	source, err := sourceQueue(manifest, o.From)
	if err != nil {
		return redeliver.ReplayReport{Left: -1, DryRun: o.DryRun}, fmt.Errorf("replaying: %w", err)
	}
	reportOf := func(result transfer.Report) redeliver.ReplayReport {
		report := redeliver.ReplayReport{
			DryRun: o.DryRun, From: source.Name, Exchange: result.Exchange, RoutingKey: result.RoutingKey,
			Found: max(0, result.Found), Replayed: result.Moved, Skipped: result.Skipped, Failed: result.Failed,
			Doubtful: result.Doubtful, Left: result.Left, Lost: result.Lost,
		}
		if result.Exchange == "" {
			report.RoutingKey = cmp.Or(result.RoutingKey, manifest.WorkQueue.Name)
		}
		for _, f := range result.Failures {
			report.Failures = append(report.Failures, redeliver.ReplayFailure{
				Err: librarySpelling.Err(f.Err), MessageID: f.MessageID, Count: f.Count, Unknown: f.Unknown,
			})
		}
		return report
	}
	target := transfer.Target{
		Exchange: o.Exchange, RoutingKey: o.RoutingKey, Replay: true, KeepCount: o.KeepCount,
		OtherTopics: o.OtherTopics, AcceptLoss: o.AcceptLoss, AllGroups: o.AllGroups,
	}
	if r.KeyIsQueue && target.Exchange == "" {
		target.Queue, target.RoutingKey = target.RoutingKey, ""
	}
	queue, err := r.Open(ctx, source)
	if err == nil {
		err = librarySpelling.Err(queue.Abilities().Check(target))
	}
	if err != nil {
		return reportOf(transfer.Report{Left: -1}), fmt.Errorf("replaying queue %q: %w", source.Name, err)
	}
	selection := r.selection(source, o)
	if o.Progress != nil {
		selection.Progress = func(result transfer.Report) { o.Progress(reportOf(result)) }
	}
	log := r.Log.With("topic", manifest.Topic, "queue", source.Name)
	log.Info("replaying", "dry_run", o.DryRun, "limit", o.Limit)
	result, err := queue.Run(ctx, target, selection)
	for _, warning := range result.Warnings {
		log.Warn(librarySpelling.Text(warning))
	}
	report := reportOf(result)
	logReplay(log, report)
	if err == nil && result.Missed > 0 {
		err = errors.New(result.Advice)
	}
	if err != nil {
		return report, fmt.Errorf("replaying queue %q of topic %q: %w", source.Name, manifest.Topic, librarySpelling.Err(err))
	}
	return report, nil
}

func (r Replay[M]) selection(source topology.ManifestQueue, o redeliver.ReplayOptions) transfer.Selection[M] {
	parse := func(m M) *redeliver.DeadMessage {
		dead := ParseDeadOf(r.Manifest, r.Message(source, m))
		dead.Topic = r.Manifest.Topic
		return &dead
	}
	selection := transfer.Selection[M]{Limit: o.Limit, Rate: o.Rate, DryRun: o.DryRun}
	if !o.OtherTopics {
		selection.Own = func(m M) bool { return r.Manifest.Owns(parse(m).OriginalQueue) }
	}
	if o.Filter != nil {
		selection.Filter = func(m M) bool {
			dead := parse(m)
			dead.Message = *dead.Clone()
			return o.Filter(dead)
		}
	}
	return selection
}

// sourceQueue is the queue that a replay takes messages from.
func sourceQueue(manifest topology.Manifest, from redeliver.ReplayFrom) (topology.ManifestQueue, error) {
	var target *topology.ManifestTarget
	switch from {
	case redeliver.ReplayDead, "":
		from, target = redeliver.ReplayDead, manifest.DeadLetter
	case redeliver.ReplayParked:
		target = manifest.Parked
	default:
		return topology.ManifestQueue{}, fmt.Errorf("from %q is not valid; use %q or %q", from, redeliver.ReplayDead, redeliver.ReplayParked)
	}
	if target == nil {
		return topology.ManifestQueue{}, fmt.Errorf("topic %q has no %s in its manifest", manifest.Topic, from)
	}
	return target.ManifestQueue, nil
}

// logReplay logs the result of a replay.
func logReplay(log *slog.Logger, report redeliver.ReplayReport) {
	for _, f := range report.Failures {
		log.Warn("messages were not replayed and stay in the queue", "count", f.Count, "first_message_id", f.MessageID, "error", f.Err)
	}
	log.Info("replayed", "dry_run", report.DryRun, "found", report.Found, "replayed", report.Replayed, "skipped", report.Skipped,
		"failed", report.Failed, "doubtful", report.Doubtful, "left", report.Left)
}
