package sqstest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// stampFile is a copy of the installed lock file, which scripts/npm-install.sh writes below npm/.
const stampFile = "node_modules/.installed"

// Install installs the emulators if they are missing. Only one process installs at a time.
func Install(ctx context.Context) error {
	if checkInstalled() == nil {
		return nil
	}
	dir, err := npmDir()
	if err != nil {
		return err
	}
	script := filepath.Join(dir, "..", "..", "..", "..", "scripts", "npm-install.sh")
	if out, err := exec.CommandContext(ctx, script).CombinedOutput(); err != nil {
		return fmt.Errorf("installing the SQS emulators: %s: %w\n%s", script, err, out)
	}
	return nil
}

// checkInstalled returns an error if the npm packages are missing or outdated.
func checkInstalled() error {
	dir, err := npmDir()
	if err != nil {
		return err
	}
	want, err := os.ReadFile(filepath.Join(dir, "package-lock.json"))
	if err != nil {
		return err
	}
	have, err := os.ReadFile(filepath.Join(dir, filepath.FromSlash(stampFile)))
	if err != nil {
		return err
	}
	if !bytes.Equal(have, want) {
		return errors.New("another version of the packages is installed")
	}
	return nil
}

// npmDir finds this package's npm/ by searching upward from the working directory, which in a test is the tested
// package's directory.
func npmDir() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for ancestor := dir; ; ancestor = filepath.Dir(ancestor) {
		if npm := filepath.Join(ancestor, "internal/testkit/sqstest", "npm"); exists(filepath.Join(npm, "package.json")) {
			return npm, nil
		}
		if ancestor == filepath.Dir(ancestor) {
			return "", fmt.Errorf("looking for the SQS emulators: no internal/testkit/sqstest/npm above %s", dir)
		}
	}
}
