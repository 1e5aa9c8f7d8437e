package ops

import (
	"regexp"
	"strings"
)

var (
	// lineSyntax matches a line that is part of a larger structure.
	lineSyntax = regexp.MustCompile(strings.Join([]string{
		`^[\[\](){} ]+$`,              // only brackets
		`^[\[({ ]*[\[(] *["']`,        // a list of strings
		`^\[ *\{`,                     // a list of objects
		`^[“‘].*[”’]$`,                // typographic quotes
		`^[|│] .* [|│]$|--\+--`,       // a drawn table
		`\S +(#|//) `,                 // a comment after an id
		`(?i)^` + idHeading + `  +\S`, // columns that are aligned with spaces
	}, "|"))
	// rowSyntax matches a cell that has a piece of a sentence, a quote or a second kind of delimiter.
	rowSyntax = regexp.MustCompile("(^| )(and|or|&) |[,;\t]|['\"`”’]$")
	// listLabel matches the start of "ids: 1, 2" and "IDS=1,2".
	listLabel   = regexp.MustCompile(`: |^[\w -]+=[^=]|^(?i:ids):`)
	objectStart = regexp.MustCompile(`^\{ *["']`)
	// jsonEscape matches the content of a quoted cell that JSON and CSV read differently.
	jsonEscape = regexp.MustCompile(`\\([\\/"]|u[[:xdigit:]]{4})`)
	hexDigits  = regexp.MustCompile(`[[:xdigit:]]+`)
)

// syntaxCheck refuses a plain row or column whose cells have the syntax of another form. Such a list would select only
// the ids that the syntax does not touch: 2 in "[1,2,3". An id may have any character, so a line is refused only for a
// clear sign, and a cell between delimiters for a weaker one.
type syntaxCheck struct {
	first, last  listCell
	count        int
	objects      int
	hasDelimiter bool
}

func (c *syntaxCheck) add(cell listCell, row listRow) error {
	c.count++
	c.last = cell
	c.hasDelimiter = c.hasDelimiter || row.width > 1
	if c.count == 1 {
		c.first = cell
	}
	if !cell.isQuoted && startsWithAny(cell.text, "{") && objectStart.MatchString(cell.text) {
		c.objects++
	}

	if c.count == 2 && c.hasDelimiter && !c.first.isQuoted && hasLabel(c.first.text, cell.text) {
		return unclearIDError(c.first.text)
	}
	if c.hasSyntax(cell) {
		return unclearIDError(trimPadding(row.text))
	}
	return nil
}

func (c *syntaxCheck) hasSyntax(cell listCell) bool {
	text := listHead(cell.text)
	switch {
	case cell.isQuoted:
		return strings.Contains(text, "\n") || strings.Contains(text, `\`) && jsonEscape.MatchString(text)
	case isShortened(text):
		return true
	case !strings.ContainsFunc(text, mayBeSyntax):
		return false
	case c.hasDelimiter && (openBrackets(text) != 0 || rowSyntax.MatchString(text)):
		return true
	default:
		return lineSyntax.MatchString(text) || bullet.MatchString(text) || isSeries(text)
	}
}

// finish checks what only the whole list shows.
func (c *syntaxCheck) finish() error {
	if c.count == 0 || c.last.isQuoted {
		return nil
	}

	isEnclosed := openBrackets(c.first.text) > 0 && openBrackets(c.last.text) < 0
	isSentence := c.hasDelimiter && strings.HasSuffix(c.last.text, ".") && !strings.HasSuffix(c.first.text, ".")
	if isEnclosed || isSentence || c.objects == c.count {
		return unclearIDError(c.last.text)
	}
	return nil
}

// mayBeSyntax is false for the characters of ordinary ids, which thus skip the slow patterns.
func mayBeSyntax(c rune) bool {
	return strings.ContainsRune(openingBrackets+closingBrackets+quoteMarks+delimiters+" +”’", c)
}

// isShortened reports whether text marks a place at which a program left something out.
func isShortened(text string) bool {
	return strings.HasPrefix(text, "...") || strings.HasSuffix(text, "...") || strings.Contains(text, "…")
}

// openBrackets is the number of opening brackets minus the number of closing brackets.
func openBrackets(text string) (n int) {
	for _, c := range text {
		if strings.ContainsRune(openingBrackets, c) {
			n++
		} else if strings.ContainsRune(closingBrackets, c) {
			n--
		}
	}
	return n
}

// hasLabel reports whether the first cell of a row has words before its id, judged by the second cell.
func hasLabel(first, second string) bool {
	if listLabel.MatchString(first) && !listLabel.MatchString(second) {
		return true
	}

	_, lastWord, hasSpace := strings.CutLast(first, " ")
	return hasSpace && areAlike(lastWord, second)
}

// isSeries reports whether text is several similar ids with spaces between them. Two numbers may be one id.
func isSeries(text string) bool {
	words := strings.Fields(text)
	if len(words) < 2 || len(words) == 2 && isDigits(words[0]) {
		return false
	}
	return areAlike(words[0], words[1]) && areAlike(words[0], words[len(words)-1])
}

// areAlike reports whether two ids differ only in their numbers.
func areAlike(a, b string) bool {
	shape := func(id string) string { return hexDigits.ReplaceAllString(listHead(id), "0") }
	return hasDigit(a) && hasDigit(b) && shape(a) == shape(b)
}
