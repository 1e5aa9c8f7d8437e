package doclint_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

const maxColumns = 120

// handWritten matches the Markdown that is not generated, relative to the repository's root.
var handWritten = []string{
	"*.md", "docs/guarantees.md", "docs/brokers.md", "docs/performance.md", "modules/*/README.md",
	"templates/*.md.tmpl", "templates/guides/*.md", "templates/guides/*.md.tmpl",
}

func TestProseIsWrapped(t *testing.T) {
	t.Parallel()
	for _, pattern := range handWritten {
		files, err := filepath.Glob(filepath.Join("../../..", pattern))
		if err != nil || len(files) == 0 {
			t.Fatalf("no file matches %s: %v", pattern, err)
		}
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if lines := longLines(string(text)); len(lines) > 0 {
				t.Errorf("%s: wrap these lines at %d columns: %v", file, maxColumns, lines)
			}
		}
	}
}

func TestLongLines(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("word ", 30)
	text := strings.Join([]string{
		"| " + long, "## " + long, "```", long, "```", strings.Repeat("é ", 60), "[link]: " + strings.Repeat("x", 130), long, "- " + long,
	}, "\n")
	if got, want := longLines(text), []int{8, 9}; !slices.Equal(got, want) {
		t.Errorf("got lines %v, want %v", got, want)
	}
}

// longLines returns the numbers of the prose lines that are too long. Code, tables, headings and link definitions
// cannot be wrapped, so they are exempt.
func longLines(text string) []int {
	var numbers []int
	inCode := false
	for i, line := range strings.Split(text, "\n") {
		first, _, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch {
		case strings.HasPrefix(first, "```"):
			inCode = !inCode
		case inCode, strings.HasPrefix(first, "|"), strings.HasPrefix(first, "#"), strings.HasSuffix(first, "]:"):
		case utf8.RuneCountInString(line) > maxColumns:
			numbers = append(numbers, i+1)
		}
	}
	return numbers
}
