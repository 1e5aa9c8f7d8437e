// Package tftest runs the real Terraform against a provider that the test serves.
package tftest

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/go-plugin"
	"github.com/hashicorp/terraform-exec/tfexec"
	"github.com/hashicorp/terraform-plugin-go/tfprotov6"
	"github.com/hashicorp/terraform-plugin-go/tfprotov6/tf6server"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider"
)

var brokerVariable = regexp.MustCompile(`^REDELIVER_(KAFKA|NATS|RABBITMQ|REDIS)_`)

// Main keeps the developer's brokers away from the provider, which runs in this process, and turns its logs off.
func Main(m *testing.M) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); brokerVariable.MatchString(name) {
			_ = os.Unsetenv(name)
		}
	}
	_ = os.Setenv("TF_LOG_SDK", "OFF")
	_ = os.Setenv("TF_LOG_PROVIDER_REDELIVER", "OFF")
	m.Run()
}

// Workspace is a directory in which Terraform runs.
type Workspace struct {
	// Provider is the body of the provider block.
	Dir, Provider string

	t   *testing.T
	bin string
}

// New returns an empty workspace. It skips the test if Terraform is not installed.
func New(t *testing.T) *Workspace {
	t.Helper()
	w := &Workspace{t: t, Dir: t.TempDir(), bin: os.Getenv("TF_ACC_TERRAFORM_PATH")}
	if w.bin == "" {
		t.Skip("no TF_ACC_TERRAFORM_PATH: run make test")
	}
	return w
}

// State is the text of the state file.
func (w *Workspace) State() Output {
	w.t.Helper()
	state, err := os.ReadFile(filepath.Join(w.Dir, "terraform.tfstate"))
	w.Must(err)
	return Output{w.t, string(state)}
}

// Must ends the test at an error.
func (w *Workspace) Must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// Write writes a file and returns its path.
func (w *Workspace) Write(name, content string) string {
	w.t.Helper()
	path := filepath.Join(w.Dir, name)
	w.Must(os.WriteFile(path, []byte(content), 0o600))
	return path
}

// Configure replaces the configuration.
func (w *Workspace) Configure(resources ...string) *Workspace {
	w.t.Helper()
	w.Write("main.tf", `terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}
provider "redeliver" {
`+w.Provider+"\n}\n"+strings.Join(resources, "\n"))
	return w
}

// Run runs a command with a provider that this process serves.
func (w *Workspace) Run(succeeds bool, command string, args ...string) Output {
	w.t.Helper()
	server, err := provider.NewServer("test")
	w.Must(err)
	ctx, cancel := context.WithCancel(w.t.Context())
	attached, closed := make(chan *plugin.ReattachConfig), make(chan struct{})
	go func() {
		_ = tf6server.Serve(provider.Address, func() tfprotov6.ProviderServer { return server },
			tf6server.WithDebug(ctx, attached, closed), tf6server.WithGoPluginLogger(hclog.NewNullLogger()), tf6server.WithoutLogStderrOverride())
	}()
	at := <-attached
	defer func() { cancel(); <-closed }()
	where := tfexec.ReattachConfig{
		Protocol: string(at.Protocol), ProtocolVersion: at.ProtocolVersion, Pid: at.Pid, Test: at.Test,
		Addr: tfexec.ReattachConfigAddr{Network: at.Addr.Network(), String: at.Addr.String()},
	}
	reattach, err := json.Marshal(map[string]tfexec.ReattachConfig{provider.Address: where, "registry.opentofu.org/redeliver/redeliver": where})
	w.Must(err)
	cmd := exec.CommandContext(ctx, w.bin, slices.Concat([]string{command, "-no-color"}, args)...)
	cmd.Dir, cmd.Env = w.Dir, []string{"CHECKPOINT_DISABLE=1", "TF_IN_AUTOMATION=1", "TF_INPUT=0", "HOME=" + w.Dir, "TF_REATTACH_PROVIDERS=" + string(reattach)}
	out, err := cmd.CombinedOutput()
	if (err == nil) != succeeds {
		w.t.Fatalf("%s %v: %v, want success = %v\n%s", command, args, err, succeeds, out)
	}
	return Output{w.t, string(out)}
}

// Apply must succeed.
func (w *Workspace) Apply(args ...string) Output {
	w.t.Helper()
	return w.Run(true, "apply", append([]string{"-auto-approve"}, args...)...)
}

// PlanFails runs a plan that must fail.
func (w *Workspace) PlanFails(args ...string) Output {
	w.t.Helper()
	return w.Run(false, "plan", args...)
}

// PlanIsEmpty runs a plan that must change nothing.
func (w *Workspace) PlanIsEmpty() Output {
	w.t.Helper()
	return w.Run(true, "plan", "-detailed-exitcode")
}

// Output is what a command printed. Terraform wraps lines, so all white space compares as equal.
type Output struct {
	t    *testing.T
	text string
}

// String returns the text.
func (o Output) String() string { return o.text }

func (o Output) contains(text string) bool {
	return strings.Contains(strings.Join(strings.Fields(o.text), " "), text)
}

// Says expects all texts.
func (o Output) Says(texts ...string) Output {
	o.t.Helper()
	if missing := slices.DeleteFunc(texts, o.contains); len(missing) > 0 {
		o.t.Errorf("expected %q in:\n%s", missing, o.text)
	}
	return o
}

// Omits expects none of the texts.
func (o Output) Omits(texts ...string) Output {
	o.t.Helper()
	if i := slices.IndexFunc(texts, o.contains); i >= 0 {
		o.t.Errorf("did not expect %q in:\n%s", texts[i], o.text)
	}
	return o
}
