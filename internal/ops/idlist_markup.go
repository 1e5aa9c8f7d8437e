package ops

import (
	"regexp"
	"strings"
)

var (
	// rowCount matches the last line of psql, mysql and sqlcmd.
	rowCount = regexp.MustCompile(`^(\(\d+ rows?( affected)?\)|\d+ rows? in set.*)$`)
	// columnNames matches the headings of a table without rules, as psql --no-align and sqlite3 print them.
	columnNames = regexp.MustCompile(`^[\pL_ ]+(\|[\pL_ ]+)+$`)
	bullet      = regexp.MustCompile(`^[ \t]*([-*+•]|\d+[.)]) +`)
)

// readDrawnTable reads a table of a database client or of Markdown.
func readDrawnTable(text string, add func(string)) error {
	heading, rest := cutLine(text)
	if isRule(heading) {
		heading, rest = cutLine(rest)
	}
	heading = listHead(heading)
	names := splitAtBars(heading)
	column := idColumn(names)

	next, _ := cutLine(listHead(rest))
	isUnaligned := columnNames.MatchString(heading) && strings.Contains(next, "|") && idColumn(splitAtBars(next)) < 0
	if column < 0 || !isRule(next) && !isUnaligned {
		return errOtherForm
	}

	for line := range strings.Lines(rest) {
		line = trimPadding(line)
		if line == "" || line == heading || isRule(line) || isRowCount(line) {
			continue
		}

		cells := []string{line}
		if len(names) > 1 {
			cells = splitAtBars(line)
		}
		if len(cells) != len(names) {
			return unclearRowError(line)
		}

		id := trimPadding(strings.Trim(trimPadding(cells[column]), "`"))
		if id == "" || id == "NULL" || isShortened(id) || hasMarkup(id) {
			return unclearRowError(line)
		}
		add(id)
	}
	return nil
}

func splitAtBars(line string) []string {
	const maxColumns = 2000
	return strings.SplitN(strings.ReplaceAll(line, "│", "|"), "|", maxColumns)
}

func isRule(line string) bool {
	hasStroke := strings.Contains(line, "--") || strings.Contains(line, "-|") || strings.Contains(line, "──")
	return hasStroke && strings.Trim(line, "-+|: ─┌┬┐├┼┤└┴┘") == ""
}

func isRowCount(line string) bool {
	return strings.Contains(line, " row") && rowCount.MatchString(line)
}

// hasMarkup reports whether text has Markdown's emphasis, links or escapes.
func hasMarkup(text string) bool {
	return strings.HasPrefix(text, "**") || strings.HasPrefix(text, "~~") ||
		strings.Contains(text, "](") || strings.Contains(text, `\_`)
}

// readBullets reads a flat list of YAML or Markdown, which may have a title.
func readBullets(text string, add func(string)) error {
	hasItems := false
	indent := 0
	for line := range strings.Lines(text) {
		content := trimPadding(line)
		isTitle := !hasItems && (content == "---" || strings.HasPrefix(content, "#") || strings.HasSuffix(content, ":"))
		marker := bullet.FindString(line)
		switch {
		case content == "", marker == "" && isTitle:
			continue
		case marker == "" && !hasItems:
			return errOtherForm
		}

		id, ok := bulletValue(trimPadding(line[len(marker):]))
		lineIndent := len(line) - len(strings.TrimLeft(line, " \t"))
		if !ok || marker == "" || hasItems && lineIndent > indent {
			return unclearIDError(content)
		}

		hasItems = true
		indent = lineIndent
		add(id)
	}

	if !hasItems {
		return errOtherForm
	}
	return nil
}

// bulletValue returns an item's id, if the item has nothing else.
func bulletValue(item string) (id string, ok bool) {
	cut := cutBareValue
	if startsWithAny(item, quoteMarks) {
		cut = cutString
	}

	id, rest, ok := cut(item)
	return id, ok && rest == "" && !hasMarkup(item)
}
