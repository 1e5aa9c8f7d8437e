package ops

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const (
	idHeading  = `[ "]*(message[ _-]?)?ids?[ "]*`
	delimiters = ",;\t"
)

var (
	idHeadingCell = regexp.MustCompile(`(?i)^` + idHeading + `$`)
	idHeadingLine = regexp.MustCompile(`(?im)^(.*[,;\t])?` + idHeading + `([,;\t].*)?$`)
	// roundedNumber matches what a spreadsheet or jq makes of a long number.
	roundedNumber = regexp.MustCompile(`^\d[.,]\d+[eE]\+\d+$`)
)

func isIDHeading(text string) bool {
	return strings.ContainsAny(text, "iI") && idHeadingCell.MatchString(text)
}

// idColumn returns the index of the only heading of ids, or -1.
func idColumn(headings []string) int {
	at := slices.IndexFunc(headings, isIDHeading)
	if slices.ContainsFunc(headings[at+1:], isIDHeading) {
		return -1
	}
	return at
}

type listCell struct {
	text     string
	column   int
	isQuoted bool
}

// listRow describes a row without holding its cells, because a single row can have millions.
type listRow struct {
	text string
	// width counts all cells, filled those with a value, and headings those that are a heading of ids.
	width, filled, headings int
	headingColumn           int
}

// readDelimited reads a column, a single row, or a table with the heading id.
func readDelimited(text string, add func(string)) error {
	delimiter := delimiterOf(text)
	heading := listRow{width: 1}
	isFirst := true
	var check syntaxCheck

	for text != "" {
		row, err := firstRow(text, delimiter)
		if err != nil {
			return err
		}
		text = text[len(row.text):]
		if row.filled == 0 || isRowCount(trimPadding(row.text)) {
			continue
		}

		isOnlyRow := isFirst && isBlank(strings.TrimLeft(text, "\n \""+delimiters))
		isFirst = false
		isTable := heading.width > 1
		if !isTable && row.headings == 1 {
			heading = row
			continue
		}

		hasID := false
		_, err = scanRow(row.text, delimiter, func(cell listCell) error {
			if cell.text == "" || isTable && cell.column != heading.headingColumn {
				return nil
			}
			if strings.Contains(cell.text, "+") && roundedNumber.MatchString(cell.text) {
				return fmt.Errorf("%.60q is a rounded number: copy the ids as text", cell.text)
			}
			if strings.Contains(cell.text, "\x1b[") {
				return fmt.Errorf("%.60q has a terminal's color codes: print the ids without colors", cell.text)
			}

			hasID = true
			add(withoutApostrophe(cell.text))
			if isTable || cell.isQuoted && heading.headings > 0 {
				return nil
			}
			return check.add(cell, row)
		})
		if err != nil {
			return err
		}
		if !hasID || row.filled > heading.width && !isOnlyRow {
			return unclearRowError(trimPadding(row.text))
		}
	}
	return check.finish()
}

// delimiterOf returns the first delimiter of the heading, or else of the text.
func delimiterOf(text string) byte {
	for _, sample := range []string{idHeadingLine.FindString(listHead(text)), text} {
		if at := strings.IndexAny(sample, delimiters); at >= 0 {
			return sample[at]
		}
	}
	return ','
}

// withoutApostrophe removes the apostrophe that protects a cell of an export from a spreadsheet.
func withoutApostrophe(cell string) string {
	if rest, ok := strings.CutPrefix(cell, "'"); ok && needsApostrophe(rest) {
		return rest
	}
	return cell
}

func firstRow(text string, delimiter byte) (listRow, error) {
	var row listRow
	rest, err := scanRow(text, delimiter, func(cell listCell) error {
		row.width++
		if cell.text != "" {
			row.filled++
		}
		if isIDHeading(cell.text) {
			row.headings++
			row.headingColumn = cell.column
		}
		return nil
	})

	row.text = text[:len(text)-len(rest)]
	return row, err
}

// scanRow visits the cells of the first row. Unlike package csv, it says which cells were quoted, and it refuses an
// unclosed quote while it allows a quote inside an id.
func scanRow(text string, delimiter byte, visit func(listCell) error) (rest string, err error) {
	endsCell := func(c rune) bool { return c == '\n' || c == rune(delimiter) }

	for column := 0; ; column++ {
		text = strings.TrimLeftFunc(text, func(c rune) bool { return isPadding(c) && !endsCell(c) })
		cell := listCell{column: column, isQuoted: strings.HasPrefix(text, `"`)}
		quoted := quotedLength(text)

		end := len(text)
		if at := strings.IndexFunc(text[quoted:], endsCell); at >= 0 {
			end = quoted + at
		}
		cell.text = trimPadding(text[:end])
		if cell.isQuoted {
			if len(cell.text) != quoted {
				return "", unclearIDError(cell.text)
			}
			cell.text = trimPadding(strings.ReplaceAll(text[1:quoted-1], `""`, `"`))
		}

		if err := visit(cell); err != nil || end == len(text) {
			return "", err
		}
		if text[end] == '\n' {
			return text[end+1:], nil
		}
		text = text[end+1:]
	}
}

// quotedLength returns the length of the quoted CSV cell at the start of text, or 0 if there is none.
func quotedLength(text string) int {
	length := 0
	for strings.HasPrefix(text[length:], `"`) { // a doubled quote continues the cell
		inner := strings.IndexByte(text[length+1:], '"')
		if inner < 0 {
			return 0
		}
		length += inner + len(`""`)
	}
	return length
}
