package applysearch

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// runTimeout ends a Terraform run that hangs.
const runTimeout = 4 * time.Minute

// workspace has the directories in which one scenario runs Terraform.
type workspace struct {
	// firstDir and secondDir have the two states. dir is the one whose turn it is.
	dir, firstDir, secondDir string

	config                     string
	terraformPath, commandPath string
	env                        []string
	// transcript has the output of the current step.
	transcript strings.Builder
}

func newWorkspace(t *testing.T, b Broker) *workspace {
	t.Helper()
	const header = "terraform {\n  required_providers {\n    redeliver = { source = \"redeliver/redeliver\" }\n  }\n}\n"
	dir := t.TempDir()
	return &workspace{
		dir: dir, firstDir: dir, secondDir: t.TempDir(), config: header + b.Config() + "\n",
		terraformPath: tftest.Terraform(t), commandPath: tftest.CommandBinary(t),
		env: append(tftest.IsolatedEnv(t, dir), b.Env()...),
	}
}

func (w *workspace) writeConfig(e Estate) error {
	return errors.Join(
		os.WriteFile(filepath.Join(w.firstDir, "main.tf"), []byte(w.config+e.HCL()), 0o600),
		os.WriteFile(filepath.Join(w.secondDir, "main.tf"), []byte(w.config+e.SecondState().HCL()), 0o600),
	)
}

// turnTo makes Terraform run in the state that has these changes.
func (w *workspace) turnTo(changes []Change) {
	w.dir = w.firstDir
	if len(changes) > 0 && IsInSecondState(changes[0].Address) {
		w.dir = w.secondDir
	}
}

func (w *workspace) otherDir() string {
	if w.dir == w.firstDir {
		return w.secondDir
	}
	return w.firstDir
}

// runInOther is [workspace.run] for the state whose turn it is not.
func (w *workspace) runInOther(ctx context.Context, command string, args ...string) (result, error) {
	w.dir = w.otherDir()
	defer func() { w.dir = w.otherDir() }()
	return w.run(ctx, nil, command, args...)
}

func (w *workspace) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Env = w.dir, w.env
	// A process group lets a signal reach the provider too, as Ctrl-C in a terminal does.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}

func (w *workspace) terraform(ctx context.Context, args ...string) *exec.Cmd {
	return w.command(ctx, w.terraformPath, args...)
}

type diagnostic struct {
	Severity, Summary, Detail, Address string
}

func (d diagnostic) String() string {
	return fmt.Sprintf("%s: %s (%s)\n%s", d.Severity, d.Summary, d.Address, d.Detail)
}

// event is one line of Terraform's machine-readable output.
type event struct {
	Type       string
	Message    string `json:"@message"`
	Diagnostic diagnostic
	Change     struct{ Resource struct{ Addr string } }
}

// result is the outcome of a plan or an apply.
type result struct {
	ok               bool
	errors, warnings []diagnostic
	// changedAddresses has the addresses of the resources that the plan changes.
	changedAddresses []string
	// hasStarted is true once the apply began to change a resource.
	hasStarted bool
}

// firstError returns the first error, or a substitute if Terraform failed without one.
func (r result) firstError() diagnostic {
	if len(r.errors) == 0 {
		return diagnostic{Severity: "error", Summary: "Terraform ended without a diagnostic"}
	}
	return r.errors[0]
}

// run runs plan or apply. The parameter in, if not nil, sends Terraform a signal partway through.
func (w *workspace) run(ctx context.Context, in *interrupter, command string, args ...string) (result, error) {
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	fmt.Fprintf(&w.transcript, "--- terraform %s %s\n", command, strings.Join(args, " "))
	cmd := w.terraform(ctx, append([]string{command, "-json"}, args...)...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return result{}, err
	}
	if err := cmd.Start(); err != nil {
		return result{}, err
	}
	in.attach(cmd.Process.Pid)
	var r result
	lines := bufio.NewScanner(stdout)
	lines.Buffer(nil, 16<<20)
	for lines.Scan() {
		var e event
		if json.Unmarshal(lines.Bytes(), &e) != nil {
			e.Message = lines.Text()
		}
		w.record(&r, e)
		if e.Type == "apply_start" || e.Type == "apply_complete" {
			in.onResourceEvent()
		}
	}
	in.attach(0)
	r.ok = cmd.Wait() == nil
	w.transcript.Write(stderr.Bytes())
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		r.errors = append(r.errors, diagnostic{Severity: "error", Summary: "Terraform ran for " + runTimeout.String()})
	}
	return r, lines.Err()
}

