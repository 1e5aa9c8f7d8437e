package routes

import (
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Probe is an example of a published message.
type Probe struct {
	Exchange string
	Message  Message
}

// Inbound returns the bindings to a queue. Callers must not change the result.
func (m *Map) Inbound(queue string) []rmqtopology.Binding { return m.inbound[queue] }

// TypeOf returns the type of an exchange, or "" if it does not exist.
func (m *Map) TypeOf(exchange string) string {
	if e := m.exchanges[exchange]; e != nil {
		return e.Type
	}
	return ""
}

// ProbeOf returns a message that a binding routes.
func (m *Map) ProbeOf(b rmqtopology.Binding) Probe {
	message := Message{Key: b.RoutingKey, AnyHeaders: true}
	switch m.TypeOf(b.Source) {
	case "topic":
		message.Key = exampleKey(b.RoutingKey)
	case "headers":
		message = Message{Key: b.RoutingKey, Headers: b.Arguments}
	}
	return Probe{Exchange: b.Source, Message: message}
}

// CommonProbe returns a message that two patterns of one topic exchange both route, such as "order.paid" for "order.*"
// and "*.paid".
func (m *Map) CommonProbe(a, b rmqtopology.Binding) (p Probe, found bool) {
	if a.Source != b.Source || m.TypeOf(a.Source) != "topic" {
		return p, false
	}

	words, found := commonPattern(rmqtopology.SplitWords(a.RoutingKey), rmqtopology.SplitWords(b.RoutingKey))
	a.RoutingKey = strings.Join(words, ".")
	return m.ProbeOf(a), found
}

// commonPattern returns a pattern whose keys match both a and b.
func commonPattern(a, b []string) ([]string, bool) {
	// A path has matched the first i words of a and the first j words of b.
	type path struct {
		i, j  int
		words []string
	}

	pending := []path{{}}
	seen := map[[2]int]bool{}
	for ; len(pending) > 0; pending = pending[1:] {
		p := pending[0]
		if p.i == len(a) && p.j == len(b) {
			return p.words, true
		}
		if seen[[2]int{p.i, p.j}] {
			continue
		}
		seen[[2]int{p.i, p.j}] = true

		advance := func(i, j int, word ...string) {
			pending = append(pending, path{p.i + i, p.j + j, slices.Concat(p.words, word)})
		}
		if p.i < len(a) && a[p.i] == anyWords {
			advance(1, 0)
		}
		if p.j < len(b) && b[p.j] == anyWords {
			advance(0, 1)
		}

		switch {
		case p.i == len(a) || p.j == len(b):
		case a[p.i] == anyWords:
			advance(0, 1, b[p.j])
		case b[p.j] == anyWords:
			advance(1, 0, a[p.i])
		case a[p.i] == oneWord:
			advance(1, 1, b[p.j])
		case b[p.j] == oneWord || a[p.i] == b[p.j]:
			advance(1, 1, a[p.i])
		}
	}
	return nil, false
}

// Takes reports whether a message certainly takes a binding to a queue.
func (m *Map) Takes(p Probe, b rmqtopology.Binding) bool {
	alone := New(VHost{
		Exchanges: []Exchange{{Name: b.Source, Type: m.TypeOf(b.Source)}},
		Bindings:  []rmqtopology.Binding{b},
	})
	if len(alone.Publish(b.Source, p.Message).Certain) == 0 {
		return false
	}

	passed := []string{p.Exchange}
	for i := 0; i < len(passed); i++ {
		for _, s := range m.steps(passed[i], p.Message) {
			if !s.isQueue && s.match == always && !slices.Contains(passed, s.to) {
				passed = append(passed, s.to)
			}
		}
	}
	return slices.Contains(passed, b.Source)
}
