//go:build !linux

package testproc

import (
	"os"
	"syscall"
)

func dieWithParent() *syscall.SysProcAttr { return nil }

// Signal sends a signal to a child.
func Signal(child *os.Process, s os.Signal) error { return child.Signal(s) }
