package compat_test

import (
	"errors"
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
	eachRelease(t, func(t *testing.T, r release) { r.checkAPI(t, program) })
}

func (r release) checkAPI(t *testing.T, program string) {
	t.Helper()
	// The program takes a directory with one file for each package.
	dir := t.TempDir()
	fileOf := func(pkg string) string { return path.Base(pkg) + ".txt" }
	args := append([]string{dir}, r.packages()...)

	if r.updating() {
		testkit.Must(t, exec.CommandContext(t.Context(), program, append([]string{"-write"}, args...)...).Run())
		for _, pkg := range r.packages() {
			r.keep(t, read(t, filepath.Join(dir, fileOf(pkg))), "api", fileOf(pkg))
		}
	}
	for _, pkg := range r.packages() {
		write(t, filepath.Join(dir, fileOf(pkg)), read(t, r.fixture("api", fileOf(pkg))))
	}

	out, err := exec.CommandContext(t.Context(), program, args...).Output()
	for change := range strings.Lines(string(out)) {
		r.broken(t, "the Go API of %s", strings.TrimSpace(change))
	}
	var exit *exec.ExitError
	if errors.As(err, &exit) && len(out) == 0 || err != nil && exit == nil {
		t.Fatalf("comparing the API: %v\n%s", err, exit.Stderr)
	}
}

// packages returns the import paths of the release's library.
func (r release) packages() []string {
	all := []string{library}
	all = append(all, library+"/rabbitmq", library+"/sqs", library+"/redelivertest", library+"/redeliverotel")
	if r.since(b90bff2) {
		all = append(all, library+"/nats", library+"/redis")
	}
	if r.since(r0bee47da) {
		all = append(all, library+"/kafka", library+"/sqslambda", library+"/dedupe", library+"/dedupe/redisstore")
	}
	if r.since(fdf4b567) {
		all = append(all, library+"/secrets")
	}
	if r.since(r5abc8bba) {
		all = append(all, library+"/redeliverprom")
	}
	return all
}
