package demo

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"
)

// CLI is the Terraform or OpenTofu that a demonstration drives.
type CLI struct{ Name, Path string }

// FindCLI finds Terraform or OpenTofu, or else builds OpenTofu, which takes minutes: see scripts/terraform.sh.
func FindCLI(ctx context.Context) (CLI, error) {
	cmd := exec.CommandContext(ctx, "scripts/terraform.sh")
	// A process group lets Cancel stop the script's children too.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if errors.Is(err, os.ErrNotExist) {
		return CLI{}, fmt.Errorf("run the demo from the repository's root: %w", err)
	}
	if err != nil {
		return CLI{}, fmt.Errorf("getting terraform or tofu: %w", err)
	}
	path := strings.TrimSpace(string(out))
	return CLI{Name: filepath.Base(path), Path: path}, nil
}

// Compile compiles the provider's packages in the background, while a broker starts. [New] then only links them, and
// reports any error. The returned function waits for the end.
func Compile(ctx context.Context) (wait func()) {
	cmd := exec.CommandContext(ctx, "go", "list", "-modfile=tools/newest.mod", "-export", ".")
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	_ = cmd.Start() // Wait then returns at once
	return sync.OnceFunc(func() { _ = cmd.Wait() })
}

// Workspace is a copy of an example's configuration with the provider built beside it.
type Workspace struct {
	cli  CLI
	root string
	env  []string
}

// providerVersion is the version under which the freshly built provider is installed.
const providerVersion = "0.0.1"

// New makes a workspace of examples/EXAMPLE, and initialises it. Terraform and the provider get env beside the
// environment of this process.
func New(ctx context.Context, c CLI, example string, env ...string) (*Workspace, error) {
	root, err := os.MkdirTemp("", "redeliver-demo-")
	if err != nil {
		return nil, err
	}
	ws := &Workspace{cli: c, root: root, env: append(append(os.Environ(), "GOTMPDIR="+root), env...)}
	if err := ws.prepare(ctx, example); err != nil {
		return nil, errors.Join(err, ws.Close())
	}
	return ws, nil
}

// Close removes the workspace's directory. It does not destroy the applied resources.
func (ws *Workspace) Close() error { return os.RemoveAll(ws.root) }

// SetVariable sets an input variable for all later commands.
func (ws *Workspace) SetVariable(name, value string) {
	ws.env = append(ws.env, "TF_VAR_"+name+"="+value)
}

func (ws *Workspace) dir() string { return filepath.Join(ws.root, "configuration") }

// prepare builds the provider into a filesystem mirror, where Terraform looks instead of in a registry.
func (ws *Workspace) prepare(ctx context.Context, example string) error {
	if err := os.CopyFS(ws.dir(), os.DirFS(filepath.Join("examples", example))); err != nil {
		return fmt.Errorf("run the demo from the repository's root: %w", err)
	}
	mirror := filepath.Join(ws.root, "mirror")
	config := fmt.Sprintf("provider_installation {\n  filesystem_mirror { path = %q }\n}\n", mirror)
	configFile := filepath.Join(ws.root, "cli.tfrc")
	if err := os.WriteFile(configFile, []byte(config), 0o600); err != nil {
		return err
	}
	fmt.Println("building the provider ...")
	binary := filepath.Join(ws.root, "terraform-provider-redeliver_v"+providerVersion)
	if err := ws.run(ctx, ".", "go", "build", "-modfile=tools/newest.mod", "-ldflags=-s", "-o", binary, "."); err != nil {
		return err
	}
	for _, registry := range []string{"registry.terraform.io", "registry.opentofu.org"} {
		pluginDir := filepath.Join(mirror, registry, "redeliver", "redeliver", providerVersion,
			runtime.GOOS+"_"+runtime.GOARCH)
		if err := os.MkdirAll(pluginDir, 0o700); err != nil {
			return err
		}
		if err := os.Link(binary, filepath.Join(pluginDir, filepath.Base(binary))); err != nil {
			return err
		}
	}
	ws.env = append(ws.env,
		"TF_CLI_CONFIG_FILE="+configFile, "TF_IN_AUTOMATION=1", "CHECKPOINT_DISABLE=1",
	)
	return ws.Run(ctx, "init", "-input=false", "-no-color")
}

// Show runs a command of the CLI and prints its output. It omits the "Outputs:" section, because the manifest is long.
func (ws *Workspace) Show(ctx context.Context, command string, args ...string) error {
	args = append([]string{command, "-input=false"}, args...)
	stdoutInfo, err := os.Stdout.Stat()
	if err != nil || stdoutInfo.Mode()&os.ModeCharDevice == 0 || os.Getenv("NO_COLOR") != "" {
		args = append(args, "-no-color")
	}
	fmt.Printf("$ %s %s\n", ws.cli.Name, strings.Join(args, " "))
	cmd := ws.command(ctx, ws.dir(), ws.cli.Path, args...)
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		return err
	}
	isBeforeOutputs := true
	for lines := bufio.NewScanner(out); lines.Scan(); {
		isBeforeOutputs = isBeforeOutputs && !strings.HasSuffix(lines.Text(), "Outputs:")
		if isBeforeOutputs {
			fmt.Println(lines.Text())
		}
	}
	if err := cmd.Wait(); err != nil {
		return fmt.Errorf("%s %s: %w", ws.cli.Name, command, err)
	}
	return nil
}

// Run runs a command of the CLI, and includes its output in the error if it fails.
func (ws *Workspace) Run(ctx context.Context, args ...string) error {
	return ws.run(ctx, ws.dir(), ws.cli.Path, args...)
}

// run runs a command and includes its output in the error if it fails.
func (ws *Workspace) run(ctx context.Context, dir, name string, args ...string) error {
	if out, err := ws.command(ctx, dir, name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w\n%s", name, strings.Join(args, " "), err, out)
	}
	return nil
}

func (ws *Workspace) command(ctx context.Context, dir, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir, cmd.Env = dir, ws.env
	// A separate process group keeps the terminal's Ctrl-C from the command, so that only Cancel interrupts it.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 20 * time.Second
	return cmd
}

// Outputs decodes Terraform's outputs into target, a pointer to a struct with a field for each wanted output.
func (ws *Workspace) Outputs(ctx context.Context, target any) error {
	text, err := ws.command(ctx, ws.dir(), ws.cli.Path, "output", "-json", "-no-color").Output()
	if err != nil {
		return fmt.Errorf("%s output: %w", ws.cli.Name, err)
	}
	return json.Unmarshal(text, target)
}
