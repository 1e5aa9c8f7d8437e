package topology

import (
	"fmt"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/flowchart"
)

// pictureWidth is the width in pixels that a page can show without shrinking the text.
const pictureWidth = 800

const (
	svgDocument = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" width="%[1]d" height="%d" fill="%s"
 font-family="Menlo, Consolas, monospace" font-size="13" xml:space="preserve">
<marker id="arrow" orient="auto" refX="8" overflow="visible"><path d="M0,-4 L8,0 L0,4" fill="#4b5563"/></marker>
<rect width="100%%" height="100%%" fill="#fff"/>
%s</svg>
`
	svgEdge = `<g class="edge"><path fill="none" stroke="#4b5563" marker-end="url(#arrow)" d="%s"/>%s</g>` + "\n"
	svgNode = `<g class="node"><rect x="%d" y="%d" width="%d" height="%d" rx="%d" fill="%s" stroke="%s" ` +
		`stroke-dasharray="%s"/>%s</g>` + "\n"
)

var svgCorners = map[nodeShape]int{shapeExchange: 20, ShapeRound: 8}

// SVG renders the diagram as a picture. Messages flow from top to bottom, and each topic is below the previous topic.
func (g *Graph) SVG() string {
	var boxes []*flowchart.Box
	nodes := map[string]*textBox{}
	depths := g.depths()
	for _, n := range g.nodes {
		node := nodeBox(n)
		node.Section = n.topic
		node.Level = 2 * depths[n.id] // the odd levels are for labels
		nodes[n.id] = node
		boxes = append(boxes, &node.Box)
	}

	arrows := g.arrows(nodes)
	var links []flowchart.Link
	for _, a := range arrows {
		links = append(links, a.links...)
		if a.label != nil {
			boxes = append(boxes, &a.label.Box)
		}
	}

	chart := flowchart.Arrange(boxes, links, pictureWidth)

	var body strings.Builder
	for _, a := range arrows {
		body.WriteString(a.svg(chart))
	}
	for _, n := range g.nodes {
		b := nodes[n.id]
		fmt.Fprintf(&body, svgNode, b.CentreX-b.Width/2, b.Top, b.Width, b.Height,
			svgCorners[n.shape], n.style.fill, n.style.stroke, n.style.dashes, b.svg())
	}
	return fmt.Sprintf(svgDocument, chart.Width, chart.Height, graphTextColour, body.String())
}

// depths returns the number of nodes on the longest route to each node. A retry, which returns to a work queue, is no
// part of such a route. Each hold queue of a topic is one step deeper than the previous, so that they form a ladder.
func (g *Graph) depths() map[string]int {
	isWork := map[string]bool{}
	rungs := map[string]int{}
	holdCounts := map[int]int{}
	for _, n := range g.nodes {
		isWork[n.id] = n.style.class == "work"
		if n.style.class == "hold" {
			holdCounts[n.topic]++
			rungs[n.id] = holdCounts[n.topic]
		}
	}

	depths := map[string]int{}
	onRoute := map[string]bool{}
	var visit func(id string, depth int, passedWork bool)
	visit = func(id string, depth int, passedWork bool) {
		isRetry := passedWork && isWork[id]
		if isRetry || onRoute[id] || depths[id] >= depth {
			return
		}

		depths[id] = depth
		onRoute[id] = true
		for _, e := range g.edgesFrom[id] {
			visit(e.to, depth+1+rungs[e.to], passedWork || isWork[id])
		}
		onRoute[id] = false
	}

	isReached := map[string]bool{}
	for _, e := range g.edges {
		isReached[e.to] = true
	}
	for _, n := range g.nodes {
		if !isReached[n.id] {
			visit(n.id, 1, false)
		}
	}
	return depths
}
