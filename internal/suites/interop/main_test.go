package interop_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

const envInterop = "REDELIVER_TEST_INTEROP"

func TestMain(m *testing.M) {
	testtier.OnServers()
	testkit.SetDefaultParallelism(4)
	tftest.Main(m)
}

// parallel starts every test. It skips the test outside "make test-interop", because the libraries take minutes to
// download and build.
func parallel(t *testing.T) {
	t.Helper()
	if os.Getenv(envInterop) == "" {
		t.Skipf("no %s: run make test-interop", envInterop)
	}
	t.Parallel()
}

// built returns a function that calls build once, with a directory in the user's cache that outlives the test run.
// build returns the command line of its program.
func built(name string, build func(cache string) ([]string, error)) func(*testing.T, ...string) []string {
	once := sync.OnceValues(func() ([]string, error) {
		cache, err := os.UserCacheDir()
		if err != nil {
			return nil, err
		}
		cache = filepath.Join(cache, "redeliver", "interop", name)
		if err := os.MkdirAll(cache, 0o750); err != nil {
			return nil, err
		}
		return build(cache)
	})
	return func(t *testing.T, args ...string) []string {
		t.Helper()
		command, err := once()
		testkit.Must(t, err)
		return append(command[:len(command):len(command)], args...)
	}
}

// pythonConsumer installs the requirements of a consumer.py in testdata.
func pythonConsumer(name string) func(*testing.T, ...string) []string {
	return built(name, func(cache string) ([]string, error) {
		script, err := filepath.Abs("testdata/" + name + "/consumer.py")
		if err != nil {
			return nil, err
		}
		if err := tool("python3", "-m", "venv", cache); err != nil {
			return nil, err
		}
		python := filepath.Join(cache, "bin", "python")
		return []string{python, script}, tool(python, "-m", "pip", "install", "-r", "testdata/"+name+"/requirements.txt")
	})
}

// tool runs a build tool in this package's directory.
func tool(name string, args ...string) error {
	if out, err := exec.CommandContext(context.Background(), name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %q: %w\n%s", name, args, err, out)
	}
	return nil
}
