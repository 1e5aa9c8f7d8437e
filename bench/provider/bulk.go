package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/rabbit"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

// bulkTopics are topics with hold queues, whose first delay one variable sets.
const bulkTopics = `
terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}

provider "redeliver" {
  rabbitmq = { vhost = %q }
}

variable "delay" { default = "10s" }

locals { topics = toset([for i in range(%d) : format("topic-%%02d", i)]) }

resource "redeliver_rabbitmq_dead_letter_queue" "all" {
  for_each = local.topics
  topic    = each.key
}

resource "redeliver_rabbitmq_hold_ladder" "all" {
  for_each = local.topics
  topic    = each.key
  delays   = [var.delay, "1m"]
}

resource "redeliver_rabbitmq_topic" "all" {
  for_each          = local.topics
  name              = each.key
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.all[each.key].name
  hold_queues       = redeliver_rabbitmq_hold_ladder.all[each.key].queues
  retry             = { strategy = "republish" }
  bindings          = [{ exchange = "amq.topic", routing_key = each.key }]
}

output "manifests" { value = [for topic in redeliver_rabbitmq_topic.all : topic.manifest] }
`

// bulkPublishEvery is the time between two messages of one topic.
const bulkPublishEvery = time.Second

// compareBulkEdits changes the first delay of one topic, and then of all topics.
func compareBulkEdits(
	ctx context.Context, o options, b *rabbit.Broker, dir string, recorder *rabbit.Proxy,
) ([]harness.Figure, error) {
	var seconds []float64
	for i, topics := range []int{1, o.topics} {
		o.topics = topics
		elapsed, err := measureBulkEdit(ctx, o, b, filepath.Join(dir, "bulk"+strconv.Itoa(i)), recorder)
		if err != nil {
			return nil, fmt.Errorf("editing %d topics: %w", topics, err)
		}
		seconds = append(seconds, elapsed.Seconds())
	}

	return []harness.Figure{harness.Single("bulk_edit", "s; baseline: one topic", seconds[1], seconds[0])}, nil
}

// measureBulkEdit times the apply of a saved plan, while every message waits once in a hold queue.
func measureBulkEdit(
	ctx context.Context, o options, b *rabbit.Broker, dir string, recorder *rabbit.Proxy,
) (_ time.Duration, err error) {
	vhost := vhostPrefix + filepath.Base(dir)
	if err := b.MakeVHost(ctx, vhost); err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, b.DeleteVHost(ctx, vhost)) }()

	t, err := newTerraform(o, b, dir, o.provider, vhost, recorder)
	if err != nil {
		return 0, err
	}
	manifests, err := t.createAll(ctx, fmt.Appendf(nil, bulkTopics, vhost, o.topics))
	if err != nil {
		return 0, err
	}

	group, ctx := errgroup.WithContext(ctx)
	editDone := make(chan struct{})
	for _, manifest := range manifests {
		group.Go(func() error { return retryEachOnce(ctx, b.AMQPURL(vhost), manifest, editDone) })
	}

	var apply phase
	group.Go(func() (err error) {
		defer close(editDone)
		if err := sleep.For(ctx, warmUp); err != nil {
			return err
		}
		if _, err := t.run(ctx, "plan", "-out=edit.tfplan", "-var=delay=15s"); err != nil {
			return err
		}

		apply, err = t.run(ctx, "apply", "edit.tfplan")
		harness.Logf("%d topics: %.1f s, %d requests%s", o.topics, apply.elapsed.Seconds(), len(apply.requests),
			apply.requestSummary())
		return err
	})

	err = group.Wait()
	return apply.elapsed, err
}

// createAll applies a configuration, and returns its output "manifests".
func (t *terraform) createAll(ctx context.Context, configuration []byte) ([]redeliver.Manifest, error) {
	if err := os.WriteFile(filepath.Join(t.dir, "main.tf"), configuration, 0o600); err != nil {
		return nil, fmt.Errorf("writing the configuration: %w", err)
	}
	if _, err := t.run(ctx, "apply", "-auto-approve"); err != nil {
		return nil, err
	}

	output := exec.CommandContext(ctx, t.program, "output", "-json", "manifests")
	output.Dir, output.Env = t.dir, t.env
	list, err := output.Output()
	if err != nil {
		return nil, fmt.Errorf("reading the manifests: %w", err)
	}
	var texts []string
	if err := json.Unmarshal(list, &texts); err != nil {
		return nil, fmt.Errorf("reading the manifests: %w", err)
	}

	manifests := make([]redeliver.Manifest, len(texts))
	for i, text := range texts {
		if manifests[i], err = redeliver.ParseManifest([]byte(text)); err != nil {
			return nil, err
		}
	}
	return manifests, nil
}

// secondTries fails each message once, and knows which have not come back yet.
type secondTries struct {
	mu sync.Mutex
	// hasFailed has the confirmed messages that are not acked, by id.
	hasFailed map[string]bool
}

func (s *secondTries) expect(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hasFailed[id] = false
}

func (s *secondTries) remaining() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.hasFailed)
}

func (s *secondTries) handle(_ context.Context, msg *redeliver.Message) redeliver.Outcome {
	s.mu.Lock()
	defer s.mu.Unlock()

	if hasFailed, isOpen := s.hasFailed[msg.ID]; isOpen && !hasFailed {
		s.hasFailed[msg.ID] = true
		return redeliver.Retry(errors.New("not yet"))
	}
	delete(s.hasFailed, msg.ID)
	return redeliver.Ack()
}

// retryEachOnce publishes to a topic until stop is closed. It fails unless every message returns from its retry.
func retryEachOnce(ctx context.Context, address string, manifest redeliver.Manifest, stop <-chan struct{}) error {
	tries := &secondTries{hasFailed: map[string]bool{}}
	cfg := rabbitmq.Config{URL: address, Manifest: manifest, Handler: redeliver.HandlerFunc(tries.handle)}
	cfg.Consumer.Logger = slog.New(slog.DiscardHandler)

	publisher, err := rabbitmq.OpenPublisher(ctx, cfg)
	if err != nil {
		return err
	}
	defer publisher.Close()
	consumer, err := rabbitmq.Open(ctx, cfg)
	if err != nil {
		return err
	}

	group, ctx := errgroup.WithContext(ctx)
	consumerCtx, stopConsumer := context.WithCancel(ctx)
	defer stopConsumer()
	group.Go(func() error { return consumer.Run(consumerCtx) })
	group.Go(func() error {
		defer stopConsumer()
		if err := tries.publish(ctx, publisher, manifest.Topic(), stop); err != nil {
			return err
		}

		ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
		defer cancel()
		if err := harness.Until(ctx, bulkPublishEvery, func() bool { return tries.remaining() == 0 }); err != nil {
			return fmt.Errorf("topic %q has lost %d messages: %w", manifest.Topic(), tries.remaining(), err)
		}
		return nil
	})
	return group.Wait()
}

func (s *secondTries) publish(ctx context.Context, to redeliver.Publisher, key string, stop <-chan struct{}) error {
	ticks := time.Tick(bulkPublishEvery)
	for i := 0; ; i++ {
		select {
		case <-stop:
			return nil
		case <-ticks:
		}

		id := strconv.Itoa(i)
		s.expect(id)
		if err := to.Publish(ctx, redeliver.Outgoing{ID: id, RoutingKey: key, Body: []byte("{}")}); err != nil {
			return err
		}
	}
}
