package testproc

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// dieWithParent makes the kernel kill the child when the thread that starts it ends. The child gets its own
// session, and thereby as much processor time as a RabbitMQ node or a package of tests.
func dieWithParent() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setsid: true}
}

func blockForks() (unblock func()) {
	// Package os tests pidfds once, with a child that ignores the lock. Let that test end first.
	if self, err := os.FindProcess(os.Getpid()); err == nil {
		_ = self.Release()
	}

	syscall.ForkLock.RLock()
	return syscall.ForkLock.RUnlock
}

// Signal sends a signal to a child. After SIGSTOP it waits until the child has stopped: the kernel gives the signal to
// one thread, and the others keep serving until that one runs.
func Signal(child *os.Process, s os.Signal) error {
	if err := child.Signal(s); err != nil || s != syscall.SIGSTOP {
		return err
	}
	return unix.Waitid(unix.P_PID, child.Pid, new(unix.Siginfo), unix.WSTOPPED|unix.WEXITED|unix.WNOWAIT, nil)
}
