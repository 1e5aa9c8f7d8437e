package rmqtest

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
)

//go:embed scripts/apt-install.sh
var aptInstallScript string

// aptInstall installs Debian packages without starting any service. It needs root, or sudo without a password.
func aptInstall(ctx context.Context, progress io.Writer, packages ...string) error {
	if _, err := exec.LookPath("apt-get"); err != nil {
		return fmt.Errorf("without apt-get %s cannot be installed here: put it on PATH, or start Docker",
			strings.Join(packages, " "))
	}
	argv := append([]string{"/bin/sh", "-c", aptInstallScript, "apt-install"}, packages...)
	if os.Geteuid() != 0 {
		if err := exec.CommandContext(ctx, "sudo", "-n", "true").Run(); err != nil {
			return fmt.Errorf("installing it takes root: run sudo apt-get install -y %s", strings.Join(packages, " "))
		}
		argv = append([]string{"sudo", "-n"}, argv...)
	}
	fmt.Fprintf(progress, "installing %s with apt-get, which takes about a minute; no service is started\n", strings.Join(packages, " "))
	if err := runScript(ctx, progress, argv); err != nil {
		return fmt.Errorf("installing %v with apt-get: %w", packages, err)
	}
	return nil
}

// runScript runs a command line, and terminates its process group when ctx ends. It shows the output only if the
// command fails, because apt's output would clutter the test results.
func runScript(ctx context.Context, progress io.Writer, argv []string) error {
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = stopTimeout
	out, err := cmd.CombinedOutput()
	if err != nil {
		fmt.Fprintf(progress, "%s\n", lastBytes(out, tailBytes))
		return errors.Join(err, ctx.Err())
	}
	return nil
}
