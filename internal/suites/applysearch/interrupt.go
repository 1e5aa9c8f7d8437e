package applysearch

import (
	"sync"
	"syscall"
	"time"
)

// interrupter sends a signal to a running apply after Interruption.After events. An event is a write to the broker, or
// the start or end of a resource change. A nil interrupter does nothing.
type interrupter struct {
	Interruption
	// countsWrites is true if the broker reports writes, which then replace Terraform's events.
	countsWrites bool
	// act, if set, replaces the signal.
	act func()

	mu           sync.Mutex
	processGroup int // 0 if Terraform is not running.
	eventCount   int
	signalSent   bool
}

func (in *interrupter) attach(processGroup int) {
	if in == nil {
		return
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	in.processGroup = processGroup
}

func (in *interrupter) onResourceEvent() {
	if in != nil && !in.countsWrites {
		in.countEvent()
	}
}

func (in *interrupter) countEvent() {
	if in == nil {
		return
	}
	in.mu.Lock()
	in.eventCount++
	isDue := in.eventCount == in.After
	in.mu.Unlock()
	switch {
	case isDue && in.act != nil:
		in.act()
	case isDue && in.Delay == 0:
		in.signal()
	case isDue:
		time.AfterFunc(in.Delay, in.signal)
	}
}

func (in *interrupter) signal() {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.processGroup == 0 {
		return
	}
	signal := syscall.SIGINT
	if in.Signal == Kill {
		signal = syscall.SIGKILL
	}
	in.signalSent = syscall.Kill(-in.processGroup, signal) == nil
}

func (in *interrupter) wasSent() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.signalSent
}
