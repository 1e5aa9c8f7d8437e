// Package tftest runs the real Terraform against a provider inside the test process.
package tftest

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider"
)

var brokerVariable = regexp.MustCompile(`^REDELIVER_(KAFKA|NATS|RABBITMQ|REDIS)_`)

// Main unsets the developer's broker variables, because the provider runs in this process, and turns the provider's
// logs off. It runs the tests and returns their exit code.
func Main(m *testing.M) int {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); brokerVariable.MatchString(name) {
			_ = os.Unsetenv(name)
		}
	}
	if err := provider.QuietLogs(); err != nil {
		panic(err) // outside of a test
	}
	var err error
	if binDir, err = os.MkdirTemp("", "redeliver-bin-"); err != nil {
		panic(err)
	}
	defer os.RemoveAll(binDir)
	return m.Run()
}

// Workspace is a Terraform working directory. Unlike [CLI], it writes the provider block itself, and returns a
// command's text as an [Output] for assertions. Its provider reads the test's environment.
type Workspace struct {
	// Provider is the body of the provider block.
	Dir, Provider string

	t   *testing.T
	cli *CLI
}

// New returns an empty workspace.
func New(t *testing.T) *Workspace {
	t.Helper()
	c := NewCLI(t, "")
	c.Env = []string{"CHECKPOINT_DISABLE=1", "TF_IN_AUTOMATION=1", "TF_INPUT=0", "HOME=" + c.Dir}
	c.providerEnv = os.Getenv
	return &Workspace{Dir: c.Dir, t: t, cli: c}
}

// UseProviderBinary runs the provider as a separate process, for a test that measures its own process.
func (w *Workspace) UseProviderBinary() {
	w.t.Helper()
	w.cli.Setenv()
}

// State is the text of the state file.
func (w *Workspace) State() Output {
	w.t.Helper()
	return Output{w.t, w.cli.Read("terraform.tfstate")}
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
	w.cli.Write(name, content)
	return filepath.Join(w.Dir, name)
}

// Configure replaces the configuration.
func (w *Workspace) Configure(resources ...string) *Workspace {
	w.t.Helper()
	w.cli.Configure("provider \"redeliver\" {\n" + w.Provider + "\n}\n" + strings.Join(resources, "\n"))
	return w
}

// Run runs a command with a provider that this process serves.
func (w *Workspace) Run(wantSuccess bool, command string, args ...string) Output {
	w.t.Helper()
	out, err := w.cli.Try(slices.Concat([]string{command, "-no-color"}, args)...)
	if (err == nil) != wantSuccess {
		w.t.Fatalf("%s %v: %v, want success = %v\n%s", command, args, err, wantSuccess, out)
	}
	return Output{w.t, out}
}

// Try runs a command that may fail.
func (w *Workspace) Try(args ...string) (string, error) { return w.cli.Try(args...) }

// Apply runs an apply that must succeed.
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

// Output is the text that a command printed. Terraform wraps lines, so all white space compares as equal.
type Output struct {
	t    *testing.T
	text string
}

// String returns the text.
func (o Output) String() string { return o.text }

func (o Output) contains(text string) bool {
	return strings.Contains(strings.Join(strings.Fields(o.text), " "), text)
}

// Says checks that the output contains all of the texts.
func (o Output) Says(texts ...string) Output {
	o.t.Helper()
	if missing := slices.DeleteFunc(slices.Clone(texts), o.contains); len(missing) > 0 {
		o.t.Errorf("expected %q in:\n%s", missing, o.text)
	}
	return o
}

// Omits checks that the output contains none of the texts.
func (o Output) Omits(texts ...string) Output {
	o.t.Helper()
	if i := slices.IndexFunc(texts, o.contains); i >= 0 {
		o.t.Errorf("did not expect %q in:\n%s", texts[i], o.text)
	}
	return o
}
