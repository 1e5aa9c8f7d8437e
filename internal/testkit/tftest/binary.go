package tftest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"sync"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
)

const module = "github.com/redeliver/terraform-provider-redeliver"

// binDir has the binaries that the tests of a package share. [Main] creates and removes it.
var binDir string

var (
	providerBinary = lazyBinary(module, "REDELIVER_SEARCH_PROVIDER")
	commandBinary  = lazyBinary(module+"/cmd/redeliver", "REDELIVER_SEARCH_COMMAND")
)

// ProviderBinary returns the path of the provider. It uses the prebuilt binary in REDELIVER_SEARCH_PROVIDER if that
// variable is set, and otherwise builds the provider.
func ProviderBinary(t *testing.T) string {
	t.Helper()
	return providerBinary(t)
}

// CommandBinary returns the path of the redeliver CLI. It uses the prebuilt binary in REDELIVER_SEARCH_COMMAND if that
// variable is set, and otherwise builds the CLI.
func CommandBinary(t *testing.T) string {
	t.Helper()
	return commandBinary(t)
}

// lazyBinary returns a function that puts a main package's program into binDir on its first call.
func lazyBinary(pkg, variable string) func(*testing.T) string {
	install := sync.OnceValues(func() (string, error) {
		file := filepath.Join(binDir, path.Base(pkg))
		if prebuiltPath := os.Getenv(variable); prebuiltPath != "" {
			if _, err := os.Stat(prebuiltPath); err != nil || !filepath.IsAbs(prebuiltPath) {
				return "", fmt.Errorf("%s: %s is not the absolute path of a program", variable, prebuiltPath)
			}
			return file, os.Symlink(prebuiltPath, file)
		}
		build := exec.CommandContext(context.Background(), "go", "build", "-buildvcs=false", "-ldflags=-s", "-o", file, pkg)
		build.Dir = testproc.Root()
		if out, err := build.CombinedOutput(); err != nil {
			return "", fmt.Errorf("building %s: %w\n%s", pkg, err, out)
		}
		return file, nil
	})
	return func(t *testing.T) string {
		t.Helper()
		if binDir == "" {
			t.Fatal("TestMain must call tftest.Main")
		}
		file, err := install()
		testkit.Must(t, err)
		return file
	}
}

// useProviderBinary writes a CLI configuration into dir, and returns the variable with which Terraform starts
// [ProviderBinary].
func useProviderBinary(t *testing.T, dir string) string {
	t.Helper()
	const format = "provider_installation {\n  dev_overrides { \"redeliver/redeliver\" = %q }\n  direct {}\n}\n"
	file := filepath.Join(dir, "cli.tfrc")
	testkit.Must(t, os.WriteFile(file, fmt.Appendf(nil, format, filepath.Dir(ProviderBinary(t))), 0o600))
	return "TF_CLI_CONFIG_FILE=" + file
}

// IsolatedEnv returns an environment in which Terraform starts [ProviderBinary]. It inherits only PATH, so a process
// finds none of the user's brokers or credentials. Its home directory is dir.
func IsolatedEnv(t *testing.T, dir string) []string {
	t.Helper()
	return []string{
		"HOME=" + dir, "PATH=" + os.Getenv("PATH"), useProviderBinary(t, dir), "CHECKPOINT_DISABLE=1",
		"TF_IN_AUTOMATION=1", "TF_INPUT=0", "AWS_EC2_METADATA_DISABLED=true",
		// These save processor time: the processes are short, and the plugin's socket is private.
		"GOGC=400", "TF_DISABLE_PLUGIN_TLS=1", "TF_LOG_SDK=OFF", "TF_LOG_PROVIDER_REDELIVER=OFF",
		// A killed provider leaves its socket behind.
		"TMPDIR=" + binDir,
	}
}
