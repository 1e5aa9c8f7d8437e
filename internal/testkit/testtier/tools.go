package testtier

import (
	"os"
	"os/exec"
	"testing"
)

// Program returns the path of the first of the named programs that is installed. If there is none, it calls [Missing]
// with the advice to install the Debian package.
func Program(t testing.TB, debianPackage string, names ...string) string {
	t.Helper()
	for _, name := range names {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}

	Missing(t, names[0]+" is missing: install the package "+debianPackage)
	return ""
}

// Missing ends a test that lacks something which CI has, but which no make target installs. It fails the test in CI's
// make test-brokers, and is [Optional] in any other run. The text gives the problem and the fix.
func Missing(t testing.TB, text string) {
	t.Helper()
	if os.Getenv("CI") != "" && os.Getenv(EnvTier) == tierBrokers {
		t.Fatal(text)
	}
	Optional(t, text)
}

// Optional skips a test that lacks something which even CI may lack. A make target prints the text before its counts.
func Optional(t testing.TB, text string) {
	t.Helper()
	t.Attr("missing", text)
	t.Skip(text + ", and run make test-brokers")
}
