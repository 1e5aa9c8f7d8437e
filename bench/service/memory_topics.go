package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// A service consumes many topics, each with a healthy backlog and a slow handler.
const (
	jobTopics = "many topics"

	serviceTopics, topicBacklog = 40, 10_000
	topicHandlerTime            = 100 * time.Millisecond
	// callsPerTopic take ten seconds. On Kafka the consumer has filled its buffers long before.
	callsPerTopic = 800
)

// topicGoals has the goal in MiB for each number of topics.
var topicGoals = map[int]float64{serviceTopics / 2: 160, serviceTopics: 256}

// measureTopics measures the library on half of the topics and on all, and the sidecar on all.
func (b broker) measureTopics(ctx context.Context, name string, o options) (figures []harness.Figure, err error) {
	dir, err := os.MkdirTemp("", "redeliver-bench-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)

	backlog := topicBacklog
	if name == "sqs" { // the emulator is slow
		backlog /= 10
	}
	manifests, err := b.fillTopics(ctx, dir, backlog)
	if err != nil {
		return nil, err
	}

	calls := min(callsPerTopic, backlog/4)
	for _, run := range []struct {
		program string
		topics  int
		peak    func(context.Context, options, []string, int) (float64, error)
	}{
		{"library", serviceTopics / 2, b.runLibrary},
		{"library", serviceTopics, b.runLibrary},
		{"sidecar", serviceTopics, b.runSidecar},
	} {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
		peak, err := run.peak(ctx, o, manifests[:run.topics], calls)
		cancel()
		if err != nil {
			return figures, fmt.Errorf("%s, %s on %d topics: %w", name, run.program, run.topics, err)
		}

		title := fmt.Sprintf("%s, %s on %d topics: peak memory", name, run.program, run.topics)
		harness.Logf("%s: %.0f MiB", title, peak)
		figures = append(figures, harness.Single(title, "MiB", peak, 0).AtMost(topicGoals[run.topics]))
	}
	return figures, nil
}

// fillTopics creates the topics, and returns the files of their manifests.
func (b broker) fillTopics(ctx context.Context, dir string, backlog int) ([]string, error) {
	files := make([]string, serviceTopics)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(memoryRuns)
	for i := range files {
		topic := fmt.Sprintf("service%d", i)
		files[i] = filepath.Join(dir, topic+".json")
		group.Go(func() error {
			m, err := b.fill(ctx, topic, backlog)
			return errors.Join(err, os.WriteFile(files[i], m.Encode(), 0o600))
		})
	}
	return files, group.Wait()
}

func (b broker) runLibrary(ctx context.Context, _ options, manifests []string, calls int) (float64, error) {
	args := []string{childCommand, jobTopics, b.address, strings.Join(manifests, ","), fmt.Sprint(calls)}
	cmd := exec.CommandContext(ctx, os.Args[0], args...) //nolint:gosec // it is this program
	cmd.Stderr, cmd.Env = os.Stderr, []string{}
	return peakOf(cmd)
}

// runTopicsChild consumes the topics until each has had a number of calls.
func runTopicsChild(address string, manifests []string, calls int) error {
	progress := newTopicProgress(len(manifests), calls)
	group, ctx := errgroup.WithContext(context.Background())
	ctx, stop := context.WithCancel(ctx)
	defer stop()

	for _, file := range manifests {
		m, err := redeliver.LoadManifest(file)
		if err != nil {
			return err
		}
		c, err := open(ctx, address, m, redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome {
			progress.handle(file)
			return redeliver.Ack()
		}))
		if err != nil {
			return err
		}
		group.Go(func() error { return c.Run(ctx) })
	}

	select {
	case <-progress.done:
	case <-ctx.Done():
	}
	stop()
	return group.Wait()
}

// runSidecar gives each topic the library's workers. By default, all topics share the application's capacity.
func (b broker) runSidecar(ctx context.Context, o options, manifests []string, calls int) (float64, error) {
	progress := newTopicProgress(len(manifests), calls)
	app := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		progress.handle(r.URL.Path)
	}))
	defer app.Close()

	ctx, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		select {
		case <-progress.done:
			_ = sleep.For(ctx, topicHandlerTime) // the last answer is on its way
			stop()
		case <-ctx.Done():
		}
	}()

	args := append([]string{"consume", "--url", app.URL + "/{topic}", "--workers", "8"}, manifests...)
	cmd := exec.CommandContext(ctx, o.redeliver, args...) //nolint:gosec // the user names the program
	var log strings.Builder
	cmd.Stderr, cmd.Env = &log, b.env
	peak, err := peakOf(cmd)

	select {
	case <-progress.done:
		return peak, nil
	default:
		return 0, fmt.Errorf("the sidecar ended early: %w: %.500s", err, &log)
	}
}

// topicProgress closes done once every topic has had its calls.
type topicProgress struct {
	done chan struct{}

	mu                 sync.Mutex
	calls              map[string]int
	wanted, topicsLeft int
}

func newTopicProgress(topics, calls int) *topicProgress {
	return &topicProgress{done: make(chan struct{}), calls: map[string]int{}, wanted: calls, topicsLeft: topics}
}

func (p *topicProgress) handle(topic string) {
	time.Sleep(topicHandlerTime)

	p.mu.Lock()
	defer p.mu.Unlock()
	if p.calls[topic]++; p.calls[topic] != p.wanted {
		return
	}
	if p.topicsLeft--; p.topicsLeft == 0 {
		close(p.done)
	}
}
