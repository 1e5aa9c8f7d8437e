package ops

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

const (
	// maxListedIDs bounds the memory for a list of very short ids.
	maxListedIDs = 16_000_000
	// listHeadBytes is how much of a list is searched for a heading, or for the signs of a form.
	listHeadBytes = 64 << 10
)

// idReader passes each id of a list to add. It returns errOtherForm if the list does not have the reader's form.
type idReader func(text string, add func(id string)) error

var (
	errOtherForm = errors.New("the list has another form")
	errNoIDs     = errors.New("the list has no ids")

	openingFence = regexp.MustCompile("^\\s*```\\w*\n")
	// delimiterHint matches the first line of a CSV file that was written for Excel.
	delimiterHint = regexp.MustCompile(`^sep=[,;\t]\n`)
)

// ParseIDs reads a list of message ids, as a program, a database client or a spreadsheet prints it. It refuses the
// whole list if a part is unclear, because a misread part could be another message's id.
func ParseIDs(raw []byte) ([]string, error) {
	raw, err := topology.DecodeText(raw)
	if err != nil {
		return nil, err
	}

	text := withoutFence(strings.ReplaceAll(string(raw), "\r", "\n"))
	text = text[len(delimiterHint.FindString(listHead(text))):]

	for _, read := range []idReader{readLiteral, readDrawnTable, readBullets} {
		if ids, err := collectIDs(text, read); !errors.Is(err, errOtherForm) {
			return ids, err
		}
	}
	return collectIDs(text, readDelimited)
}

// collectIDs counts the ids first, because a slice that grows needs several times its final memory.
func collectIDs(text string, read idReader) ([]string, error) {
	count := 0
	err := read(text, func(string) { count++ })
	switch {
	case err != nil:
		return nil, err
	case count == 0:
		return nil, errNoIDs
	case count > maxListedIDs:
		return nil, fmt.Errorf("the list has more than %s ids: split it", FormatCount(maxListedIDs))
	}

	ids := make([]string, 0, count)
	err = read(text, func(id string) { ids = append(ids, id) })
	return ids, err
}

// withoutFence returns the content of a Markdown code block, and any other text unchanged.
func withoutFence(text string) string {
	fence := openingFence.FindString(listHead(text))
	content, isClosed := strings.CutSuffix(strings.TrimRight(text[len(fence):], " \n"), "```")
	if fence == "" || !isClosed {
		return text
	}
	return content
}

func listHead(text string) string { return text[:min(len(text), listHeadBytes)] }

// cutLine returns the first line that is not blank, trimmed, and the text after it.
func cutLine(text string) (line, rest string) {
	line, rest, _ = strings.Cut(strings.TrimLeftFunc(text, isPadding), "\n")
	return trimPadding(line), rest
}

// isPadding is true of white space, and of the invisible characters that come with joined files and web pages.
func isPadding(c rune) bool { return unicode.IsSpace(c) || c == '\ufeff' || c == '\u200b' }

func trimPadding(text string) string { return strings.TrimFunc(text, isPadding) }

func isBlank(text string) bool { return strings.TrimSpace(text) == "" }

func hasDigit(text string) bool { return strings.ContainsFunc(text, unicode.IsDigit) }

func isDigits(text string) bool { return strings.TrimLeft(text, "0123456789") == "" }

func unclearIDError(part string) error {
	return fmt.Errorf("cannot tell the ids in %.60q: write one id on each line and nothing else, "+
		"or use a JSON array of strings", part)
}

func unclearRowError(row string) error {
	return fmt.Errorf("cannot tell the id in the row %.60q: write one id on each line, or give exactly one "+
		"column the heading id and fill it in", row)
}
