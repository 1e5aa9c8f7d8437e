//go:build !linux

package rmqtest

import "syscall"

// dieWithParent does nothing, because only Linux has a parent-death signal. On other systems brokers run in Docker, and
// a container stops by itself when this process ends.
func dieWithParent(*syscall.SysProcAttr) {}
