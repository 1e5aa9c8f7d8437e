package testproc

import "syscall"

// dieWithParent makes the kernel kill the child when the thread that starts it ends. The child gets its own
// session, and thereby as much processor time as a RabbitMQ node or a package of tests.
func dieWithParent() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setsid: true}
}