func (w *workspace) record(r *result, e event) {
	switch e.Type {
	case "version", "refresh_start", "refresh_complete", "outputs":
		return
	case "planned_change":
		r.changedAddresses = append(r.changedAddresses, e.Change.Resource.Addr)
	case "apply_start":
		r.hasStarted = true
	case "diagnostic":
		switch {
		case strings.Contains(e.Diagnostic.Summary, "development overrides"):
			return
		case e.Diagnostic.Severity == "error":
			r.errors = append(r.errors, e.Diagnostic)
		default:
			r.warnings = append(r.warnings, e.Diagnostic)
		}
		e.Message = e.Diagnostic.String()
	}
	w.transcript.WriteString(e.Message + "\n")
}

// show returns a saved plan as Terraform prints it for people.
func (w *workspace) show(ctx context.Context, plan string) string {
	out, _ := w.terraform(ctx, "show", "-no-color", plan).CombinedOutput() // The output includes any error.
	return string(out)
}

// readState reads the state files.
func (w *workspace) readState(e Estate) (Deployment, error) {
	d, err := w.readOtherState(e)
	if err == nil {
		err = d.addState(w.dir)
	}
	return d, err
}

// readOtherState returns the resources of the state whose turn it is not, if there is one.
func (w *workspace) readOtherState(e Estate) (Deployment, error) {
	d := Deployment{Estate: e, values: map[string]map[string]json.RawMessage{}}
	if err := d.addState(w.otherDir()); !errors.Is(err, os.ErrNotExist) {
		return d, err
	}
	return d, nil
}

func (d Deployment) addState(dir string) error {
	text, err := os.ReadFile(filepath.Join(dir, "terraform.tfstate"))
	if err != nil {
		return err
	}
	var state struct {
		Resources []struct {
			Type, Name string
			Instances  []struct {
				Deposed    string
				Attributes map[string]json.RawMessage
			}
		}
	}
	if err := json.Unmarshal(text, &state); err != nil {
		return fmt.Errorf("reading the state: %w", err)
	}
	for _, r := range state.Resources {
		for _, instance := range r.Instances {
			if instance.Deposed == "" {
				d.values[r.Type+"."+r.Name] = instance.Attributes
			}
		}
	}
	return nil
}

// readPlan reads a saved plan.
func (w *workspace) readPlan(ctx context.Context, e Estate, plan string) (Deployment, error) {
	text, err := w.terraform(ctx, "show", "-json", plan).Output()
	if err != nil {
		return Deployment{}, fmt.Errorf("showing the plan: %w", err)
	}
	var planJSON struct {
		Planned struct {
			Root struct {
				Resources []struct {
					Address string
					Values  map[string]json.RawMessage
				}
			} `json:"root_module"`
		} `json:"planned_values"`
	}
	if err := json.Unmarshal(text, &planJSON); err != nil {
		return Deployment{}, fmt.Errorf("reading the plan: %w", err)
	}
	d, err := w.readOtherState(e)
	for _, r := range planJSON.Planned.Root.Resources {
		d.values[r.Address] = r.Values
	}
	return d, err
}

// verify runs "redeliver verify" on all manifests.
func (w *workspace) verify(ctx context.Context, d Deployment) (ok bool, output string, err error) {
	args := []string{"verify"}
	for _, address := range d.Addresses() {
		if manifest := d.Text(address, "manifest"); manifest != "" {
			args = append(args, address+".json")
			if err := os.WriteFile(filepath.Join(w.dir, address+".json"), []byte(manifest), 0o600); err != nil {
				return false, "", err
			}
		}
	}
	if len(args) == 1 {
		return true, "", nil
	}
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	out, exitErr := w.command(ctx, w.commandPath, args...).CombinedOutput()
	return exitErr == nil, string(out), nil
}
