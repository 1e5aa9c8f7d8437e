package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

func TestSelection(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	testkit.Must(t, os.CopyFS(root, fstest.MapFS{
		"kit/tier/tier.go":   {Data: []byte("package tier; func Size() {}; func Full() {}; func Unused() {}")},
		"kit/suite/suite.go": {Data: []byte("package suite; func Run() { tier.Size() }; func Other() { t.Run() }")},
		"a/a_test.go": {Data: []byte(`package a_test
			var table = []func(){suite.Run}
			func (w world) fill() { w.fill(); tier.Size() }
			func TestBoth() { tier.Size(); tier.Full() }
			func TestMethod() { newWorld().fill() }
			func TestNone() { suite.Other() }
			func TestTable() { _ = table }`)},
	}))
	dir := filepath.Join(root, "a")
	for helpers, want := range map[string]string{
		"tier.Size":            dir + " -run=^(TestBoth|TestMethod|TestTable)$",
		"tier.Size -tier.Full": dir + " -run=^(TestMethod|TestTable)$",
		"tier.Unused":          "",
		"tier.Size tier.Typo":  "",
	} {
		lines, err := selectTests(filepath.Join(root, "kit"), helpers, []string{dir, root})
		if got := strings.Join(lines, "\n"); got != want || (err != nil) != (want == "") {
			t.Errorf("%s selects %q, %v; want %q", helpers, got, err, want)
		}
	}
}
