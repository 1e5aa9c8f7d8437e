package transfer

import (
	"context"
	"fmt"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Queue is a dead-letter or parked queue of a topic. M is a message as its broker stores it. The Queue itself resolves
// the target, removes retry headers and checks for message loss, so all callers behave alike.
type Queue[M any] interface {
	Abilities() Abilities
	// Run moves the selected messages to the target. Without a target it deletes them (Discard) or only scans (DryRun).
	// It ignores messages that arrive after it began. The report is valid even with an error.
	Run(context.Context, Target, Selection[M]) (Report, error)
}

// Purger is a [Queue] that can delete all its messages, and no later ones, in one request.
type Purger interface {
	// Purge reports the deleted messages as Moved.
	Purge(context.Context) (Report, error)
}

// Target says where a run moves messages.
type Target struct {
	// Queue, or Exchange with RoutingKey, is the target. Some brokers take a RoutingKey without an Exchange.
	Queue, Exchange, RoutingKey string
	// Replay makes the topic the default target, and resets each retry count unless KeepCount is set.
	Replay, KeepCount bool
	// AllGroups lets every group of the stream handle a replayed message, and not only the group that it failed in.
	AllGroups bool
	// OtherTopics says that the selection includes the messages of other topics that share the queue.
	OtherTopics bool
	// AcceptLoss allows a run even if it may lose a message.
	AcceptLoss bool
}

// IsSet reports whether messages are copied anywhere.
func (t Target) IsSet() bool {
	return t.Replay || t.Queue != "" || t.Exchange != "" || t.RoutingKey != ""
}

// ReturnsToTopic reports whether this is a replay without a chosen target. Only its copies get a [topology.ReplayMark].
func (t Target) ReturnsToTopic() bool { return t.Replay && t.Queue == "" }

// Abilities are the options of a [Target] that a broker supports.
type Abilities struct {
	// Broker is the broker's display name.
	Broker string
	// Exchanges allows Target.Exchange. RoutingKeys allows Target.RoutingKey without an exchange. KeepCount allows
	// Target.KeepCount.
	Exchanges, RoutingKeys, KeepCount bool
	// MarksReplays says that other groups skip a replayed message, and allows Target.AllGroups.
	MarksReplays bool
	// PurgesInTwoRuns says that a run with [Selection.Discard] could delete a late arrival. It must therefore select
	// only what a run with [Selection.Records] has found.
	PurgesInTwoRuns bool
	// BlocksGroups says that a message that stays in the queue hides the later messages of its group from the run.
	BlocksGroups bool
}

// Check returns an error if the target uses an option that the broker lacks.
func (a Abilities) Check(t Target) error {
	switch {
	case t.Exchange != "" && !a.Exchanges:
		return fmt.Errorf("%s has no exchanges: %s", a.Broker, OmitExchange)
	case t.RoutingKey != "" && t.Exchange == "" && !a.RoutingKeys:
		return fmt.Errorf("a routing key alone does not work on %s: %s", a.Broker, OmitRoutingKey)
	case t.KeepCount && !a.KeepCount:
		return fmt.Errorf("a replayed message starts with a new delivery count on %s: %s", a.Broker, OmitKeepCount)
	case t.AllGroups && !a.MarksReplays:
		return fmt.Errorf("no consumer skips a replayed message on %s: %s", a.Broker, OmitAllGroups)
	}
	return nil
}

// Remedy is an option that an error or a note advises. Its value is the command's wording, and every other program has
// a [Spelling]. A remedy that selects more messages must lead to a command that only reads.
type Remedy string

// The remedies. No value may contain another.
const (
	AcceptTheLoss  Remedy = "accept the loss with --accept-loss"
	ChooseTarget   Remedy = "choose a target with --to"
	ChooseRoute    Remedy = "pass --to, or --to-exchange with --routing-key"
	OmitExchange   Remedy = "remove --to-exchange, and name a queue with --to"
	OmitRoutingKey Remedy = "remove --routing-key, and name a queue with --to"
	OmitKeepCount  Remedy = "remove --keep-count"
	OmitAllGroups  Remedy = "remove --all-groups"
	PurgeExported  Remedy = "export the messages, and purge with --exported"
	SeeOtherTopics Remedy = "run inspect with --other-topics"
	SeeUndecided   Remedy = "run inspect with the same filters and --include-undecided"
	PassReplicas   Remedy = "pass --replica"
	PassToken      Remedy = "pass --action-token-file"
)

// Spelling is a program's wording of the remedies that its users can meet.
type Spelling map[Remedy]string

// Text returns a note in the program's wording.
func (s Spelling) Text(text string) string {
	for remedy, words := range s {
		text = strings.ReplaceAll(text, string(remedy), words)
	}
	return text
}

// Err returns an error in the program's wording. An error without a remedy is unchanged.
func (s Spelling) Err(err error) error {
	if err == nil || s.Text(err.Error()) == err.Error() {
		return err
	}
	return fmt.Errorf("%s%.0w", s.Text(err.Error()), err) // wraps err without printing it
}

// HistoryHeaders lists the headers that a replay removes. It covers the headers of all given naming conventions,
// because the convention of a topic that was discovered on the broker is only a guess.
func HistoryHeaders(
	conventions []topology.Convention, headersOf func(topology.Convention) topology.Headers,
) (names []string) {
	for _, c := range conventions {
		names = append(append(names, headersOf(c).FirstSeen), headersOf(c).ResetOnReplay()...)
	}
	return names
}
