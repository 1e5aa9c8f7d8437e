package commandsearch

import (
	"fmt"
	"strconv"

	"pgregory.net/rapid"
)

// letter is a dead letter. Its body has its id and its kind.
type letter struct {
	ID   string `json:"id"`
	Kind string `json:"kind"`
	// topic is where it failed. style selects the framework that says so, if the broker has several.
	topic string
	style int
}

// The topics orders and mails share one dead-letter queue. review is only a target.
const orders, mails, review = "orders", "mails", "review"

type fault string

const (
	noFault fault = "none"
	// lateArrivals come while the command runs, or waits at its prompt.
	lateArrivals fault = "late arrivals"
	interruption fault = "interruption"
	// fullTarget limits every work queue to targetLimit messages.
	fullTarget    fault = "full target"
	deniedWrite   fault = "denied write"
	emptyReceives fault = "empty receives"
)

const targetLimit = 3

// scenario is dead letters, some reads, and then one command under a fault.
type scenario struct {
	// Variant selects the kind of dead-letter queue, if the broker has several.
	Variant int
	// Orders and Mails count the dead letters of each topic.
	Orders, Mails int
	Style         int
	// Reads is how often the queue is summarized first.
	Reads int
	// Command is inspect, summary, replay, move or purge.
	Command string
	// ByName passes the dead-letter queue's name in place of the manifest of orders.
	ByName, Filter, OtherTopics, DryRun, Prompt bool
	// AllTopics covers the directory of all manifests or, with ByName, all that is discovered.
	AllTopics bool
	// IDs makes the filter a file of ids.
	IDs bool
	// Library replays with the Go library in place of the command.
	Library bool
	Limit   int
	Fault   fault
}

// pick draws each value about equally often. rapid's own choice prefers the first ones.
func pick[T any](t *rapid.T, values ...T) T {
	const mix = 0x9E3779B97F4A7C15
	return values[((rapid.Uint64().Draw(t, "")+1)*mix>>33)%uint64(len(values))]
}

func scenarios() *rapid.Generator[scenario] {
	return rapid.Custom(func(t *rapid.T) scenario {
		s := scenario{
			Variant: pick(t, 0, 1, 2), Orders: pick(t, 1, 12, 40), Mails: pick(t, 0, 1, 15), Style: pick(t, 0, 1, 2, 3),
			Reads: pick(t, 0, 0, 2), Command: pick(t, "inspect", "summary", "replay", "replay", "move", "purge", "purge"),
			ByName: pick(t, true, false, false), Filter: pick(t, true, false),
			Fault: pick(t, noFault, lateArrivals, interruption, fullTarget, deniedWrite, emptyReceives),
		}
		s.OtherTopics = !s.ByName && pick(t, true, false, false)
		if s.moves() {
			s.DryRun, s.Limit = pick(t, true, false, false, false), pick(t, 0, 0, 5)
		}
		s.Prompt = s.Command == "purge" && (s.Fault == lateArrivals || pick(t, true, false))
		s.Library = s.hasLibrary() && pick(t, true, false)
		s.IDs = s.Filter && !s.Library && pick(t, true, false)
		if (s.Command == "summary" || s.Command == "replay") && !s.Library && !s.OtherTopics {
			s.AllTopics = pick(t, true, false)
			s.Prompt = s.AllTopics && s.moves() && !s.DryRun && pick(t, true, false)
		}
		return s
	})
}

func (s scenario) moves() bool { return s.Command == "replay" || s.Command == "move" }

func (s scenario) hasLibrary() bool { return s.Command == "replay" && !s.ByName }

// letters returns dead letters of both topics and kinds, mixed.
func (s scenario) letters(prefix string, ofOrders, ofMails int) (all []letter) {
	for i := range max(ofOrders, ofMails) {
		for _, topic := range []string{orders, mails} {
			if i < map[string]int{orders: ofOrders, mails: ofMails}[topic] {
				all = append(all, letter{fmt.Sprint(prefix, topic, i), []string{"a", "b"}[i%2], topic, s.Style + i/2})
			}
		}
	}
	return all
}

// selects reports whether the command applies to a dead letter.
func (s scenario) selects(l letter) bool {
	return (s.ByName || s.AllTopics || s.OtherTopics || l.topic == orders) && (!s.Filter || l.Kind == "a")
}

// target returns the topic that a dead letter belongs in after the command.
func (s scenario) target(l letter) string {
	switch {
	case s.Command == "move":
		return review
	case s.ByName, s.AllTopics:
		return l.topic
	default:
		return orders
	}
}

// args returns the command line.
func (s scenario) args(w world) []string {
	args := []string{"dlq", s.Command, "orders.json", "-o", "json"}
	switch {
	case s.AllTopics && s.ByName:
		args = append(append(args[:2], w.byName()[1:]...), "-o", "json")
	case s.AllTopics:
		args[2] = manifestDirectory
	case s.ByName:
		args = append(append(args[:2], w.byName()...), "-o", "json")
	}
	for _, option := range []struct {
		on   bool
		args []string
	}{
		{s.IDs, []string{"--id-file", "ids.txt"}},
		{s.Filter && !s.IDs, []string{"--where", `body.kind == "a"`}},
		{s.OtherTopics, []string{"--other-topics"}},
		{s.AllTopics, []string{"--all-topics"}},
		{s.AllTopics && s.moves() && !s.Prompt, []string{"--yes"}},
		{s.DryRun, []string{"--dry-run"}},
		{s.Limit > 0, []string{"--limit", strconv.Itoa(s.Limit)}},
		{s.Command == "move", []string{"--to", w.queue(review)}},
		{s.Command == "inspect", []string{"--limit", "1000"}},
		{s.Command == "purge" && !s.Prompt, []string{"--yes"}},
	} {
		if option.on {
			args = append(args, option.args...)
		}
	}
	return args
}
