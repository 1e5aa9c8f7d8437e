package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	memoryGoal = 128 // MiB
	// memoryRuns is the number of processes that run at a time. Their handlers mostly sleep.
	memoryRuns = 4
)

// The jobs of a measured process.
const (
	jobConsume    = "consume"
	jobHandleDead = "HandleDead"
	jobSummary    = "dlq summary"
)

// memoryCase is a backlog of healthy messages, and the job that reads it.
type memoryCase struct {
	name, job string
	// prepare creates a topic with n messages.
	prepare func(ctx context.Context, topic string, n int) (topology.Manifest, error)
}

// order returns a JSON body of 1 KB that compresses well, as real events do.
func order(i int) []byte {
	const item = `{"sku":"A-%d","description":"A blue shirt with long sleeves","quantity":1,"currency":"EUR"},`
	return fmt.Appendf(nil, `{"id":%d,"items":[%s{}]}`, i, strings.Repeat(fmt.Sprintf(item, 100+i%900), 11))
}

func (b broker) fill(ctx context.Context, topic string, n int) (topology.Manifest, error) {
	return b.fillWith(ctx, topic, n, order)
}

func (b broker) fillWith(ctx context.Context, topic string, n int, body func(int) []byte) (topology.Manifest, error) {
	t, err := b.create(ctx, topic)
	if err != nil {
		return t.Doc, err
	}
	p, err := t.OpenPublisher(ctx)
	if err != nil {
		return t.Doc, err
	}

	batchSize := (1 << 20) / len(body(0))
	for from := 0; from < n && err == nil; from += batchSize {
		messages := make([]redeliver.Outgoing, min(batchSize, n-from))
		for i := range messages {
			messages[i].Body = body(from + i)
		}
		err = p.Publish(ctx, messages...)
	}
	return t.Doc, errors.Join(err, p.Close())
}

// measureMemory measures the peak resident memory of a process with default settings, on a backlog and on its tenth.
func measureMemory(ctx context.Context, o options) (r harness.Report, _ error) {
	r.Setting = "default settings, bodies of 1 KB unless stated, and a handler of 1 ms, on " + o.brokers
	for name := range strings.SplitSeq(o.brokers, ",") {
		b, err := startBroker(ctx, name, o)
		if err != nil {
			return r, err
		}
		figures, err := b.measureMemory(ctx, name, o)
		if err == nil && o.only == jobTopics {
			var ofTopics []harness.Figure
			ofTopics, err = b.measureTopics(ctx, name, o)
			figures = append(figures, ofTopics...)
		}
		b.stop()
		if r.Figures = append(r.Figures, figures...); err != nil {
			return r, err
		}
	}
	return r, nil
}

func (b broker) measureMemory(ctx context.Context, name string, o options) ([]harness.Figure, error) {
	cases, n := b.memoryCases, o.backlog
	if cases == nil {
		cases = []memoryCase{{"a backlog", jobConsume, b.fill}}
	}
	if name == "sqs" { // the emulator is slow
		n /= 10
	}
	cases = slices.DeleteFunc(slices.Clone(cases), func(c memoryCase) bool { return !strings.Contains(c.name, o.only) })
	peaks := make([][2]float64, len(cases))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(memoryRuns)
	for i, c := range cases {
		for j, size := range []int{n, n / 10} {
			group.Go(func() error {
				m, err := c.prepare(ctx, fmt.Sprintf("backlog%d-%d", i, size), size)
				if err == nil {
					peaks[i][j], err = b.runJob(ctx, o, c.job, m, size)
				}
				harness.Logf("%s, %s, %d messages: %.0f MiB", name, c.name, size, peaks[i][j])
				return err
			})
		}
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	figures := make([]harness.Figure, len(cases))
	for i, c := range cases {
		title := fmt.Sprintf("%s, %s: peak memory, %d / %d messages", name, c.name, n, n/10)
		figures[i] = harness.Single(title, "MiB", peaks[i][0], peaks[i][1]).AtMost(memoryGoal)
	}
	return figures, nil
}

// runJob runs a process that must read n messages, and returns its peak in MiB.
func (b broker) runJob(ctx context.Context, o options, job string, m topology.Manifest, n int) (float64, error) {
	dir, err := os.MkdirTemp("", "redeliver-bench-")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	manifest := filepath.Join(dir, "manifest.json")
	if err := os.WriteFile(manifest, m.Encode(), 0o600); err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, 15*time.Minute)
	defer cancel()
	args := []string{os.Args[0], childCommand, job, b.address, manifest, fmt.Sprint(n)}
	if job == jobSummary {
		args = []string{o.redeliver, "dlq", "summary", "--output", "json", manifest}
	}
	var out bytes.Buffer
	cmd := exec.CommandContext(ctx, args[0], args[1:]...) //nolint:gosec // the user names the program
	cmd.Stdout, cmd.Stderr, cmd.Env = &out, os.Stderr, []string{"REDELIVER_KAFKA_BROKERS=" + b.address}
	peak, err := peakOf(cmd)
	if want := fmt.Sprintf(`"scanned": %d`, n); err == nil && !strings.Contains(out.String(), want) {
		err = fmt.Errorf("%s printed %.200q, without %s", job, &out, want)
	}
	return peak, err
}

// peakOf runs a command, and returns its peak resident memory in MiB. The kernel's figure for an ended process would
// include the memory of its parent.
func peakOf(cmd *exec.Cmd) (float64, error) {
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	done := make(chan error, 1)
	go func() { done <- cmd.Wait() }()
	for kib := 0.0; ; {
		select {
		case err := <-done:
			return kib / 1024, err
		case <-time.After(10 * time.Millisecond):
			status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", cmd.Process.Pid)) // it may have just ended
			_, value, _ := strings.Cut(string(status), "VmHWM:")
			_, _ = fmt.Sscan(value, &kib)
		}
	}
}
