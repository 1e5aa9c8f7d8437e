package imports_test

import (
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-version"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

// raised are the modules of a year-old service that the library raises. docs/guides/library.md has the reasons.
var raised = []string{
	"github.com/aws/smithy-go",
	"github.com/go-logr/logr", "github.com/klauspost/compress", "github.com/nats-io/nats.go", "github.com/nats-io/nkeys",
	"github.com/pierrec/lz4/v4", "github.com/rabbitmq/amqp091-go", "github.com/redis/go-redis/v9",
	"github.com/twmb/franz-go", "github.com/twmb/franz-go/pkg/kmsg", "go.opentelemetry.io/auto/sdk",
	"go.opentelemetry.io/otel", "go.opentelemetry.io/otel/metric", "go.opentelemetry.io/otel/trace",
	"golang.org/x/crypto", "golang.org/x/sync", "golang.org/x/sys",
}

func TestImportIntoAnOldService(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	dir := t.TempDir()
	testkit.Must(t, os.CopyFS(dir, os.DirFS("testdata/service")))
	before := requirements(t, filepath.Join(dir, "go.mod"))

	source := "package main\n\nimport _ \"" + module + "redeliver/rabbitmq\"\n"
	testkit.Must(t, os.WriteFile(filepath.Join(dir, "orders.go"), []byte(source), 0o600))
	root := strings.TrimSuffix(module, "/")
	runGo(t, dir, "mod", "edit", "-require="+root+"@v0.0.0", "-replace="+root+"="+testproc.Root())
	runGo(t, dir, "mod", "tidy")
	if out := runGo(t, dir, "run", "."); out != "started\n" {
		t.Errorf("the service prints %q", out)
	}

	after := requirements(t, filepath.Join(dir, "go.mod"))
	changed := slices.DeleteFunc(slices.Sorted(maps.Keys(before)), func(path string) bool {
		return after[path] == "" || after[path] == before[path]
	})
	t.Logf("the library raises %d of the service's %d requirements", len(changed), len(before))
	if !slices.Equal(changed, raised) {
		t.Errorf("the library raises\n%q\nwant\n%q", changed, raised)
	}
}

func TestProgramsGetNoOlderVersionThanTheLibrary(t *testing.T) {
	t.Parallel()
	newest := requirements(t, "../../../tools/newest.mod")
	for path, oldest := range requirements(t, "../../../go.mod") {
		if v, err := version.NewSemver(newest[path]); err == nil && v.LessThan(version.Must(version.NewSemver(oldest))) {
			t.Errorf("tools/newest.mod has %s %s: run go get -modfile=tools/newest.mod %[1]s@%[3]s", path, newest[path], oldest)
		}
	}
}

// requirements returns the versions in a go.mod file, by module.
func requirements(t *testing.T, file string) map[string]string {
	t.Helper()
	_, err := os.Stat(file) // go test then repeats no result after an edit
	testkit.Must(t, err)
	var mod struct {
		Require []struct{ Path, Version string }
	}
	testkit.Must(t, json.Unmarshal([]byte(runGo(t, ".", "mod", "edit", "-json", file)), &mod))
	versions := map[string]string{}
	for _, r := range mod.Require {
		versions[r.Path] = r.Version
	}
	return versions
}

func runGo(t *testing.T, dir string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir, cmd.Env, cmd.Stderr = dir, append(os.Environ(), "GOWORK=off"), t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go %s: %v", strings.Join(args, " "), err)
	}
	return string(out)
}
