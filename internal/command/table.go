package command

import (
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// cell is one field of a table.
type cell struct {
	text  string
	style style
}

func cells(texts ...string) []cell {
	out := make([]cell, len(texts))
	for i, text := range texts {
		out[i] = cell{text: text}
	}
	return out
}

// table is printed with its columns aligned. alignRight holds the indexes of the numeric columns. hideEmptyColumns
// omits the columns that are empty in every row.
type table struct {
	indent           string
	head             []string
	rows             [][]cell
	alignRight       map[int]bool
	hideEmptyColumns bool
}

func (t *table) add(row ...cell) { t.rows = append(t.rows, row) }

// addField adds a row with a name and a value, unless the value is empty.
func (t *table) addField(name, text string) {
	if text != "" {
		t.add(cell{name, dim}, cell{text: sanitize(text)})
	}
}

// addTime adds a field with a time and its age, unless the time is nil.
func (t *table) addTime(name string, at *time.Time) {
	if at != nil {
		t.addField(name, at.Format(time.RFC3339)+" ("+ageText(*at)+" ago)")
	}
}

// render returns the table as text. Every line ends with a newline.
func (t *table) render(a *app) string {
	rows := t.rows
	isHidden := make([]bool, len(t.head))
	for i := range isHidden {
		isHidden[i] = t.hideEmptyColumns && !slices.ContainsFunc(t.rows, func(row []cell) bool {
			return i < len(row) && row[i].text != ""
		})
	}
	if len(t.head) > 0 {
		head := cells(t.head...)
		for i := range head {
			head[i].style = bold
		}
		rows = append([][]cell{head}, rows...)
	}
	var widths []int
	for _, row := range rows {
		for i, c := range row {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], utf8.RuneCountInString(c.text))
		}
	}
	var b strings.Builder
	for _, row := range rows {
		line := t.indent
		for i, c := range row {
			if i < len(isHidden) && isHidden[i] {
				continue
			}
			padding := strings.Repeat(" ", widths[i]-utf8.RuneCountInString(c.text))
			if t.alignRight[i] {
				line += padding + a.styled(c.style, c.text)
			} else {
				line += a.styled(c.style, c.text) + padding
			}
			line += "  "
		}
		b.WriteString(strings.TrimRight(line, " ") + "\n")
	}
	return b.String()
}

// sanitize makes untrusted text safe to print on one line of a terminal. It replaces each ASCII control character,
// which could start an escape sequence, with its Unicode control picture, and any other unprintable character with
// U+FFFD.
func sanitize(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r < 0x20:
			return '\u2400' + r
		case r == 0x7f:
			return '\u2421'
		case unicode.IsPrint(r):
			return r
		}
		return '\ufffd'
	}, text)
}
