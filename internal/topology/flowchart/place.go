package flowchart

import "slices"

// sweeps is how often the rows are aligned with each other. More sweeps hardly change a chart.
const sweeps = 4

// placeVertically stacks the rows, and centres each box in its row.
func (c *Chart) placeVertically() {
	top := margin
	for i := range c.rows {
		r := &c.rows[i]
		if i > 0 && r.boxes[0].Section != c.rows[i-1].boxes[0].Section {
			top += sectionGap
		}

		height := 0
		for _, b := range r.boxes {
			height = max(height, b.Height)
		}
		for _, b := range r.boxes {
			b.Top = top + (height-b.Height)/2
		}

		r.top = top
		r.bottom = top + height
		c.Height = r.bottom + margin
		top = r.bottom + rowGap
	}
}

// placeHorizontally moves each box towards those to which it is joined, which keeps links short and avoids crossings.
func (c *Chart) placeHorizontally() {
	for _, r := range c.rows {
		for _, b := range r.boxes {
			b.CentreX = c.Width / 2
		}
	}

	c.sweepDown()
	for range sweeps {
		c.sweepUp()
		c.sweepDown()
	}
}

func (c *Chart) sweepDown() {
	for _, r := range c.rows {
		for _, b := range r.boxes {
			b.centreOn(b.above)
		}
		r.separate(c.Width)
	}
}

func (c *Chart) sweepUp() {
	for _, r := range slices.Backward(c.rows) {
		for _, b := range r.boxes {
			b.centreOn(b.below)
		}
		r.separate(c.Width)
	}
}

func (b *Box) centreOn(others []*Box) {
	if len(others) == 0 {
		return
	}

	sum := 0
	for _, other := range others {
		sum += other.CentreX
	}
	b.CentreX = sum / len(others)
}

// separate moves the boxes of a row apart, until they lie side by side within the chart.
func (r row) separate(chartWidth int) {
	slices.SortStableFunc(r.boxes, compareX)

	// Start half of the way to the left, so that boxes that want the same place spread to both sides of it.
	right := chartWidth - margin
	for _, b := range slices.Backward(r.boxes) {
		pushedX := min(b.CentreX, right-b.Width/2)
		right = pushedX - b.Width/2 - boxGap
		b.CentreX = (b.CentreX + pushedX) / 2
	}

	left := margin
	for _, b := range r.boxes {
		b.CentreX = max(b.CentreX, left+b.Width/2)
		left = b.CentreX + b.Width/2 + boxGap
	}

	right = chartWidth - margin
	for _, b := range slices.Backward(r.boxes) {
		b.CentreX = min(b.CentreX, right-b.Width/2)
		right = b.CentreX - b.Width/2 - boxGap
	}
}

func compareX(a, b *Box) int { return a.CentreX - b.CentreX }
