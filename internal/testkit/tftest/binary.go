package tftest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// built is the provider's binary, made once for all tests of a package. Main removes it.
var built struct {
	once sync.Once
	dir  string
	err  error
}

// ProviderBinary returns the path of the provider's binary, which is alone in its directory.
// It builds the provider unless REDELIVER_SEARCH_PROVIDER names a built one.
func ProviderBinary(t *testing.T) string {
	t.Helper()
	const name = "terraform-provider-redeliver"
	built.once.Do(func() {
		built.dir, built.err = os.MkdirTemp("", "redeliver-provider-") //nolint:usetesting // it outlives the test
		if built.err == nil {
			built.err = linkOrBuild(filepath.Join(built.dir, name))
		}
	})
	if built.err != nil {
		t.Fatal(built.err)
	}
	return filepath.Join(built.dir, name)
}

func linkOrBuild(path string) error {
	if existing := os.Getenv("REDELIVER_SEARCH_PROVIDER"); existing != "" {
		if _, err := os.Stat(existing); err != nil || !filepath.IsAbs(existing) {
			return fmt.Errorf("REDELIVER_SEARCH_PROVIDER: %s is not the absolute path of a program", existing)
		}
		return os.Symlink(existing, path)
	}
	const module = "github.com/redeliver/terraform-provider-redeliver"
	out, err := exec.CommandContext(context.Background(), "go", "build", "-o", path, module).CombinedOutput()
	if err != nil {
		return fmt.Errorf("building the provider: %w\n%s", err, out)
	}
	return nil
}
