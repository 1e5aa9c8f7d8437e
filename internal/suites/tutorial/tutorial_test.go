//go:build unix

package tutorial_test

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// commandTimeout ends a command that never prints what the page shows.
const commandTimeout = 10 * time.Minute

// quickInstall is "make install" with the build flags of the tests.
const quickInstall = "go install -modfile=tools/newest.mod . ./cmd/redeliver &&" +
	" scripts/install.sh 0.0.1 ~/.terraform.d/plugins"

// exampleHost matches the addresses that pages use. The servers of tests are at 127.0.0.1.
var exampleHost = regexp.MustCompile(`localhost:\d+|\S*example\.com`)

func TestTutorial(t *testing.T) {
	t.Parallel()
	broker := rmqtest.Shared(t)
	r := newReader(t)
	if !testtier.IsFull() {
		r.share(broker)
	}
	for _, s := range steps(t, guide(t, "tutorial")) {
		switch {
		case s.file != "":
			r.save(s.file, s.content)
		case s.command == "make broker":
			r.startBroker(s)
		default:
			r.run(s)
		}
	}
}

// reader is a new user with an empty home directory and a terminal in the clone.
type reader struct {
	t    *testing.T
	home string
	env  []string
	// typed and seen are replacements in commands and in their output.
	typed, seen []string
}

func newReader(t *testing.T) *reader {
	t.Helper()
	terraform := tftest.Terraform(t)
	home := t.TempDir()
	r := &reader{t: t, home: home, seen: []string{"OpenTofu", "Terraform"}}
	for _, variable := range os.Environ() {
		if !regexp.MustCompile(`^(REDELIVER_|AMQP_URL=|AWS_|TF_|XDG_|MAKE|PLUGIN_DIR=|GOWORK=)`).MatchString(variable) {
			r.env = append(r.env, variable)
		}
	}
	// Go keeps its settings and caches.
	for _, name := range []string{"GOENV", "GOCACHE", "GOMODCACHE", "GOPATH"} {
		value, err := exec.CommandContext(t.Context(), "go", "env", name).Output()
		if err != nil {
			t.Fatal(err)
		}
		r.env = append(r.env, name+"="+strings.TrimSpace(string(value)))
	}
	bin := filepath.Join(home, "bin")
	r.env = append(r.env, "HOME="+home, "GOBIN="+bin, "PATH="+bin+":"+os.Getenv("PATH"), "CHECKPOINT_DISABLE=1")
	// Git refuses a clone that another user owns, as in a container, unless the home directory allows it.
	if err := os.WriteFile(filepath.Join(home, ".gitconfig"), []byte("[safe]\ndirectory = *\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	// Go's telemetry would write to the home directory while the test removes it.
	r.run(step{command: "go telemetry off; cd ../../..; mkdir ~/bin; ln -s '" + terraform + "' ~/bin/terraform"})
	return r
}

// share replaces the two slow commands with the scripts that they run. The broker is the shared one, with a vhost in
// place of "/", and the build uses the flags of the tests, whose packages are in the cache.
func (r *reader) share(b *rmqtest.Broker) {
	vhost := rmqtest.VHost(r.t, b)
	r.env = append(r.env, "REDELIVER_RABBITMQ_VHOST="+vhost)
	r.seen = append(r.seen, vhost, "/")
	r.typed = []string{
		"%2F", vhost,
		"make install", quickInstall,
		"make broker", "REDELIVER_RABBITMQ_ENDPOINTS=" + b.ManagementURL() +
			" REDELIVER_RABBITMQ_USERNAME=" + b.Username() + " REDELIVER_RABBITMQ_PASSWORD=" + b.Password() +
			" REDELIVER_DEMO_AMQP_URL=" + b.AMQPURL(vhost) + " scripts/broker.sh",
	}
}

// startBroker leaves the command running until the test ends, and pastes its export lines.
func (r *reader) startBroker(s step) {
	p := r.start(context.WithoutCancel(r.t.Context()), s.command)
	r.t.Cleanup(p.interrupt)
	got := r.await(p, s.command, s.output)
	r.run(step{command: strings.Join(regexp.MustCompile(`(?m)^export .*`).FindAllString(got, -1), "\n")})
}

func (r *reader) save(file, content string) {
	r.run(step{command: "cat >" + file + " <<'END'\n" + content + "END"})
}

// run runs a command, which must succeed. If the page shows "^C", the command is interrupted at that point.
func (r *reader) run(s step) {
	ctx, cancel := context.WithTimeout(r.t.Context(), commandTimeout)
	defer cancel()
	// The next command starts with this one's variables and directory.
	p := r.start(ctx, s.command+"\n"+`{ export -p; printf 'cd %q\n' "$PWD"; } >~/.session`)
	if strings.Contains(s.command, " & ") { // a failure must not leave the background job running
		r.t.Cleanup(func() {
			if r.t.Failed() {
				_ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGTERM)
			}
		})
	}
	if shown, ok := strings.CutSuffix(s.output, "^C\n"); ok {
		defer p.interrupt()
		r.await(p, s.command, shown)
		return
	}
	got, _ := io.ReadAll(p.output)
	if err := p.cmd.Wait(); err != nil {
		r.t.Fatalf("$ %s\n%s\n%v", s.command, got, err)
	}
	if !r.sees(s.output, string(got)) {
		r.t.Errorf("$ %s\n%s\nThe page shows:%s", s.command, got, s.output)
	}
}

// await reads a running command's output until it is what the page shows.
func (r *reader) await(p process, command, shown string) string {
	timer := time.AfterFunc(commandTimeout, func() { _ = p.cmd.Cancel() })
	defer timer.Stop()
	got := ""
	for lines := bufio.NewScanner(p.output); lines.Scan(); {
		got += lines.Text() + "\n"
		if r.sees(shown, got) {
			return got
		}
		if !r.sees(firstLines(shown, got), got) && !strings.Contains(shown, "\n...\n") {
			break // no later line can make it match
		}
	}
	r.t.Fatalf("$ %s\n%s\nThe page shows:%s", command, got, shown)
	return ""
}

// firstLines returns as many lines of shown as got has.
func firstLines(shown, got string) string {
	lines := strings.SplitAfter(compact(shown), "\n")
	return strings.Join(lines[:min(len(lines), strings.Count(compact(got), "\n"))], "")
}

func (r *reader) sees(shown, got string) bool {
	return matches(shown, strings.NewReplacer(r.seen...).Replace(got))
}

// process is a running command. Its output includes standard error.
type process struct {
	cmd    *exec.Cmd
	output io.Reader
}

func (r *reader) start(ctx context.Context, command string) process {
	script := "set -e; [ ! -e ~/.session ] || . ~/.session\n" + strings.NewReplacer(r.typed...).Replace(command)
	if address := exampleHost.FindString(script); address != "" {
		r.t.Fatalf("this command would contact %s; replace it with the test's own server:\n%s", address, command)
	}

	cmd := exec.CommandContext(ctx, "bash", "-c", script)
	cmd.Env = r.env
	// Ctrl-C reaches every process of the command.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }
	output, err := cmd.StdoutPipe()
	if err != nil {
		r.t.Fatal(err)
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		r.t.Fatal(err)
	}
	return process{cmd, output}
}

// interrupt presses Ctrl-C and waits for the end. The exit code then says nothing: go run and make return 1 or 130.
func (p process) interrupt() {
	_ = p.cmd.Cancel()
	_, _ = io.Copy(io.Discard, p.output)
	_ = p.cmd.Wait()
}
