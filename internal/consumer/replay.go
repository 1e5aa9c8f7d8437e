package consumer

import (
	"fmt"
	"log/slog"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/transfer"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Replayed is the queue that a replay takes messages from.
func Replayed(doc topology.Manifest, from redeliver.ReplayFrom) (topology.ManifestQueue, error) {
	var target *topology.ManifestTarget
	switch from {
	case redeliver.ReplayDead, "":
		from, target = redeliver.ReplayDead, doc.DeadLetter
	case redeliver.ReplayParked:
		target = doc.Parked
	default:
		return topology.ManifestQueue{}, fmt.Errorf("from %q is not valid; use %q or %q", from, redeliver.ReplayDead, redeliver.ReplayParked)
	}
	if target == nil {
		return topology.ManifestQueue{}, fmt.Errorf("topic %q has no %s in its manifest", doc.Topic, from)
	}
	return target.ManifestQueue, nil
}

// StreamReplay is a replay on a broker of streams. M is a message as the broker stores it.
type StreamReplay[M any] struct {
	Manifest topology.Manifest
	Source   topology.ManifestQueue
	Options  redeliver.ReplayOptions
	Log      *slog.Logger
	// Message is a stored message as a handler would get it.
	Message func(M) redeliver.Message
	// Move moves the selected messages to the work queue, and returns warnings with its report.
	Move func(transfer.Selection[M]) (transfer.Report, []string, error)
}

// Run replays, and logs the result.
func (r StreamReplay[M]) Run() (redeliver.ReplayReport, error) {
	doc, o := r.Manifest, r.Options
	reportOf := func(moved transfer.Report) redeliver.ReplayReport {
		report := redeliver.ReplayReport{DryRun: o.DryRun, From: r.Source.Name, RoutingKey: doc.WorkQueue.Name}
		FillReplay(&report, moved)
		return report
	}
	parse := func(m M) *redeliver.DeadMessage {
		dead := ParseDead(r.Message(m), doc.Headers)
		dead.Topic = doc.Topic
		return &dead
	}
	chosen := transfer.Selection[M]{Limit: o.Limit, Rate: o.Rate, DryRun: o.DryRun}
	if !o.OtherTopics {
		chosen.Own = func(m M) bool { return doc.Owns(parse(m).OriginalQueue) }
	}
	if o.Filter != nil {
		chosen.Filter = func(m M) bool { return o.Filter(parse(m)) }
	}
	if o.Progress != nil {
		chosen.Progress = func(moved transfer.Report) { o.Progress(reportOf(moved)) }
	}
	target, _ := doc.WorkQueue.Stream().Address()
	log := r.Log.With("topic", doc.Topic, "queue", r.Source.Name, "target", target)
	log.Info("replaying", "dry_run", o.DryRun, "limit", o.Limit)
	moved, warnings, err := r.Move(chosen)
	for _, warning := range warnings {
		log.Warn(warning)
	}
	report := reportOf(moved)
	LogReplay(log, report)
	if err != nil {
		return report, fmt.Errorf("replaying queue %q of topic %q: %w", r.Source.Name, doc.Topic, err)
	}
	return report, nil
}

// FillReplay copies the counts and failures of a move into a replay's report.
func FillReplay(report *redeliver.ReplayReport, moved transfer.Report) {
	report.Found, report.Replayed, report.Skipped = max(0, moved.Found), moved.Moved, moved.Skipped
	report.Failed, report.Doubtful, report.Left = moved.Failed, moved.Doubtful, moved.Left
	report.Failures = nil
	for _, f := range moved.Failures {
		report.Failures = append(report.Failures, redeliver.ReplayFailure{Err: f.Err, MessageID: f.MessageID, Count: f.Count, Unknown: f.Unknown})
	}
}

// LogReplay logs the result of a replay.
func LogReplay(log *slog.Logger, report redeliver.ReplayReport) {
	for _, f := range report.Failures {
		log.Warn("messages were not replayed and stay in the queue", "count", f.Count, "first_message_id", f.MessageID, "error", f.Err)
	}
	log.Info("replayed", "dry_run", report.DryRun, "found", report.Found, "replayed", report.Replayed, "skipped", report.Skipped,
		"failed", report.Failed, "doubtful", report.Doubtful, "left", report.Left)
}
