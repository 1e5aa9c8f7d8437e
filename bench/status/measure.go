//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/config"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// polls is how many polls the peak memory covers.
const polls = 6

type measurement struct {
	scrape
	requests int
	// peakBytes is the exporter's peak resident memory.
	peakBytes float64
}

// measure runs the exporter ("redeliver status --listen") twice. The first run counts the management API requests of
// its start, one poll and one drift check. The second run measures its memory over several polls.
func measure(ctx context.Context, program string, e *estate, files []string) (measurement, error) {
	singlePoll, err := watch(ctx, program, e, files, "1h", 1)
	if err != nil {
		return singlePoll, err
	}
	m, err := watch(ctx, program, e, files, "2s", polls)
	m.requests = singlePoll.requests
	return m, err
}

var (
	deadLetterSample = regexp.MustCompile(`\nredeliver_queue_messages\{.*"dead_letter"\} 1\b`)
	noDriftSample    = regexp.MustCompile(`\nredeliver_topic_drifted_objects\{.*\} 0\b`)
)

// watch scrapes the exporter every second, until n polls have shown each topic's dead letter and no drift.
func watch(
	ctx context.Context, program string, e *estate, files []string, interval string, n int,
) (measurement, error) {
	var m measurement
	proxy := e.broker.OpenProxy()
	defer proxy.Close()
	ports, err := testproc.Ports(1)
	if err != nil {
		return m, err
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	address := fmt.Sprint("127.0.0.1:", ports[0])
	cmd := exec.CommandContext(ctx, program, append([]string{
		"status", "--listen", address, "--interval", interval, "--vhost", e.vhost,
		"--management-url", proxy.URL, "--username", proxy.Username,
	}, files...)...)
	cmd.Env, cmd.Stderr = []string{config.EnvName("password") + "=" + proxy.Password}, os.Stderr
	if err := cmd.Start(); err != nil {
		return m, err
	}
	go func() { _ = cmd.Wait(); cancel() }()
	for pollTimes := map[float64]bool{}; len(pollTimes) < n; {
		if err := sleep.For(ctx, time.Second); err != nil {
			return m, fmt.Errorf("waiting for complete metrics: %w", err)
		}
		m.scrape = fetchMetrics(ctx, "http://"+address+"/metrics")
		if m.count(deadLetterSample) == len(e.manifests) && m.count(noDriftSample) == len(files) {
			pollTimes[m.value("last_success_timestamp_seconds")] = true
		}
	}
	if m.requests, m.peakBytes = len(proxy.TakeRequests()), harness.PeakMemory(cmd.Process.Pid); m.peakBytes == 0 {
		return m, errors.New("the exporter ended before its memory was read")
	}
	return m, nil
}

type scrape struct {
	text    string
	elapsed time.Duration
}

// fetchMetrics returns an empty scrape if the exporter does not answer.
func fetchMetrics(ctx context.Context, url string) scrape {
	start := time.Now()
	r, _ := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return scrape{}
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return scrape{string(text), time.Since(start)}
}

func (s scrape) count(samples *regexp.Regexp) int { return len(samples.FindAllStringIndex(s.text, -1)) }

// value returns one of the exporter's own metrics.
func (s scrape) value(name string) (value float64) {
	_, rest, _ := strings.Cut(s.text, "\nredeliver_status_"+name+" ")
	_, _ = fmt.Sscan(rest, &value) // a missing metric is 0
	return value
}
