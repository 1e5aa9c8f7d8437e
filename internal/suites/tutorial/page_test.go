package tutorial_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// step is a file to save, or a command and its output.
type step struct {
	file, content   string
	command, output string
}

var (
	// codeBlock matches a fenced block. A file's name ends the paragraph before it.
	codeBlock = regexp.MustCompile("(?ms)(?:`([^`\n]+)`:\n\n)?^```(\\w+)\n(.*?)^```$")
	prompt    = regexp.MustCompile(`(?m)^\$ `)
	// commandLine matches a command with its continuation lines.
	commandLine = regexp.MustCompile(`^(?:.*\\\n)*.*`)
	color       = regexp.MustCompile("\x1b\\[[0-9;]*m")
)

func guide(t *testing.T, name string) string {
	t.Helper()
	return readPage(t, "templates/guides/"+name+".md")
}

func readPage(t *testing.T, path string) string {
	t.Helper()
	page, err := os.ReadFile("../../../" + path)
	if err != nil {
		t.Fatal(err)
	}

	return string(page)
}

// section returns the text under a heading of the second level.
func section(t *testing.T, page, heading string) string {
	t.Helper()
	_, rest, found := strings.Cut(page, "\n## "+heading+"\n")
	if !found {
		t.Fatalf("the page has no section %q", heading)
	}

	text, _, _ := strings.Cut(rest, "\n## ")
	return text
}

// blockWith returns the first code block that contains text.
func blockWith(t *testing.T, page, text string) string {
	t.Helper()
	for _, block := range codeBlock.FindAllStringSubmatch(page, -1) {
		if strings.Contains(block[3], text) {
			return block[3]
		}
	}

	t.Fatalf("the page has no code block with %q", text)
	return ""
}

// steps fails the test on a block that is neither a named file nor a console session, so none goes unchecked.
func steps(t *testing.T, page string) []step {
	t.Helper()
	var all []step
	for _, block := range codeBlock.FindAllStringSubmatch(page, -1) {
		file, language, text := block[1], block[2], block[3]
		switch {
		case language == "console" && strings.HasPrefix(text, "$ "):
			for _, entry := range prompt.Split(text, -1)[1:] {
				command := commandLine.FindString(entry)
				all = append(all, step{command: command, output: entry[len(command):]})
			}
		case language != "console" && file != "":
			all = append(all, step{file: file, content: text})
		default:
			t.Fatalf("this block is neither a command nor a named file:\n%s", text)
		}
	}
	if fences := strings.Count(page, "```"); fences != 2*len(codeBlock.FindAllString(page, -1)) || fences == 0 {
		t.Fatal("the page has no code block, or one without a language")
	}
	return all
}

// matches reports whether got is the output that the page shows. A line "..." stands for any lines, and "..." in a line
// for any text. Colors, empty lines and trailing spaces do not count.
func matches(shown, got string) bool {
	pattern := regexp.QuoteMeta(compact(shown))
	pattern = regexp.MustCompile(`(?m)^(\\\.){3}\n`).ReplaceAllString(pattern, `(?:.*\n)*`)
	pattern = strings.ReplaceAll(pattern, `\.\.\.`, `.*`)
	return regexp.MustCompile(`^` + pattern + `$`).MatchString(compact(got))
}

func compact(text string) string {
	var lines strings.Builder
	for line := range strings.Lines(color.ReplaceAllString(text, "")) {
		if line = strings.TrimRight(line, " \n"); line != "" {
			lines.WriteString(line + "\n")
		}
	}
	return lines.String()
}

func TestMatches(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		shown, got string
		want       bool
	}{
		{"a\nb\n", "\x1b[1ma\x1b[0m \n\nb", true},
		{"...\nb ...\n...\n", "a\na\nb c\n", true},
		{"", "a\n", false},
		{"a\n", "a\nb\n", false},
		{"a.c\n", "abc\n", false},
		{"a ...\n", "a b\nc\n", false},
		{"...\nb\n", "ab\n", false},
	} {
		if got := matches(c.shown, c.got); got != c.want {
			t.Errorf("matches(%q, %q) = %v", c.shown, c.got, got)
		}
	}
}
