package topology

import (
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/flowchart"
)

// arrow is an edge in a picture. It has one link, or two links with the edge's label between them.
type arrow struct {
	links []flowchart.Link
	// label is nil if the edge has no label, or if an earlier arrow draws it.
	label *textBox
}

// arrows returns an arrow for each edge. An edge within one level turns at its label, even if that is empty.
func (g *Graph) arrows(nodes map[string]*textBox) []arrow {
	arrows := make([]arrow, len(g.edges))
	labels := map[graphEdge]*flowchart.Box{}
	for i, e := range g.edges {
		from := &nodes[e.from].Box
		to := &nodes[e.to].Box
		if e.label == "" && from.Level != to.Level {
			arrows[i].links = []flowchart.Link{{From: from, To: to}}
			continue
		}

		key := g.labelKey(e)
		if labels[key] == nil {
			label := labelBox(e.label)
			label.Section = e.topic
			label.Level = levelTowards(from, to)
			arrows[i].label = label
			labels[key] = &label.Box
		}
		arrows[i].links = []flowchart.Link{{From: from, To: labels[key]}, {From: labels[key], To: to}}
	}
	return arrows
}

// labelKey is equal for edges that share their label, as those of shards do. They have the same topic and text, and the
// same start or else the same end.
func (g *Graph) labelKey(e graphEdge) graphEdge {
	fansOut := slices.ContainsFunc(g.edgesFrom[e.from], func(other graphEdge) bool {
		return other.label == e.label && other.to != e.to
	})
	if fansOut {
		e.to = ""
	} else {
		e.from = ""
	}
	return e
}

// levelTowards returns the level next to an edge's start, on the side of its end.
func levelTowards(from, to *flowchart.Box) int {
	if to.Level < from.Level {
		return from.Level - 1
	}
	return from.Level + 1
}

func (a arrow) svg(chart *flowchart.Chart) string {
	var paths []string
	for _, link := range a.links {
		paths = append(paths, chart.Path(link))
	}

	text := ""
	if a.label != nil {
		text = a.label.svg()
	}
	return fmt.Sprintf(svgEdge, strings.Join(paths, " "), text)
}
