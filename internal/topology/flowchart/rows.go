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
	// lines has what each link draws.
	lines map[Link][]line
}

// line has a box for each row that it touches. Between the ends of a link these are lanes. A lane is a box without a
// size, which keeps a place for a link in a row that it passes.
type line []*Box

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
	c := &Chart{lines: map[Link][]line{}}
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

// trunkKey identifies a line of lanes that starts at a box. Links share it if they have the same start, or else the
// same end, so a shared line suggests no link that does not exist.
type trunkKey struct {
	root *Box
	// isEnd says that the links end at the root. step is 1 if the trunk runs down from there, and -1 if it runs up.
	isEnd bool
	step  int
}

// addLanes leads each link through the rows between its ends. A link draws only the part of its trunk that no earlier
// link draws, so that the picture grows with the number of rows and not with its square.
func (c *Chart) addLanes(links []Link) {
	incoming := map[*Box]int{}
	outgoing := map[*Box]int{}
	for _, link := range links {
		incoming[link.To]++
		outgoing[link.From]++
	}

	trunks := map[trunkKey]line{}
	for _, link := range links {
		if c.lines[link] != nil {
			continue
		}

		key := trunkKey{root: link.From}
		leaf := link.To
		if incoming[link.To] > outgoing[link.From] {
			key = trunkKey{root: link.To, isEnd: true}
			leaf = link.From
		}
		key.step = cmp.Compare(leaf.row, key.root.row)

		trunk := trunks[key]
		if trunk == nil {
			trunk = line{key.root}
		}
		length := (leaf.row - key.root.row) * key.step
		fork := min(len(trunk), length) - 1
		for len(trunk) < length {
			lane := &Box{}
			c.add(lane, key.root.row+len(trunk)*key.step)
			trunk = append(trunk, lane)
		}
		trunks[key] = trunk

		branch := slices.Concat(trunk[fork:length], line{leaf})
		for i, next := range branch[1:] {
			join(branch[i], next)
		}

		if key.isEnd {
			slices.Reverse(branch)
		}
		c.lines[link] = []line{branch}
		if key.isEnd && fork > 0 { // the arrowhead belongs at the root
			c.lines[link] = append(c.lines[link], line{trunk[1], key.root})
		}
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
