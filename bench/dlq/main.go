//go:build linux

// Command dlq measures the time and peak memory of "redeliver dlq summary" and "redeliver dlq export" on a growing
// dead-letter queue. Run it with make bench-dlq.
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
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/results"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

func main() {
	program := flag.String("redeliver", "bin/redeliver", "the `program` to measure")
	maxMessages := flag.Int("messages", 100_000, "the largest queue; a quarter and a half of it are measured too")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, *program, *maxMessages)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench-dlq:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, program string, maxMessages int) (err error) {
	dir, err := os.MkdirTemp("", "redeliver-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	manifest, file := filepath.Join(dir, "manifest.json"), filepath.Join(dir, "export.jsonl")
	q, err := openQueue(manifest)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, q.close()) }()
	fmt.Printf("RabbitMQ %s\n\n| command | messages | time | CPU time | peak RSS | load average |\n| --- | --- | --- | --- | --- | --- |\n", q.conn.Properties["version"])
	for _, n := range []int{maxMessages / 4, maxMessages / 2, maxMessages} {
		for _, args := range [][]string{{"summary", manifest}, {"export", manifest, file}} {
			if err := q.fill(ctx, n); err != nil {
				return err
			}
			if err := measure(ctx, program, args, n); err != nil {
				return fmt.Errorf("%s of %d messages: %w", args[0], n, err)
			}
		}
		if lines, err := countLines(file); err != nil || lines != n {
			return errors.Join(err, fmt.Errorf("the export has %d lines, want %d", lines, n))
		}
		if err := os.Remove(file); err != nil {
			return err
		}
	}
	return q.fill(ctx, maxMessages) // no message was lost
}

// measure runs the command, which must scan n messages, and prints a row.
func measure(ctx context.Context, program string, args []string, n int) error {
	cmd := exec.CommandContext(ctx, program, append([]string{"dlq", "--output", "json"}, args...)...)
	cmd.Stderr = os.Stderr
	cmd.Env = append(os.Environ(), "AMQP_URL="+os.Getenv(rmqtest.EnvAMQPURL), "REDELIVER_RABBITMQ_AMQP_ENDPOINTS=")
	start := time.Now()
	out, err := cmd.Output()
	elapsed := time.Since(start)
	if err != nil {
		return err
	}
	var result struct {
		Scanned int `json:"scanned"`
	}
	if err := json.Unmarshal(out, &result); err != nil || result.Scanned != n {
		return errors.Join(err, fmt.Errorf("it scanned %d", result.Scanned))
	}
	state := cmd.ProcessState
	fmt.Printf("| `%s` | %d | %.1f s | %.1f s | %.0f MiB | %s |\n",
		args[0], n, elapsed.Seconds(), (state.UserTime() + state.SystemTime()).Seconds(),
		float64(state.SysUsage().(*syscall.Rusage).Maxrss)/1024, results.LoadAverage())
	return nil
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
