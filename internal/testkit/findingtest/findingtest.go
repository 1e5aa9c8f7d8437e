// Package findingtest keeps one golden file with an example of every finding, so that a reader can review all texts at
// once. Each test that produces findings owns a section. To rewrite the file, run:
//
//	REDELIVER_TEST_UPDATE=1 go test -p 1 -short ./internal/topology/...
package findingtest

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Examples collects the findings of one section.
type Examples struct {
	mu    sync.Mutex
	texts map[string]bool
}

// Collect starts a section. When the test and its subtests have ended, it checks the style of the findings, and
// compares them with the golden file.
func Collect(t *testing.T, title string) *Examples {
	e := &Examples{texts: map[string]bool{}}
	t.Cleanup(func() {
		section := strings.Join(slices.Sorted(maps.Keys(e.texts)), "")
		checkStyle(t, section)
		compare(t, title, section)
	})
	return e
}

// Add adds findings to the section.
func (e *Examples) Add(found ...topology.Finding) {
	e.mu.Lock()
	defer e.mu.Unlock()

	for _, f := range found {
		text := "\n[" + topology.Sentences(string(f.Rule), string(f.Severity), lossLabel(f.Loss)) + "]\n"
		for _, line := range [][2]string{{"title", f.Title}, {"effect", f.Effect}, {"cause", f.Cause}, {"fix", f.Fix}} {
			if line[1] != "" {
				text += fmt.Sprintf("%-7s%s\n", line[0], line[1])
			}
		}
		e.texts[text] = true
	}
}

func lossLabel(loss topology.Loss) string {
	if loss == "" {
		return ""
	}
	return string(loss) + "-loss"
}

var (
	sentenceLine = regexp.MustCompile(`(?m)^(?:effect|cause|fix) +(.*)$`)
	// verbatim matches names and commands, whose punctuation is not ours.
	verbatim = regexp.MustCompile("\"[^\"]*\"|'[^' ]*'|`[^`]*`|\\{.*\\}")
	faults   = map[string]*regexp.Regexp{
		"chains clauses with a colon": regexp.MustCompile(`: [a-z]+ (?:[a-z]+ )*(?:is|are|has|have|can|will) |: .*: `),
		"has a duration like 1s500ms": regexp.MustCompile(`\ds\d+ms`),
		"has a placeholder":           regexp.MustCompile(`%!|\w\|\w`),
		"lacks its full stop":         regexp.MustCompile(`[^.]$`),
	}
)

func checkStyle(t *testing.T, section string) {
	for _, match := range sentenceLine.FindAllStringSubmatch(section, -1) {
		for fault, pattern := range faults {
			if pattern.MatchString(verbatim.ReplaceAllString(match[1], "X")) {
				t.Errorf("this text %s: %s", fault, match[1])
			}
		}
	}
}

// Path returns the path of the golden file.
func Path() string {
	dir, _ := os.Getwd() // reading the file reports an error
	for filepath.Base(dir) != "internal" && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}
	return filepath.Join(dir, "topology/testdata/findings.txt")
}

// fileMu guards the golden file against the parallel tests of one package.
var fileMu sync.Mutex

const sectionStart = "\n=== "

func compare(t *testing.T, title, section string) {
	fileMu.Lock()
	defer fileMu.Unlock()

	text, err := os.ReadFile(Path())
	if err != nil {
		t.Fatal(err)
	}

	parts := strings.Split(string(text), sectionStart)
	sections := map[string]string{}
	for _, part := range parts[1:] {
		name, body, _ := strings.Cut(part, "\n")
		sections[name] = body
	}

	if os.Getenv("REDELIVER_TEST_UPDATE") == "" {
		if sections[title] != section {
			t.Errorf("section %q of %s differs, and its first lines say how to rewrite it. Got:\n%s", title, Path(), section)
		}
		return
	}

	sections[title] = section
	updated := parts[0]
	for _, name := range slices.Sorted(maps.Keys(sections)) {
		updated += sectionStart + name + "\n" + sections[name]
	}
	if err := os.WriteFile(Path(), []byte(updated), 0o600); err != nil {
		t.Fatal(err)
	}
}
