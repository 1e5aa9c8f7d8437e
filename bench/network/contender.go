package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/bench/network/child"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
)

// The contenders without a parameter.
const (
	defaults  = "default"
	peer      = "peer"
	unbounded = "unbounded"
)

// startTimeout is how long a process may take to reach its first message.
const startTimeout = 30 * time.Second

// contender is one side of a comparison.
type contender struct {
	name, program string
	// prefetch is 0 unless this is the library with a fixed prefetch.
	prefetch int
}

func parseContenders(list string) (contenders []contender, _ error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}

	for name := range strings.SplitSeq(list, ",") {
		c := contender{name: name}
		if number, isFixed := strings.CutPrefix(name, "fixed"); isFixed {
			c.prefetch, _ = strconv.Atoi(number) // without a number, no program is found
		}

		c.program = filepath.Join(filepath.Dir(self), c.programName())
		if _, err := os.Stat(c.program); err != nil {
			return nil, harness.UsageError(fmt.Sprintf(
				"contender %q has no program: see -help, or build a commit with scripts/build-bench-network.sh", name))
		}
		contenders = append(contenders, c)
	}
	return contenders, nil
}

func (c contender) programName() string {
	switch {
	case c.name == defaults || c.prefetch > 0:
		return "library"
	case c.name == peer || c.name == unbounded:
		return "others"
	default:
		return "library-" + c.name
	}
}

// runsOn is false for the peer on SQS, which has none.
func (c contender) runsOn(brokerName string) bool { return c.name != peer || brokerName != "sqs" }

// run fills a backlog, and measures the contender behind a proxy.
func (c contender) run(ctx context.Context, b broker, job child.Job, roundTrip time.Duration) (s sample, err error) {
	queue, err := b.fill(ctx, newRunName(), job)
	if err != nil {
		return s, fmt.Errorf("publishing the backlog: %w", err)
	}
	defer func() { err = errors.Join(err, queue.remove()) }()

	var carried atomic.Int64
	delay := tcpproxy.Delay(roundTrip)
	proxy, err := tcpproxy.Listen(ctx, queue.address(), func(client, server net.Conn) {
		delay(client, countingConn{server, &carried})
	})
	if err != nil {
		return s, err
	}
	defer proxy.Close()

	job.Manifest = queue.manifest.Encode()
	job.URL = proxy.Rewrite(queue.url)
	job.Proxy = proxy.Address()

	if s, err = c.execute(ctx, job, queue); err != nil {
		return s, err
	}
	if queue.requestsPerMessage != nil {
		s.requestsPerMessage = queue.requestsPerMessage()
	}

	// Compression cannot halve the random bodies.
	if carried.Load() < int64(s.Handled*job.BodySize/2) {
		return s, fmt.Errorf("the proxy was bypassed: it carried %d bytes for %d messages", carried.Load(), s.Handled)
	}
	return s, nil
}

// execute runs the contender's process on a backlog.
func (c contender) execute(ctx context.Context, job child.Job, queue backlog) (s sample, err error) {
	const timePerFailure = 2 * time.Millisecond

	failingTime := time.Duration(job.Failing) * timePerFailure
	ctx, cancel := context.WithTimeout(ctx, startTimeout+failingTime+job.StallTime+job.WarmUp+job.Time)
	defer cancel()

	var log bytes.Buffer
	cmd := c.command(ctx, &log)

	input, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	if err := errors.Join(inputErr, outputErr); err != nil {
		return s, err
	}
	if err := cmd.Start(); err != nil {
		return s, err
	}

	s.contender = c
	err = json.NewEncoder(input).Encode(job)
	if err == nil {
		err = json.NewDecoder(output).Decode(&s.Result)
	}
	if err == nil && queue.countConsumers != nil {
		s.consumers, err = queue.countConsumers()
	}

	// Closing its input ends the process.
	if err := errors.Join(err, input.Close(), cmd.Wait()); err != nil {
		return s, fmt.Errorf("%w: %s", errors.Join(ctx.Err(), err), tailOf(&log))
	}
	return s, nil
}

func (c contender) command(ctx context.Context, log *bytes.Buffer) *exec.Cmd {
	cmd := exec.CommandContext(ctx, c.program) //nolint:gosec // the user names the program
	cmd.Env = []string{}                       // without GOGC or settings for AWS
	cmd.Stderr = log
	return cmd
}

func tailOf(log *bytes.Buffer) []byte {
	const size = 2000
	return log.Bytes()[max(0, log.Len()-size):]
}

// countingConn counts the bytes that it reads.
type countingConn struct {
	net.Conn
	count *atomic.Int64
}

func (c countingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.count.Add(int64(n))
	return n, err
}
