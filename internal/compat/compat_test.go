package compat_test

import (
	"flag"
	"os"
	"path/filepath"
	"testing"
)

// release is the commit whose users depend on what is compared.
const release = "ca66f50"

var update = flag.Bool("update", false, "write the files of the release anew, with this code")

// broken reports something that the users of the release lose.
func broken(t *testing.T, format string, args ...any) {
	t.Helper()
	t.Errorf("this breaks users of the release "+release+": "+format, args...)
}

// fixture is the path of a file of the release.
func fixture(name ...string) string {
	return filepath.Join(append([]string{"testdata", release}, name...)...)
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
