package command

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/actionlog"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

const allTopicsSummaryHelp = `
With --all-topics, summary covers every topic of the manifest files and directories that you pass,
or else of the vhost or broker. It groups by cause and innermost error, and counts each topic's
messages. If a queue cannot be scanned, the others still are, and the exit code is 2.`

const allTopicsReplayHelp = `
With --all-topics, replay covers every topic of the manifest files and directories that you pass, or
else of the vhost or broker that a flag selects. It shows each topic's count and asks, unless you
pass --yes. Later arrivals stay. --rate holds for the whole run, and the topics share --limit
evenly. If a topic is refused or fails, the others are still replayed, and the exit code is 2.
Without manifests, messages that expired in a queue without consumers stay, and the exit code is 1.`

// oneQueueFlags cannot be combined with --all-topics.
var oneQueueFlags = []string{
	"topic", "other-topics", "accept-loss", "to", "to-exchange", "routing-key", "patch", "patch-file",
}

// addAllTopics adds --all-topics to a command for one queue. With that flag, run takes the place of the command.
func addAllTopics(cmd *cobra.Command, run func(args []string) error) {
	isSet := cmd.Flags().Bool("all-topics", false, "cover every topic of the manifests, or of the vhost or broker")

	checkArgs := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if !*isSet {
			return checkArgs(cmd, args)
		}
		for _, name := range oneQueueFlags {
			if cmd.Flags().Changed(name) {
				return usagef("--%s is for one queue: remove it, or name one topic without --all-topics", name)
			}
		}
		return nil
	}

	runOne := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *isSet {
			return run(args)
		}
		return runOne(cmd, args)
	}
}

// topicSet returns the topics of the manifests in args, or else of the selected place.
func (a *app) topicSet(ctx context.Context, kind failedQueueKind, args []string) (*ops.TopicSet, error) {
	if len(args) > 0 {
		manifests, err := a.manifests(ctx, args)
		if err = cmp.Or(err, a.checkPlace(manifests...), a.checkGroupIsExact(kind.role, manifests...)); err != nil {
			return nil, err
		}
		if a.scope.prefix != "" {
			return nil, usagef("--name-prefix does not select among manifests: pass only the files that you mean")
		}
		return ops.NewTopicSet(a.brokers.Open, kind.role, manifests)
	}

	if a.selector.group != "" {
		return nil, usagef("a broker does not always show which group a %s belongs to: "+
			"pass the manifests, or remove --consumer-group", kind.noun)
	}

	place, err := a.place()
	if err != nil {
		return nil, err
	}
	a.useBrokers(place.Broker)
	if a.scope.latest, err = a.brokers.Discover(ctx, place); err != nil {
		return nil, err
	}
	a.logDiscoveryNotes()
	return ops.NewTopicSet(a.brokers.Open, kind.role, a.scope.latest.Manifests, a.scope.latest)
}

func (a *app) summarizeAllTopics(
	ctx context.Context, kind failedQueueKind, args []string, f *scanFlags, by []string, top int,
) error {
	switch {
	case f.o.Limit != 0:
		return usagef("--limit would hide topics from the summary: remove it, or name one topic without --all-topics")
	case top < 0:
		return usagef("--top must not be negative: use 0 for no limit")
	}
	set, err := a.topicSet(ctx, kind, args)
	if err != nil {
		return err
	}

	bars := setProgress{a: a}
	report, err := set.Summarize(ctx, f.o.Filter, bars.next, by...)
	bars.end()
	if err != nil && report.Scanned == 0 {
		return err
	}

	v := a.newSetView(report, &f.filters, err)
	if a.json() {
		_ = a.printJSON(v) // Run reports a failed write
	} else {
		a.printSetSummary(v, top, len(by) > 0, f.o.Filter != nil)
	}

	a.warnEvalErrors(v.EvalErrorsView)
	return cmp.Or(a.checkUnmatched(&f.filters, cmp.Or(err, v.TopicsError())), findingsIf(v.hasGaps()))
}

func (a *app) replayAllTopics(cmd *cobra.Command, kind failedQueueKind, args []string, f *moveFlags) error {
	ctx := cmd.Context()
	if err := transfer.ValidatePace(f.o.Limit, f.o.Rate); err != nil {
		return usagef("%w", err)
	}
	// A script's unset variable must not turn a directory into the whole broker.
	if len(args) == 0 && !a.hasPlaceFlag() {
		return usagef("no topics were given: pass a directory of manifests, or %s", selectorList("--vhost"))
	}

	log, err := openActionLog(cmd)
	if err != nil {
		return err
	}
	set, err := a.topicSet(ctx, kind, args)
	if err != nil {
		return err
	}

	bars := setProgress{a: a}
	selection, err := set.Select(ctx, f.o.Filter, f.o.Limit, bars.next)
	bars.end()

	if err == nil && !f.skipsPrompt && !f.o.DryRun {
		err = selection.NoteSideEffects(ctx, f.o.Target)
	}
	preview := a.newSetView(selection.SetReport, &f.filters, nil)
	if err == nil {
		err = a.confirmSet(ctx, preview, f)
	}
	if err != nil {
		a.warnLoss(selection.Lost)
		return err
	}

	request := requestOf(cmd)
	request.Batch = rand.Text()
	request.Preview = actionlog.PreviewOf(selection.SetReport, len(preview.Unchecked) > 0)
	report, err := selection.Replay(ctx, ops.SetReplayOptions{
		Move: f.o, Progress: bars.next,
		Logged: func(topic ops.Topic, m topology.Manifest, queue string) ops.Topic {
			if !f.o.DryRun && !a.json() {
				bars.end()
				a.logf("replaying topic %s from queue %s", sanitize(m.Topic), sanitize(queue))
			}
			return log.Topic(topic, request.WithQueue(m, queue).WithFilters(&f.filters))
		},
	})
	bars.end()

	v := a.newSetView(report, &f.filters, err)
	v.DryRun = f.o.DryRun
	if a.json() {
		_ = a.printJSON(v) // Run reports a failed write
	} else {
		if f.asksAbout(preview) {
			v.Notes = slices.DeleteFunc(v.Notes, func(note string) bool { return slices.Contains(preview.Notes, note) })
		}
		a.printSetReplay(v)
	}

	a.noteRestOfLimit(f.o, report.Moved+report.Unconfirmed, cmp.Or(err, v.TopicsError()) != nil)
	if errors.Is(err, ErrInterrupted) {
		return fmt.Errorf("%w; run the command again to resume", err)
	}
	isPartial := report.Moved < report.Selected || report.Failed+report.Unconfirmed+report.Unreplayable() > 0
	return cmp.Or(err, v.TopicsError(), findingsIf(isPartial || v.hasGaps()))
}

func (f *moveFlags) asksAbout(v setView) bool { return !f.skipsPrompt && !f.o.DryRun && v.Selected > 0 }

// confirmSet shows a selection and asks whether to replay it, unless no answer is needed.
func (a *app) confirmSet(ctx context.Context, v setView, f *moveFlags) error {
	a.warnEvalErrors(v.EvalErrorsView)
	if v.TopicsError() == nil {
		if err := a.checkUnmatched(&f.filters, nil); err != nil {
			return err
		}
	}
	if !f.asksAbout(v) {
		return nil
	}

	fmt.Fprint(a.err, a.notes(v.Notes), a.topicTable(v, ""))
	amount := ops.MessageCount(v.Selected)
	ok, err := a.confirm(ctx, "Replay "+amount+"?", "pass --yes to replay "+amount)
	if err == nil && !ok {
		a.logf("Nothing was replayed.")
		return errFindings
	}
	return err
}
