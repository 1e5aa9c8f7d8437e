//go:build linux

// Command dlq measures the time and peak memory of "redeliver dlq summary" and "redeliver dlq export" on a growing
// dead-letter queue: a quarter of -messages, a half, and all. Run it with make bench-dlq.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

func main() {
	o := harness.Options{Messages: 100_000}
	program := flag.String("redeliver", "bin/redeliver", "the `program` to measure")
	harness.Main(&o, func(ctx context.Context) (harness.Report, error) { return run(ctx, *program, o.Messages) })
}

func run(ctx context.Context, program string, maxMessages int) (r harness.Report, err error) {
	dir, err := os.MkdirTemp("", "redeliver-bench-")
	if err != nil {
		return r, err
	}
	defer os.RemoveAll(dir)
	manifest, file := filepath.Join(dir, "manifest.json"), filepath.Join(dir, "export.jsonl")
	q, err := openQueue(manifest)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, q.close()) }()
	r.Setting = fmt.Sprint("RabbitMQ ", q.conn.Properties["version"])
	for _, n := range []int{maxMessages / 4, maxMessages / 2, maxMessages} {
		for _, args := range [][]string{{"summary", manifest}, {"export", manifest, file}} {
			if err := q.fill(ctx, n); err != nil {
				return r, err
			}
			figures, err := measure(ctx, program, args, n)
			if err != nil {
				return r, fmt.Errorf("%s of %d messages: %w", args[0], n, err)
			}
			r.Figures = append(r.Figures, figures...)
		}
		if lines, err := countLines(file); err != nil || lines != n {
			return r, errors.Join(err, fmt.Errorf("the export has %d lines, want %d", lines, n))
		}
		if err := os.Remove(file); err != nil {
			return r, err
		}
	}
	return r, q.fill(ctx, maxMessages) // no message was lost
}

// measure runs the command, which must scan n messages.
func measure(ctx context.Context, program string, args []string, n int) ([]harness.Figure, error) {
	cmd := exec.CommandContext(ctx, program, append([]string{"dlq", "--output", "json"}, args...)...)
	cmd.Stderr = os.Stderr
	cmd.Env = append(os.Environ(), "AMQP_URL="+os.Getenv(rmqtest.EnvAMQPURL), "REDELIVER_RABBITMQ_AMQP_ENDPOINTS=")
	start := time.Now()
	out, err := cmd.Output()
	elapsed := time.Since(start)
	if err != nil {
		return nil, err
	}
	var result struct {
		Scanned int `json:"scanned"`
	}
	if err := json.Unmarshal(out, &result); err != nil || result.Scanned != n {
		return nil, errors.Join(err, fmt.Errorf("it scanned %d", result.Scanned))
	}
	name, state := fmt.Sprintf("%s of %d messages: ", args[0], n), cmd.ProcessState
	return []harness.Figure{
		harness.Single(name+"time", "s", elapsed.Seconds(), 0),
		harness.Single(name+"CPU time", "s", (state.UserTime() + state.SystemTime()).Seconds(), 0),
		harness.Single(name+"peak memory", "MiB", float64(state.SysUsage().(*syscall.Rusage).Maxrss)/1024, 0),
	}, nil
}

func countLines(name string) (n int, err error) {
	file, err := os.Open(name)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	lines := bufio.NewScanner(file)
	for lines.Scan() {
		n++
	}
	return n, lines.Err()
}
