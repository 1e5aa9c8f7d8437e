package sqstest

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"
)

const (
	// startTimeout bounds a start. A start takes seconds; the margin is for machines that are busy with a test suite.
	startTimeout = 3 * time.Minute
	// stopTimeout is how long an emulator may take to end by itself.
	stopTimeout = 10 * time.Second
	// readyPrefix starts the line that an emulator prints once it is serving. The port follows.
	readyPrefix = "ready "
)

// process is an emulator's process. It exits when its standard input closes: in stop, or when this process ends for any
// reason.
type process struct {
	cmd   *exec.Cmd
	stdin io.Closer
	log   *tailBuffer
	done  chan struct{} // closed when the process was waited for
	err   error         // the result of Wait; valid once done is closed
}

var errEnded = errors.New("its process has ended")

// startProcess runs a program in dir and waits until it serves.
func startProcess(ctx context.Context, dir string, command []string) (*process, string, error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	cmd := exec.Command(command[0], command[1:]...) //nolint:noctx // it outlives the start
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "NODE_ENV=production", "NO_COLOR=1")
	// Use a separate process group, so that Ctrl-C in the terminal does not reach the emulator.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, "", err
	}
	p := &process{cmd: cmd, stdin: stdin, log: &tailBuffer{}, done: make(chan struct{})}
	readyPort := make(chan string, 1)
	out, in := io.Pipe()
	cmd.Stdout, cmd.Stderr = in, p.log
	go p.readOutput(out, readyPort)
	if err := cmd.Start(); err != nil {
		_ = in.Close()
		return nil, "", err
	}
	go func() {
		p.err = cmd.Wait()
		_ = in.Close()
		close(p.done)
	}()
	select {
	case port := <-readyPort:
		return p, "http://127.0.0.1:" + port, nil
	case <-p.done:
		err = fmt.Errorf("it ended at once: %w", errors.Join(errEnded, p.err))
	case <-ctx.Done():
		err = errors.Join(fmt.Errorf("it did not say that it serves: %w", ctx.Err()), p.stop())
	}
	return nil, "", fmt.Errorf("%s: %w\n%s", cmd, err, p.log)
}

// readOutput sends the port of the ready line to readyPort, and copies all other output to the log.
func (p *process) readOutput(out io.Reader, readyPort chan<- string) {
	lines := bufio.NewScanner(out)
	for lines.Scan() {
		if port, ok := strings.CutPrefix(lines.Text(), readyPrefix); ok {
			readyPort <- port
			break
		}
		_, _ = io.WriteString(p.log, lines.Text()+"\n")
	}
	_, _ = io.Copy(p.log, out)
}

// stop ends the process and waits for it. Stopping again does nothing.
func (p *process) stop() error {
	_ = p.stdin.Close()
	select {
	case <-p.done:
		return nil
	case <-time.After(stopTimeout):
	}
	if err := p.cmd.Process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("ending process %d (%s): %w", p.cmd.Process.Pid, p.cmd.Path, err)
	}
	<-p.done
	return nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// tailBuffer keeps the last bytes that were written to it.
type tailBuffer struct {
	mu   sync.Mutex
	text []byte
}

// tailBytes is the capacity of a tailBuffer.
const tailBytes = 8 << 10

// Write implements io.Writer.
func (t *tailBuffer) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text = append(t.text, p...)
	if extra := len(t.text) - tailBytes; extra > 0 {
		t.text = append(t.text[:0], t.text[extra:]...)
	}
	return len(p), nil
}

// String returns the retained text.
func (t *tailBuffer) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(t.text)
}
