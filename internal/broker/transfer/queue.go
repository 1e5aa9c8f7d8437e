package transfer

import (
	"context"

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

// Purger is a [Queue] that can delete all its messages in one request.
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
	// OtherTopics says that the selection includes the messages of other topics that share the queue.
	OtherTopics bool
	// AcceptLoss allows a run even if it may lose a message.
	AcceptLoss bool
}

// IsSet reports whether messages are copied anywhere.
func (t Target) IsSet() bool {
	return t.Replay || t.Queue != "" || t.Exchange != "" || t.RoutingKey != ""
}

// Abilities are the options of a [Target] that a broker supports.
type Abilities struct {
	// Broker is the broker's display name.
	Broker string
	// Exchanges allows Target.Exchange. RoutingKeys allows Target.RoutingKey without an exchange. KeepCount allows
	// Target.KeepCount.
	Exchanges, RoutingKeys, KeepCount bool
}

// Option is a part of a [Target] that a broker may lack.
type Option uint8

// The options.
const (
	NoOption Option = iota
	OptionExchange
	OptionRoutingKey
	OptionKeepCount
)

// UnsupportedOption returns the first option of a target that the broker lacks.
func (a Abilities) UnsupportedOption(t Target) Option {
	switch {
	case t.Exchange != "" && !a.Exchanges:
		return OptionExchange
	case t.RoutingKey != "" && t.Exchange == "" && !a.RoutingKeys:
		return OptionRoutingKey
	case t.KeepCount && !a.KeepCount:
		return OptionKeepCount
	}
	return NoOption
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
