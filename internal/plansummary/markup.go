package plansummary

import (
	"regexp"
	"strconv"
	"strings"
	"unicode"
)

// markup is a format for people. Every text from a plan passes through name or prose.
type markup struct {
	// heading and bullet start a line. gap separates blocks.
	heading, bullet, gap string
	// name formats a name or a value, and prose formats sentences that may contain some.
	name, prose func(string) string
	// width is the column at which lists wrap, or 0.
	width int
}

var (
	plainText = markup{bullet: "  ", name: printable, prose: printable, width: 100}
	markdown  = markup{heading: "### ", bullet: "- ", gap: "\n", name: codeSpan, prose: markdownProse}
)

// printable escapes line breaks, terminal controls, and characters that are invisible or reorder text.
func printable(text string) string {
	var out strings.Builder
	for _, r := range text {
		if unicode.IsPrint(r) {
			out.WriteRune(r)
		} else {
			out.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return out.String()
}

var backticks = regexp.MustCompile("`+")

// codeSpan returns inline code that the text cannot end.
func codeSpan(text string) string {
	fence := "`"
	for _, run := range backticks.FindAllString(text, -1) {
		fence = max(fence, run+"`")
	}

	if len(fence) > 1 || text == "" {
		text = " " + text + " "
	}
	return fence + printable(text) + fence
}

var (
	// word takes the command in the advice on permissions as one word.
	word      = regexp.MustCompile("`redeliver [a-z]+`\\.|[^ ]+")
	plainWord = regexp.MustCompile("^`redeliver [a-z]+`\\.$|" + `^[("]?-?(\pL[\pL\d'-]*|\d[\d.,]*[\pL\d]*)[)"]?[.,:;]?$`)
	// reference matches the plain words that become a link to an issue or a commit.
	reference = regexp.MustCompile(`(?i)\pL-\d|\b[\da-f]{7,}\b`)
)

// markdownProse puts all but plain words into code. Backslashes would not do, because GitHub and GitLab find mentions,
// references, emoji and URLs in the rendered text.
func markdownProse(text string) string {
	return word.ReplaceAllStringFunc(text, func(w string) string {
		if plainWord.MatchString(w) && !reference.MatchString(w) {
			return w
		}

		name := strings.TrimRight(w, ".,")
		return codeSpan(name) + w[len(name):]
	})
}
