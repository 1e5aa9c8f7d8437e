//go:build !linux

package testproc

import (
	"os"
	"syscall"
)

func dieWithParent() *syscall.SysProcAttr { return nil }

// blockForks does nothing, because package net takes the fork lock itself on some systems.
func blockForks() (unblock func()) { return func() {} }

// Signal sends a signal to a child.
func Signal(child *os.Process, s os.Signal) error { return child.Signal(s) }
