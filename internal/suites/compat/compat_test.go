package compat_test

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// release is a commit whose stored data must keep opening, and the directory of its files in testdata.
type release string

const (
	ca66f50   release = "ca66f50"
	b90bff2   release = "b90bff2"
	r0bee47da release = "0bee47da"
	dc70f74c  release = "dc70f74c"
	r19185e46 release = "19185e46"
	fdf4b567  release = "fdf4b567"
	r95c36910 release = "95c36910"
	r5abc8bba release = "5abc8bba"
	b9bbb50f  release = "b9bbb50f"
	r959184a0 release = "959184a0"
	// latest is the only release whose interface is pinned.
	latest = r959184a0
)

// releases are in order, oldest first.
var releases = []release{
	ca66f50, b90bff2, r0bee47da, dc70f74c, r19185e46, fdf4b567, r95c36910, r5abc8bba, b9bbb50f, r959184a0,
}

var update = flag.Bool("update", false, "rewrite the files of the latest release with this code")

// eachRelease runs a parallel subtest for every release.
func eachRelease(t *testing.T, test func(*testing.T, release)) {
	t.Helper()
	eachSince(t, ca66f50, test)
}

// eachSince runs a parallel subtest for a release and every later one.
func eachSince(t *testing.T, first release, test func(*testing.T, release)) {
	t.Helper()
	for _, r := range releases[slices.Index(releases, first):] {
		t.Run(string(r), func(t *testing.T) {
			t.Parallel()
			test(t, r)
		})
	}
}

// since reports whether the release is first or a later one.
func (r release) since(first release) bool {
	return slices.Index(releases, r) >= slices.Index(releases, first)
}

// updating reports whether this run rewrites the release's files.
func (r release) updating() bool { return *update && r == latest }

// broken reports stored data that no longer works. No upgrade step excuses that.
func (r release) broken(t *testing.T, format string, args ...any) {
	t.Helper()
	t.Errorf("this breaks the stored data of "+string(r)+": "+format, args...)
}

// fixture is the path of a file of the release. A file that has not changed is in an earlier release's directory.
func (r release) fixture(name ...string) string {
	for _, earlier := range slices.Backward(releases[:slices.Index(releases, r)+1]) {
		if _, err := os.Stat(earlier.ownPath(name...)); err == nil {
			return earlier.ownPath(name...)
		}
	}
	return r.ownPath(name...)
}

func (r release) ownPath(name ...string) string {
	return filepath.Join(append([]string{"testdata", string(r)}, name...)...)
}

// runOfState matches the fields of a state that differ after every run of Terraform.
var runOfState = regexp.MustCompile(`(?m)^  "(serial|lineage)": .*`)

// keep writes a file of the release, unless an earlier release has the same one.
func (r release) keep(t *testing.T, text []byte, name ...string) {
	t.Helper()
	old, err := os.ReadFile(r.fixture(name...))
	if err == nil && bytes.Equal(runOfState.ReplaceAll(old, nil), runOfState.ReplaceAll(text, nil)) {
		return
	}
	write(t, r.ownPath(name...), text)
}

func (r release) manifest(dir, topic string) string {
	return r.fixture(dir, "manifests", topic+".json")
}

// pinned returns the lines of a file of the release. An update first writes the lines of this code to it.
func (r release) pinned(t *testing.T, now []string, name ...string) []string {
	t.Helper()
	if r.updating() {
		r.keep(t, []byte(strings.Join(now, "\n")+"\n"), name...)
	}
	return lines(read(t, r.fixture(name...)))
}

func lines(text []byte) []string { return strings.Split(strings.TrimSpace(string(text)), "\n") }

// missing returns the lines of want that got lacks.
func missing(want, got []string) []string {
	return slices.DeleteFunc(slices.Clone(want), func(line string) bool { return slices.Contains(got, line) })
}

func read(t *testing.T, path string) []byte {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func write(t *testing.T, path string, text []byte) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, text, 0o644); err != nil {
		t.Fatal(err)
	}
}
