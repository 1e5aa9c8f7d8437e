// Package flowchart lays out boxes and the links between them, from top to bottom and within a given width. It knows
// no topics, texts or colours. Start with [Arrange].
package flowchart
