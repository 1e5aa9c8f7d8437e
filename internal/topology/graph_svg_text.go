package topology

import (
	"fmt"
	"html"
	"strings"
	"unicode/utf8"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/flowchart"
)

// The measures of a picture's text, in pixels. Its font is monospace.
const (
	charWidth    = 8
	lineHeight   = 18 // what Noto Sans Mono needs, the tallest of the common fonts
	baseline     = 14 // from the top of a line
	nodePadding  = 8
	labelPadding = 2
	// Longer lines wrap. Two nodes or four labels fit side by side.
	nodeLineWidth  = 40 * charWidth
	labelLineWidth = 21 * charWidth
	// wrapIndent marks the rest of a detail that has wrapped.
	wrapIndent = 2 * charWidth
)

// textBox is a node or an edge's label in a picture.
type textBox struct {
	flowchart.Box
	lines   []textLine
	padding int
}

type textLine struct {
	text string
	// isDetail aligns the line to the left. isWrapped says that it continues the previous line.
	isDetail, isWrapped bool
}

func (l textLine) indent() int {
	if l.isDetail && l.isWrapped {
		return wrapIndent
	}
	return 0
}

func nodeBox(n graphNode) *textBox {
	b := &textBox{padding: nodePadding}
	texts := n.lines(printable)
	firstDetail := len(texts) - len(n.details)
	for i, text := range texts {
		b.add(text, nodeLineWidth, i >= firstDetail)
	}
	return b
}

func labelBox(label string) *textBox {
	b := &textBox{padding: labelPadding}
	b.add(printable(label), labelLineWidth, false)
	return b
}

// add appends a text in lines of at most maxWidth, and enlarges the box to hold them.
func (b *textBox) add(text string, maxWidth int, isDetail bool) {
	line := textLine{isDetail: isDetail}
	for text != "" {
		line.text = fittingPrefix(text, maxWidth-line.indent())
		b.lines = append(b.lines, line)
		b.Width = max(b.Width, line.indent()+textWidth(line.text)+2*b.padding)
		b.Height = len(b.lines)*lineHeight + 2*b.padding

		text = text[len(line.text):]
		line.isWrapped = true
	}
}

// fittingPrefix returns the first line of a text. If possible, it ends after a word, or else after a part of a name.
func fittingPrefix(text string, maxWidth int) string {
	width := 0
	for end, r := range text {
		width += textWidth(string(r))
		if width <= maxWidth {
			continue
		}

		for _, separators := range []string{" |", ",.-_:/"} {
			if i := strings.LastIndexAny(text[:end], separators); i >= end/3 {
				return text[:i+1]
			}
		}
		return text[:end]
	}
	return text
}

// textWidth estimates a text's width. A character of three bytes, as in Chinese, counts as two.
func textWidth(text string) int {
	return (len(text) + utf8.RuneCountInString(text)) * charWidth / 2
}

func (b *textBox) svg() string {
	var svg strings.Builder
	for i, line := range b.lines {
		x := b.CentreX
		attributes := `text-anchor="middle"`
		if line.isDetail {
			x = b.CentreX - b.Width/2 + b.padding + line.indent()
			attributes = `text-anchor="start"`
		}
		if line.isWrapped {
			attributes += ` class="wrapped"`
		}

		y := b.Top + b.padding + i*lineHeight + baseline
		fmt.Fprintf(&svg, `<text x="%d" y="%d" %s>%s</text>`, x, y, attributes, html.EscapeString(line.text))
	}
	return svg.String()
}
