package loss_test

import (
	"errors"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// refusedPublishFails expects an error that names each message which the broker did not store.
func refusedPublishFails(tp *topic, how refusal) {
	tp.publisherConfig.RetryTimeout = time.Second
	p, err := tp.openPublisher()
	testkit.Must(tp.t, err)
	defer p.Close()
	tp.refuse(tp.work, how)
	all, refused := refusedAndAccepted("ack", how)
	err = p.Publish(tp.t.Context(), outgoing(all)...)
	publishErr, ok := errors.AsType[*redeliver.PublishError](err)
	if !ok {
		tp.t.Fatalf("the broker refused %q, and Publish returned %v", refused, err)
	}
	var reported []string
	for _, f := range publishErr.Failed {
		reported = append(reported, all[f.Index])
	}
	if unreported := without(refused, reported); len(unreported) > 0 {
		tp.t.Fatalf("the broker refused %q, which the error omits: %v", unreported, err)
	}
	if how == refuseSome {
		tp.expectAtLeast(tp.withHoldQueues(), without(all, reported)...)
	}
}

func refusedReplayKeepsDeadLetters(tp *topic, how refusal) {
	all, refused := refusedAndAccepted("reject", how)
	tp.deadLetter(all...)
	tp.refuse(tp.work, how)
	report, err := tp.replay(redeliver.ReplayOptions{Filter: func(*redeliver.DeadMessage) bool { return true }})
	if report.Replayed > len(all)-len(refused) || err == nil && report.Failed+report.Doubtful == 0 {
		tp.t.Fatalf("the broker refused %q, and the replay reports: %v; error: %v", refused, report, err)
	}
	tp.expectAtLeast([]topology.ManifestQueue{tp.dead}, refused...)
	if how == refuseSome {
		tp.expectAtLeast([]topology.ManifestQueue{tp.dead, tp.work}, all...)
	}
}

func replayMovesOnlyItsSelection(tp *topic) {
	all := []string{"reject 1", "reject 2", "reject 3", "reject 4", "reject 5"}
	selected := []string{"reject 2", "reject 4"}
	tp.deadLetter(append(all, "park 1")...)
	replay := func(want int, o redeliver.ReplayOptions) {
		tp.t.Helper()
		if report, err := tp.replay(o); err != nil || report.Replayed != want {
			tp.t.Fatalf("the replay reports: %v; error: %v; want %d replayed", report, err, want)
		}
	}

	replay(len(all), redeliver.ReplayOptions{DryRun: true})
	tp.expect(tp.dead, all...)

	isSelected := func(m *redeliver.DeadMessage) bool { return slices.Contains(selected, string(m.Body)) }
	replay(len(selected), redeliver.ReplayOptions{Filter: isSelected})
	tp.expect(tp.dead, without(all, selected)...)
	tp.expect(tp.work, selected...)

	replay(1, redeliver.ReplayOptions{Limit: 1})
	tp.expectAtLeast([]topology.ManifestQueue{tp.dead, tp.work}, all...)

	replay(2, redeliver.ReplayOptions{})
	tp.expect(tp.work, all...)
	tp.expect(tp.dead)
	tp.expect(tp.parked, "park 1")
}

func purgeDiscardsOnlyItsSelection(tp *topic) {
	tp.deadLetter("reject 1", "reject 2", "reject 3")
	if report, err := tp.purge("reject 2"); err != nil || report.Moved != 1 {
		tp.t.Fatalf("the purge reports: %v; error: %v; want 1 moved", report, err)
	}
	tp.expect(tp.dead, "reject 1", "reject 3")
}
