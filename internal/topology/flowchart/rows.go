package flowchart

import (
	"cmp"
	"slices"
)

// The measures of a chart, in pixels.
const (
	margin     = 12
	boxGap     = 12 // between the boxes of a row
	rowGap     = 32 // links bend only here
	sectionGap = 32 // is added above each further section
	spareWidth = 120
	laneStep   = 40 // how much more width each attempt leaves to the lanes
)

// Box is a rectangle that no link crosses.
type Box struct {
	Width, Height int
	// Section and then Level order the boxes from top to bottom. Linked boxes must differ in one of them.
	Section, Level int
	// CentreX and Top are set by [Arrange].
	CentreX, Top int

	row int
	// above and below are the boxes of the adjacent rows to which this box is joined.
	above, below []*Box
}

// Link is a line from one box to another.
type Link struct{ From, To *Box }

// Chart is a finished layout.
type Chart struct {
	Width, Height int

	rows []row
	// stops has a box for each row that a link touches: its start, its lanes and its end. A lane is a box without a
	// size, which keeps a place for a link in a row that it passes.
	stops map[Link][]*Box
}

type row struct {
	boxes       []*Box
	top, bottom int
}

// Arrange sets the position of each box. A level that does not fit into maxWidth takes several rows. The chart is
// wider only if very many links pass one row.
func Arrange(boxes []*Box, links []Link, maxWidth int) *Chart {
	boxes = slices.Clone(boxes)
	slices.SortStableFunc(boxes, compareLevels)

	// The lanes of a row are known only when all rows are, so try again until enough width is left for them.
	c := newChart(boxes, links, maxWidth)
	for limit := maxWidth - laneStep; c.Width > maxWidth && limit > maxWidth/3; limit -= laneStep {
		c = newChart(boxes, links, limit)
	}

	// Spare width lets links run straight.
	c.Width = max(c.Width, min(c.Width+spareWidth, maxWidth))

	c.placeVertically()
	c.placeHorizontally()
	return c
}

func compareLevels(a, b *Box) int { return cmp.Or(a.Section-b.Section, a.Level-b.Level) }

// newChart divides sorted boxes into rows that are at most limit wide, and then adds the lanes.
func newChart(boxes []*Box, links []Link, limit int) *Chart {
	c := &Chart{stops: map[Link][]*Box{}}
	for _, b := range boxes {
		if len(c.rows) == 0 || !c.rows[len(c.rows)-1].accepts(b, limit) {
			c.rows = append(c.rows, row{})
		}
		c.add(b, len(c.rows)-1)
	}

	c.addLanes(links)

	for _, r := range c.rows {
		c.Width = max(c.Width, r.width())
	}
	return c
}

func (c *Chart) add(b *Box, rowIndex int) {
	b.row = rowIndex
	b.above = nil
	b.below = nil
	c.rows[rowIndex].boxes = append(c.rows[rowIndex].boxes, b)
}

func (r row) accepts(b *Box, limit int) bool {
	return compareLevels(r.boxes[0], b) == 0 && r.width()+boxGap+b.Width <= limit
}

func (r row) width() int {
	width := 2*margin + boxGap*(len(r.boxes)-1)
	for _, b := range r.boxes {
		width += b.Width
	}
	return width
}

// laneKey identifies a lane. Links share it if they have the same start, or else the same end. Only one of from and to
// is set, so a shared line suggests no link that does not exist.
type laneKey struct {
	from, to *Box
	row      int
}

// addLanes leads each link through the rows between its ends.
func (c *Chart) addLanes(links []Link) {
	incoming := map[*Box]int{}
	outgoing := map[*Box]int{}
	for _, link := range links {
		incoming[link.To]++
		outgoing[link.From]++
	}

	lanes := map[laneKey]*Box{}
	for _, link := range links {
		key := laneKey{from: link.From}
		if incoming[link.To] > outgoing[link.From] {
			key = laneKey{to: link.To}
		}

		stops := []*Box{link.From}
		step := cmp.Compare(link.To.row, link.From.row)
		for key.row = link.From.row + step; key.row != link.To.row; key.row += step {
			if lanes[key] == nil {
				lanes[key] = &Box{}
				c.add(lanes[key], key.row)
			}
			stops = append(stops, lanes[key])
		}
		stops = append(stops, link.To)

		for i, next := range stops[1:] {
			join(stops[i], next)
		}
		c.stops[link] = stops
	}
}

// join records that a link runs between two boxes of adjacent rows.
func join(a, b *Box) {
	switch {
	case a.row > b.row:
		join(b, a)
	case !slices.Contains(a.below, b):
		a.below = append(a.below, b)
		b.above = append(b.above, a)
	}
}
