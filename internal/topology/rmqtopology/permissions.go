package rmqtopology

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// defaultExchange is the name by which permissions know the default exchange.
const defaultExchange = "amq.default"

// Permissions are the least permissions that role needs on the manifest's
// vhost. Nobody needs configure: infrastructure declares everything.
func Permissions(m topology.Manifest, role topology.AccessRole) (topology.PermissionSet, error) {
	if m.Broker != Name {
		return topology.PermissionSet{}, fmt.Errorf("topic %q is not on RabbitMQ: build_permissions computes RabbitMQ's patterns; for Amazon SQS use build_iam_policy", m.Topic)
	}
	var read, write []string
	var notes []string
	switch role {
	case topology.AccessConsumer, topology.AccessConfirmingConsumer:
		read, write = workQueueNames(m), consumerWrites(m)
		if to := RejectTarget(m); to != nil && role == topology.AccessConfirmingConsumer {
			write = append(write, to.Exchange)
		}
	case topology.AccessPublisher, topology.AccessDelayedPublisher:
		for _, b := range m.Bindings {
			write = append(write, b.Exchange)
		}
		if len(m.Bindings) == 0 {
			write = []string{entryOf(m)}
			notes = append(notes, fmt.Sprintf("Topic %q has no bindings: publishers reach its %s.", m.Topic, wayTo(m)))
		}
		if role == topology.AccessDelayedPublisher && len(m.HoldQueues) > 0 && m.Sequence == nil && m.Retry.Strategy != topology.DeadLetterLoop {
			write = append(write, holdExchanges(m)...)
			if m.RetryExchange != "" {
				notes = append(notes, fmt.Sprintf("Write on %q reaches the hold queues, and also the topic's dead-letter and parked queues.", m.RetryExchange))
			}
		}
	case topology.AccessOperator:
		read, write = queueNames(m), []string{entryOf(m)}
		for _, target := range []*topology.ManifestTarget{m.DeadLetter, m.Parked} {
			if target != nil {
				write = append(write, target.Exchange)
			}
		}
		notes = append(notes,
			fmt.Sprintf("Replay publishes to the %s.", wayTo(m)),
			"Reading a queue can remove messages, as consuming does. Depths and arguments also need the user tag \"management\".")
	default:
		return topology.PermissionSet{}, fmt.Errorf("access role %q is not known: use one of %s", role, topology.QuotedList(topology.AccessRoles()))
	}
	if slices.Contains(write, "") {
		notes = append(notes, fmt.Sprintf("Write on %s, the default exchange, reaches every queue of vhost %q, not only this topic's: "+
			"RabbitMQ checks the exchange and not the routing key.", defaultExchange, m.VHost))
	}
	return topology.PermissionSet{Configure: exactly(nil), Write: exactly(exchangeNames(write)), Read: exactly(read), Notes: notes}, nil
}

// entryOf is the exchange through which messages come to the work queue without a binding of the topic's own.
func entryOf(m topology.Manifest) string {
	if m.Sequence != nil {
		return m.Sequence.Exchange
	}
	return ""
}

// wayTo says in words which queue that is and how it is reached.
func wayTo(m topology.Manifest) string {
	if exchange := entryOf(m); exchange != "" {
		return fmt.Sprintf("%d shards through the exchange %q, with the ordering key as the routing key", len(m.Sequence.Shards), exchange)
	}
	return fmt.Sprintf("work queue %q through the default exchange", m.WorkQueue.Name)
}

func workQueueNames(m topology.Manifest) []string {
	var names []string
	for _, q := range m.WorkQueues() {
		names = append(names, q.Name)
	}
	return names
}

// consumerWrites are the exchanges a consumer publishes to, "" for the default
// one: nothing unless copies wait in hold queues, or final outcomes or
// unreadable messages are published.
func consumerWrites(m topology.Manifest) []string {
	var exchanges []string
	if m.Retry.Strategy == topology.Republish || m.Retry.Strategy == topology.Hybrid {
		exchanges = holdExchanges(m)
	}
	if m.Final == topology.FinalPublish && m.DeadLetter != nil {
		exchanges = append(exchanges, m.DeadLetter.Exchange)
	}
	if m.Park == topology.ParkPublish && m.Parked != nil {
		exchanges = append(exchanges, m.Parked.Exchange)
	}
	return exchanges
}

// holdExchanges lead to the hold queues.
func holdExchanges(m topology.Manifest) []string {
	var exchanges []string
	for _, q := range m.HoldQueues {
		exchanges = append(exchanges, m.HoldTarget(q).Exchange)
	}
	return exchanges
}

// queueNames are all queues of the manifest.
func queueNames(m topology.Manifest) []string {
	names := workQueueNames(m)
	for _, q := range m.HoldQueues {
		names = append(names, q.Name)
	}
	for _, target := range []*topology.ManifestTarget{m.DeadLetter, m.Parked} {
		if target != nil {
			names = append(names, target.Name)
		}
	}
	return names
}

// exchangeNames gives the default exchange the name that permissions use.
func exchangeNames(exchanges []string) []string {
	names := slices.Clone(exchanges)
	for i, name := range names {
		if name == "" {
			names[i] = defaultExchange
		}
	}
	return names
}

// exactly is a regular expression that matches the names and nothing else:
// "^$" for none, "^a$" for one, "^(a|b)$" for several, sorted.
func exactly(names []string) string {
	sorted := slices.Compact(slices.Sorted(slices.Values(names)))
	for i, name := range sorted {
		sorted[i] = escapePattern(name)
	}
	if len(sorted) > 1 {
		return "^(" + strings.Join(sorted, "|") + ")$"
	}
	return "^" + strings.Join(sorted, "") + "$"
}

// escapePattern writes name as a pattern that matches only it, for the PCRE of
// Erlang's re module (a "$" there also matches before one final newline, which
// the broker strips from names) and for Go alike. Control characters are
// written as escapes, so that the pattern stays on one line.
func escapePattern(name string) string {
	var b strings.Builder
	for _, r := range regexp.QuoteMeta(name) {
		if r < 0x20 || r == 0x7f {
			fmt.Fprintf(&b, `\x%02x`, r)
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}
