package applysearch

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider"
)

const module = "github.com/redeliver/terraform-provider-redeliver"

// programs has the binaries that all scenarios of a test process share.
var programs struct {
	dir   string
	build func() error
}

// Main runs the tests, and removes the binaries that they built. TestMain must call it.
func Main(m *testing.M) {
	dir, err := os.MkdirTemp("", "applysearch-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	defer os.RemoveAll(dir)
	programs.dir, programs.build = dir, sync.OnceValue(buildPrograms)
	m.Run()
}

// needPrograms skips the test without Terraform, and otherwise builds the provider and the command once.
func needPrograms(t *testing.T) {
	t.Helper()
	if testing.Short() || os.Getenv("TF_ACC_TERRAFORM_PATH") == "" {
		t.Skip("no TF_ACC_TERRAFORM_PATH: run make test")
	}
	if err := programs.build(); err != nil {
		t.Fatal(err)
	}
}

func commandPath() string   { return filepath.Join(programs.dir, "redeliver") }
func cliConfigPath() string { return filepath.Join(programs.dir, "terraformrc") }

func buildPrograms() error {
	providerPath := filepath.Join(programs.dir, "terraform-provider-redeliver")
	if err := linkOrBuild(os.Getenv("REDELIVER_SEARCH_PROVIDER"), module, providerPath); err != nil {
		return err
	}
	if err := linkOrBuild(os.Getenv("REDELIVER_SEARCH_COMMAND"), module+"/cmd/redeliver", commandPath()); err != nil {
		return err
	}
	const config = "provider_installation {\n  dev_overrides {\n    %q = %q\n  }\n}\n"
	return os.WriteFile(cliConfigPath(), fmt.Appendf(nil, config, provider.Address, programs.dir), 0o600)
}

func linkOrBuild(existing, pkg, path string) error {
	if existing != "" {
		if _, err := os.Stat(existing); err != nil || !filepath.IsAbs(existing) {
			return fmt.Errorf("%s is not the absolute path of a program", existing)
		}
		return os.Symlink(existing, path)
	}
	build := exec.CommandContext(context.Background(), "go", "build", "-ldflags=-s", "-o", path, pkg)
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("building %s: %w\n%s", pkg, err, out)
	}
	return nil
}
