//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/config"
)

const mebibyte = 1 << 20

// cost is what one run of the program took.
type cost struct {
	seconds, cpuSeconds, peakMiB float64
	// printedBytes is the size of the standard output.
	printedBytes float64
	// requests and fetchedBytes are the traffic of the management API.
	requests, fetchedBytes float64
}

// byteCounter discards its input. Keeping it would raise the peak memory that Linux reports for the next child.
type byteCounter int

func (n *byteCounter) Write(p []byte) (int, error) {
	*n += byteCounter(len(p))
	return len(p), nil
}

// run runs the program, which must exit with 0.
func (s *site) run(ctx context.Context, args ...string) (cost, error) {
	var printed byteCounter
	var complaints strings.Builder
	cmd := exec.CommandContext(ctx, s.program, args...)
	cmd.Stdout = &printed
	cmd.Stderr = &complaints
	cmd.Env = []string{
		"TMPDIR=" + os.TempDir(),
		config.EnvName("endpoints") + "=" + s.proxy.URL,
		config.EnvName("amqp_endpoints") + "=" + s.proxy.AMQP,
		config.EnvName("username") + "=" + s.proxy.Username,
		config.EnvName("password") + "=" + s.proxy.Password,
	}

	start := time.Now()
	if err := cmd.Run(); err != nil {
		return cost{}, fmt.Errorf("redeliver %.200s: %w: %s", strings.Join(args, " "), err, &complaints)
	}

	state := cmd.ProcessState
	return cost{
		seconds:      time.Since(start).Seconds(),
		cpuSeconds:   (state.UserTime() + state.SystemTime()).Seconds(),
		peakMiB:      float64(state.SysUsage().(*syscall.Rusage).Maxrss) / 1024,
		printedBytes: float64(printed),
		requests:     float64(len(s.proxy.TakeRequests())),
		fetchedBytes: float64(s.proxy.TakeResponseBytes()),
	}, nil
}
