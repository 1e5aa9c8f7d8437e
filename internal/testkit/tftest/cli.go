package tftest

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

// CLI is a directory in which the real Terraform runs. Tests need it because terraform-plugin-testing exposes neither
// warnings nor the text of a plan. By default the provider runs inside the test process, which takes half the CPU time
// of a separate process.
type CLI struct {
	Dir string
	// Env is Terraform's environment. The provider reads its own variables from it.
	Env []string

	t   *testing.T
	bin string
	// providerEnv reads environment variables for the in-process provider.
	providerEnv func(string) string
	// usesProviderBinary is true if the provider runs as a separate process. Setenv sets it.
	usesProviderBinary bool
}

// Terraform returns the path of the terraform or tofu that the tests drive.
func Terraform(t *testing.T) string {
	t.Helper()
	testtier.Require(t, testtier.Terraform)
	if path := os.Getenv("TF_ACC_TERRAFORM_PATH"); path != "" {
		return path
	}

	for _, name := range []string{"terraform", "tofu"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	t.Fatal("neither terraform nor tofu is on PATH: install one, or set TF_ACC_TERRAFORM_PATH")
	return ""
}

// NewCLI makes a directory with this configuration.
func NewCLI(t *testing.T, config string) *CLI {
	t.Helper()
	c := &CLI{t: t, Dir: t.TempDir(), bin: Terraform(t)}
	c.providerEnv = c.Getenv
	for _, variable := range os.Environ() {
		// Drop inherited provider and Terraform variables, so that only the test configures the provider.
		if !strings.HasPrefix(variable, "REDELIVER_") && !strings.HasPrefix(variable, "TF_") {
			c.Env = append(c.Env, variable)
		}
	}
	c.Env = append(c.Env, "CHECKPOINT_DISABLE=1", "TF_IN_AUTOMATION=1")
	c.Configure(config)
	return c
}

// Setenv adds environment variables, and makes the provider run as a separate process. The variables of AWS, proxies
// and logging need that, because they are read from the process's environment.
func (c *CLI) Setenv(variables ...string) {
	c.t.Helper()
	c.Env = append(c.Env, variables...)
	if c.usesProviderBinary {
		return
	}
	c.Env = append(c.Env, useProviderBinary(c.t, c.Dir))
	c.usesProviderBinary = true
}

// command returns a Terraform command. Its provider is available until the test calls stop.
func (c *CLI) command(args ...string) (cmd *exec.Cmd, stop func()) {
	c.t.Helper()
	cmd = exec.CommandContext(c.t.Context(), c.bin, args...)
	// These save processor time: the processes are short, and the plugin's socket is private.
	cmd.Dir, cmd.Env = c.Dir, append([]string{"GOGC=400", "TF_DISABLE_PLUGIN_TLS=1"}, c.Env...)
	if c.usesProviderBinary {
		return cmd, func() {}
	}
	reattachVariable, stop := attach(c.t, c.providerEnv)
	cmd.Env = append(cmd.Env, reattachVariable)
	return cmd, stop
}

// Getenv returns a variable of Terraform's environment.
func (c *CLI) Getenv(name string) string {
	for _, variable := range slices.Backward(c.Env) {
		if value, ok := strings.CutPrefix(variable, name+"="); ok {
			return value
		}
	}
	return ""
}

// Configure replaces the configuration.
func (c *CLI) Configure(config string) {
	c.t.Helper()
	c.Write("main.tf", "terraform {\n  required_providers {\n    redeliver = { source = \"redeliver/redeliver\" }\n  }\n}\n"+config)
}

// Write writes a file in the working directory.
func (c *CLI) Write(name, content string) {
	c.t.Helper()
	if err := os.WriteFile(filepath.Join(c.Dir, name), []byte(content), 0o600); err != nil {
		c.t.Fatal(err)
	}
}

// Try runs a command and returns its output.
func (c *CLI) Try(args ...string) (string, error) {
	c.t.Helper()
	cmd, stop := c.command(args...)
	defer stop()
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// Interrupt runs a command, presses Ctrl-C as soon as a condition holds, and returns the command's output.
func (c *CLI) Interrupt(condition func() bool, args ...string) string {
	c.t.Helper()
	var out bytes.Buffer
	cmd, stop := c.command(args...)
	defer stop()
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	testkit.WaitFor(c.t, func() (bool, string) { return condition(), "not yet" })
	if err := cmd.Process.Signal(os.Interrupt); err != nil {
		c.t.Fatal(err)
	}
	if err := cmd.Wait(); err == nil {
		c.t.Errorf("%s succeeded although it was interrupted", strings.Join(args, " "))
	}
	return out.String()
}

// Must runs a command that must succeed.
func (c *CLI) Must(args ...string) string {
	c.t.Helper()
	out, err := c.Try(args...)
	if err != nil {
		c.t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return out
}

// MustFail runs a command that must fail.
func (c *CLI) MustFail(args ...string) string {
	c.t.Helper()
	out, err := c.Try(args...)
	if err == nil {
		c.t.Fatalf("%s succeeded, and should not:\n%s", strings.Join(args, " "), out)
	}
	return out
}

// Apply runs an apply that must succeed.
func (c *CLI) Apply(extraArgs ...string) string {
	c.t.Helper()
	return c.Must(append([]string{"apply", "-no-color", "-input=false", "-auto-approve"}, extraArgs...)...)
}

// ApplyFails runs an apply that must fail.
func (c *CLI) ApplyFails(extraArgs ...string) string {
	c.t.Helper()
	return c.MustFail(append([]string{"apply", "-no-color", "-input=false", "-auto-approve"}, extraArgs...)...)
}

// Plan runs a plan that must succeed.
func (c *CLI) Plan(extraArgs ...string) string {
	c.t.Helper()
	return c.Must(append([]string{"plan", "-no-color", "-input=false"}, extraArgs...)...)
}

// PlanFails runs a plan that must fail.
func (c *CLI) PlanFails(extraArgs ...string) string {
	c.t.Helper()
	return c.MustFail(append([]string{"plan", "-no-color", "-input=false"}, extraArgs...)...)
}

// Resource is a resource in Terraform's state.
type Resource struct {
	Address string
	Tainted bool
	Values  map[string]any
}

// State returns the root module's resources in the current state, by address.
func (c *CLI) State() map[string]Resource {
	c.t.Helper()
	cmd, stop := c.command("show", "-json")
	defer stop()
	out, err := cmd.Output()
	if err != nil {
		c.t.Fatal(err)
	}
	var output struct {
		Values struct {
			Root struct{ Resources []Resource } `json:"root_module"`
		}
	}
	if err := json.Unmarshal(out, &output); err != nil {
		c.t.Fatal(err)
	}
	state := map[string]Resource{}
	for _, r := range output.Values.Root.Resources {
		state[r.Address] = r
	}
	return state
}

// Edit replaces a text in the configuration.
func (c *CLI) Edit(from, to string) {
	c.t.Helper()
	text := c.Read("main.tf")
	if !strings.Contains(text, from) {
		c.t.Fatalf("%q is not in\n%s", from, text)
	}
	c.Write("main.tf", strings.Replace(text, from, to, 1))
}

// Read returns a file of the working directory.
func (c *CLI) Read(name string) string {
	c.t.Helper()
	text, err := os.ReadFile(filepath.Join(c.Dir, name))
	if err != nil {
		c.t.Fatal(err)
	}
	return string(text)
}

// envNewerTerraform is the variable with the path of Terraform 1.14 or later. Set it if the default Terraform is older.
const envNewerTerraform = "REDELIVER_TEST_NEWER_TERRAFORM"

// RequireNewerTerraform switches to a Terraform that supports queries and actions, or skips the test.
func (c *CLI) RequireNewerTerraform() *CLI {
	c.t.Helper()
	if bin := os.Getenv(envNewerTerraform); bin != "" {
		c.bin = bin
	} else if _, err := c.Try("query", "-help"); err != nil {
		testtier.Optional(c.t, "queries and actions need Terraform 1.14: name it in "+envNewerTerraform)
	}
	return c
}

// Quote quotes a text for a configuration.
func Quote(text string) string {
	quoted := strings.NewReplacer("\\", "\\\\", "\"", "\\\"", "\n", "\\n", "${", "$${", "%{", "%%{").Replace(text)
	return `"` + quoted + `"`
}

// Copy copies a directory to a path in the working directory.
func (c *CLI) Copy(from, to string) {
	c.t.Helper()
	if err := os.CopyFS(filepath.Join(c.Dir, to), os.DirFS(from)); err != nil {
		c.t.Fatal(err)
	}
}
