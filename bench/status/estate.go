//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness/rabbit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// estate is a vhost whose topics have five classic queues and one dead letter each.
type estate struct {
	broker     *rabbit.Broker
	vhost, dir string
	// manifests are the paths of the topics' files.
	manifests []string
}

// grow adds topics until there are n, and gives the broker time to collect their statistics.
func (e *estate) grow(ctx context.Context, n int) error {
	ch, closeConn, err := rabbit.Dial(e.broker.AMQPURL(e.vhost))
	if err != nil {
		return err
	}
	defer closeConn()
	for err == nil && ctx.Err() == nil && len(e.manifests) < n {
		err = e.add(ctx, ch, fmt.Sprintf("topic%04d", len(e.manifests)))
	}
	if err != nil {
		return err
	}
	return sleep.For(ctx, 20*time.Second)
}

func (e *estate) add(ctx context.Context, ch *amqp091.Channel, name string) error {
	spec := rmqtopology.Spec{
		Identity:        rmqtopology.Identity{Topic: name, VHost: e.vhost, Convention: topology.Shove},
		DeadLetterQueue: name + "-dlq", HoldDelays: []time.Duration{5 * time.Second, time.Minute, time.Hour},
		Retry: topology.RetryPolicy{Strategy: topology.Republish, MaxRetries: 5}, QueueType: rmqtopology.Classic,
	}
	objects, err := spec.Build()
	if err != nil {
		return err
	}
	if err := rabbit.Declare(ch, rmqtopology.Objects{Queues: objects.Queues}); err != nil {
		return err
	}
	m, err := spec.Manifest()
	if err != nil {
		return err
	}
	file := filepath.Join(e.dir, name+".json")
	e.manifests = append(e.manifests, file)
	return errors.Join(os.WriteFile(file, m.Encode(), 0o600),
		ch.PublishWithContext(ctx, "", spec.DeadLetterQueue, false, false, amqp091.Publishing{Timestamp: time.Now()}))
}
