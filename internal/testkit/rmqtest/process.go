package rmqtest

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
)

// process is a child process that dies with this process.
//
// On Linux the kernel sends the child SIGKILL when this process ends, even by SIGKILL (PR_SET_PDEATHSIG). This has two
// requirements. First, the signal is tied to the thread that forked the child, so one goroutine keeps its thread from
// fork to wait. Second, the setting survives exec but not fork, so every wrapper around the Erlang VM must exec the
// next. unshare, sh and chroot do, and so does the rabbitmq-server script if RUNNING_UNDER_SYSTEMD is set. A watchdog
// would avoid both, but would be one more process to clean up.
type process struct {
	cmd  *exec.Cmd
	done chan struct{} // closed when the child was waited for
	err  error         // the result of Wait; valid once done is closed
}

// startProcess starts cmd in its own process group, so that Ctrl-C in the terminal does not reach the broker. If
// diesWithParent is set, the child dies with this process. Its output is appended to logFile, and copied to extraOutput
// unless that is nil.
func startProcess(cmd *exec.Cmd, diesWithParent bool, logFile string, extraOutput io.Writer) (*process, error) {
	output, err := os.OpenFile(logFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, fmt.Errorf("opening the log of %s: %w", cmd.Path, err)
	}
	cmd.Stdout = output
	if extraOutput != nil {
		cmd.Stdout = io.MultiWriter(output, extraOutput)
	}
	cmd.Stderr = cmd.Stdout
	// Start a new session, because Linux divides the CPU among sessions before it divides it among their processes. In
	// the tests' session, a node would compete with every test process and take minutes to start.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if diesWithParent {
		dieWithParent(cmd.SysProcAttr)
	}
	// A grandchild may keep the output pipe open after the node exits, and must not block Wait.
	cmd.WaitDelay = 5 * time.Second

	p := &process{cmd: cmd, done: make(chan struct{})}
	startErr := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		defer output.Close()
		err := cmd.Start()
		startErr <- err
		if err != nil {
			return
		}
		p.err = cmd.Wait()
		close(p.done)
	}()
	if err := <-startErr; err != nil {
		return nil, fmt.Errorf("running %s: %w", cmd.Path, err)
	}
	return p, nil
}

// hasExited tells whether the child has ended.
func (p *process) hasExited() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// signal sends a signal to the child alone. A child that has ended is no error.
func (p *process) signal(sig os.Signal) error {
	if err := testproc.Signal(p.cmd.Process, sig); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("sending %v to process %d (%s): %w", sig, p.cmd.Process.Pid, p.cmd.Path, err)
	}
	return nil
}

// wait waits until the child has ended and tells whether it did so in time.
func (p *process) wait(timeout time.Duration) bool {
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-p.done:
		return true
	case <-timer.C:
		return false
	}
}

// stop sends TERM, waits, and kills the child when it does not end in time. It returns when the child is
// gone.
func (p *process) stop(timeout time.Duration) error {
	if err := p.signal(syscall.SIGTERM); err != nil {
		return err
	}
	if p.wait(timeout) {
		return nil
	}
	return p.kill()
}

// kill sends KILL and waits.
func (p *process) kill() error {
	if err := p.signal(syscall.SIGKILL); err != nil {
		return err
	}
	if !p.wait(stopTimeout) {
		return fmt.Errorf("process %d (%s) is still there %v after SIGKILL", p.cmd.Process.Pid, p.cmd.Path, stopTimeout)
	}
	return nil
}
