package doclint_test

import (
	"io/fs"
	"os"
	"slices"
	"testing"
)

func TestContentsListEveryGuide(t *testing.T) {
	t.Parallel()
	docs := os.DirFS("../../../docs")

	contents, err := fs.ReadFile(docs, "contents.md")
	if err != nil {
		t.Fatal(err)
	}
	listed := links(string(contents))

	guides, err := fs.Glob(docs, "guides/*.md")
	if err != nil || len(guides) == 0 {
		t.Fatalf("no guide was found: %v", err)
	}
	for _, guide := range guides {
		if !slices.Contains(listed, guide) {
			t.Errorf("docs/contents.md has no link to %s", guide)
		}
	}
}
