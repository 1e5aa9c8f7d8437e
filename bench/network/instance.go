package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strconv"
	"syscall"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/network/child"
)

// gracePeriod is the time between SIGTERM and SIGKILL, as on Kubernetes.
const gracePeriod = 30 * time.Second

// instance is a contender's process in a rolling deploy.
type instance struct {
	cmd   *exec.Cmd
	input io.Writer
	// kill ends the process at once, and waits for it.
	kill func()

	// ended is closed when the process has ended. Then err is set, and the ledger has all of its calls.
	ended chan struct{}
	err   error
}

// startInstance starts a process, and records its calls in the ledger. If the process fails, it calls fail.
func (c contender) startInstance(
	ctx context.Context, job child.Job, calls *ledger, fail func(error),
) (*instance, error) {
	ctx, cancel := context.WithCancel(ctx)
	var log bytes.Buffer
	cmd := c.command(ctx, &log)

	input, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	err := errors.Join(inputErr, outputErr)
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		cancel()
		return nil, err
	}

	p := &instance{cmd: cmd, input: input, ended: make(chan struct{})}
	p.kill = func() {
		cancel()
		<-p.ended
	}

	go func() {
		defer close(p.ended)

		err := errors.Join(json.NewEncoder(input).Encode(job), readCalls(output, calls), cmd.Wait())
		if err != nil {
			p.err = fmt.Errorf("the %s instance failed: %w: %s", job.Role, err, tailOf(&log))
			fail(p.err)
		}
	}()
	return p, nil
}

func readCalls(output io.Reader, calls *ledger) error {
	lines := bufio.NewScanner(output)
	for lines.Scan() {
		number, err := strconv.Atoi(lines.Text())
		if err != nil {
			return err
		}
		calls.called(number, time.Now())
	}
	return lines.Err()
}

func (p *instance) setPace(pace child.Pace) error { return json.NewEncoder(p.input).Encode(pace) }

// terminate sends SIGTERM, and waits for the end of the process.
func (p *instance) terminate() error {
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return err
	}

	select {
	case <-p.ended:
		return p.err
	case <-time.After(gracePeriod):
		return fmt.Errorf("the instance still runs %s after SIGTERM", gracePeriod)
	}
}
