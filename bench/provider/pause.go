package main

import (
	"context"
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

// liveTopic is the README's topic with only one delay, so that the first retry already has the long delay.
const liveTopic = `
terraform {
  required_providers {
    redeliver = { source = "redeliver/redeliver" }
  }
}

provider "redeliver" {
  rabbitmq = { vhost = %q }
}

variable "arguments" {
  type    = object({ x-max-length = number })
  default = null
}

resource "redeliver_rabbitmq_dead_letter_queue" "orders" { topic = "orders" }

resource "redeliver_rabbitmq_topic" "orders" {
  name               = "orders"
  dead_letter_queue  = redeliver_rabbitmq_dead_letter_queue.orders.name
  dead_letter_via    = "publish"
  retry              = { delays = ["%dms"], max_retries = 10 }
  bindings           = [{ exchange = "amq.topic", routing_key = "order.*" }]
  on_argument_change = "migrate"
  extra_arguments    = var.arguments
}

output "manifest" { value = redeliver_rabbitmq_topic.orders.manifest }
`

const (
	handlerTime  = 200 * time.Millisecond
	publishEvery = time.Second / 15
	// warmUp lets the broker's statistics show the traffic before the plan.
	warmUp = 10 * time.Second
	// failingID is the message that always fails.
	failingID = "failing"
)

// measurePause adds a length limit to a busy topic while one message waits for its retry.
func measurePause(
	ctx context.Context, o options, b *rabbit.Broker, dir string, recorder *rabbit.Proxy,
) (_ []harness.Figure, err error) {
	vhost := vhostPrefix + "pause"
	if err := b.MakeVHost(ctx, vhost); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, b.DeleteVHost(ctx, vhost)) }()
	t, err := newTerraform(o, b, dir, o.provider, vhost, recorder)
	if err != nil {
		return nil, err
	}
	manifest, err := t.create(ctx, fmt.Appendf(nil, liveTopic, vhost, o.retryDelay.Milliseconds()))
	if err != nil {
		return nil, err
	}
	var apply phase
	load := &traffic{publishedAt: map[string]time.Time{}}
	err = load.runDuring(ctx, b.AMQPURL(vhost), manifest, func(ctx context.Context) (err error) {
		apply, err = t.run(ctx, "apply", "-auto-approve", "-var=arguments={ x-max-length = 100000 }")
		return err
	})
	delay := o.retryDelay.Seconds()
	const baseline = "; baseline: the retry's delay"
	return []harness.Figure{
		harness.Single("migration_pause", "s without a healthy message"+baseline, load.maxGap.Seconds(), delay),
		harness.Single("migration_latency", "s from publish to handler"+baseline, load.maxLatency.Seconds(), delay),
		harness.Single("migration_wall", "s"+baseline, apply.elapsed.Seconds(), delay),
	}, err
}

// create applies a configuration, and returns its output "manifest".
func (t *terraform) create(ctx context.Context, configuration []byte) (redeliver.Manifest, error) {
	if err := os.WriteFile(filepath.Join(t.dir, "main.tf"), configuration, 0o600); err != nil {
		return redeliver.Manifest{}, fmt.Errorf("writing the configuration: %w", err)
	}
	if _, err := t.run(ctx, "apply", "-auto-approve"); err != nil {
		return redeliver.Manifest{}, err
	}
	output := exec.CommandContext(ctx, t.program, "output", "-raw", "manifest")
	output.Dir, output.Env = t.dir, t.env
	text, err := output.Output()
	if err != nil {
		return redeliver.Manifest{}, fmt.Errorf("reading the manifest: %w", err)
	}
	return redeliver.ParseManifest(text)
}

// traffic publishes and consumes healthy messages, and times the first handler call of each.
type traffic struct {
	mu sync.Mutex
	// publishedAt has the publish times of the messages that have not reached the handler, by id.
	publishedAt map[string]time.Time
	lastCall    time.Time
	// maxGap is the longest time between two calls, and maxLatency is the longest time from a publish to its call.
	maxGap, maxLatency time.Duration
}

// runDuring runs edit under traffic, just after one message has failed. Every healthy message must reach the handler.
func (l *traffic) runDuring(
	ctx context.Context, address string, manifest redeliver.Manifest, edit func(context.Context) error,
) error {
	cfg := rabbitmq.Config{URL: address, Manifest: manifest, Handler: redeliver.HandlerFunc(l.handle)}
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
	consumerCtx, stop := context.WithCancel(ctx)
	defer stop()
	editDone := make(chan struct{})
	group.Go(func() error { return consumer.Run(consumerCtx) })
	group.Go(func() error {
		defer stop()
		if err := l.publish(ctx, publisher, editDone); err != nil {
			return err
		}
		return l.drain(ctx)
	})
	group.Go(func() error {
		defer close(editDone)
		if err := sleep.For(ctx, warmUp); err != nil {
			return err
		}
		if err := publisher.Publish(ctx, orderMessage(failingID)); err != nil {
			return err
		}
		return edit(ctx)
	})
	return group.Wait()
}

func orderMessage(id string) redeliver.Outgoing {
	return redeliver.Outgoing{ID: id, RoutingKey: "order.placed", Body: []byte("{}")}
}

func (l *traffic) publish(ctx context.Context, publisher redeliver.Publisher, stop <-chan struct{}) error {
	ticks := time.Tick(publishEvery)
	for i := 0; ; i++ {
		select {
		case <-stop:
			return nil
		case <-ticks:
		}
		id := strconv.Itoa(i)
		l.mu.Lock()
		l.publishedAt[id] = time.Now()
		l.mu.Unlock()
		if err := publisher.Publish(ctx, orderMessage(id)); err != nil {
			return err
		}
	}
}

func (l *traffic) handle(_ context.Context, msg *redeliver.Message) redeliver.Outcome {
	if msg.ID == failingID {
		return redeliver.Retry(errors.New("not yet"))
	}
	l.mu.Lock()
	if at, isFirstCall := l.publishedAt[msg.ID]; isFirstCall {
		delete(l.publishedAt, msg.ID)
		if !l.lastCall.IsZero() {
			l.maxGap = max(l.maxGap, time.Since(l.lastCall))
		}
		l.maxLatency, l.lastCall = max(l.maxLatency, time.Since(at)), time.Now()
	}
	l.mu.Unlock()
	time.Sleep(handlerTime)
	return redeliver.Ack()
}

// drain waits until every published message has reached the handler.
func (l *traffic) drain(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	var remaining int
	if err := harness.Until(ctx, publishEvery, func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		remaining = len(l.publishedAt)
		return remaining == 0
	}); err != nil {
		return fmt.Errorf("%d confirmed messages did not reach the handler: %w", remaining, err)
	}
	return nil
}
