package rmqtopology

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// DefaultExchange is the name under which permissions refer to the default exchange.
const DefaultExchange = "amq.default"

// Permissions returns the least permissions that role needs on the manifest's vhost. No role needs configure, because
// Terraform declares everything.
func Permissions(m topology.Manifest, role topology.AccessRole) (topology.PermissionSet, error) {
	if m.Broker != Name {
		return topology.PermissionSet{}, fmt.Errorf("topic %q is not on RabbitMQ: build_permissions computes RabbitMQ's patterns; for Amazon SQS use build_iam_policy", m.Topic)
	}
	var read, write []string
	var notes []string
	switch role {
	case topology.AccessConsumer, topology.AccessConfirmingConsumer:
		read, write = workQueueNames(m), consumerExchanges(m)
		if to := RejectTarget(m); to != nil && role == topology.AccessConfirmingConsumer {
			write = append(write, to.Exchange)
		}
	case topology.AccessPublisher, topology.AccessDelayedPublisher:
		for _, b := range m.Bindings {
			write = append(write, b.Exchange)
		}
		if len(m.Bindings) == 0 {
			write = []string{entryExchange(m)}
			notes = append(notes, fmt.Sprintf("Topic %q has no bindings: publishers reach its %s.", m.Topic, describeEntry(m)))
		}
		if role == topology.AccessDelayedPublisher && len(m.HoldQueues) > 0 && m.Sequence == nil && m.Retry.Strategy != topology.DeadLetterLoop {
			write = append(write, holdExchanges(m)...)
			if m.RetryExchange != "" {
				notes = append(notes, fmt.Sprintf("Write on %q reaches the hold queues, and also the topic's dead-letter and parked queues.", m.RetryExchange))
			}
		}
	case topology.AccessOperator:
		read, write = m.QueueNames(), []string{entryExchange(m)}
		for _, target := range m.FailureTargets() {
			write = append(write, target.Exchange)
		}
		notes = append(notes,
			fmt.Sprintf("Replay publishes to the %s.", describeEntry(m)),
			"Reading a queue can remove messages, as consuming does. Depths and arguments also need the user tag \"management\".")
	default:
		return topology.PermissionSet{}, fmt.Errorf("access role %q is not known: use one of %s", role, topology.QuotedList(topology.AccessRoles()))
	}
	if slices.Contains(write, "") {
		notes = append(notes, fmt.Sprintf("Write on %s, the default exchange, reaches every queue of vhost %q, not only this topic's: "+
			"RabbitMQ checks the exchange and not the routing key.", DefaultExchange, m.VHost))
	}
	return topology.PermissionSet{
		Configure: exactPattern(nil), Write: exactPattern(exchangeNames(write)), Read: exactPattern(read), Notes: notes,
	}, nil
}

// entryExchange returns the exchange that routes to the work queues without any configured binding.
func entryExchange(m topology.Manifest) string {
	if m.Sequence != nil {
		return m.Sequence.Exchange
	}
	return ""
}

// describeEntry describes the work queues and the route to them, for a note.
func describeEntry(m topology.Manifest) string {
	if exchange := entryExchange(m); exchange != "" {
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

// consumerExchanges returns the exchanges that a consumer publishes to, with "" for the default exchange. It is empty
// unless the consumer publishes retries, dead letters or parked messages.
func consumerExchanges(m topology.Manifest) []string {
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

// holdExchanges returns the exchanges that route to the hold queues.
func holdExchanges(m topology.Manifest) []string {
	var exchanges []string
	for _, q := range m.HoldQueues {
		exchanges = append(exchanges, m.HoldTarget(q).Exchange)
	}
	return exchanges
}

// exchangeNames gives the default exchange the name that permissions use.
func exchangeNames(exchanges []string) []string {
	names := slices.Clone(exchanges)
	for i, name := range names {
		names[i] = cmp.Or(name, DefaultExchange)
	}
	return names
}

// exactPattern is a regular expression that matches the names and nothing else:
// "^$" for none, "^a$" for one, "^(a|b)$" for several, sorted.
func exactPattern(names []string) string {
	sorted := slices.Compact(slices.Sorted(slices.Values(names)))
	for i, name := range sorted {
		sorted[i] = escapePattern(name)
	}
	if len(sorted) > 1 {
		return "^(" + strings.Join(sorted, "|") + ")$"
	}
	return "^" + strings.Join(sorted, "") + "$"
}

// escapePattern returns a pattern that matches only name, both in Go and in the PCRE of Erlang's re module. In PCRE,
// "$" also matches before a final newline, but the broker strips newlines from names. Control characters are escaped,
// so that the pattern stays on one line.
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

// UnitePermissions returns patterns that allow exactly what any of the sets allows. Their order does not matter.
func UnitePermissions(sets []topology.PermissionSet) topology.PermissionSet {
	var configure, write, read []string
	for _, set := range sets {
		configure, write, read = append(configure, set.Configure), append(write, set.Write), append(read, set.Read)
	}
	return topology.PermissionSet{Configure: anyOf(configure), Write: anyOf(write), Read: anyOf(read)}
}

// anyOf joins anchored patterns as alternatives.
func anyOf(patterns []string) string {
	denyAll := exactPattern(nil)
	patterns = slices.DeleteFunc(patterns, func(pattern string) bool { return pattern == denyAll })
	if len(patterns) == 0 {
		return denyAll
	}
	slices.Sort(patterns)
	return strings.Join(slices.Compact(patterns), "|")
}

// addGrants computes the patterns again, because only patterns that were not shortened can be shortened together.
func addGrants(sum *topology.Grant, _ []topology.Grant) {
	var sets []topology.PermissionSet
	var notes [][]string
	for _, access := range sum.For {
		set, _ := Permissions(access.Manifest, access.Role) // each has been granted
		sets = append(sets, set)
		notes = append(notes, set.Notes)
	}

	union := UnitePermissions(sets)
	union.Notes = topology.Union(notes...)
	sum.PermissionSet = FitPermissions(union)
}
