package interop_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// patience bounds every wait. Only a failure uses it up.
const patience = 90 * time.Second

// workspace is a directory with a Terraform configuration.
type workspace struct {
	broker
	t        *testing.T
	dir      string
	baseEnv  []string
	manifest redeliver.Manifest
}

// apply runs Terraform on resources, which must have an output "manifest".
func apply(t *testing.T, b broker, resources string) *workspace {
	t.Helper()
	w := newWorkspace(t, b, resources)
	w.terraform("apply", "-auto-approve")
	w.write("manifest.json", w.terraform("output", "-raw", "manifest"))
	var err error
	w.manifest, err = redeliver.LoadManifest(filepath.Join(w.dir, "manifest.json"))
	testkit.Must(t, err)
	return w
}

func newWorkspace(t *testing.T, b broker, resources string) *workspace {
	t.Helper()
	w := &workspace{broker: b, t: t, dir: t.TempDir()}
	w.baseEnv = tftest.IsolatedEnv(t, w.dir)
	w.write("main.tf", fmt.Sprintf(`terraform {
  required_providers { redeliver = { source = "redeliver/redeliver" } }
}
provider "redeliver" {
  %s
}
locals { topic = %q }
%s`, b.provider, b.topic, resources))
	return w
}

func (w *workspace) write(name, text string) {
	w.t.Helper()
	testkit.Must(w.t, os.WriteFile(filepath.Join(w.dir, name), []byte(text), 0o600))
}

// command prepares a process that knows this test's broker and no other.
func (w *workspace) command(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = w.dir
	cmd.Env = slices.Concat(w.baseEnv, []string{
		"INTEROP_URL=" + w.url, "INTEROP_TOPIC=" + w.topic, "INTEROP_MANIFEST=manifest.json",
	}, w.env)
	return cmd
}

// try runs a process and returns its standard output.
func (w *workspace) try(name string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(w.t.Context(), patience)
	defer cancel()
	var stderr bytes.Buffer
	cmd := w.command(ctx, name, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %q: %w\n%s%s", filepath.Base(name), args, err, out, &stderr)
	}
	return string(out), err
}

func (w *workspace) terraform(command string, args ...string) string {
	w.t.Helper()
	out, err := w.try(os.Getenv("TF_ACC_TERRAFORM_PATH"), append([]string{command, "-no-color"}, args...)...)
	testkit.Must(w.t, err)
	return out
}

func (w *workspace) redeliver(args ...string) string {
	w.t.Helper()
	out, err := w.try(tftest.CommandBinary(w.t), args...)
	testkit.Must(w.t, err)
	return out
}

// summary runs "dlq summary".
func (w *workspace) summary(flags ...string) (s ops.Summary) {
	w.t.Helper()
	out := w.redeliver(append([]string{"dlq", "summary", "manifest.json", "--output", "json"}, flags...)...)
	testkit.Must(w.t, json.Unmarshal([]byte(out), &s))
	return s
}

// publish sends the body {"id":"ID"} with our publisher.
func (w *workspace) publish(id string) {
	w.t.Helper()
	p, err := w.publisher(w.t.Context(), w.manifest)
	testkit.Must(w.t, err)
	defer p.Close()
	testkit.Must(w.t, p.Publish(w.t.Context(), redeliver.Outgoing{
		ID: id, Body: fmt.Appendf(nil, `{"id":%q}`, id), ContentType: "application/json",
	}))
}
