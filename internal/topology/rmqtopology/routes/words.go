package routes

import (
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// The wildcards of a topic exchange: one word, and any number of words.
const (
	oneWord  = "*"
	anyWords = "#"
)

// words is a trie of a topic exchange's bindings, with one level per word of their routing keys.
type words struct {
	next map[string]*words
	// repeats is true for the node of a "#", which matches any number of words.
	repeats bool
	// bindings are those whose keys end here.
	bindings []rmqtopology.Binding
}

func (w *words) add(b rmqtopology.Binding) {
	at := w
	for _, word := range split(b.RoutingKey) {
		if at.next == nil {
			at.next = map[string]*words{}
		}
		if at.next[word] == nil {
			at.next[word] = &words{repeats: word == anyWords}
		}
		at = at.next[word]
	}
	at.bindings = append(at.bindings, b)
}

// match returns the bindings that match a routing key. It advances all matching branches together, so its cost is at
// most the number of words times the number of nodes, however many wildcards the patterns have.
func (w *words) match(key string) []rmqtopology.Binding {
	at := map[*words]bool{}
	reach(at, w)
	for _, word := range split(key) {
		next := map[*words]bool{}
		for node := range at {
			if node.repeats {
				reach(next, node)
			}
			reach(next, node.next[oneWord])
			reach(next, node.next[word])
		}
		at = next
	}
	var out []rmqtopology.Binding
	for node := range at {
		out = append(out, node.bindings...)
	}
	return out
}

// reach adds a node to at, with the "#" nodes that directly follow it, because "#" can match zero words.
func reach(at map[*words]bool, node *words) {
	for ; node != nil && !at[node]; node = node.next[anyWords] {
		at[node] = true
	}
}

// split splits a routing key into words as RabbitMQ does: an empty key has none.
func split(key string) []string {
	if key == "" {
		return nil
	}
	return strings.Split(key, ".")
}

// example returns a routing key that matches a topic pattern, with placeholders for its wildcards.
func example(pattern string) string {
	words := split(pattern)
	for i, word := range words {
		switch word {
		case oneWord:
			words[i] = "<word>"
		case anyWords:
			words[i] = "<any>.<words>"
		}
	}
	return strings.Join(words, ".")
}

// takesAll reports whether a topic exchange's binding matches every routing key.
func takesAll(key string) bool {
	for _, word := range split(key) {
		if word != anyWords {
			return false
		}
	}
	return key != ""
}
