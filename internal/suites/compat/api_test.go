package compat_test

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	// go test repeats a cached result unless what the test links has changed: these are the packages that are compared.
	_ "github.com/redeliver/terraform-provider-redeliver/redeliver"
	_ "github.com/redeliver/terraform-provider-redeliver/redeliver/dedupe"
	_ "github.com/redeliver/terraform-provider-redeliver/redeliver/dedupe/redisstore"
	_ "github.com/redeliver/terraform-provider-redeliver/redeliver/kafka"
	_ "github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
	_ "github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
	_ "github.com/redeliver/terraform-provider-redeliver/redeliver/redeliverotel"
	_ "github.com/redeliver/terraform-provider-redeliver/redeliver/redeliverprom"
	_ "github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
	_ "github.com/redeliver/terraform-provider-redeliver/redeliver/redis"
	_ "github.com/redeliver/terraform-provider-redeliver/redeliver/secrets"
	_ "github.com/redeliver/terraform-provider-redeliver/redeliver/sqs"
	_ "github.com/redeliver/terraform-provider-redeliver/redeliver/sqslambda"
)

const library = "github.com/redeliver/terraform-provider-redeliver/redeliver"

// TestGoAPI builds the comparison from the tools' module: what it links is no dependency of applications.
func TestGoAPI(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	program := filepath.Join(t.TempDir(), "apidiff")
	build := exec.CommandContext(t.Context(), "go", "build", "-C", "../../../tools", "-o", program, "./apidiff")
	build.Env = append(os.Environ(), "GOWORK=off")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building tools/apidiff: %v\n%s", err, out)
	}

	args := append([]string{latest.ownPath("api")}, packages()...)
	if latest.updating() {
		testkit.Must(t, os.MkdirAll(args[0], 0o755))
		testkit.Must(t, exec.CommandContext(t.Context(), program, append([]string{"-write"}, args...)...).Run())
	}

	// The program exits with 1 if it prints changes.
	compare := exec.CommandContext(t.Context(), program, args...)
	compare.Stderr = t.Output()
	out, err := compare.Output()
	if err != nil && len(out) == 0 {
		t.Fatalf("comparing the API: %v", err)
	}

	var changes []string
	for change := range strings.Lines(string(out)) {
		changes = append(changes, strings.TrimSpace(strings.TrimPrefix(change, path.Dir(library)+"/")))
	}
	expectListed(t, "api", changes)
}

// packages returns the import paths of the library.
func packages() []string {
	all := []string{library}
	for _, name := range []string{
		"dedupe", "dedupe/redisstore", "kafka", "nats", "rabbitmq", "redeliverotel", "redeliverprom", "redelivertest",
		"redis", "secrets", "sqs", "sqslambda",
	} {
		all = append(all, library+"/"+name)
	}
	return all
}
