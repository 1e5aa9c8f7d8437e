package interop_test

import (
	"path/filepath"
	"testing"
)

// rustPrograms builds the programs of shove and queuey, and returns their directory.
var rustPrograms = built("cargo", func(cache string) ([]string, error) {
	return []string{filepath.Join(cache, "debug")}, tool("cargo", "build", "--locked", "--target-dir", cache,
		"--manifest-path", "testdata/rust/Cargo.toml", "--config", "testdata/rust/.cargo/config.toml")
})

// rust returns the command line of a program.
func rust(t *testing.T, name string, args ...string) []string {
	t.Helper()
	return append([]string{filepath.Join(rustPrograms(t)[0], name)}, args...)
}
