package flowchart

import (
	"fmt"
	"slices"
	"strings"
)

// arrowLength is the straight piece at the end of a link, in pixels.
const arrowLength = 8

// Path returns a link's line as SVG path data. It is vertical within rows, and bends between them. It leaves out the
// rows in which an earlier link draws the same line, but always ends at the link's end.
func (c *Chart) Path(link Link) string {
	var paths []string
	for _, stops := range c.lines[link] {
		paths = append(paths, c.path(stops))
	}
	return strings.Join(paths, " ")
}

func (c *Chart) path(stops line) string {
	var path strings.Builder
	for i, next := range stops[1:] {
		start := c.port(stops[i], next)
		end := c.port(next, stops[i])
		if i == 0 {
			fmt.Fprintf(&path, "M%d,%d", start.x, start.boxY)
		}

		bendEnd := end.rowY + end.outward*arrowLength
		middle := (start.rowY + bendEnd) / 2
		fmt.Fprintf(&path, " V%d", start.rowY)
		fmt.Fprintf(&path, " C%d,%d %d,%d %d,%d", start.x, middle, end.x, middle, end.x, bendEnd)
		fmt.Fprintf(&path, " V%d", end.boxY)
	}
	return path.String()
}

// port is where a link meets a box.
type port struct {
	x int
	// boxY is the border of the box, and rowY is that of its row.
	boxY, rowY int
	// outward is -1 at the top of the box, and 1 at its bottom.
	outward int
}

// port returns where the link to a box of an adjacent row meets b.
func (c *Chart) port(b, neighbour *Box) port {
	r := c.rows[b.row]
	if neighbour.row < b.row {
		return port{x: b.portX(b.above, neighbour), boxY: b.Top, rowY: r.top, outward: -1}
	}
	return port{x: b.portX(b.below, neighbour), boxY: b.Top + b.Height, rowY: r.bottom, outward: 1}
}

// portX spreads the links of one side evenly, in the order of the boxes to which they lead.
func (b *Box) portX(neighbours []*Box, neighbour *Box) int {
	sorted := slices.SortedFunc(slices.Values(neighbours), compareX)
	position := slices.Index(sorted, neighbour) + 1
	return b.CentreX - b.Width/2 + b.Width*position/(len(sorted)+1)
}
