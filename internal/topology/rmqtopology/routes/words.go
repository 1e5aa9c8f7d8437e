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

// trieNode is a trie of a topic exchange's bindings, with one level per word of their routing keys.
type trieNode struct {
	children map[string]*trieNode
	// isMultiWord is true for the node of a "#", which matches any number of words.
	isMultiWord bool
	// bindings are those whose keys end here.
	bindings []rmqtopology.Binding
}

func (w *trieNode) add(b rmqtopology.Binding) {
	node := w
	for _, word := range rmqtopology.SplitWords(b.RoutingKey) {
		if node.children == nil {
			node.children = map[string]*trieNode{}
		}
		if node.children[word] == nil {
			node.children[word] = &trieNode{isMultiWord: word == anyWords}
		}
		node = node.children[word]
	}
	node.bindings = append(node.bindings, b)
}

// match returns the bindings that match a routing key. It advances all matching branches together, so its cost is at
// most the number of words times the number of nodes, however many wildcards the patterns have.
func (w *trieNode) match(key string) []rmqtopology.Binding {
	nodes := map[*trieNode]bool{}
	addReachable(nodes, w)
	for _, word := range rmqtopology.SplitWords(key) {
		next := map[*trieNode]bool{}
		for node := range nodes {
			if node.isMultiWord {
				addReachable(next, node)
			}
			addReachable(next, node.children[oneWord])
			addReachable(next, node.children[word])
		}
		nodes = next
	}
	var out []rmqtopology.Binding
	for node := range nodes {
		out = append(out, node.bindings...)
	}
	return out
}

// addReachable adds a node to nodes, with the "#" nodes that directly follow it, because "#" can match zero words.
func addReachable(nodes map[*trieNode]bool, node *trieNode) {
	for ; node != nil && !nodes[node]; node = node.children[anyWords] {
		nodes[node] = true
	}
}

// exampleKey returns a routing key that matches a topic pattern, with placeholders for its wildcards.
func exampleKey(pattern string) string {
	words := rmqtopology.SplitWords(pattern)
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

// matchesAllKeys reports whether a topic exchange's binding matches every routing key.
func matchesAllKeys(key string) bool {
	for _, word := range rmqtopology.SplitWords(key) {
		if word != anyWords {
			return false
		}
	}
	return key != ""
}
