// Package commandtest runs the redeliver command in a process of its own, for the tests of one broker.
package commandtest

import (
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/command"
)

// envRunAsCommand names the environment variable that makes the test binary act as the command. This saves a build.
const envRunAsCommand = "REDELIVER_TEST_AS_COMMAND"

// Main is the TestMain of a package that uses a [Shell].
func Main(m *testing.M) {
	if os.Getenv(envRunAsCommand) != "" {
		os.Exit(command.Main("test"))
	}
	os.Exit(m.Run())
}

// Command returns a redeliver command that gets env, and does not inherit the test's environment.
func Command(t *testing.T, env []string, args ...string) *exec.Cmd {
	t.Helper()
	testBinary, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), testBinary, args...) //nolint:gosec // the test's own binary
	cmd.Env = append([]string{envRunAsCommand + "=1", "GORACE=atexit_sleep_ms=0"}, env...)
	return cmd
}

// Shell holds the working directory and the environment in which a test runs commands.
type Shell struct {
	T        *testing.T
	Dir      string
	password string
	env      []string
}

// New returns a shell with a temporary directory. All broker users passed to [Shell.SetUser] must have this password.
func New(t *testing.T, password string) *Shell {
	t.Helper()
	return &Shell{T: t, Dir: t.TempDir(), password: password}
}

// Must ends the test on an error.
func (f *Shell) Must(err error) {
	f.T.Helper()
	if err != nil {
		f.T.Fatal(err)
	}
}

// Write writes a file in the shell's directory.
func (f *Shell) Write(name string, content []byte) {
	f.T.Helper()
	f.Must(os.WriteFile(filepath.Join(f.Dir, name), content, 0o600))
}

// SetUser makes later commands connect to server as the user in userURL. It sets the whole environment, so the command
// knows of no other server.
func (f *Shell) SetUser(userURL, server string, envName func(string) string) {
	u, err := url.Parse(userURL)
	f.Must(err)
	f.env = []string{
		envName("url") + "=" + server,
		envName("username") + "=" + u.User.Username(), envName("password") + "=" + f.password,
	}
}

// SetEnv sets the whole environment.
func (f *Shell) SetEnv(env ...string) { f.env = env }

// Command returns a redeliver command with the words of a line as its arguments.
func (f *Shell) Command(line string) *exec.Cmd {
	cmd := Command(f.T, f.env, strings.Fields(line)...)
	cmd.Dir = f.Dir
	return cmd
}

// Run checks a command's exit code, and that it prints all texts and no password.
func (f *Shell) Run(line string, code int, texts ...string) string {
	f.T.Helper()
	cmd := f.Command(line)
	raw, err := cmd.CombinedOutput()
	out := string(raw)
	if cmd.ProcessState.ExitCode() != code || strings.Contains(out, f.password) {
		f.T.Fatalf("redeliver %s: %v, want exit code %d and no password:\n%s", line, err, code, out)
	}
	for _, text := range texts {
		if !strings.Contains(out, text) {
			f.T.Errorf("redeliver %s: %q is not in:\n%s", line, text, out)
		}
	}
	return out
}
