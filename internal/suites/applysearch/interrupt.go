package applysearch

import (
	"sync"
	"syscall"
	"time"
)

// interrupter signals an apply at the event that its step names. A nil interrupter does nothing.
type interrupter struct {
	Interruption
	// countsWrites is true if the broker reports writes, which then replace Terraform's events.
	countsWrites bool

	mu     sync.Mutex
	group  int // The process group, or 0 if Terraform does not run.
	events int
	sent   bool
}

func (in *interrupter) attach(group int) {
	if in == nil {
		return
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	in.group = group
}

func (in *interrupter) resourceEvent() {
	if in != nil && !in.countsWrites {
		in.progress()
	}
}

func (in *interrupter) progress() {
	if in == nil {
		return
	}
	in.mu.Lock()
	in.events++
	due := in.Signal != "" && in.events == in.After
	in.mu.Unlock()
	switch {
	case due && in.Delay == 0:
		in.signal()
	case due:
		time.AfterFunc(in.Delay, in.signal)
	}
}

func (in *interrupter) signal() {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.group == 0 {
		return
	}
	signal := syscall.SIGINT
	if in.Signal == Kill {
		signal = syscall.SIGKILL
	}
	in.sent = syscall.Kill(-in.group, signal) == nil
}

func (in *interrupter) wasSent() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.sent
}
