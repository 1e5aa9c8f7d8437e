package manual

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

const repository = "../../../"

// pages has the template of each guide, and the generated form of each reference page.
var pages = []string{
	"*.md", "modules/*/README.md", "templates/guides/*", "docs/*.md", "docs/actions/*", "docs/commands/*",
	"docs/data-sources/*", "docs/functions/*", "docs/list-resources/*", "docs/resources/*",
}

var (
	markerLine  = regexp.MustCompile(`^<!-- (unchecked|part of): (.+) -->$`)
	includeLine = regexp.MustCompile(`^{{ codefile "(\w+)" "(.+)" }}$`)
)

// block is a code block of a page.
type block struct {
	page     string
	line     int
	heading  string
	language string
	code     string
	// file is the file that the template includes, if any.
	file string
	// markers has the text of each marker above the block, by its name.
	markers map[string]string
	// faults are the mistakes that the checks have found.
	faults []string
}

func (b *block) failf(format string, args ...any) {
	b.faults = append(b.faults, fmt.Sprintf(format, args...))
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(repository + name)
	testkit.Must(t, err)
	return string(text)
}

func readManual(t *testing.T) (blocks []*block) {
	t.Helper()
	for _, pattern := range pages {
		files, err := filepath.Glob(repository + pattern)
		if err != nil || len(files) == 0 {
			t.Fatalf("no page matches %s: %v", pattern, err)
		}

		for _, file := range files {
			page := strings.TrimPrefix(filepath.ToSlash(file), repository)
			blocks = append(blocks, parsePage(page, readFile(t, page))...)
		}
	}
	return blocks
}

func parsePage(page, text string) (blocks []*block) {
	var open *block
	var heading, indent string
	markers := map[string]string{}

	for i, line := range strings.Split(text, "\n") {
		content := strings.TrimSpace(line)
		next := &block{page: page, line: i + 1, heading: heading, markers: markers}

		switch {
		case open != nil && content == "```":
			open = nil
		case open != nil:
			open.code += strings.TrimPrefix(line, indent) + "\n"
		case content == "":
			continue
		case markerLine.MatchString(content):
			marker := markerLine.FindStringSubmatch(content)
			markers[marker[1]] = marker[2]
			continue
		case strings.HasPrefix(content, "```"):
			indent, next.language, _ = strings.Cut(line, "```")
			open = next
			blocks = append(blocks, next)
		case includeLine.MatchString(content):
			include := includeLine.FindStringSubmatch(content)
			next.language = include[1]
			next.file = include[2]
			blocks = append(blocks, next)
		case strings.HasPrefix(content, "#"):
			heading = strings.TrimLeft(content, "# ")
		}
		markers = map[string]string{}
	}

	if open != nil {
		open.failf("the block has no closing fence")
	}
	return blocks
}

// isGenerated reports whether a generator wrote the block from a command's or a function's definition.
func (b *block) isGenerated() bool {
	return strings.HasPrefix(b.page, "docs/commands/") && b.heading != "Examples" ||
		strings.HasPrefix(b.page, "docs/functions/") && b.heading == "Signature"
}

// isConfiguration reports whether the block is HCL, other than a file for "terraform test".
func (b *block) isConfiguration() bool {
	return (b.language == "hcl" || b.language == "terraform") && !strings.Contains(b.code, "\nrun \"")
}
