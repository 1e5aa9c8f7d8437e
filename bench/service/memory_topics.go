package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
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
	manifests, err := fillTopics(ctx, dir, serviceTopics, func(ctx context.Context, i int) (topology.Manifest, error) {
		return b.fill(ctx, fmt.Sprint("service", i), backlog)
	})
	if err != nil {
		return nil, err
	}

	load := workload{job: jobTopics, calls: min(callsPerTopic, backlog/4)}
	for _, run := range []struct {
		program string
		topics  int
		peak    program
	}{
		{"library", serviceTopics / 2, b.runLibrary},
		{"library", serviceTopics, b.runLibrary},
		{"sidecar", serviceTopics, b.runSidecar},
	} {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
		peak, err := run.peak(ctx, o, manifests[:run.topics], load)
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

// fillTopics calls fill for each topic's number, and returns the files of the manifests.
func fillTopics(
	ctx context.Context, dir string, topics int, fill func(context.Context, int) (topology.Manifest, error),
) ([]string, error) {
	files := make([]string, topics)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(memoryRuns)
	for i := range files {
		files[i] = filepath.Join(dir, fmt.Sprintf("topic%d.json", i))
		group.Go(func() error {
			m, err := fill(ctx, i)
			return errors.Join(err, os.WriteFile(files[i], m.Encode(), 0o600))
		})
	}
	return files, group.Wait()
}

// program runs a process on the topics of these manifests until its workload is done, and returns its peak in MiB.
type program func(ctx context.Context, o options, manifests []string, load workload) (float64, error)

func (b broker) runLibrary(ctx context.Context, _ options, manifests []string, load workload) (float64, error) {
	args := []string{childCommand, load.job, b.address, strings.Join(manifests, ","), fmt.Sprint(load.calls)}
	cmd := exec.CommandContext(ctx, os.Args[0], args...) //nolint:gosec // it is this program
	cmd.Stderr, cmd.Env = os.Stderr, []string{}
	return peakOf(cmd)
}

// runTopicsChild consumes the topics until the workload is done.
func runTopicsChild(address string, manifests []string, load workload) error {
	if load.job == jobOutage {
		slog.SetDefault(slog.New(slog.DiscardHandler))
	}

	app := newApplication(len(manifests), load)
	group, ctx := errgroup.WithContext(context.Background())
	ctx, stop := context.WithCancel(ctx)
	defer stop()

	for _, file := range manifests {
		m, err := redeliver.LoadManifest(file)
		if err != nil {
			return err
		}

		handle := func(_ context.Context, message *redeliver.Message) redeliver.Outcome {
			if err := app.handle(file, message.Body); err != nil {
				return redeliver.Retry(err)
			}
			return redeliver.Ack()
		}
		c, err := open(ctx, address, m, redeliver.HandlerFunc(handle))
		if err != nil {
			return err
		}
		group.Go(func() error { return c.Run(ctx) })
	}

	select {
	case <-app.done:
	case <-ctx.Done():
	}
	stop()
	return errors.Join(group.Wait(), app.checkDone())
}

// runSidecar gives each topic the library's workers. By default, all topics share the application's capacity.
func (b broker) runSidecar(ctx context.Context, o options, manifests []string, load workload) (float64, error) {
	app := newApplication(len(manifests), load)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err == nil {
			err = app.handle(r.URL.Path, body)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	}))
	defer server.Close()

	ctx, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		select {
		case <-app.done:
			_ = sleep.For(ctx, topicHandlerTime) // the last answer is on its way
			stop()
		case <-ctx.Done():
		}
	}()

	args := append([]string{"consume", "--url", server.URL + "/{topic}", "--workers", "8"}, manifests...)
	cmd := exec.CommandContext(ctx, o.redeliver, args...) //nolint:gosec // the user names the program
	var log strings.Builder
	cmd.Stderr, cmd.Env = &log, b.env
	peak, exitErr := peakOf(cmd)

	if err := app.checkDone(); err != nil {
		return peak, fmt.Errorf("the sidecar ended early: %w: %.500s", errors.Join(err, exitErr), &log)
	}
	return peak, nil
}
